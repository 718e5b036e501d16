//! The transformations and predicates of Apache Kafka, Debezium's ExtractNewRecordState and EventRouter, and a filter
//! by values.
//!
//! This crate does no I/O and reads no clock.

mod carried;
mod cast;
mod chain;
mod course;
mod extract;
mod fields;
mod filter;
mod flatten;
mod headers;
mod insert;
mod mask;
mod outbox;
mod parts;
mod predicates;
mod replace;
mod routers;
mod timestamps;
mod unwrap;

pub use chain::{Chain, Dropped, Failure, missing_classes};
pub use course::Course;
pub use filter::native_alternative;
pub use predicates::PREDICATES;

use klamm_connect_core::{DataError, Distortion, Distortions, Key, Problem, Record, Settings};

/// Changes a record, and says whether it stays.
type Step = Box<dyn FnMut(&mut Record, &mut StepContext) -> Result<bool, DataError> + Send>;
type Built = Result<Step, Problem>;

/// Accompanies one record through the steps.
#[derive(Default)]
struct StepContext {
    /// Only the record of a sink has one.
    offset: Option<i64>,
    accepted: Vec<Distortion>,
    of_key: Distortions,
    of_value: Distortions,
    /// The fields of the value that are right here, and wrong in Java.
    corrected: Distortions,
}

pub struct Class {
    pub name: &'static str,
    pub keys: &'static [Key],
    build: fn(&Settings, parts::Side) -> Built,
}

/// A class with `sides` exists once for keys and once for values.
macro_rules! classes {
    (@one $name:literal, $end:literal, $keys:expr, $build:expr) => {
        Class { name: concat!("org.apache.kafka.connect.transforms.", $name, $end), keys: $keys, build: $build }
    };
    (
        sides: [$($two:literal => $of_two:expr, $build_two:expr;)*]
        whole: [$($one:literal => $of_one:expr, $build_one:expr;)*]
        others: [$($full:expr => $keys:expr, $build:expr;)*]
    ) => {
        &[
            $(classes!(@one $two, "$Key", $of_two, $build_two), classes!(@one $two, "$Value", $of_two, $build_two),)*
            $(classes!(@one $one, "", $of_one, $build_one),)*
            $(Class { name: $full, keys: $keys, build: $build },)*
        ]
    };
}

pub const TRANSFORMATIONS: &[Class] = classes! {
    sides: [
        "Cast" => cast::KEYS, cast::build;
        "ExtractField" => extract::EXTRACT, extract::extract;
        "Flatten" => flatten::KEYS, flatten::build;
        "HeaderFrom" => headers::FROM, headers::from;
        "HoistField" => insert::HOIST, insert::hoist;
        "InsertField" => insert::INSERT, insert::insert;
        "MaskField" => mask::KEYS, mask::build;
        "ReplaceField" => replace::REPLACE, replace::replace;
        "SetSchemaMetadata" => replace::METADATA, replace::metadata;
        "TimestampConverter" => timestamps::KEYS, timestamps::build;
    ]
    whole: [
        "DropHeaders" => headers::DROP, headers::drop;
        "Filter" => &[], |_, _| Ok(Box::new(|_, _| Ok(false)));
        "InsertHeader" => headers::INSERT, headers::insert;
        "RegexRouter" => routers::REGEX, routers::regex;
        "TimestampRouter" => routers::TIMESTAMP, routers::timestamp;
        "ValueToKey" => extract::TO_KEY, extract::to_key;
    ]
    others: [
        "io.debezium.transforms.ExtractNewRecordState" => unwrap::KEYS, unwrap::build;
        "io.debezium.transforms.UnwrapFromEnvelope" => unwrap::KEYS, unwrap::build;
        filter::CLASS => filter::KEYS, filter::build;
        outbox::CLASS => outbox::KEYS, outbox::build;
    ]
};
