//! A hold keeps a restore point, and all later ones, beyond the length of the history.

use super::{History, Refused, hidden};
use crate::{Image, Record, Resource};
use klamm_protocol::ErrorCode;
use klamm_types::{Str, Wall};

const HOLDS_MAX: usize = 100;
const NAME_BYTES_MAX: usize = 63;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Hold {
    pub name: Str,
    /// The last entry before the point's sample.
    pub sampled: u64,
    pub needed_period: u32,
    pub time: Wall,
}

fn refuse(text: String) -> Result<Record, Refused> {
    Err(Refused::new(ErrorCode::PolicyViolation, text))
}

impl Hold {
    pub fn all(image: &Image) -> impl Iterator<Item = Self> {
        let stored = hidden::HOLD.all(image.config(&Resource::all_brokers()));
        stored.map(|(name, ((sampled, needed_period), time))| Self {
            name: name.into(),
            sampled,
            needed_period,
            time,
        })
    }

    /// A hold that the end of the history has reached.
    #[must_use]
    pub fn blocking(image: &Image) -> Option<Self> {
        let kept = History::of(image)?.kept;
        Self::all(image).find(|hold| hold.sampled <= kept)
    }

    /// # Errors
    /// `POLICY_VIOLATION` if the name is invalid or holds another point.
    pub fn place(&self, image: &Image) -> Result<Record, Refused> {
        let Self { name, sampled, needed_period, time } = self;
        hidden::check_bucket(image)?;

        let is_plain = name.chars().all(|one| one.is_ascii_alphanumeric() || "._-".contains(one));
        if !is_plain || !(1..=NAME_BYTES_MAX).contains(&name.len()) {
            return refuse(format!(
                "the name of a hold has 1 to {NAME_BYTES_MAX} letters, digits, '.', '_' and '-'"
            ));
        }
        if Self::all(image).any(|other| other.name == *name && other != *self) {
            return refuse(format!(
                "the hold {name} keeps another point: release it, or choose another name"
            ));
        }
        if Self::all(image).filter(|other| other != self).count() >= HOLDS_MAX {
            return refuse(format!("a cluster has at most {HOLDS_MAX} holds: release one"));
        }

        Ok(hidden::HOLD.at(name).set(Some(&((*sampled, *needed_period), *time))))
    }

    /// # Errors
    /// `POLICY_VIOLATION` if there is no such hold.
    pub fn release(image: &Image, name: &str) -> Result<Record, Refused> {
        if hidden::HOLD.at(name).stored(image).is_none() {
            return refuse("there is no such hold: `klamm backup holds` lists them".to_owned());
        }
        Ok(hidden::HOLD.at(name).set(None))
    }
}
