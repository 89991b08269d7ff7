//! Finds the order of a file's dates and its decimal mark, from the first values that allow only one reading.
//!
//! A later value that contradicts them is refused like any other that does not parse.

use super::upload::{Rows, Step};
use super::{Field, File};
use crate::author::Result;
use publication_protocol::sql::data_type::{Kind, Type};

/// The rows up to this size are kept in memory while the answer is open.
const AHEAD_BYTES_MAX: usize = 64 << 20;
const DATE_SEPARATORS: [char; 3] = ['.', '/', '-'];

#[derive(Clone, Default)]
pub(super) struct Locale {
    day_first: Option<bool>,
    date_separator: Option<char>,
    decimal_comma: Option<bool>,
    /// The positions of the fields whose values may still answer each question.
    dates: Vec<usize>,
    numbers: Vec<usize>,
}

impl Locale {
    /// It looks only for what the author has not said.
    pub(super) fn new(fields: &[Field], file: &File, may_have_decimal_comma: bool) -> Self {
        let mut locale = Self::default();
        for (at, field) in fields.iter().enumerate() {
            match field.column.as_ref().map(|column| Type::parse(&column.data_type).kind()) {
                Some(Kind::Date | Kind::DateTime) if file.day_first.is_none() => locale.dates.push(at),
                Some(Kind::Float | Kind::Decimal)
                    if file.decimal_comma.is_none() && may_have_decimal_comma =>
                {
                    locale.numbers.push(at);
                }
                _ => {}
            }
        }
        locale
    }

    pub(super) fn is_settled(&self) -> bool {
        self.dates.is_empty() && self.numbers.is_empty()
    }

    pub(super) fn note(&mut self, at: usize, field: &[u8]) {
        let (is_date, is_number) = (self.dates.contains(&at), self.numbers.contains(&at));
        if !is_date && !is_number {
            return;
        }
        let text = std::str::from_utf8(field).unwrap_or_default().trim().trim_matches('"');
        if is_number {
            self.decimal_comma = has_decimal_comma(text);
            self.numbers.retain(|_| self.decimal_comma.is_none());
        } else if let Some((first, second)) = before_the_year(text) {
            self.day_first = (first.max(second) > 12 && first.min(second) <= 12).then_some(first > 12);
            self.date_separator = text.chars().find(|it| DATE_SEPARATORS.contains(it));
            self.dates.retain(|_| self.day_first.is_none());
        } else if text.contains(|c: char| c.is_ascii_digit()) {
            self.dates.retain(|it| *it != at);
        }
    }

    /// Fills in the options that the values have answered, and gives a warning for each.
    fn complete(&self, file: &mut File) -> Vec<String> {
        let mut warnings = Vec::new();
        if let Some(day_first) = self.day_first {
            let (first, order) = if day_first { ("day", "dmy") } else { ("month", "mdy") };
            warnings.push(format!(
                "a date has the {first} first, so all dates of its form are read as with --date-order {order}"
            ));
            file.day_first = Some(day_first);
            file.date_separator = self.date_separator;
        }
        if self.decimal_comma == Some(true) {
            warnings.push(
                "a number has a decimal comma, so all numbers are read as with --decimal-mark comma"
                    .to_owned(),
            );
            file.decimal_comma = Some(true);
        }
        warnings
    }
}

/// The first two numbers of a date such as 14.03.2026.
pub(super) fn before_the_year(text: &str) -> Option<(u8, u8)> {
    let [first, second, year] = text.split([' ', 'T']).next()?.split(DATE_SEPARATORS).collect::<Vec<_>>()[..]
    else {
        return None;
    };
    first.parse().ok().zip(second.parse().ok()).filter(|_| year.len() == 4)
}

/// It is `None` unless the number has one mark, which cannot separate thousands.
fn has_decimal_comma(text: &str) -> Option<bool> {
    let (whole, fraction) = text.trim_start_matches(['+', '-']).split_once(['.', ','])?;
    let digits = fraction.split(['e', 'E']).next()?;
    let is_number = [whole, digits].iter().all(|it| !it.is_empty() && it.bytes().all(|b| b.is_ascii_digit()));
    let may_be_thousands = fraction.len() == 3 && whole.len() <= 3 && !whole.starts_with('0');
    (is_number && !may_be_thousands).then(|| text.contains(','))
}

/// The rows of a file, of which some are read already.
pub(super) struct ReadAhead {
    rest: Box<dyn Rows>,
    bytes: Vec<u8>,
    steps: std::vec::IntoIter<Step>,
}

impl ReadAhead {
    /// Reads rows until their locale is known, and completes the file's options with it.
    pub(super) fn new(mut rest: Box<dyn Rows>, file: &mut File, warnings: &mut Vec<String>) -> Result<Self> {
        let (mut bytes, mut steps) = (Vec::new(), Vec::new());
        while rest.locale().is_some_and(|it| !it.is_settled())
            && bytes.len() + steps.len() < AHEAD_BYTES_MAX
            && !matches!(steps.last(), Some(Step::End))
        {
            steps.push(rest.next(&mut bytes)?);
        }
        warnings.extend(rest.locale().map(|it| it.complete(file)).unwrap_or_default());
        Ok(Self { rest, bytes, steps: steps.into_iter() })
    }
}

impl Rows for ReadAhead {
    fn next(&mut self, out: &mut Vec<u8>) -> Result<Step> {
        out.extend(std::mem::take(&mut self.bytes));
        self.steps.next().map_or_else(|| self.rest.next(out), Ok)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_value_with_one_reading_decides() {
        let after = |values: &[&str], at| {
            let mut locale = Locale { dates: vec![0], numbers: vec![1], ..Locale::default() };
            values.iter().for_each(|value| locale.note(at, value.as_bytes()));
            [locale.day_first, locale.decimal_comma][at]
        };
        assert_eq!(after(&["03.04.2026", "", "\"14.03.2026 10:00\"", "03.14.2026"], 0), Some(true));
        assert_eq!(after(&["3/14/2026"], 0), Some(false));
        assert_eq!(after(&["03.04.2026", "14.13.2026", "14.03.26"], 0), None);
        assert_eq!(after(&["12", "1,234", "1234,50", "1.5"], 1), Some(true));
        assert_eq!(after(&["-0,125"], 1), Some(true));
        assert_eq!(after(&["1,234", "1.234,50", "1,234,567", "NULL"], 1), None);
        assert_eq!(after(&["12.5", "1,5"], 1), Some(false));
    }
}
