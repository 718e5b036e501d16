//! Merges the events of all brokers, and says what may be missing.

use super::{
    Answer, Answers, answered, describe_missing,
    event::Event,
    period::{Period, utc},
};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// How complete the events of one broker are.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Coverage {
    /// The time of its oldest event.
    pub begins: Option<i64>,
    pub is_full: bool,
    /// The other voters, each with the reason why its events could not be copied just now.
    pub voters: BTreeMap<i32, Option<String>>,
    pub file_error: Option<String>,
    /// Like `is_full` and `begins`, for the kinds of audit events.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub full_kinds: BTreeMap<String, i64>,
}

pub type TimelineAnswer = Answer<Coverage, Event>;

#[derive(Debug)]
pub struct Timeline {
    /// The oldest first.
    pub events: Vec<Event>,
    /// Sentences about what may be missing.
    pub gaps: Vec<String>,
    /// False if no broker has answered.
    pub is_known: bool,
}

impl Timeline {
    #[must_use]
    pub fn merge(period: Period, answers: &Answers<TimelineAnswer>) -> Self {
        let mut events = BTreeMap::new();
        for event in answered(answers).flat_map(|(_, answer)| &answer.items) {
            // A copy by an earlier version must not replace the whole event.
            if event.audit.is_some() || !events.contains_key(&event.id) {
                events.insert(event.id, event);
            }
        }

        let mut gaps = describe_missing("Events", answers);
        gaps.extend(missing_controllers(answers));

        let begins = answered(answers).filter_map(|(_, answer)| answer.head.begins).min();
        if let Some(begins) = begins.filter(|begins| *begins > period.since) {
            gaps.push(format!("The timeline begins at {}.", utc(begins)));
        }

        for (id, Answer { head, .. }) in answered(answers) {
            if let Some(begins) = head.begins.filter(|begins| head.is_full && *begins >= period.since) {
                gaps.push(format!(
                    "Broker {id} is at its size limit, and keeps no events before {}.",
                    utc(begins)
                ));
            }
            for (kind, begins) in head.full_kinds.iter().filter(|(_, begins)| **begins >= period.since) {
                gaps.push(format!(
                    "Broker {id} keeps no {kind} events before {}; see its log.",
                    utc(*begins)
                ));
            }
            if let Some(error) = &head.file_error {
                gaps.push(format!(
                    "Broker {id} cannot use its timeline file, so a restart loses events: {error}."
                ));
            }
        }

        Self {
            events: events.into_values().cloned().collect(),
            gaps,
            is_known: answered(answers).next().is_some(),
        }
    }
}

/// Names the dedicated controllers that no broker has reached.
fn missing_controllers(answers: &Answers<TimelineAnswer>) -> impl Iterator<Item = String> {
    let mut reasons = BTreeMap::new();
    for (id, reason) in answered(answers).flat_map(|(_, answer)| &answer.head.voters) {
        let known = reasons.entry(id).or_insert(reason.as_ref());
        *known = known.and(reason.as_ref());
    }

    let dedicated = reasons.into_iter().filter(|(id, _)| !answers.contains_key(id));
    dedicated
        .filter_map(|(id, reason)| Some(format!("Events of controller {id} may be missing: {}.", reason?)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::event::EventId;

    #[test]
    fn events_appear_once_and_gaps_are_named() {
        let answer = |times: &[i64], is_full, silent: &[i32]| {
            let voters = [3, 8, 9].map(|id| (id, silent.contains(&id).then(|| "refused".to_owned()))).into();
            let event =
                |at: &i64| Event { id: EventId { at: *at, ..Default::default() }, ..Default::default() };
            let head = Coverage { begins: Some(times[0]), is_full, voters, ..Default::default() };
            let values = Answer { head, items: times.iter().map(event).collect() }.encode();
            Ok(TimelineAnswer::decode(values.iter().map(String::as_str)).unwrap())
        };
        let answers = [
            (1, answer(&[2000, 3000], true, &[3, 9])),
            (2, answer(&[1000, 3000], false, &[3, 8, 9])),
            (3, Err("it is fenced".into())),
        ];

        let timeline = Timeline::merge(Period { since: 0, until: 5000 }, &answers.into());
        let gaps = [
            "Events of broker 3 may be missing: it is fenced.",
            "Events of controller 9 may be missing: refused.",
            "The timeline begins at 1970-01-01 00:00:01 UTC.",
            "Broker 1 is at its size limit, and keeps no events before 1970-01-01 00:00:02 UTC.",
        ];
        assert_eq!(Vec::from_iter(timeline.events.iter().map(|event| event.id.at)), [1000, 2000, 3000]);
        assert_eq!(timeline.gaps, gaps);
    }
}
