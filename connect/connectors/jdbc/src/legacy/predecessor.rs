//! The stored tasks of a group name the worker that has run a connector before (docs/internals/mappings.md).
//!
//! Their `task.class` tells Kafka's worker from a native one. New tasks replace this evidence, so they carry the
//! answer. A native task without it is therefore from 309b13e5.

use crate::mapping::Mapping;
use klamm_connect_core::{Properties, Settings};

const ANSWER: &str = "task.earlier.mapping";

pub fn of_task(task: &Properties) -> Option<Mapping> {
    if let Some(answer) = task.get(ANSWER) {
        return Mapping::named(answer);
    }

    let is_native = task.get("task.class")?.starts_with("klamm.");
    Some(if is_native { Mapping::LEGACY } else { Mapping::JAVA })
}

/// The settings that each new task needs. `stored` is one of the tasks that they replace.
pub fn hand_over(settings: &Settings, stored: Option<&Properties>) -> Properties {
    let mapping = Mapping::given(settings).or(stored.and_then(of_task));
    Properties::from([(ANSWER.to_owned(), mapping.map_or("unknown", |mapping| mapping.name).to_owned())])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_answer_outlasts_new_tasks() {
        let task = |class: &str| Properties::from([("task.class".to_owned(), class.to_owned())]);
        for (mut stored, expected) in [
            (None, None),
            (Some(task("klamm.01")), Some(Mapping::LEGACY)),
            (Some(task("io.confluent.connect.jdbc.sink.JdbcSinkTask")), Some(Mapping::JAVA)),
        ] {
            for _ in 0..2 {
                let mut next = task("klamm.02");
                next.extend(hand_over(&Settings::default(), stored.as_ref()));
                assert_eq!(of_task(&next), expected);
                stored = Some(next);
            }
        }
    }
}
