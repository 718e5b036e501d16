//! A cell of a [`Row`](crate::Row) with both Debezium's value and the true one ([`klamm_connect_core::carried`]).
//!
//! It is one value until its record is made, so all code that compares rows tells a zero date from 1970-01-01.

use klamm_connect_core::{Kind, Schema, SchemaRef, Struct, Value, carried::Cause};
use std::sync::{Arc, LazyLock};

static PAIR: LazyLock<SchemaRef> = LazyLock::new(|| Schema::of(Kind::Struct(Vec::new())).shared());

#[must_use]
pub fn carry(plain: Value, cause: Cause, text: String) -> Value {
    let values = vec![plain, Value::String(cause.name().to_owned()), Value::String(text)];
    Value::Struct(Struct { schema: PAIR.clone(), values })
}

/// Leaves Debezium's value in the cell, and returns the true one if that differs.
pub fn take(cell: &mut Value) -> Option<(Cause, String)> {
    let Value::Struct(Struct { schema, values }) = cell else { return None };
    if !Arc::ptr_eq(schema, &PAIR) {
        return None;
    }

    let Ok([plain, Value::String(cause), Value::String(text)]) =
        <[Value; 3]>::try_from(std::mem::take(values))
    else {
        unreachable!("only `carry` uses this schema");
    };
    *cell = plain;
    Some((Cause::named(&cause)?, text))
}
