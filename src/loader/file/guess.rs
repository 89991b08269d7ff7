//! Chooses the types of a new table from every value of a text file. It only recognises the forms that [`super::text`] reads.
//! The load then parses and tests each value as it does for an existing table.

use super::locale::before_the_year;
use super::text::{MISSING_WORDS, MONTHS};
use super::{File, refused};
use crate::author::Result;
use k8s_openapi::jiff::civil::{Date, Time};
use publication_protocol::sql::quoting::identifier;
use std::collections::BTreeMap;

/// Amounts have up to this many decimal places. Longer fractions are measurements, or the results of float arithmetic.
const AMOUNT_PLACES_MAX: usize = 4;
/// Float64 keeps any number of this many digits.
const FLOAT_DIGITS: usize = 15;
const NUMBER_DIGITS_MAX: usize = 38;

/// What the values of one column have shown so far.
#[derive(Default)]
pub(super) struct Guess {
    /// None if either mark may begin a fraction.
    decimal_comma: Option<bool>,
    forms: BTreeMap<Form, Occurrences>,
    numbers: Numbers,
    moments: Moments,
    has_empty: bool,
    has_null: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Form {
    Bool,
    Number,
    /// A date or a time.
    Moment,
    /// Digits without a letter that are no number, such as 007 or 10:30.
    Code,
    /// A word for a missing value.
    Missing,
    Text,
}

#[derive(Clone, Copy)]
struct Occurrences {
    count: u64,
    first_line: u64,
    last_line: u64,
}

#[derive(Default)]
struct Numbers {
    /// The most before the decimal mark, and the most after it.
    digits: usize,
    places: usize,
    needs_float: bool,
    exceeds_float: bool,
    /// The length of the shortest fraction.
    fewest_places: Option<usize>,
    /// The length and the line of the longest fraction that ends in a zero.
    padded: Option<(usize, u64)>,
    /// Some value has a sign, a comma, or a fraction such as .05.
    has_no_version: bool,
}

#[derive(Default)]
struct Moments {
    /// The most decimal places of a second. None while no value has a time of day.
    places: Option<usize>,
    exceeds_date: bool,
    exceeds_date_time: bool,
}

impl Guess {
    pub(super) fn new(decimal_comma: Option<bool>) -> Self {
        Self { decimal_comma, ..Self::default() }
    }

    /// A field of CSV or TSV, or a number or a boolean of JSON.
    pub(super) fn add(&mut self, line: u64, value: &str) {
        if value.is_empty() {
            self.has_empty = true;
        } else if is_one_of(value, &["true", "false"]) {
            self.count(line, Form::Bool);
        } else if self.numbers.add(line, value, self.decimal_comma).is_some() {
            self.count(line, Form::Number);
        } else if is_one_of(value, &MISSING_WORDS) || value == "-" {
            self.count(line, Form::Missing);
        } else {
            self.add_string(line, value);
        }
    }

    /// A string of JSON, which is never a number.
    pub(super) fn add_string(&mut self, line: u64, value: &str) {
        let form = match has_digit(value) {
            true if self.moments.add(value).is_some() => Form::Moment,
            true if !value.contains(char::is_alphabetic) => Form::Code,
            _ => Form::Text,
        };
        self.count(line, form);
    }

    pub(super) fn add_null(&mut self) {
        self.has_null = true;
    }

    fn count(&mut self, line: u64, form: Form) {
        let seen =
            self.forms.entry(form).or_insert(Occurrences { count: 0, first_line: line, last_line: line });
        (seen.count, seen.last_line) = (seen.count + 1, line);
    }

    pub(super) fn r#type(&self) -> String {
        let typed = match self.usual().filter(|_| self.forms.len() == 1) {
            Some((Form::Bool, _)) => Some("Bool".to_owned()),
            Some((Form::Number, _)) if self.line_of_a_version().is_none() => Some(self.numbers.r#type()),
            Some((Form::Moment, _)) => Some(self.moments.r#type()),
            _ => None,
        };
        let is_nullable = self.has_null || (self.has_empty && typed.is_some());
        let name = typed.unwrap_or_else(|| "String".to_owned());
        if is_nullable { format!("Nullable({name})") } else { name }
    }

    /// The warning about a column that stays text because of a few values. Refuses a word that may stand for NULL.
    pub(super) fn doubt(&self, name: &str, file: &File) -> Result<Option<String>> {
        let Some((form, usual)) = self.usual() else { return Ok(None) };
        let column = identifier(name);
        let Some(line) = self.others(form).map(|seen| seen.first_line).min() else {
            return Ok(self.line_of_a_version().map(|line| format!(
                "{column} is text, because line {line} is written like 1.10 beside 1.9, as versions are. If they are numbers, pass --decimal-mark point"
            )));
        };
        let is_text = file.nulls.iter().any(|word| word == r"\N");
        if self.forms.len() == 2 && self.forms.contains_key(&Form::Missing) && !is_text {
            return Err(refused(format!(
                r"line {line}: {column} has a word such as NA, n/a, #N/A or a dash. If it means a missing value, pass that word as --null. If it is text, pass --null '\N'"
            )));
        }
        let others: u64 = self.others(form).map(|seen| seen.count).sum();
        let is_nearly_all = others < usual.count && others <= ((usual.count + others) / 10).max(1);
        let what = match form {
            Form::Bool => "true or false",
            Form::Number => "a number",
            _ => "a date",
        };
        Ok(is_nearly_all.then(|| format!(
            "{column} is text, because its value in line {line} is not {what}, unlike nearly all others. Correct it, or remove the line if it has totals"
        )))
    }

    /// Whether this name could be one more value of the column, other than text.
    pub(super) fn could_hold(&self, name: &str) -> bool {
        let mut own = Self::new(self.decimal_comma);
        own.add(0, name);
        let has =
            |forms: &[Form]| self.forms.is_empty() || forms.iter().any(|form| self.forms.contains_key(form));
        match own.forms.into_keys().next() {
            Some(Form::Number | Form::Code) => has_digit(name) && has(&[Form::Number, Form::Code]),
            Some(form @ (Form::Bool | Form::Moment)) => has(&[form]),
            Some(Form::Missing) => self.is_typed(),
            // An empty field stands for a missing value too.
            _ => self.is_typed() && ["", r"\N"].contains(&name),
        }
    }

    /// Whether most of its values are not text.
    pub(super) fn is_typed(&self) -> bool {
        self.usual()
            .is_some_and(|(_, usual)| usual.count > self.forms.get(&Form::Text).map_or(0, |text| text.count))
    }

    /// The last line with text, if only typed values follow it.
    pub(super) fn end_of_leading_text(&self) -> Option<u64> {
        let ((_, usual), text) = (self.usual()?, self.forms.get(&Form::Text)?);
        (text.count <= usual.count && text.last_line < usual.first_line).then_some(text.last_line)
    }

    /// The most frequent form that has a type. Words such as `Nan` are numbers only beside digits.
    fn usual(&self) -> Option<(Form, Occurrences)> {
        let has_type = |form: Form| match form {
            Form::Number => self.numbers.digits + self.numbers.places > 0,
            _ => matches!(form, Form::Bool | Form::Moment),
        };
        let forms = self.forms.iter().map(|(form, seen)| (*form, *seen));
        forms.filter(|(form, _)| has_type(*form)).max_by_key(|(_, seen)| seen.count)
    }

    fn others(&self, usual: Form) -> impl Iterator<Item = &Occurrences> {
        self.forms.iter().filter(move |(form, _)| **form != usual).map(|(_, seen)| seen)
    }

    /// No program writes one number as 1.10 and another as 1.9. Versions and sections do, and a number would make 1.1 of the first.
    fn line_of_a_version(&self) -> Option<u64> {
        let Numbers { padded, fewest_places, has_no_version, needs_float, .. } = self.numbers;
        let (places, line) = padded?;
        (fewest_places? < places && !has_no_version && !needs_float && self.decimal_comma.is_none())
            .then_some(line)
    }
}

impl Numbers {
    /// None if it is no number. A leading zero, or a plus before a whole number, belongs to a postcode or a telephone number.
    fn add(&mut self, line: u64, value: &str, decimal_comma: Option<bool>) -> Option<()> {
        let unsigned = value.strip_prefix(['-', '+']).unwrap_or(value);
        if is_one_of(unsigned, &["nan", "inf", "infinity"]) {
            self.needs_float = true;
            return Some(());
        }
        let (plain, exponent) = split(unsigned, &['e', 'E']);
        let marks: &[char] = match decimal_comma {
            None => &['.', ','],
            Some(true) => &[','],
            Some(false) => &['.'],
        };
        let (whole, fraction) = split(plain, marks);
        let is_whole_part = matches!((whole, fraction), ("0", _) | ("", Some(_)))
            || (is_digits(whole) && !whole.starts_with('0'));
        let places = fraction.map_or(0, str::len);
        if !is_whole_part || !fraction.is_none_or(is_digits) || whole.len() + places > NUMBER_DIGITS_MAX {
            return None;
        }
        let float = |text: &str| text.replace(',', ".").parse::<f64>().ok().filter(|float| float.is_finite());
        if exponent.is_some() || value == "-0" {
            float(value)?;
            self.needs_float = true;
        } else if fraction.is_none() {
            value.parse::<i64>().ok().filter(|_| !value.starts_with('+'))?;
        }
        if exponent.is_none() && whole.len() + places > FLOAT_DIGITS {
            let (float, written) = (float(plain)?, plain.replace(',', "."));
            self.exceeds_float |= float.to_string() != written && format!("{float:.places$}") != written;
        }
        (self.digits, self.places) = (self.digits.max(whole.len()), self.places.max(places));
        self.has_no_version |= unsigned != value;
        if let Some(fraction) = fraction {
            self.has_no_version |= plain.contains(',') || (places > 1 && fraction.starts_with('0'));
            self.fewest_places = Some(self.fewest_places.map_or(places, |fewest| fewest.min(places)));
            if fraction.ends_with('0') && self.padded.is_none_or(|(longest, _)| longest < places) {
                self.padded = Some((places, line));
            }
        }
        Some(())
    }

    fn r#type(&self) -> String {
        let Self { digits, places, .. } = self;
        if self.needs_float || (*places > AMOUNT_PLACES_MAX && !self.exceeds_float) {
            return "Float64".to_owned();
        }
        if *places == 0 {
            return "Int64".to_owned();
        }
        // ClickHouse refuses to divide by a number with more places, and cuts a quotient to the places of its dividend.
        let places = AMOUNT_PLACES_MAX.max(*places);
        // ClickHouse fails when a product overflows the type, so it has room for that of two values.
        let precision = [18, 38].into_iter().find(|precision| 2 * (digits + places) <= *precision);
        format!("Decimal({}, {places})", precision.unwrap_or(76))
    }
}

impl Moments {
    /// None if it is neither a date nor a time on one.
    fn add(&mut self, value: &str) -> Option<()> {
        let (day, clock) = match value.split_once(':') {
            Some((before, _)) => value.split_at(before.rfind([' ', 'T'])?),
            None => (value, ""),
        };
        let year = year_of(day.strip_suffix(',').filter(|_| !clock.is_empty()).unwrap_or(day))?;
        let places = match clock.get(1..) {
            Some(clock) => Some(places_of(clock)?),
            None => None,
        };
        self.places = self.places.max(places);
        self.exceeds_date |= !(1970..2149).contains(&year);
        self.exceeds_date_time |= !(1970..2106).contains(&year);
        Some(())
    }

    fn r#type(&self) -> String {
        match self.places {
            None => if self.exceeds_date { "Date32" } else { "Date" }.to_owned(),
            // In another zone, an hour of each year does not exist.
            Some(0) if !self.exceeds_date_time => "DateTime('UTC')".to_owned(),
            Some(places) => format!("DateTime64({places}, 'UTC')"),
        }
    }
}

/// Of a day that exists and that Date32 can hold. The load finds out whether the day or the month is first in 01/02/2026.
fn year_of(text: &str) -> Option<i16> {
    let is_alike = |one: &u8, next: &u8| {
        one.is_ascii_digit() == next.is_ascii_digit()
            && one.is_ascii_alphabetic() == next.is_ascii_alphabetic()
    };
    let runs = text.as_bytes().chunk_by(is_alike).map(|run| str::from_utf8(run).unwrap_or_default());
    let is_filler = |run: &&str| is_one_of(run, &["-", "/", ".", " ", ", ", ". ", "st", "nd", "rd", "th"]);
    let [first, second, third] = Vec::from_iter(runs.filter(|run| !is_filler(run)).take(4))[..] else {
        return None;
    };
    let number = |digits: &str| digits.parse::<i8>().ok().filter(|_| digits.len() <= 2);
    let date =
        |year: &str, month: Option<i8>, day: &str| Date::new(year.parse().ok()?, month?, number(day)?).ok();
    let found = if text.contains(char::is_alphabetic) {
        date(third, month(second), first)
            .or_else(|| date(third, month(first), second))
            .or_else(|| date(first, month(second), third))
    } else if before_the_year(text).is_some() {
        date(third, number(second), first).or_else(|| date(third, number(first), second))
    } else {
        date(first, number(second), third).filter(|_| text.len() == "2026-12-31".len() && !text.contains(' '))
    };
    found.map(Date::year).filter(|year| (1900..2300).contains(year))
}

fn month(name: &str) -> Option<i8> {
    let is_named = |month: &str| {
        is_one_of(name, &[month, &month[..3]]) || (month == "september" && is_one_of(name, &["sept"]))
    };
    MONTHS.split(' ').zip(1..).find(|(month, _)| is_named(month)).map(|(_, number)| number)
}

/// The decimal places of a time of day such as 9:05 or 23:59:59.125+02:00.
fn places_of(text: &str) -> Option<usize> {
    let (clock, zone) = text.split_at(text.find(['Z', ' ', '+', '-']).unwrap_or(text.len()));
    let is_offset =
        |offset: &str| is_digits(&offset.replacen(':', "", 1)) && matches!(offset.len(), 2 | 4 | 5);
    let is_zone = matches!(zone, "" | "Z" | " UTC")
        || zone.trim_start().strip_prefix(['+', '-']).is_some_and(is_offset);
    let (seconds, fraction) = split(clock, &['.']);
    let mut parts = seconds.splitn(3, ':').map(|part| part.parse::<i8>().ok());
    Time::new(parts.next()??, parts.next()??, parts.next().unwrap_or(Some(0))?, 0).ok()?;
    let places = fraction.map_or(0, str::len);
    (is_zone && fraction.is_none_or(is_digits) && places <= 9).then_some(places)
}

/// What precedes the first of these marks, and what follows it.
fn split<'a>(text: &'a str, marks: &[char]) -> (&'a str, Option<&'a str>) {
    text.split_once(marks).map_or((text, None), |(before, after)| (before, Some(after)))
}

fn is_one_of(text: &str, words: &[&str]) -> bool {
    words.iter().any(|word| word.eq_ignore_ascii_case(text))
}

fn has_digit(text: &str) -> bool {
    text.bytes().any(|byte| byte.is_ascii_digit())
}

fn is_digits(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_column_gets_the_type_that_reads_all_of_its_values() {
        for (values, wanted) in [
            ("1|-20|0", "Int64"),
            ("1||3", "Nullable(Int64)"),
            ("19.90|0.05", "Decimal(18, 4)"),
            ("9.94|3.0|50.81|-0.0|.5|+1.5", "Decimal(18, 4)"),
            ("1234,50|2,5", "Decimal(18, 4)"),
            ("12345678.90", "Decimal(38, 4)"),
            ("5|3.25|0.1234567890123456789", "Decimal(76, 19)"),
            ("76.42299999999999|0.10000000000000001|3", "Float64"),
            ("1.2345E+03|1e-07", "Float64"),
            ("1.5|inf|NaN", "Float64"),
            ("true|False|TRUE", "Bool"),
            ("2026-12-31|1970-01-01|2026/01/02|14.03.2026|3/14/2026|Sept. 9, 2026|1st May 2026", "Date"),
            ("2026-12-31|1969-12-31", "Date32"),
            ("2026-03-29 02:30:00|2026-12-31T23:59:59Z|2026-12-31|3/14/2026 9:05", "DateTime('UTC')"),
            ("2026-12-31 23:59:59+02:00|2026-12-31 23:59:59.125 UTC", "DateTime64(3, 'UTC')"),
            ("1969-07-20 20:17:40", "DateTime64(0, 'UTC')"),
        ] {
            assert_eq!(type_of(values), wanted, "{values}");
        }
        let texts = "1|007 +49 1. 1e 1e999 1.1|1.10 3.9|3.10 9223372036854775808 1|true 1|a a| | Nan 1,234,567 2026-02-30 \
                     1899-12-31 13/13/2026 14.03.26 2026.3.4 14-Mai-2026 2026-12-31T23:59:60 10:30 aääääää 1ä:ä";
        for values in texts.split(' ') {
            assert_eq!(type_of(values), "String", "{values}");
        }
    }

    fn type_of(values: &str) -> String {
        let mut guess = Guess::default();
        values.split('|').zip(1..).for_each(|(value, line)| guess.add(line, value));
        guess.r#type()
    }
}
