//! A sink that has run before, without `klamm.mapping` (ADR 67).
//!
//! Stored tasks or its consumer group tell whether the Java connector or Klamm at 309b13e5 has written its rows.
//! Otherwise it goes on as long as both would write the same, and stops at the first value for which they differ.

use super::{cell::Encoder, group};
use crate::{
    database::{Address, Column, Connection, Dialect, Failure, Parameter, SqlType},
    predecessor,
    source::{
        clock,
        resume::{MARK, mark_of},
    },
    style::Style,
    time::DAY,
};
use klamm_connect_api::{Context, Position, Result};
use klamm_connect_core::{Settings, Value};

pub struct Doubt {
    java: Encoder,
    legacy: Encoder,
    /// The server of MySQL has another zone than `db.timezone`.
    shifts_instants: bool,
}

/// Returns the style of a sink, or `None` if that is in doubt.
///
/// A sink that finds its style without the setting stores a mark among the offsets of sources before its first commit.
/// So a task that sees a commit and then no mark knows that the commit is older, or that the mark is lost. For that
/// case the commits repeat the mark.
pub async fn find_style(settings: &Settings, context: &Context) -> Result<Option<Style>> {
    let given = Style::given(settings);
    let of_group = if given.is_none() { group::find_style(settings, context).await? } else { None };
    let place = Position::from_iter([("klamm".to_owned(), "sink".into())]);
    let marked = mark_of(context.offsets.get(&place).await?.as_ref());
    if given.is_some() && marked.is_none() {
        return Ok(given);
    }

    let Some(style) = given.or(marked).or(predecessor::of_task(&settings.0)).or(of_group) else {
        return Ok(None);
    };
    if marked != Some(style) {
        let mark = Position::from_iter([(MARK.to_owned(), style.name().into())]);
        context.offsets.put(place.into(), mark).await?;
    }
    context.commit_note.get_or_init(|| style.name());
    Ok(Some(style))
}

impl Doubt {
    pub fn new(settings: &Settings, address: &Address) -> Self {
        let [java, legacy] = [Style::Java, Style::Legacy].map(|style| Encoder::new(settings, address, style));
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
