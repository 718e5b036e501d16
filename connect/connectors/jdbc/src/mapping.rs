//! A mapping between columns and fields (docs/internals/mappings.md), and what times mean in it.

use crate::{
    database::{Address, CALENDAR, Column, Dialect, MAPPING, SqlType},
    source::fields::Decoder,
    time::Zone,
};
use klamm_connect_core::{Schema, Settings, calendar::Calendar};

/// All rules in which mappings differ. A table of a source, or a sink, gets its mapping when it starts.
#[derive(Clone, Copy, Debug)]
pub struct Mapping {
    /// Offsets, notes and commits store it.
    pub name: &'static str,
    pub default_calendar: Calendar,
    /// The zone of values without `db.timezone`.
    pub default_zone: fn(&Address) -> Option<Zone>,
    /// Replaces the server's zone in a session of MySQL.
    pub session_zone: Option<&'static str>,
    pub to_instant: fn(&Times, i64) -> i64,
    pub to_shown: fn(&Times, i64) -> i64,
    pub time_offset: fn(&Times) -> i64,

    pub source_column: fn(&Column) -> Column,
    pub adjust_decoder: fn(&mut Decoder, &Settings, &Address),
    pub row_schema: fn(&Decoder, &[Column]) -> Schema,

    /// A sink adds it to MySQL's `sql_mode`.
    pub sql_mode: Option<&'static str>,
    /// Applies to booleans and floats in a column of another type.
    pub converts_like_drivers: bool,
    /// A dot in a topic separates a schema, even if a table has the whole name.
    pub splits_topics: bool,
    /// `errors.tolerance=all` skips a row without a dead-letter topic or `errors.log.enable`.
    pub skips_unreported: bool,
}

impl PartialEq for Mapping {
    fn eq(&self, other: &Self) -> bool {
        self.name == other.name
    }
}

impl Mapping {
    /// That of Confluent's connector with the URL's driver.
    pub const JAVA: Self = Self {
        name: "java",
        default_calendar: Calendar::Hybrid,
        default_zone: |_| None,
        session_zone: None,
        to_instant: |times, shown| {
            shown.saturating_sub(times.zone.java_offset_of_clock(shown, times.calendar))
        },
        to_shown: |times, instant| instant.saturating_add(times.zone.java_offset(instant, times.calendar)),
        time_offset: |times| times.zone.to_local(0),
        source_column: Column::clone,
        adjust_decoder: |_, _, _| {},
        row_schema: Decoder::row_schema,
        sql_mode: None,
        converts_like_drivers: true,
        splits_topics: true,
        skips_unreported: false,
    };

    pub fn named(name: &str) -> Option<Self> {
        [Self::JAVA, Self::LEGACY].into_iter().find(|mapping| mapping.name == name)
    }

    pub fn given(settings: &Settings) -> Option<Self> {
        Self::named(settings.choice(&MAPPING))
    }
}

/// Converts between what a session shows and the microseconds of a field.
#[derive(Clone)]
pub struct Times {
    pub mapping: Mapping,
    pub dialect: Dialect,
    pub calendar: Calendar,
    pub zone: Zone,
}

impl Times {
    pub fn of(settings: &Settings, address: &Address, mapping: Mapping) -> Self {
        let calendar = match settings.choice(&CALENDAR) {
            "" => mapping.default_calendar,
            "LEGACY" => Calendar::Hybrid,
            _ => Calendar::Gregorian,
        };
        Self { mapping, dialect: address.dialect, calendar, zone: address.zone(mapping).unwrap_or(Zone::UTC) }
    }

    /// True if `zone` applies to a column. Java takes MySQL's `TIMESTAMP` as the server's clock shows it.
    pub fn is_zoned(&self, kind: SqlType) -> bool {
        kind != SqlType::Instant || (self.dialect == Dialect::MySql && self.mapping.session_zone.is_none())
    }

    pub fn to_instant(&self, kind: SqlType, shown: i64) -> i64 {
        if self.is_zoned(kind) { (self.mapping.to_instant)(self, shown) } else { shown }
    }

    pub fn to_shown(&self, kind: SqlType, instant: i64) -> i64 {
        if self.is_zoned(kind) { (self.mapping.to_shown)(self, instant) } else { instant }
    }

    /// How far a `TIME` is ahead of its field. Java takes it as a time of 1970-01-01.
    pub fn time_offset(&self) -> i64 {
        (self.mapping.time_offset)(self)
    }
}
