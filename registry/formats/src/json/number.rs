//! Exact decimal numbers. With floats, 0.3 is no multiple of 0.1 and large integers are equal to their neighbours.

use std::cmp::Ordering;
use std::fmt;
use std::str::FromStr;

use num_bigint::BigInt;

use crate::limits::MAX_DECIMAL_DIGITS;

/// The value is `digits` × 10^`exponent`. The digits have no zero at either end, so equal values are equal structs.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Number {
    is_negative: bool,
    digits: String,
    exponent: i64,
}

impl Number {
    /// `text` is a number in JSON's syntax.
    pub fn new(text: &str) -> Number {
        let (mantissa, exponent) = text.split_once(['e', 'E']).unwrap_or((text, "0"));
        let beyond = if exponent.starts_with('-') { i32::MIN } else { i32::MAX };
        let exponent = i64::from(exponent.parse().unwrap_or(beyond));
        let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
        let all = [whole.trim_start_matches('-'), fraction].concat();
        let digits = all.trim_matches('0').to_owned();
        if digits.is_empty() {
            return Number::default();
        }
        let zeros = all.len() - all.trim_end_matches('0').len();
        let exponent = exponent + zeros as i64 - fraction.len() as i64;
        Number { is_negative: text.starts_with('-'), digits, exponent }
    }

    pub fn from_scaled(unscaled: impl fmt::Display, scale: u32) -> Number {
        Number::new(&format!("{unscaled}e-{scale}"))
    }

    /// Returns the value × 10^`scale`, if that is an integer that fits.
    pub fn scaled(&self, scale: u32) -> Option<i128> {
        if self.digits.is_empty() {
            return Some(0);
        }
        let factor = 10i128.checked_pow((self.exponent + i64::from(scale)).try_into().ok()?)?;
        let value = self.digits.parse::<i128>().ok()?.checked_mul(factor)?;
        Some(if self.is_negative { -value } else { value })
    }

    /// Returns the value × 10^`scale`, if that is an integer of at most `precision` digits.
    pub fn unscaled_decimal(&self, precision: u32, scale: u32) -> Option<BigInt> {
        if self.digits.is_empty() {
            return Some(BigInt::ZERO);
        }
        let zeros = usize::try_from(self.exponent + i64::from(scale)).ok()?;
        if self.digits.len() + zeros > MAX_DECIMAL_DIGITS.min(precision as usize) {
            return None;
        }
        [if self.is_negative { "-" } else { "" }, &self.digits, &"0".repeat(zeros)].concat().parse().ok()
    }

    pub fn is_integer(&self) -> bool {
        self.exponent >= 0
    }

    pub fn floor(&self) -> Option<i128> {
        if self.is_integer() {
            return self.scaled(0);
        }
        let whole = &self.digits[..self.digits.len().saturating_sub(self.exponent.unsigned_abs() as usize)];
        let whole: i128 = if whole.is_empty() { 0 } else { whole.parse().ok()? };
        Some(if self.is_negative { -whole - 1 } else { whole })
    }

    pub fn is_divisor(&self) -> bool {
        !self.is_negative && (1..=30).contains(&self.digits.len())
    }

    /// `divisor` must pass [`Number::is_divisor`].
    pub fn is_multiple_of(&self, divisor: &Number) -> bool {
        // A multiple has no digit below the divisor's last. More than 100 zeros add no factor that 30 digits lack.
        let (Ok(zeros), Ok(modulus)) =
            (usize::try_from(self.exponent - divisor.exponent), divisor.digits.parse::<u128>())
        else {
            return self.digits.is_empty();
        };
        let digits = self.digits.bytes().chain(std::iter::repeat_n(b'0', zeros.min(100)));
        digits.fold(0, |rest, digit| (rest * 10 + u128::from(digit - b'0')) % modulus) == 0
    }
}

/// Returns the nearest float, if it agrees with all digits of `text`. So a double takes 0.1 and 0.10000000000000001,
/// and not 9007199254740993.
pub fn exact_float<F: FromStr + Into<f64> + fmt::LowerExp + Copy>(text: &str) -> Option<F> {
    let value = text.parse().ok().filter(|value: &F| (*value).into().is_finite())?;
    let given = Number::new(text);
    let is_exact = if text.contains(['.', 'e', 'E']) {
        let places = given.digits.len().clamp(1, MAX_DECIMAL_DIGITS) - 1;
        let spellings = [format!("{value:e}"), format!("{:e}", value.into()), format!("{value:.places$e}")];
        spellings.iter().any(|spelling| Number::new(spelling) == given)
    } else {
        Number::new(&format!("{:.0}", value.into())) == given
    };
    is_exact.then_some(value)
}

impl From<u64> for Number {
    fn from(value: u64) -> Number {
        Number::new(&value.to_string())
    }
}

impl Ord for Number {
    fn cmp(&self, other: &Number) -> Ordering {
        let sign = |n: &Number| if n.is_negative { -1 } else { i8::from(!n.digits.is_empty()) };
        let magnitude = |n: &Number| n.digits.len() as i64 + n.exponent;
        let absolute = magnitude(self).cmp(&magnitude(other)).then_with(|| self.digits.cmp(&other.digits));
        sign(self).cmp(&sign(other)).then(if self.is_negative { absolute.reverse() } else { absolute })
    }
}

impl PartialOrd for Number {
    fn partial_cmp(&self, other: &Number) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl fmt::Display for Number {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (sign, digits) = (if self.is_negative { "-" } else { "" }, &self.digits);
        let places = self.exponent.unsigned_abs() as usize;
        match self.exponent {
            _ if digits.is_empty() => f.write_str("0"),
            0..=40 => write!(f, "{sign}{digits}{}", "0".repeat(places)),
            -40..0 => {
                let padded = format!("{digits:0>width$}", width = places + 1);
                let (whole, fraction) = padded.split_at(padded.len() - places);
                write!(f, "{sign}{whole}.{fraction}")
            }
            exponent => write!(f, "{sign}{digits}e{exponent}"),
        }
    }
}
