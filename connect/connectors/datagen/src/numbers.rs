//! `range` and `iteration`. Decimal arithmetic keeps longs and steps such as 0.1 exact.

use crate::error::{Unusable, invalid};
use bigdecimal::{BigDecimal, RoundingMode, Signed, ToPrimitive, Zero};
use fastrand::Rng;
use serde_json::Value as Json;
use std::ops::Range;

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum NumberType {
    Int,
    Long,
    Float,
    Double,
    /// `size` is that of a `fixed`.
    Decimal {
        precision: i64,
        scale: i64,
        size: Option<usize>,
    },
}

impl NumberType {
    /// The decimal places of a type that is no float.
    pub fn scale(self) -> Option<i64> {
        match self {
            Self::Int | Self::Long => Some(0),
            Self::Float | Self::Double => None,
            Self::Decimal { scale, .. } => Some(scale),
        }
    }

    fn limits(self) -> Range<BigDecimal> {
        let power = |exponent: i64| BigDecimal::new(1.into(), -exponent);
        let most = match self {
            Self::Int => return i32::MIN.into()..i32::MAX.into(),
            Self::Long => return i64::MIN.into()..i64::MAX.into(),
            Self::Float => power(37) * 34,
            Self::Double => power(307) * 17,
            Self::Decimal { precision, scale, .. } => power(precision - scale) - power(-scale),
        };
        -&most..most
    }

    /// Returns `None` for all but the numbers of this type.
    pub fn read(self, json: &Json) -> Option<BigDecimal> {
        let number: BigDecimal = json.as_number()?.to_string().parse().ok()?;
        let limits = self.limits();
        let has_scale = self.scale().is_none_or(|scale| number.with_scale(scale) == number);
        (has_scale && limits.start <= number && number <= limits.end).then_some(number)
    }

    fn member(self, object: &Json, name: &str) -> Result<Option<BigDecimal>, Unusable> {
        let Some(json) = object.get(name) else { return Ok(None) };
        self.read(json).map(Some).ok_or_else(|| invalid(format!("{name} does not fit the type")))
    }
}

pub enum Numbers {
    /// Without its end.
    Random(Range<BigDecimal>),
    Counted {
        counter: usize,
        start: BigDecimal,
        step: BigDecimal,
        /// The distances from `start` to the first number, and to that at which the count begins again.
        first: BigDecimal,
        period: BigDecimal,
    },
}

impl Numbers {
    pub fn range(kind: NumberType, range: Option<Json>) -> Result<Self, Unusable> {
        let limits = kind.limits();
        let Some(range) = range else {
            return Ok(Self::Random(if kind.scale().is_some() { limits } else { 0.into()..1.into() }));
        };

        let min = kind.member(&range, "min")?.unwrap_or(limits.start);
        let max = kind.member(&range, "max")?.unwrap_or(limits.end);
        if !range.is_object() || min >= max {
            return Err(invalid("range must have a min that is less than its max"));
        }
        Ok(Self::Random(min..max))
    }

    pub fn iteration(kind: NumberType, iteration: &Json, counter: usize) -> Result<Self, Unusable> {
        let start = kind.member(iteration, "start")?.ok_or_else(|| invalid("iteration needs a start"))?;
        let restart = kind.member(iteration, "restart")?;
        let counts_down = restart.as_ref().is_some_and(|restart| *restart < start);
        let step = kind
            .member(iteration, "step")?
            .unwrap_or_else(|| BigDecimal::from(if counts_down { -1 } else { 1 }));

        let limits = kind.limits();
        let period = restart.unwrap_or(if step.is_negative() { limits.start } else { limits.end }) - &start;
        if step.is_zero() || step.sign() != period.sign() {
            return Err(invalid("the step of iteration must lead from its start to its restart"));
        }

        let first = kind.member(iteration, "initial")?.map(|initial| initial - &start).unwrap_or_default();
        Ok(Self::Counted { counter, start, step, first, period })
    }

    pub fn draw(&self, kind: NumberType, random: &mut Rng, counters: &mut [i64]) -> BigDecimal {
        const PLACES: u32 = 19;

        match self {
            Self::Random(range) => {
                let share = BigDecimal::new(random.u64(..10_u64.pow(PLACES)).into(), PLACES.into());
                let number = &range.start + (&range.end - &range.start) * share;
                kind.scale()
                    .map(|scale| number.with_scale_round(scale, RoundingMode::Floor))
                    .unwrap_or(number)
            }
            Self::Counted { counter, start, step, first, period } => {
                let count = counters[*counter];
                counters[*counter] = count.saturating_add(1);
                start + (first + step * BigDecimal::from(count)) % period
            }
        }
    }
}

/// Returns the lengths that `length` allows.
pub fn lengths(length: &Json) -> Result<Range<usize>, Unusable> {
    const MOST: usize = 1 << 20;

    let size = |json: &Json| json.as_u64()?.to_usize().filter(|size| *size <= MOST);
    let range = match (length.get("min"), length.get("max")) {
        (None, None) => size(length).map(|exact| exact..exact + 1),
        (Some(min), None) => size(min).map(|min| min..min + 16),
        (min, Some(max)) => min.map_or(Some(0), size).zip(size(max)).map(|(min, max)| min..max),
    };
    range.filter(|range| !range.is_empty()).ok_or_else(|| {
        invalid(format!("length must be a number up to {MOST}, or have a min that is less than its max"))
    })
}
