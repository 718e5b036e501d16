//! The validated settings.

use crate::{body::Bodies, keys, retries::Retries, target::Targets, template::Template};
use klamm_connect_api::{Tolerance, Trace};
use klamm_connect_core::{Problem, Settings};
use std::time::Duration;

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Tombstones {
    Ignore,
    Log,
    Delete,
    Fail,
}

/// The fate of a rejected record.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Rejection {
    DeadLetter,
    Log,
    Ignore,
    /// As in Confluent's connector, `errors.tolerance=all` alone is no consent to lose it.
    Fail,
}

pub struct Config {
    pub targets: Targets,
    pub bodies: Bodies,
    pub retries: Retries,
    pub batch_key: Template,
    pub batch_size: usize,
    pub in_flight_max: usize,
    /// An answer that takes longer shows that the receiver has too much to do.
    pub slow: Duration,
    pub tombstones: Tombstones,
    pub rejection: Rejection,
}

impl Config {
    pub fn new(settings: &Settings) -> Result<Self, Vec<Problem>> {
        let targets = Targets::new(settings);
        let retries = Retries::new(settings, targets.as_ref().is_ok_and(Targets::has_urls_of_records));
        let batch_key = Template::parse(settings.text(&keys::BATCH_KEY))
            .map_err(|reason| Problem::error(keys::BATCH_KEY.name, reason));
        let (targets, bodies, retries, batch_key) = match (targets, Bodies::new(settings), retries, batch_key)
        {
            (Ok(targets), Ok(bodies), Ok(retries), Ok(batch_key)) => (targets, bodies, retries, batch_key),
            (targets, bodies, retries, batch_key) => {
                return Err([targets.err(), bodies.err(), retries.err(), batch_key.err()]
                    .into_iter()
                    .flatten()
                    .collect());
            }
        };

        let tombstones = match settings.choice(&keys::NULLS) {
            "log" => Tombstones::Log,
            "delete" => Tombstones::Delete,
            "fail" => Tombstones::Fail,
            _ => Tombstones::Ignore,
        };
        if tombstones == Tombstones::Delete && targets.has_fields() {
            let message =
                "cannot be delete: the URL or a header has a field of the value, which a tombstone lacks";
            return Err(vec![Problem::error(keys::NULLS.name, message)]);
        }

        let timeout = settings.millis(&keys::REQUEST_TIMEOUT);
        Ok(Self {
            targets,
            bodies,
            retries,
            batch_key,
            batch_size: settings.number(&keys::BATCH_SIZE) as usize,
            in_flight_max: settings.number(&keys::IN_FLIGHT) as usize,
            slow: if timeout.is_zero() { Duration::MAX } else { timeout / 4 },
            tombstones,
            rejection: match settings.choice(&keys::ERRORS) {
                _ if Tolerance::of(settings).skips(Trace::DeadLetter) => Rejection::DeadLetter,
                "log" => Rejection::Log,
                "ignore" => Rejection::Ignore,
                _ => Rejection::Fail,
            },
        })
    }
}
