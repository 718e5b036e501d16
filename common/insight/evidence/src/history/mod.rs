//! What a broker remembers of its last hours: rates, the writers of topics, their refusals and pauses, and the
//! timeline. Each store has a fixed limit, and allocates only what it uses.
//!
//! The first value of a response is a head in JSON, and each further one an item, because a string has at most 32 KiB.

pub mod audit;
pub mod event;
pub mod journal;
pub mod period;
pub mod rates;
pub mod refusals;
pub mod steady;
pub mod throttles;
pub mod timeline;
mod window;
pub mod writers;

use serde::{Serialize, de::DeserializeOwned};
use std::collections::BTreeMap;

/// The time for which rates and writers are kept.
pub const RETENTION_MILLIS: u64 = 6 * 3_600_000;

/// The reason for an answer without a value.
pub const NO_HISTORY: &str = "it keeps no history (Apache Kafka, or klamm.health.interval.ms=0)";

#[derive(Clone, Debug, PartialEq)]
pub struct Answer<H, I> {
    pub head: H,
    pub items: Vec<I>,
}

/// The answer of each broker, or the reason why there is none.
pub type Answers<A> = BTreeMap<i32, Result<A, String>>;

impl<H: Serialize + DeserializeOwned, I: Serialize + DeserializeOwned> Answer<H, I> {
    #[must_use]
    pub fn encode(&self) -> Vec<String> {
        std::iter::once(to_json(&self.head)).chain(self.items.iter().map(to_json)).collect()
    }

    /// Returns `None` if the broker keeps no history.
    pub fn decode<'a>(mut values: impl Iterator<Item = &'a str>) -> Option<Self> {
        let head = serde_json::from_str(values.next()?).ok()?;
        let items = values.filter_map(|value| serde_json::from_str(value).ok()).collect();

        Some(Self { head, items })
    }
}

fn to_json(value: &impl Serialize) -> String {
    serde_json::to_string(value).expect("it has only numbers and text")
}

/// Returns one sentence for each reason why brokers have not answered. `what` is a plural.
fn describe_missing<A>(what: &str, answers: &Answers<A>) -> Vec<String> {
    let mut by_reason: BTreeMap<&str, Vec<String>> = BTreeMap::new();
    for (id, answer) in answers {
        if let Err(reason) = answer {
            by_reason.entry(reason).or_default().push(id.to_string());
        }
    }

    let sentences = by_reason.into_iter().map(|(reason, ids)| {
        format!("{what} of broker {} may be missing: {}.", ids.join(", "), reason.trim_end_matches('.'))
    });
    sentences.collect()
}

fn answered<A>(answers: &Answers<A>) -> impl Iterator<Item = (i32, &A)> {
    answers.iter().filter_map(|(id, answer)| Some((*id, answer.as_ref().ok()?)))
}
