//! The mapping of types and values in the registry's converters. `registry::settings` has the setting of each field.

use crate::json::Style;

/// See docs/internals/connect.md.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Mapping {
    /// Confluent's, apart from the cases in docs/reference/beside-confluent.md.
    #[default]
    Auto,
    Java,
    /// Like `Auto`, but reads a whole Avro decimal with its length. It writes nothing.
    WithLength,
}

#[derive(Clone, Copy, Default)]
pub struct Options {
    pub mapping: Mapping,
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
}
