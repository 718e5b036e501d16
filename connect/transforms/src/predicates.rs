//! A predicate is a step that changes nothing, and whose result is its answer.

use crate::Class;
use klamm_connect_core::{DataError, Key, Type, pattern::Pattern};

const NAME: Key = Key::required("name", Type::String, "It names the header.");
const PATTERN: Key = Key::required("pattern", Type::String, "It must match the whole name of the topic.");

pub const PREDICATES: &[Class] = &[
    Class {
        name: "org.apache.kafka.connect.transforms.predicates.HasHeaderKey",
        keys: &[NAME],
        build: |settings, _| {
            let name = settings.text(&NAME).to_owned();
            Ok(Box::new(move |record, _| Ok(record.headers.iter().any(|header| header.name == name))))
        },
    },
    Class {
        name: "org.apache.kafka.connect.transforms.predicates.RecordIsTombstone",
        keys: &[],
        build: |_, _| Ok(Box::new(|record, _| Ok(record.value.value.is_null()))),
    },
    Class {
        name: "org.apache.kafka.connect.transforms.predicates.TopicNameMatches",
        keys: &[PATTERN],
        build: |settings, _| {
            let pattern = Pattern::new(PATTERN.name, settings.text(&PATTERN))?;
            Ok(Box::new(move |record, _| {
                pattern.matches(&record.topic).map_err(|problem| DataError(problem.to_string()))
            }))
        },
    },
];
