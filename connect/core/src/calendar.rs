//! Days since 1970 as dates, for all years. jiff's timestamps end before 9999-12-31, which often stands for "never".

use jiff::{
    SignedDuration, Timestamp,
    civil::{Date, date},
};

const EPOCH: Date = date(1970, 1, 1);
/// After these the Gregorian calendar repeats, with its weekdays.
const DAYS_OF_400_YEARS: i64 = 146_097;
/// After these the Julian calendar repeats. Its years 0 to 3 have the months of the Gregorian years 0 to 3.
const DAYS_OF_4_YEARS: i64 = 1461;
const GREGORIAN_YEAR_0: i64 = -719_528;
const JULIAN_YEAR_0: i64 = -719_530;
/// 1582-10-15, which followed 1582-10-04.
const REFORM: i64 = -141_427;

/// The year 0 is 1 BC in both.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Calendar {
    /// That of ISO 8601 and of databases.
    Gregorian,
    /// That of `java.util.Date`: Julian before 1582-10-15.
    Hybrid,
}

impl Calendar {
    /// Returns `None` for a date that the calendar does not have.
    #[must_use]
    pub fn days(self, year: i64, month: i8, day: i8) -> Option<i64> {
        if self == Self::Hybrid && (year, month, day) < (1582, 10, 15) {
            let in_cycle = Self::Gregorian.days(year.rem_euclid(4), month, day)? - GREGORIAN_YEAR_0;
            let days = JULIAN_YEAR_0 + year.div_euclid(4) * DAYS_OF_4_YEARS + in_cycle;
            return (days < REFORM).then_some(days);
        }

        let date = Date::new(i16::try_from(year.rem_euclid(400)).ok()?, month, day).ok()?;
        Some(date.duration_since(EPOCH).as_hours() / 24 + year.div_euclid(400) * DAYS_OF_400_YEARS)
    }

    #[must_use]
    pub fn year_month_day(self, days: i64) -> (i64, i8, i8) {
        if self == Self::Hybrid && days < REFORM {
            let days = days - JULIAN_YEAR_0;
            let (year, month, day) =
                Self::Gregorian.year_month_day(GREGORIAN_YEAR_0 + days.rem_euclid(DAYS_OF_4_YEARS));
            return (year + days.div_euclid(DAYS_OF_4_YEARS) * 4, month, day);
        }

        let date = EPOCH.saturating_add(SignedDuration::from_hours(days.rem_euclid(DAYS_OF_400_YEARS) * 24));
        (i64::from(date.year()) + days.div_euclid(DAYS_OF_400_YEARS) * 400, date.month(), date.day())
    }
}

/// Returns a time that jiff can hold, with the same weekday and the same clock in each zone. Only times that are
/// thousands of years away move, by a multiple of 400 years.
#[must_use]
pub fn equivalent_time(millis: i64) -> Timestamp {
    const CYCLE: i64 = DAYS_OF_400_YEARS * crate::java::DAY_MILLIS;

    let near = millis % CYCLE + (millis / CYCLE).clamp(-10, 10) * CYCLE;
    Timestamp::from_millisecond(near).expect("it is within 4,400 years of 1970")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_day_has_one_date() {
        for calendar in [Calendar::Gregorian, Calendar::Hybrid] {
            for days in (-900_000..3_100_000).step_by(97).chain(REFORM - 20..REFORM + 20) {
                let (year, month, day) = calendar.year_month_day(days);
                assert_eq!(calendar.days(year, month, day), Some(days));
            }
        }

        assert_eq!(Calendar::Hybrid.days(1, 1, 1), Some(-719_164));
        assert_eq!(Calendar::Hybrid.year_month_day(REFORM - 1), (1582, 10, 4));
        assert_eq!(Calendar::Hybrid.days(1582, 10, 5), None);
    }
}
