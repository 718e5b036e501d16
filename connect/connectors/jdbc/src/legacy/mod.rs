//! The mapping of 309b13e5, the last version that gave it to new connectors (docs/internals/mappings.md). It must not
//! change, because topics have keys in it. Only the connectors that began on that version need this module.
//!
//! The submodules find the mapping of a connector that ran before mappings were recorded. No other module infers one.
//! Each answer is stored before the first record or commit (docs/internals/mappings.md).

pub mod doubt;
pub mod history;
mod members;
pub mod predecessor;
pub mod resume;
pub mod sink;
pub mod source;

use crate::{
    database::{Address, Column, SqlType},
    mapping::Mapping,
    rest::TYPE_PARAMETER,
    source::fields::{Decoder, ZeroDate, numeric_mapping},
    time::{self, Zone},
};
use klamm_connect_core::{Field, Kind, Schema, Settings, calendar::Calendar};

impl Mapping {
    pub const LEGACY: Self = Self {
        name: "legacy",
        default_calendar: Calendar::Gregorian,
        default_zone: |address| address.url_zone().filter(|name| !name.is_empty()).and_then(Zone::named),
        session_zone: Some("+00:00"),
        to_instant: |times, shown| times.zone.to_instant(shown),
        to_shown: |times, instant| times.zone.to_local(instant),
        time_offset: |_| 0,
        source_column,
        adjust_decoder,
        row_schema,
        sql_mode: Some("NO_AUTO_VALUE_ON_ZERO"),
        converts_like_drivers: false,
        splits_topics: false,
        skips_unreported: true,
    };
}

impl SqlType {
    /// The legacy mapping tells fewer types apart.
    pub fn legacy(self) -> Self {
        match self {
            Self::Flag { is_unsigned } => Self::Integer(if is_unsigned { 16 } else { 8 }),
            Self::UnsignedMedium => Self::Integer(32),
            Self::BitString(_) | Self::Number | Self::Money | Self::ZonedTime | Self::Other => Self::Text,
            kind => kind,
        }
    }
}

fn source_column(column: &Column) -> Column {
    Column { kind: column.legacy_kind, is_nullable: column.is_legacy_nullable, ..column.clone() }
}

/// The URL's driver has no say.
fn adjust_decoder(decoder: &mut Decoder, settings: &Settings, address: &Address) {
    decoder.is_mariadb = false;
    decoder.numeric = numeric_mapping(settings);
    decoder.year_bits = 16;
    decoder.zero_date = ZeroDate::given(address).unwrap_or(ZeroDate::Null);
    decoder.parse_date = time::parse_date;
    decoder.keeps_end_of_day = false;
}

fn row_schema(decoder: &Decoder, columns: &[Column]) -> Schema {
    let field = |column: &Column| {
        let mut schema =
            decoder.schema(column).optional(column.is_nullable || decoder.turns_zero_to_null(column));
        if let Some(origin) = decoder.origin(column) {
            schema.parameters.insert(TYPE_PARAMETER.to_owned(), origin.to_owned());
        }
        Field { name: column.name.clone(), schema: schema.shared() }
    };
    Schema::of(Kind::Struct(columns.iter().map(field).collect()))
}

/// That version put `query.suffix` behind a condition on `q`, and files rely on that with either mapping.
pub fn continues_condition(words: &[String]) -> bool {
    words.first().is_some_and(|word| word == "and") || words.iter().any(|word| word == "q")
}
