//! A figure that may be unknown, as a whole or in part. It never passes for 0: not in a sum, a text or an order.

use std::{cmp::Ordering, iter::Sum};

#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub enum Amount {
    /// There is nothing to measure, such as the lag of a topic that no group reads.
    #[default]
    Absent,
    Exact(f64),
    /// The known part, which is above 0.
    AtLeast(f64),
    Unknown,
}

impl From<Option<f64>> for Amount {
    fn from(figure: Option<f64>) -> Self {
        figure.map_or(Amount::Unknown, Amount::Exact)
    }
}

impl Amount {
    /// Returns the known part.
    pub fn least(self) -> f64 {
        match self {
            Amount::Exact(figure) | Amount::AtLeast(figure) => figure,
            Amount::Absent | Amount::Unknown => 0.0,
        }
    }

    pub fn is_known(self) -> bool {
        matches!(self, Amount::Absent | Amount::Exact(_))
    }

    pub fn plus(self, other: Self) -> Self {
        self.join(other, self.least() + other.least())
    }

    pub fn max(self, other: Self) -> Self {
        self.join(other, self.least().max(other.least()))
    }

    fn join(self, other: Self, figure: f64) -> Self {
        match (self, other) {
            (Amount::Absent, one) | (one, Amount::Absent) => one,
            (Amount::Exact(_), Amount::Exact(_)) => Amount::Exact(figure),
            _ if figure > 0.0 => Amount::AtLeast(figure),
            _ => Amount::Unknown,
        }
    }

    /// Orders the largest first. An unknown amount may be the largest, so it comes before all that are known.
    pub fn descending(&self, other: &Self) -> Ordering {
        let class = |amount: &Self| (amount.is_known(), *amount == Amount::Absent);
        class(self).cmp(&class(other)).then(other.least().total_cmp(&self.least()))
    }

    /// Keeps only the order of magnitude, so that an order by rates does not change with each measurement.
    pub fn coarse(self) -> Self {
        match self {
            Amount::Exact(figure) if figure > 0.0 => Amount::Exact(figure.max(1.0).log10().floor() + 1.0),
            Amount::AtLeast(_) => Amount::Unknown,
            other => other,
        }
    }

    pub fn text(self, format: impl Fn(f64) -> String) -> String {
        match self {
            Amount::Absent => "none".to_owned(),
            Amount::Exact(figure) => format(figure),
            Amount::AtLeast(figure) => format!("≥ {}", format(figure)),
            Amount::Unknown => "–".to_owned(),
        }
    }
}

/// Rows with the same amount keep their order.
pub fn sort_descending<T>(rows: &mut Vec<T>, amount: impl Fn(&T) -> Amount) {
    let mut keyed: Vec<_> = rows.drain(..).map(|row| (amount(&row), row)).collect();
    keyed.sort_by(|(one, _), (other, _)| one.descending(other));
    rows.extend(keyed.into_iter().map(|(_, row)| row));
}

impl Sum for Amount {
    fn sum<I: Iterator<Item = Self>>(amounts: I) -> Self {
        amounts.fold(Amount::Absent, Amount::plus)
    }
}

#[cfg(test)]
mod tests {
    use super::Amount::{self, Absent, AtLeast, Exact, Unknown};

    #[test]
    fn an_unknown_part_stays_visible_in_a_sum() {
        for (parts, expected) in [
            (&[][..], "none"),
            (&[Absent, Exact(0.0)], "0"),
            (&[Exact(2.0), Exact(3.0)], "5"),
            (&[Exact(2.0), Unknown, Exact(3.0)], "≥ 5"),
            (&[Exact(0.0), Unknown], "–"),
            (&[Absent, Unknown], "–"),
        ] {
            assert_eq!(parts.iter().copied().sum::<Amount>().text(|figure| figure.to_string()), expected);
        }
    }

    #[test]
    fn unknown_amounts_are_not_sorted_as_zero() {
        let mut amounts = [Exact(0.0), Absent, Unknown, Exact(9.0), AtLeast(1.0)];
        amounts.sort_by(Amount::descending);
        assert_eq!(amounts, [AtLeast(1.0), Unknown, Exact(9.0), Exact(0.0), Absent]);
    }
}
