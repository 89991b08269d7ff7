//! Checks whether the new table's TTL can delete a row that the old table would keep (Y-16).

use crate::rebuild::candidate::mapping::{Inserted, Mapping};
use crate::rebuild::table::side::{Expiry, Side};
use crate::sql::lexer::{Token, tokenize};
use crate::sql::table::column::Column;

const DAY: u64 = 86_400;
/// The shortest and the longest length of each interval, in seconds.
const INTERVALS: [(&str, u64, u64); 8] = [
    ("toIntervalSecond", 1, 1),
    ("toIntervalMinute", 60, 60),
    ("toIntervalHour", 3_600, 3_600),
    ("toIntervalDay", DAY, DAY),
    ("toIntervalWeek", 7 * DAY, 7 * DAY),
    ("toIntervalMonth", 28 * DAY, 31 * DAY),
    ("toIntervalQuarter", 89 * DAY, 92 * DAY),
    ("toIntervalYear", 365 * DAY, 366 * DAY),
];

/// Whether the new table's TTL may delete a row that the target keeps, also because `spec.columns` changes what it reads.
pub(crate) fn may_lose_rows(mapping: &Mapping) -> bool {
    let Mapping { old, new, .. } = mapping;
    let is_computed = |column: &Column| mapping.inserted(&column.name).is_some_and(Inserted::is_computed);
    let expressions = new.expiry.iter().flat_map(|rule| [&rule.at, &rule.condition]);
    expires_sooner(old, new) || expressions.flat_map(|it| new.inputs(it)).any(is_computed)
}

/// Whether a TTL of `new` may delete a row sooner than `old` would. In doubt, the answer is yes.
pub(crate) fn expires_sooner(old: &Side, new: &Side) -> bool {
    // With another type, time zone or default, the same expression can give an earlier time.
    let is_kept = |column: &Column| old.column(&column.name) == Some(column);
    let is_covered = |rule: &Expiry| {
        let covers = |own: &Expiry| {
            (own.condition == "1" || own.condition == rule.condition) && is_no_sooner(&own.at, &rule.at)
        };
        old.expiry.iter().any(covers)
            && [&rule.at, &rule.condition].iter().all(|it| new.inputs(it).into_iter().all(is_kept))
    };
    !new.expiry.iter().all(is_covered)
}

fn is_no_sooner(old: &str, new: &str) -> bool {
    old == new
        || Deadline::parse(old).zip(Deadline::parse(new)).is_some_and(|(old, new)| {
            let is_longer =
                if old.unit == new.unit { new.longest >= old.longest } else { new.shortest >= old.longest };
            old.start == new.start && is_longer
        })
}

/// A TTL expression of the form `start + toIntervalUnit(n)`. `shortest` and `longest` bound the interval's length in seconds.
struct Deadline {
    start: Vec<Token>,
    unit: &'static str,
    shortest: u64,
    longest: u64,
}

impl Deadline {
    fn parse(text: &str) -> Option<Self> {
        use Token::{Number, Symbol, Word};
        let tokens = tokenize(text)?;
        let [start @ .., Symbol('+'), Word(name), Symbol('('), Number(count), Symbol(')')] =
            tokens.as_slice()
        else {
            return None;
        };
        let (unit, shortest, longest) = INTERVALS.into_iter().find(|(unit, ..)| unit == name)?;
        let count = u64::from(count.parse::<u32>().ok()?);
        // A DateTime ends in 2106, and a later deadline wraps around into the past.
        (count * longest <= 50 * 366 * DAY).then(|| Self {
            start: start.to_vec(),
            unit,
            shortest: count * shortest,
            longest: count * longest,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::is_no_sooner;

    // proves: Y-16
    #[test]
    fn only_a_longer_interval_from_the_same_time_keeps_every_row() {
        for (new, keeps) in [
            ("at + toIntervalDay(31)", true),
            ("at + toIntervalMonth(2)", true),
            ("at + toIntervalMonth(1)", false),
            ("at + toIntervalDay(29)", false),
            ("at + toIntervalYear(100)", false),
            ("at - toIntervalDay(31)", false),
            ("born + toIntervalDay(31)", false),
            ("at + toIntervalDay(days)", false),
        ] {
            assert_eq!(is_no_sooner("at + toIntervalDay(30)", new), keeps, "{new}");
        }
    }
}
