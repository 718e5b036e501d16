//! The two mappings between columns and fields (ADR 67), and what times mean in each.

use crate::{
    database::{Address, CALENDAR, Dialect, MAPPING, SqlType},
    time::Zone,
};
use klamm_connect_core::{Settings, calendar::Calendar};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Style {
    /// That of Confluent's connector with the URL's driver.
    Java,
    /// That of Klamm at commit 309b13e5. It must not change, because topics have keys in it.
    Legacy,
}

impl Style {
    pub fn name(self) -> &'static str {
        match self {
            Self::Java => "java",
            Self::Legacy => "legacy",
        }
    }

    pub fn named(name: &str) -> Option<Self> {
        [Self::Java, Self::Legacy].into_iter().find(|style| style.name() == name)
    }

    pub fn given(settings: &Settings) -> Option<Self> {
        Self::named(settings.choice(&MAPPING))
    }
}

/// Converts between what a session shows and the microseconds of a field.
#[derive(Clone)]
pub struct Times {
    pub style: Style,
    pub dialect: Dialect,
    pub calendar: Calendar,
    pub zone: Zone,
}

impl Times {
    pub fn of(settings: &Settings, address: &Address, style: Style) -> Self {
        let calendar = match (settings.choice(&CALENDAR), style) {
            ("LEGACY", _) | ("", Style::Java) => Calendar::Hybrid,
            _ => Calendar::Gregorian,
        };
        Self { style, dialect: address.dialect, calendar, zone: address.zone(style).unwrap_or(Zone::UTC) }
    }

    /// True if `zone` applies to a column. Java takes MySQL's `TIMESTAMP` as the server's clock shows it.
    pub fn is_zoned(&self, kind: SqlType) -> bool {
        kind != SqlType::Instant || (self.dialect == Dialect::MySql && self.style == Style::Java)
    }

    pub fn to_instant(&self, kind: SqlType, shown: i64) -> i64 {
        match self.style {
            _ if !self.is_zoned(kind) => shown,
            Style::Java => shown.saturating_sub(self.zone.java_offset_of_clock(shown, self.calendar)),
            Style::Legacy => self.zone.to_instant(shown),
        }
    }

    pub fn to_shown(&self, kind: SqlType, instant: i64) -> i64 {
        match self.style {
            _ if !self.is_zoned(kind) => instant,
            Style::Java => instant.saturating_add(self.zone.java_offset(instant, self.calendar)),
            Style::Legacy => self.zone.to_local(instant),
        }
    }

    /// How far a `TIME` is ahead of its field. Java takes it as a time of 1970-01-01.
    pub fn time_offset(&self) -> i64 {
        if self.style == Style::Java { self.zone.to_local(0) } else { 0 }
    }
}
