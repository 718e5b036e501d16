//! Decides what follows an attempt.

use crate::{keys, plan::Request};
use klamm_connect_core::{Problem, Settings};
use klamm_http::Method;
use std::{ops::RangeInclusive, time::Duration};

/// Confluent's defaults. They apply once the user sets a rule for retries.
const RETRIES_OF_LISTED: u32 = 5;
const BACKOFF_OF_RULES: Duration = Duration::from_secs(3);
const BACKOFF: Duration = Duration::from_millis(100);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    Delivered,
    Retry,
    Rejected,
}

pub struct Retries {
    pub backoff: Duration,
    most: Option<u32>,
    /// Empty unless the user has listed some.
    codes: Vec<RangeInclusive<u16>>,
    has_urls_of_records: bool,
}

impl Retries {
    pub fn new(settings: &Settings, has_urls_of_records: bool) -> Result<Self, Problem> {
        let range = |text: &str| {
            let (first, last) = text.split_once('-').unwrap_or((text, text));
            let last = if last.trim().is_empty() { u16::MAX } else { last.trim().parse().ok()? };
            Some(first.trim().parse().ok()?..=last).filter(|range| !range.is_empty())
        };
        let codes: Option<Vec<_>> = settings.list(&keys::RETRY_CODES).into_iter().map(range).collect();
        let codes =
            codes.ok_or_else(|| Problem::error(keys::RETRY_CODES.name, "must be like 404,429-431,500-"))?;

        let most = settings.get(&keys::RETRIES).map(|_| settings.number(&keys::RETRIES) as u32);
        let backoff = match settings.get(&keys::BACKOFF) {
            Some(_) => settings.millis(&keys::BACKOFF),
            None if most.is_some() || !codes.is_empty() => BACKOFF_OF_RULES,
            None => BACKOFF,
        };
        Ok(Self { backoff, most, codes, has_urls_of_records })
    }

    /// `status` is `None` if there was no answer.
    pub fn judge(&self, request: &Request, status: Option<u16>) -> Verdict {
        let most = match status {
            Some(200..=299) => return Verdict::Delivered,
            // An earlier attempt may have deleted it.
            Some(404 | 410) if request.target.method == Method::DELETE => return Verdict::Delivered,
            None => self.most,
            Some(status) => {
                let is_outage = self.is_outage(request, status);
                let is_listed = self.codes.iter().any(|codes| codes.contains(&status));
                match (is_outage, is_listed) {
                    (false, true) => self.most.or(Some(RETRIES_OF_LISTED)),
                    (true, _) if is_listed || self.codes.is_empty() => self.most,
                    _ => Some(0),
                }
            }
        };
        if most.is_none_or(|most| request.failures < most) { Verdict::Retry } else { Verdict::Rejected }
    }

    /// True if another record would get the same answer. To reject this one would then reject all.
    fn is_outage(&self, request: &Request, status: u16) -> bool {
        match status {
            404 | 410 => !self.has_urls_of_records,
            // This is the answer to an Idempotency-Key that is still in use.
            409 => request.may_be_running,
            401..=403 | 405..=408 | 415 | 421 | 423 | 425 | 426 | 429 => true,
            _ => !(400..500).contains(&status),
        }
    }
}
