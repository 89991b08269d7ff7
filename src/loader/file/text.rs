//! One value that is written as text. ClickHouse's own parsers wrap 300 to 44 and turn 30 February into March, so it is
//! stored only if the parsed value says the same.

use super::values::{CORRECT, Reading, Test};
use publication_protocol::quoting::literal;
use publication_protocol::unstable::data_type::{self, Type};

const TRUE: &str = "'true', 't', 'yes', 'y', '1'";
const FALSE: &str = "'false', 'f', 'no', 'n', '0'";
const OFFSET: &str = "(Z|[+-][01][0-9](:?[0-5][0-9])?)";
const YEAR_LAST: &str = r"^([0-9]{1,2})[-/.]([0-9]{1,2})[-/.]([0-9]{4})\b";
/// The parameter of a lambda that gets a text which has failed the quick test.
const UNUSUAL: &str = "_unusual";

/// How a file writes its values. The default is how ClickHouse prints them.
#[derive(Clone, Copy, Default)]
pub(super) struct Spelling {
    pub decimal_comma: Option<bool>,
    pub day_first: Option<bool>,
    pub may_group_digits: bool,
    /// `--null` applies.
    pub is_delimited: bool,
}

impl Spelling {
    /// For a type that has no empty value. The value is NULL for an empty text.
    pub(super) fn parse(&self, text: &str, to: &Type) -> Option<Reading> {
        use data_type::Kind::{Date, DateTime, Decimal, Float, IPv4, Integer};
        let cast = |text: &str| cast(text, &to.text);
        let prints_as = |text: &str| format!("ifNull(toString({}) = {text}, 0)", cast(text));
        // Most values print back as they are written. Only the others need regular expressions.
        let quick = prints_as(text);
        // The server computes an expression for every row if two branches share it. Inside a lambda it shares nothing.
        let or_else = |value: &str, good: &str| {
            let slowly = |body: &str| format!("arrayMap({UNUSUAL} -> {body}, [{text}])[1]");
            (
                format!("if({quick}, {}, {})", cast(text), slowly(value)),
                format!("{quick} OR {}", slowly(good)),
            )
        };
        let or_tidied = |tidy: &str| or_else(&cast(tidy), &prints_as(tidy));
        let with_point = |text: &str| match self.decimal_comma {
            Some(true) => format!("translate({text}, ',.', '.,')"),
            _ => text.to_owned(),
        };
        let number = with_point(text);
        let ((value, good), wrong) = match to.kind() {
            _ if to.name == "Bool" => {
                let is = |words: &str| format!("lower({text}) IN ({words})");
                let value = format!("if({text} = '', NULL, {})", is(TRUE));
                ((value, is(&format!("{TRUE}, {FALSE}"))), "is not true or false".to_owned())
            }
            Integer => {
                let digits = replace(&with_point(UNUSUAL), "^(?:[+]|(-))?0*([0-9]+)(?:[.]00?)?$", r"\1\2");
                (or_tidied(&digits), "is not a whole number in the range of that type".to_owned())
            }
            Float => {
                let value = self::cast(&number, "Float64");
                let word = matches(text, "(?i)^[+-]?(nan|inf|infinity)$");
                let stored = cast(&value);
                let exact_below: u64 = match to.name.as_str() {
                    "BFloat16" => 1 << 8,
                    "Float32" => 1 << 24,
                    _ => 1 << 53,
                };
                // A long number without an exponent is an id, a count or an amount, which must not become its neighbour.
                let whole = format!("extract({number}, '^([+-]?[0-9]+)(?:[.][0-9]*)?$')");
                let is_rounded = format!(
                    "ifNull(abs({value}) >= {exact_below}, 0) AND arrayExists({UNUSUAL} -> ifNull(toString({stored}) != {UNUSUAL} \
                     AND toInt128OrNull({UNUSUAL}) != accurateCastOrNull({stored}, 'Int128'), 0), [{whole}])"
                );
                let good = format!("(ifNull(isFinite({stored}), 0) AND NOT ({is_rounded})) OR {word}");
                ((value, good), "is not a number that this type can hold".to_owned())
            }
            Decimal => {
                let (places, value) = (to.scale()?, cast(&number));
                let digits = to.arguments.first()?.parse::<u32>().ok()?.checked_sub(places)?;
                let shape = format!("^[+-]?0*[0-9]{{0,{digits}}}([.][0-9]{{0,{places}}}0*)?$");
                let good = format!(
                    "({} AND ifNull(abs(toFloat64({value})) < 1e{digits}, 0)) OR (isNotNull({value}) AND {} AND {}) OR ({})",
                    prints_as(&number),
                    matches(&number, &shape),
                    matches(&number, "[0-9]"),
                    is_small_fraction(&number, &value, places)
                );
                let value = format!("if({text} = '', NULL, {value})");
                (
                    (value, good),
                    format!("is not a number with at most {digits} digits and {places} decimal places"),
                )
            }
            Date => (
                or_tidied(&replace(&self.year_first(UNUSUAL), "[ T]00:00(:00([.]0+)?)?$", "")),
                "is not a date such as 2026-12-31 in the range of that type".to_owned(),
            ),
            DateTime => {
                let (value, good) =
                    moment(&replace(&replace(&self.year_first(UNUSUAL), " UTC$", "Z"), " ([+-])", r"\1"), to);
                let wrong =
                    "is not a time such as 2026-12-31 23:59:59 that exists, and that this type can hold";
                (or_else(&value, &good), wrong.to_owned())
            }
            IPv4 => ((cast(text), quick.clone()), "is not an IPv4 address".to_owned()),
            _ if to.name == "UUID" => (or_tidied(&format!("lower({UNUSUAL})")), "is not a UUID".to_owned()),
            _ if to.name == "IPv6" => {
                ((cast(text), format!("isNotNull({})", cast(text))), "is not an IPv6 address".to_owned())
            }
            _ => return None,
        };
        let mut tests = vec![Test { advice: self.advice(text, to), ..Test::new(good, &wrong, CORRECT) }];
        if to.kind() == DateTime {
            let wrong = "occurs twice in the column's time zone, because the clocks were set back";
            tests.push(Test::new(
                format!("NOT {} OR {}", occurs_twice(&value), has_offset(text)),
                wrong,
                "Add its offset, such as +02:00",
            ));
        }
        if matches!(to.kind(), Float | Decimal) && self.may_group_digits && self.decimal_comma.is_none() {
            let grouped = matches(text, "^[+-]?[1-9][0-9]{0,2}[.][0-9]{3}$");
            let wrong = "is written like 1.234, which may mean 1234";
            tests.push(Test::new(
                format!("NOT {grouped}"),
                wrong,
                "Pass --decimal-mark point if the point begins the fraction",
            ));
        }
        Some(Reading { value, tests, rounds: to.kind() == Float && to.name != "Float64" })
    }

    /// What helps with a value that was refused, by how it looks.
    fn advice(&self, text: &str, to: &Type) -> Vec<(String, &'static str)> {
        use data_type::Kind::{Date, DateTime, Decimal, Float, Integer};
        let missing = match (to.nullable, self.is_delimited) {
            (true, true) => "It is a word for a missing value: pass that word as --null",
            (true, false) => "It is a word for a missing value: write a null instead",
            (false, _) => "It is a word for a missing value: fill it in, or make the column Nullable",
        };
        let mut advice = vec![("(?i)^(null|nil|none|nat|#?n/?a)$", missing)];
        match to.kind() {
            Integer | Float | Decimal if self.decimal_comma == Some(true) => {
                advice.push(("[0-9][. '][0-9]", "Write it without points or thousands separators"));
            }
            Integer | Float | Decimal => {
                let fraction =
                    if to.kind() == Integer { "^[+-]?[0-9]+,00?$" } else { "^[+-]?[0-9]+,[0-9]+$" };
                advice.push((
                    fraction,
                    "Remove the comma, or pass --decimal-mark comma if it begins the fraction",
                ));
                advice.push(("[0-9][, '][0-9]{3}", "Write it without thousands separators"));
            }
            Date | DateTime => {
                advice.push(("(?i)[AP]M$", "Use the 24-hour clock"));
                advice.push((r"^([0-9]{1,2}[-/.]){2}[0-9]{2}\b", "A year needs four digits"));
                if self.day_first.is_none() {
                    advice.push((YEAR_LAST, "For 31/12/2026 or 12/31/2026, pass --date-order"));
                }
            }
            _ => {}
        }
        advice.into_iter().map(|(pattern, remedy)| (matches(text, pattern), remedy)).collect()
    }

    /// The text with its date as 2026-12-31, and two digits for the hour.
    fn year_first(&self, text: &str) -> String {
        let mut text = replace(text, "^([0-9]{4})[/.]([0-9]{2})[/.]([0-9]{2})", r"\1-\2-\3");
        if let Some(day_first) = self.day_first {
            let order = if day_first { r"\3-0\2-0\1" } else { r"\3-0\1-0\2" };
            text = replace(&text, YEAR_LAST, order);
            text = replace(&text, "^([0-9]{4})-0?([0-9]{2})-0?([0-9]{2})( |$)", r"\1-\2-\3\4");
        }
        replace(&text, " ([0-9]:)", r" 0\1")
    }
}

/// The condition that a number such as 5e-05 is exactly `value`. Positive exponents are how spreadsheets shorten long numbers.
fn is_small_fraction(text: &str, value: &str, places: u32) -> String {
    format!(
        "{} AND length(extract({text}, '[.]([0-9]*[1-9])')) + toUInt8OrZero(extract({text}, '[0-9]+$')) <= {places} \
         AND abs(toFloat64({value}) / toFloat64OrNull({text}) - 1) < 1e-9",
        matches(text, "^[+-]?[1-9]([.][0-9]+)?[eE]-0*[1-9][0-9]?$")
    )
}

/// The value of a time in ISO 8601, and the condition that it is the time that was written.
fn moment(text: &str, to: &Type) -> (String, String) {
    let places = to.scale().unwrap_or(0);
    let zone = to.zone().map(|zone| format!(", {zone}"));
    let parsed = format!("parseDateTime64BestEffortOrNull({text}, {places}{})", zone.unwrap_or_default());
    let value = cast(&parsed, &to.text);
    let shape = format!(
        "^[0-9]{{4}}(-[0-9]{{2}}){{2}}([ T][0-9]{{2}}:[0-9]{{2}}(:[0-9]{{2}}([.][0-9]{{0,{places}}}0*)?)?{OFFSET}?)?$"
    );
    let clock = format!("replaceOne(extract({text}, '^[0-9-]+(?:[ T][0-9:]+)?'), 'T', ' ')");
    let printed = format!(
        "if({}, toString(parseDateTime64BestEffortOrNull({clock}, 0, 'UTC')), toString({parsed}))",
        has_offset(text)
    );
    // The parser takes a second off a time before 1970 that has a fraction.
    let is_exact = format!("toInt64({parsed}) > 0 OR NOT {}", matches(text, "[.][0-9]*[1-9]"));
    let good = format!(
        "{} AND {value} = {parsed} AND startsWith({printed}, {clock}) AND ({is_exact})",
        matches(text, &shape)
    );
    (value, good)
}

fn has_offset(text: &str) -> String {
    matches(text, &format!(":.*({OFFSET}| UTC)$"))
}

/// Whether the clocks show this time twice: they are set back by some seconds, no more than that before or after it.
fn occurs_twice(time: &str) -> String {
    let set_back = |within: &str| {
        format!(
            "(timeZoneOffset(addSeconds({time}, -{within})) - timeZoneOffset(addSeconds({time}, {within})))"
        )
    };
    format!("({} > 0)", set_back(&format!("greatest({}, 0)", set_back("10800"))))
}

pub(super) fn cast(value: &str, to: &str) -> String {
    format!("CAST({value}, {})", literal(&format!("Nullable({to})")))
}

fn matches(text: &str, pattern: &str) -> String {
    format!("match({text}, {})", literal(pattern))
}

pub(super) fn replace(text: &str, pattern: &str, by: &str) -> String {
    format!("replaceRegexpOne({text}, {}, {})", literal(pattern), literal(by))
}
