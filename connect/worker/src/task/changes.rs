//! The header in which a source names the values that its converter or an SMT has changed.
//!
//! A source that stops can fill the disk of its database, so it sends such a record. A sink then restores the value,
//! or rejects the record.

use bytes::Bytes;
use klamm_connect_core::{Distortion, Distortions, Value};

/// One for each value, with `CAUSE PATH`.
const HEADER: &str = "__klamm.changed";

pub fn header(distortion: Distortion, path: &str) -> (String, Option<Bytes>) {
    (HEADER.to_owned(), Some(format!("{} {path}", distortion.cause()).into()))
}

/// Returns the changes that remain in `value`.
pub fn undo(headers: &[klamm_records::Header], value: &mut Value) -> Distortions {
    let mut remaining = Distortions::default();
    for header in headers.iter().filter(|header| *header.key == *HEADER.as_bytes()) {
        let text = String::from_utf8_lossy(header.value.as_deref().unwrap_or_default());
        let (cause, path) = text.split_once(' ').unwrap_or_default();

        match Distortion::ALL.into_iter().find(|one| one.cause() == cause) {
            Some(Distortion::NullAsZero) if set_null(value, path).is_some() => {}
            Some(distortion) => remaining.add(distortion, path),
            None => {}
        }
    }
    remaining
}

/// A path into an array does not say which item it means.
fn set_null(mut value: &mut Value, path: &str) -> Option<()> {
    // A sink of bytes reads the header itself, or passes the record on as it is.
    if matches!(value, Value::Bytes(_)) {
        return Some(());
    }

    for name in path.split('.') {
        let Value::Struct(fields) = value else { return None };
        let at = fields.schema.position(name)?;
        value = fields.values.get_mut(at)?;
    }
    *value = Value::Null;
    Some(())
}
