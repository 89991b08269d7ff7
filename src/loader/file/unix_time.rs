//! Times that are written as a number since 1970. The author gives the unit, because the digits do not prove it.

use super::text::{Spelling, bind, cast, matches};
use super::values::{Field, Kind, Reading, Test};
use super::{File, Header, refused};
use crate::author::Result;
use publication_protocol::sql::data_type::{self, Type};
use publication_protocol::sql::quoting::{identifier, literal};
use std::collections::BTreeMap;

const NUMBER: &str = "^[+-]?[0-9]+([.,][0-9]*)?([eE][+-]?[0-9]+)?$";
/// The number is read as this type, whose stored integer counts billionths of the unit.
const EXACT: &str = "Decimal(38, 9)";
const DAY: i128 = 86_400;
/// The first and the last day of Date32 and DateTime64, which are in 1900 and 2299.
const FIRST_DAY: i128 = -25_567;
const LAST_DAY: i128 = 120_529;

/// The remedies for a number in a time column. The lengths are those of the years 1973 to 2286.
pub(super) const ADVICE: [(&str, &str); 5] = [
    ("^-?[0-9]{9,10}([.,][0-9]*)?$", "If it is a Unix time in seconds, pass --unix-time s"),
    ("^-?[0-9]{12,13}([.,][0-9]*)?$", "If it is a Unix time in milliseconds, pass --unix-time ms"),
    ("^-?[0-9]{15,16}([.,][0-9]*)?$", "If it is a Unix time in microseconds, pass --unix-time us"),
    ("^-?[0-9]{18,19}([.,][0-9]*)?$", "If it is a Unix time in nanoseconds, pass --unix-time ns"),
    (NUMBER, "Write it so, or pass --unix-time with its unit if it is a Unix time"),
];

/// The unit of one column.
#[derive(Clone, Copy)]
pub(super) struct Unit {
    /// The decimal places of a second that it stands for.
    places: u32,
    /// The author gave it for this very column.
    is_named: bool,
}

/// The unit of each column that has one, by the column's name. Refuses an option that would have no effect.
pub(super) fn units(file: &File, fields: &[Field], header: &Header) -> Result<BTreeMap<String, Unit>> {
    let times: Vec<&String> = fields.iter().filter_map(time_column).collect();
    let mut units = BTreeMap::new();
    for (column, places) in &file.unix_times {
        let Some(name) = column else { continue };
        let Some(column) = header.column(name).filter(|column| times.contains(&&column.name)) else {
            return Err(refused(format!(
                "--unix-time names {}, which is not a date or time column that the file fills with numbers or text",
                identifier(name)
            )));
        };
        if units.insert(column.name.clone(), Unit { places: *places, is_named: true }).is_some() {
            return Err(refused(format!("--unix-time names {} twice", identifier(name))));
        }
    }
    let mut unnamed = file.unix_times.iter().filter(|(column, _)| column.is_none());
    let Some((_, places)) = unnamed.next() else { return Ok(units) };
    if unnamed.next().is_some() {
        return Err(refused("--unix-time is given twice without a column. Write each as COLUMN=UNIT"));
    }
    if times.is_empty() {
        return Err(refused(
            "--unix-time has no effect, because the file fills no date or time column with numbers or text. Leave it out",
        ));
    }
    for name in times {
        units.entry(name.clone()).or_insert(Unit { places: *places, is_named: false });
    }
    Ok(units)
}

/// The name of the field's column, if that takes times and the file does not state them as such.
fn time_column(field: &Field) -> Option<&String> {
    let is_stated = matches!(&field.kind, Kind::Typed(stated) if has_time(stated));
    field
        .column
        .as_ref()
        .filter(|column| has_time(&column.data_type) && !is_stated)
        .map(|column| &column.name)
}

fn has_time(of: &str) -> bool {
    let of = Type::parse(of);
    match of.kind() {
        data_type::Kind::Date | data_type::Kind::DateTime => true,
        data_type::Kind::List => has_time(&of.item()),
        data_type::Kind::Tuple => of.elements().iter().any(|(_, element)| has_time(element)),
        _ => false,
    }
}

impl Unit {
    /// Reads a number as a Unix time, and any other text as usual. `to` is a date or a time.
    pub(super) fn read(self, spelling: Spelling, text: &str, to: &Type) -> Option<Reading> {
        let number = spelling.parse(text, &Type::parse(EXACT))?;
        let billionths = format!("reinterpret(assumeNotNull({}), 'Int128')", number.value);
        // A date stores a number of days, and a time a number of its smallest steps.
        let (second, per_second) = (10_i128.pow(9 + self.places), 10_i128.pow(to.scale()?));
        let (step, least, most) = match to.name.as_str() {
            "Date" => (DAY * second, 0, u16::MAX.into()),
            "Date32" => (DAY * second, FIRST_DAY, LAST_DAY),
            "DateTime" => (second, 0, u32::MAX.into()),
            _ => {
                let last = (LAST_DAY + 1) * DAY * per_second - 1;
                (second / per_second, FIRST_DAY * DAY * per_second, last.min(i64::MAX.into()))
            }
        };
        let steps = |billionths: &str| format!("intDiv({billionths}, toInt128('{step}'))");
        let stored = format!("toInt64({})", steps(&billionths));
        let value = match to.name.as_str() {
            "Date32" => format!("addDays(toDate32('1970-01-01'), {stored})"),
            _ => format!("reinterpret({stored}, {})", literal(&to.text)),
        };

        let wrong = match to.kind() {
            data_type::Kind::Date => "is not the Unix time of a midnight in UTC in the range of that type",
            _ => "is not a Unix time that this type can hold exactly",
        };
        let is_exact =
            format!("_time % toInt128('{step}') = 0 AND {} BETWEEN {least} AND {most}", steps("_time"));
        let mut as_number = number.tests;
        as_number.first_mut()?.wrong = wrong.to_owned();
        // One unit for all columns would put a column of seconds into the first weeks of 1970.
        if !self.is_named {
            let year = 365 * DAY * second;
            as_number.push(Test::new(
                bind("_time", &billionths, &format!("_time = 0 OR abs(_time) >= toInt128('{year}')")),
                "is within a year of 1 January 1970, so it may have another unit",
                "Give the unit of this column as --unix-time COLUMN=UNIT",
            ));
        }
        as_number.push(Test::new(
            bind("_time", &billionths, &is_exact),
            wrong,
            "Check the unit of --unix-time, or change the column's type",
        ));

        let is_number = matches(text, NUMBER);
        // The parser of times gets no number, because it would guess a unit and may overflow.
        let written = spelling.parse(&format!("if({is_number}, '', {text})"), to)?;
        let unless = |condition: String| {
            move |test: Test| Test { holds: format!("{condition} OR ({})", test.holds), ..test }
        };
        let tests = written.tests.into_iter().map(unless(is_number.clone()));
        Some(Reading {
            value: format!("if({is_number}, {}, {})", cast(&value, &to.text), written.value),
            tests: tests.chain(as_number.into_iter().map(unless(format!("NOT {is_number}")))).collect(),
            rounds: false,
        })
    }
}
