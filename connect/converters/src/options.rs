//! The mapping of types and values in the registry's converters. `registry::settings` has the setting of each field.

use crate::{json::Style, legacy::Quirks};
use klamm_connect_core::calendar::Calendar;

/// See docs/internals/mappings.md.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Mapping {
    /// Confluent's values. A sink's schemas are those of `Legacy` where that loses nothing.
    #[default]
    Auto,
    Java,
    /// That of release 309b13e5.
    Legacy,
}

#[derive(Clone, Copy, Default)]
pub struct Options {
    pub mapping: Mapping,
    pub quirks: Quirks,
    pub style: Style,
    pub omits_metadata: bool,
    pub marks_optional: bool,
    pub validates: bool,
    pub keeps_untyped_as_json: bool,
    pub scrubs_names: bool,
    pub is_enhanced_avro: bool,
    pub allows_optional_keys: bool,
    pub is_enhanced_protobuf: bool,
    pub wraps_optional: bool,
    pub keeps_wrappers: bool,
    pub numbers_enums: bool,
    pub flattens_oneofs: bool,
    pub omits_oneof_index: bool,
    pub closes_objects: bool,
    /// Replaces a decimal's precision where Avro forbids it. It has no setting.
    pub repairs_precision: bool,
    /// Replaces a negative scale, which Avro forbids, by 0. That changes the bytes of values, so only files do it.
    pub repairs_scale: bool,
}

impl Options {
    pub fn is_java(self) -> bool {
        self.mapping == Mapping::Java
    }

    /// Returns true if a writer replaces null by the default in the record's own schema.
    pub fn takes_own_defaults(self) -> bool {
        self.style.defaults && !self.quirks.takes_registered_defaults
    }

    pub fn calendar(self) -> Calendar {
        if self.quirks.is_gregorian { Calendar::Gregorian } else { Calendar::Hybrid }
    }
}
