//! A sink that has run before, without `klamm.mapping` (docs/internals/mappings.md).
//!
//! Stored tasks or its consumer group tell whether the Java connector or Klamm at 309b13e5 has written its rows.
//! Otherwise it goes on as long as both would write the same, and stops at the first value for which they differ.

use crate::{
    database::{Address, Column, Connection, Dialect, Failure, Parameter, SqlType},
    mapping::Mapping,
    sink::cell::Encoder,
    source::clock,
    time::DAY,
};
use klamm_connect_core::{Settings, Value};

pub struct Doubt {
    java: Encoder,
    legacy: Encoder,
    /// The server of MySQL has another zone than `db.timezone`.
    shifts_instants: bool,
}

impl Doubt {
    pub fn new(settings: &Settings, address: &Address) -> Self {
        let [java, legacy] =
            [Mapping::JAVA, Mapping::LEGACY].map(|mapping| Encoder::new(settings, address, mapping));
        Self { java, legacy, shifts_instants: false }
    }

    /// Compares the zones in all seasons.
    pub async fn read_server_zone(&mut self, connection: &mut Connection) -> Result<(), Failure> {
        let now = clock::now(connection).await?;

        self.shifts_instants = false;
        for instant in (0..4).map(|quarter| now - quarter * 91 * DAY) {
            let expected = self.java.times.to_shown(SqlType::Instant, instant);
            self.shifts_instants |= clock::to_server(connection, instant).await? != expected;
        }
        Ok(())
    }

    pub fn check(&self, value: &Value, column: &Column) -> Result<(), Failure> {
        if self.agree(value, column) {
            return Ok(());
        }
        Err(Failure::other(format!(
            "the sink has run before, and the Java connector and an earlier Klamm write different values to the column \
             {}. Set klamm.mapping=java if it ran in Java's worker, or klamm.mapping=legacy if it ran natively",
            column.name
        )))
    }

    fn agree(&self, value: &Value, column: &Column) -> bool {
        let is_mysql = self.java.dialect == Dialect::MySql;
        let encode = |encoder: &Encoder| encoder.parameter(value, None, column.kind);

        match value {
            Value::Null => true,
            // The sessions have different zones, so the texts may differ and still mean the same instant.
            Value::Timestamp(_) if is_mysql && column.kind == SqlType::Instant => !self.shifts_instants,
            _ if is_mysql && column.kind == SqlType::Instant => {
                !self.shifts_instants && self.java.times.zone.is_utc()
            }
            // Only the legacy mapping stores a 0 there.
            _ if is_mysql && column.is_auto_increment => encode(&self.java) != Ok(Parameter::Signed(0)),
            // The server rounds a half to the even number, and the Java mapping away from zero.
            Value::Float64(number) if is_mysql && column.kind.is_integer() => {
                number.is_nan() || number.round() == number.round_ties_even()
            }
            Value::Boolean(_)
            | Value::Float32(_)
            | Value::Date(_)
            | Value::Time(_)
            | Value::Timestamp(_)
            | Value::Array(_)
            | Value::Map(_)
            | Value::Struct(_) => encode(&self.java) == encode(&self.legacy),
            _ => true,
        }
    }
}
