//! One value that is written as text. ClickHouse's own parsers wrap 300 to 44 and turn 30 February into March, so it is
//! stored only if the parsed value says the same.

use super::unix_time::{self, Unit};
use super::values::{CORRECT, Reading, Test};
use publication_protocol::sql::data_type::{self, Type};
use publication_protocol::sql::quoting::literal;
use std::collections::BTreeSet;

const TRUE: &str = "'true', 't', 'yes', 'y', '1'";
const FALSE: &str = "'false', 'f', 'no', 'n', '0'";
const OFFSET: &str = "(Z|[+-][01][0-9](:?[0-5][0-9])?)";
const YEAR_LAST: &str = r"^([0-9]{1,2})[-/.]([0-9]{1,2})[-/.]([0-9]{4})\b";
/// The end of a number from 100 billion on, which is where spreadsheets begin to shorten numbers.
const LARGE_EXPONENT: &str = "[0-9.,][eE][+]?0*(1[1-9]|[2-9][0-9])$";
pub(super) const MISSING_WORDS: [&str; 8] = ["null", "nil", "none", "nat", "na", "n/a", "#na", "#n/a"];
pub(super) const MONTHS: &str =
    "january february march april may june july august september october november december";
/// The parameter of a lambda that gets a text which has failed the quick test.
const UNUSUAL: &str = "_unusual";
/// The parameter of a lambda that gets such a text in its usual spelling.
const TIDY: &str = "_tidy";

/// How a file writes its values. The default is how ClickHouse prints them.
#[derive(Clone, Copy, Default)]
pub(super) struct Spelling {
    pub decimal_comma: Option<bool>,
    pub day_first: Option<bool>,
    pub date_separator: Option<char>,
    pub unix_time: Option<Unit>,
    pub may_group_digits: bool,
    /// `--null` applies.
    pub is_delimited: bool,
}

impl Spelling {
    /// For a type that has no empty value. The value is NULL for an empty text.
    /// The first test asks whether the text is a value of the type at all.
    pub(super) fn parse(&self, text: &str, to: &Type) -> Option<Reading> {
        use data_type::Kind::{Date, DateTime, Decimal, Float, IPv4, Integer};
        if let Some(unit) = self.unix_time.filter(|_| matches!(to.kind(), Date | DateTime)) {
            return unit.read(Self { unix_time: None, ..*self }, text, to);
        }
        let cast = |text: &str| cast(text, &to.text);
        let prints_as = |text: &str| format!("ifNull(toString({}) = {text}, 0)", cast(text));
        // Most values print back as they are written. Only the others need regular expressions.
        let quick = prints_as(text);
        // The server computes an expression for every row if two branches share it. Inside a lambda it shares nothing.
        let or_else = |tidy: &str, value: &str, good: &str| {
            let slowly = |body: &str| bind(UNUSUAL, text, &bind(TIDY, tidy, body));
            (
                format!("if({quick}, {}, {})", cast(text), slowly(value)),
                format!("{quick} OR {}", slowly(good)),
            )
        };
        let or_tidied = |tidy: &str| or_else(tidy, &cast(TIDY), &prints_as(TIDY));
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
                let plain = without_exponent(&with_point(UNUSUAL));
                let digits = replace(&plain, "^(?:[+]|(-))?0*([0-9]+)(?:[.]00?)?$", r"\1\2");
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
                let (places, plain) = (to.scale()?, without_exponent(&number));
                let digits = to.arguments.first()?.parse::<u32>().ok()?.checked_sub(places)?;
                let shape = format!("^[+-]?0*[0-9]{{0,{digits}}}([.][0-9]{{0,{places}}}0*)?$");
                let fits = format!(
                    "isNotNull({}) AND {} AND {}",
                    cast(TIDY),
                    matches(TIDY, &shape),
                    matches(TIDY, "[0-9]")
                );
                let good = format!(
                    "({} AND ifNull(abs(toFloat64({})) < 1e{digits}, 0)) OR {}",
                    prints_as(&number),
                    cast(&number),
                    bind(TIDY, &plain, &fits)
                );
                let value = format!("if({text} = '', NULL, {})", cast(&plain));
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
                let tidy = replace(&replace(&self.year_first(UNUSUAL), " UTC$", "Z"), " ([+-])", r"\1");
                let (value, good) = moment(TIDY, to);
                let wrong =
                    "is not a time such as 2026-12-31 23:59:59 that exists, and that this type can hold";
                (or_else(&tidy, &value, &good), wrong.to_owned())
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
        let missing_word = format!("(?i)^({})$", MISSING_WORDS.join("|"));
        let mut advice = vec![(missing_word.as_str(), missing)];
        if matches!(to.kind(), Integer | Decimal) {
            advice.push((
                LARGE_EXPONENT,
                "Write all of its digits, because a spreadsheet drops the last ones when it shortens a number to 1.23457E+11",
            ));
        }
        match to.kind() {
            Integer | Float | Decimal if self.decimal_comma == Some(true) => {
                advice.push(("[0-9][. '][0-9]", "Write it without points or thousands separators"));
            }
            Integer | Float | Decimal => {
                let fraction =
                    if to.kind() == Integer { "^[+-]?[0-9]+,00?$" } else { "^[+-]?[0-9]+,[0-9]+$" };
                advice.push((
                    fraction,
                    "Remove the comma if it separates thousands, or pass --decimal-mark comma if it begins the fraction",
                ));
                advice.push(("^[+-]?[0-9],[0-9]+[eE][+-]?[0-9]+$", "Pass --decimal-mark comma"));
                advice.push(("[0-9][, '][0-9]{3}", "Write it without thousands separators"));
            }
            Date | DateTime => {
                advice.push(("(?i)[AP]M$", "Use the 24-hour clock"));
                let short_year = r"(?i)^(([0-9]{1,2}[-/.]){2}|[0-9]{1,2}[-/ ][a-z]+[-/ ]|[a-z]+ [0-9]{1,2},? )[0-9]{2}( |$)";
                advice.push((short_year, "A year needs four digits"));
                advice.extend(unix_time::ADVICE);
                if self.day_first.is_none() {
                    advice.push((YEAR_LAST, "For 31/12/2026 or 12/31/2026, pass --date-order"));
                } else if self.date_separator.is_some() {
                    advice.push((
                        YEAR_LAST,
                        "Give it the order and the separator of the other dates, or pass --date-order",
                    ));
                }
            }
            _ => {}
        }
        advice.into_iter().map(|(pattern, remedy)| (matches(text, pattern), remedy)).collect()
    }

    /// The text with its date as 2026-12-31, and two digits for the hour.
    fn year_first(&self, text: &str) -> String {
        let mut text =
            replace(&with_month_number(text), "^([0-9]{4})[/.]([0-9]{2})[/.]([0-9]{2})", r"\1-\2-\3");
        if let Some(day_first) = self.day_first {
            let order = if day_first { r"\3-0\2-0\1" } else { r"\3-0\1-0\2" };
            let separators = self.date_separator.map_or("-/.".to_owned(), String::from);
            text = replace(&text, &YEAR_LAST.replace("-/.", &separators), order);
            text = replace(&text, "^([0-9]{4})-0?([0-9]{2})-0?([0-9]{2})( |$)", r"\1-\2-\3\4");
        }
        replace(&text, " ([0-9]:)", r" 0\1")
    }
}

/// A date with the English name of its month, such as 14-Mar-2026 or March 14, 2026, as 2026-03-14. Other text stays.
fn with_month_number(text: &str) -> String {
    let (day, month, year) = ("([0-9]{1,2})(?:st|nd|rd|th|[.])?", "([a-z]{3,9})[.]?", r"([0-9]{4})\b,?");
    let mut ordered = replace("_named", &format!("(?i)^{day}[-/ ]?{month},?[-/ ]?{year}"), r"\3-\2-\1");
    ordered = replace(&ordered, &format!("(?i)^{month}[-/ ]{day},?[-/ ]{year}"), r"\3-\1-\2");
    ordered = replace(&ordered, &format!(r"(?i)^([0-9]{{4}})[-/ ]{month}[-/ ]{day}\b"), r"\1-\2-\3");
    ordered = replace(&ordered, r"(?i)^([0-9]{4}-[a-z]+)-([0-9])\b", r"\1-0\2");
    let (mut names, mut numbers) = (vec![literal("sept")], vec![literal("09")]);
    for (at, name) in MONTHS.split(' ').enumerate() {
        for name in BTreeSet::from([name, &name[..3]]) {
            names.push(literal(name));
            numbers.push(format!("'{:02}'", at + 1));
        }
    }
    let name = "extract(_ordered, '^[0-9]{4}-([A-Za-z]+)-')";
    let number = format!("transform(lower({name}), [{}], [{}], '')", names.join(", "), numbers.join(", "));
    let numbered = format!("concat(left(_ordered, 5), {number}, substring(_ordered, 6 + length({name})))");
    let slowly = bind("_named", text, &bind("_ordered", &ordered, &numbered));
    format!("if({}, {slowly}, {text})", matches(text, "^[^:]*[A-Za-z]{3}"))
}

/// A number such as 1.2345E+03 as 1234.5. The point is moved in the text, so no digit changes. Other text stays, and so does
/// a large number that lacks its last digits, because a spreadsheet writes 123456789012 as 1.23457E+11.
fn without_exponent(text: &str) -> String {
    const NUMBER: &str = "_number";
    const POWER: &str = "[eE]([+-]?0*[0-9]{1,2})$";
    let part = |pattern: &str| format!("extract({NUMBER}, {})", literal(pattern));
    let (sign, whole, fraction) = (part("^-"), part("^[+-]?([0-9]+)"), part("[.]([0-9]*)"));
    let exponent = format!("toInt16OrZero({})", part(POWER));
    let digits = format!("concat(repeat('0', 100), {whole}, {fraction}, repeat('0', 100))");
    let point = format!("100 + length({whole}) + {exponent}");
    let moved =
        format!("concat({sign}, substring({digits}, 1, {point}), '.', substring({digits}, {point} + 1))");
    let plain = replace(&moved, "^(-?)0*([0-9]+)(?:([.][0-9]*[1-9])|[.])0*$", r"\1\2\3");
    let is_complete = format!(
        "{} AND NOT ({} AND {exponent} > length({fraction}))",
        matches(NUMBER, &format!("^[+-]?[0-9]+([.][0-9]*)?{POWER}")),
        matches(NUMBER, LARGE_EXPONENT)
    );
    let slowly = bind(NUMBER, text, &format!("if({is_complete}, {plain}, {NUMBER})"));
    format!("if(positionCaseInsensitive({text}, 'e') > 0, {slowly}, {text})")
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

/// The SQL expression `body`, in which `name` stands for `value`.
pub(super) fn bind(name: &str, value: &str, body: &str) -> String {
    format!("arrayMap({name} -> {body}, [{value}])[1]")
}

pub(super) fn matches(text: &str, pattern: &str) -> String {
    format!("match({text}, {})", literal(pattern))
}

pub(super) fn replace(text: &str, pattern: &str, by: &str) -> String {
    format!("replaceRegexpOne({text}, {}, {})", literal(pattern), literal(by))
}
