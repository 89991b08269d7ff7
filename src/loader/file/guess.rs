//! Chooses the types of a new table from every value of a text file. A column is text unless another type keeps each value as it is written.

use k8s_openapi::jiff::civil::{Date, Time};

/// What the values of one column have shown so far.
#[derive(Default)]
pub(super) struct Guess {
    shape: Option<Shape>,
    has_empty: bool,
    has_null: bool,
}

#[derive(Clone, Copy, PartialEq)]
enum Shape {
    Bool,
    Number(Number),
    /// It is wide if `Date` cannot hold some day.
    Date {
        is_wide: bool,
    },
    Time {
        places: usize,
    },
    Text,
}

#[derive(Clone, Copy, PartialEq)]
struct Number {
    digits: usize,
    places: usize,
    fewest_places: usize,
    fits_int64: bool,
    /// 1.1 and 1.10 may be two versions or sections, which one number would merge.
    ends_in_zero: bool,
}

impl Guess {
    /// A field of CSV or TSV, or a number or a boolean of JSON. `point` begins a fraction.
    pub(super) fn add(&mut self, value: &str, point: char) {
        if value.is_empty() {
            self.has_empty = true;
        } else if self.shape != Some(Shape::Text) {
            let is_bool = matches!(value, "true" | "false").then_some(Shape::Bool);
            self.join(is_bool.or_else(|| number(value, point)).or_else(|| moment(value)));
        }
    }

    /// A string of JSON, which is never a number.
    pub(super) fn add_string(&mut self, value: &str) {
        self.join(moment(value));
    }

    pub(super) fn add_null(&mut self) {
        self.has_null = true;
    }

    fn join(&mut self, shape: Option<Shape>) {
        let new = shape.unwrap_or(Shape::Text);
        self.shape = Some(match (self.shape.unwrap_or(new), new) {
            (Shape::Bool, Shape::Bool) => Shape::Bool,
            (Shape::Number(old), Shape::Number(new)) => Shape::Number(Number {
                digits: old.digits.max(new.digits),
                places: old.places.max(new.places),
                fewest_places: old.fewest_places.min(new.fewest_places),
                fits_int64: old.fits_int64 && new.fits_int64,
                ends_in_zero: old.ends_in_zero || new.ends_in_zero,
            }),
            (Shape::Date { is_wide: old }, Shape::Date { is_wide: new }) => {
                Shape::Date { is_wide: old || new }
            }
            (Shape::Time { places: old }, Shape::Time { places: new }) => {
                Shape::Time { places: old.max(new) }
            }
            _ => Shape::Text,
        });
    }

    pub(super) fn r#type(&self) -> String {
        let typed = match self.shape.unwrap_or(Shape::Text) {
            Shape::Bool => Some("Bool".to_owned()),
            Shape::Number(Number { fits_int64: true, .. }) => Some("Int64".to_owned()),
            Shape::Number(it) if it.places == 0 || (it.ends_in_zero && it.fewest_places < it.places) => None,
            Shape::Number(Number { digits, places, .. }) => {
                let precision = [18, 38].into_iter().find(|precision| digits + places <= *precision);
                precision.map(|precision| format!("Decimal({precision}, {places})"))
            }
            Shape::Date { is_wide } => Some(if is_wide { "Date32" } else { "Date" }.to_owned()),
            // In another zone, an hour of each year does not exist.
            Shape::Time { places: 0 } => Some("DateTime('UTC')".to_owned()),
            Shape::Time { places } => Some(format!("DateTime64({places}, 'UTC')")),
            Shape::Text => None,
        };
        let is_nullable = self.has_null || (self.has_empty && typed.is_some());
        let name = typed.unwrap_or_else(|| "String".to_owned());
        if is_nullable { format!("Nullable({name})") } else { name }
    }
}

fn is_digits(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}

/// A number without a plus, an exponent or a leading zero.
fn number(value: &str, point: char) -> Option<Shape> {
    let unsigned = value.strip_prefix('-').unwrap_or(value);
    let (whole, fraction) =
        unsigned.split_once(point).map_or((unsigned, None), |(whole, rest)| (whole, Some(rest)));
    let is_negative_zero = unsigned != value && !value.contains(|c| ('1'..='9').contains(&c));
    let is_plain =
        is_digits(whole) && fraction.is_none_or(is_digits) && (whole == "0" || !whole.starts_with('0'));
    let fraction = fraction.unwrap_or_default();
    (is_plain && !is_negative_zero).then(|| {
        Shape::Number(Number {
            digits: whole.len(),
            places: fraction.len(),
            fewest_places: fraction.len(),
            fits_int64: value.parse::<i64>().is_ok(),
            ends_in_zero: fraction.ends_with('0'),
        })
    })
}

/// A date such as 2026-12-31, or a time on that day without an offset.
fn moment(value: &str) -> Option<Shape> {
    let (day, rest) = value.split_at_checked("2026-12-31".len())?;
    let year = day.parse::<Date>().ok().filter(|date| date.to_string() == day)?.year();
    if rest.is_empty() {
        let is_wide = !(1970..2149).contains(&year);
        return (1900..2300).contains(&year).then_some(Shape::Date { is_wide });
    }
    let clock = rest.strip_prefix([' ', 'T'])?;
    let clock = clock.strip_suffix('Z').unwrap_or(clock);
    let (seconds, fraction) =
        clock.split_once('.').map_or((clock, None), |(seconds, rest)| (seconds, Some(rest)));
    let is_time = seconds.parse::<Time>().is_ok_and(|time| time.to_string() == seconds);
    let places = fraction.map_or(0, str::len);
    let fits = (1970..2106).contains(&year) && fraction.is_none_or(is_digits) && places <= 9;
    (is_time && fits).then_some(Shape::Time { places })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_column_is_text_unless_a_type_keeps_every_value() {
        for (values, wanted) in [
            ("1|-20|0", "Int64"),
            ("1||3", "Nullable(Int64)"),
            ("19.90|0.05", "Decimal(18, 2)"),
            ("5|3.25|0.1234567890123456789", "Decimal(38, 19)"),
            ("true|false", "Bool"),
            ("2026-12-31|1970-01-01", "Date"),
            ("2026-12-31|1969-12-31", "Date32"),
            ("2026-03-29 02:30:00|2026-12-31T23:59:59Z", "DateTime('UTC')"),
            ("2026-12-31 23:59:59|2026-12-31 23:59:59.125", "DateTime64(3, 'UTC')"),
        ] {
            assert_eq!(type_of(values), wanted, "{values}");
        }
        let texts = "1|007 +49 -0 1e3 1. .5 1.1|1.10 9223372036854775808 1|true 1|a a| | 2026-02-30 1899-12-31 \
                     2026-12-31T23:59:60 2026-12-31T10:00:00+02:00 2026-12-31|2026-12-31T10:00:00 aääääää";
        for values in texts.split(' ') {
            assert_eq!(type_of(values), "String", "{values}");
        }
    }

    fn type_of(values: &str) -> String {
        let mut guess = Guess::default();
        values.split('|').for_each(|value| guess.add(value, '.'));
        guess.r#type()
    }
}
