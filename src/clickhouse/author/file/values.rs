//! The SELECT over a file's rows. ClickHouse's own parsers wrap 300 to 44 and turn 30 February into March, so each value
//! arrives as text, and is stored only if the parsed value says the same.

use super::{Column, File, Layout};
use crate::clickhouse::author::session::OWN_MESSAGE;
use crate::clickhouse::author::statement::Statement;
use crate::clickhouse::conversion::{self, Conversion, Type};
use publication_protocol::quoting::{identifier, literal};

/// The column that the client puts before each row.
pub(super) const LINE: &str = "publish line";
const TRUE: &str = "'true', 't', 'yes', 'y', '1'";
const OFFSET: &str = "(Z|[+-][01][0-9](:?[0-5][0-9])?)";
const FALSE: &str = "'false', 'f', 'no', 'n', '0'";

/// A column of the file.
pub(super) struct Field {
    /// In `input()`.
    pub name: String,
    /// None if it is left out.
    pub column: Option<Column>,
    pub kind: Kind,
}

pub(super) enum Kind {
    Csv,
    Tsv,
    Json,
    /// The file states this type.
    Typed(String),
}

pub(super) struct Select {
    pub statement: Statement,
    pub columns: Vec<String>,
    pub values: Vec<String>,
    /// By the number of the test.
    pub complaints: Vec<String>,
}

/// A value of one column, in SQL.
struct Reading {
    value: String,
    /// Each condition that it must meet, and what is wrong otherwise.
    tests: Vec<(String, String)>,
    rounds: bool,
}

impl Field {
    /// The type that ClickHouse reads it as.
    fn input(&self) -> String {
        let to = self.column.as_ref().map(|column| Type::parse(&column.r#type));
        match (&self.kind, to) {
            (Kind::Typed(stated), _) => stated.clone(),
            (Kind::Json, Some(to)) => with_text_inside(&to),
            // An empty field would be NULL.
            (Kind::Csv, Some(to)) if !to.nullable => "String".to_owned(),
            _ => "Nullable(String)".to_owned(),
        }
    }
}

pub(super) fn select(layout: &Layout, file: &File, warnings: &mut Vec<String>) -> Select {
    let has_lines = !layout.fields.iter().any(|field| matches!(field.kind, Kind::Typed(_)));
    let line = if has_lines { identifier(LINE) } else { "0".to_owned() };
    let mut structure = Vec::from_iter(has_lines.then(|| format!("{line} UInt64")));
    let (mut columns, mut values, mut complaints) = (Vec::new(), Vec::new(), Vec::new());
    let (mut read, mut failures) = (Vec::new(), String::new());
    let spelling = Spelling { file, may_group_digits: layout.may_group_digits };
    for field in &layout.fields {
        let (name, from) = (identifier(&field.name), field.input());
        structure.push(format!("{name} {from}"));
        let Some(column) = &field.column else { continue };
        let (quoted, to) = (identifier(&column.name), &column.r#type);
        let mut reading = spelling.read(&name, &from, to);
        if matches!(field.kind, Kind::Csv) && from == "String" {
            reading.tests.insert(0, (format!("{name} != {}", literal("\\N")), NOT_NULL.to_owned()));
        }
        // The server would resolve an escape twice: once in the field, and once in the quotes inside it.
        let is_nested = matches!(Type::parse(to).kind(), conversion::Kind::List | conversion::Kind::Tuple);
        if matches!(field.kind, Kind::Tsv) && is_nested {
            let wrong = "has a backslash, which TSV leaves ambiguous here. Use CSV, JSON lines or Parquet";
            reading.tests.push((format!("position({name}, char(92)) = 0"), wrong.to_owned()));
        }
        if reading.rounds {
            warnings.push(format!("{quoted} is stored as {to}, which may change its decimal places"));
        }
        for (condition, wrong) in reading.tests {
            let message =
                format!("concat('{OWN_MESSAGE}', toString({line}), ' {}{OWN_MESSAGE}')", complaints.len());
            failures += &format!("NOT ifNull({condition}, 0), {message}, ");
            complaints.push(format!("the value of {quoted} ({to}) {wrong}"));
        }
        let alias = identifier(&format!("publish value {}", values.len()));
        read.push(format!("{} AS {alias}", reading.value));
        values.push(alias);
        columns.push(column.name.clone());
    }
    // It is true or it fails. The message of throwIf is constant, so only a failed conversion can name the line.
    let guard = if failures.is_empty() { "1".to_owned() } else { format!("toUInt8(multiIf({failures}'1'))") };
    let subquery =
        format!("(SELECT {} FROM input({}) WHERE {guard})", read.join(", "), literal(&structure.join(", ")));
    Select { statement: Statement { subquery, settings: String::new() }, columns, values, complaints }
}

/// The line and the test in the message of a failed guard. Line 0 is an unknown one.
pub(in crate::clickhouse::author) fn misfit(message: &str) -> Option<(u64, usize)> {
    let (line, test) = message.split_once(' ')?;
    Some((line.parse().ok()?, test.parse().ok()?))
}

/// The same lists, maps and tuples, with text in place of their items.
fn with_text_inside(of: &Type) -> String {
    let inner = |text: &str| with_text_inside(&Type::parse(text));
    match (of.name.as_str(), of.arguments.as_slice()) {
        ("Map", [_, value]) => format!("Map(String, {})", inner(value)),
        ("Array" | "Nested", _) => format!("Array({})", inner(&of.item())),
        ("Tuple", _) => {
            let element =
                |(name, of): (Option<&str>, &str)| format!("{} {}", name.unwrap_or_default(), inner(of));
            let elements: Vec<String> =
                of.elements().into_iter().map(|it| element(it).trim().to_owned()).collect();
            format!("Tuple({})", elements.join(", "))
        }
        _ => "Nullable(String)".to_owned(),
    }
}

const NOT_NULL: &str =
    "is NULL or empty, which the column cannot hold. Fill it in, or make the column Nullable";
const CHANGED: &str = "does not fit that type. Correct the value, or change the column's type";

/// How a file writes its values.
struct Spelling<'a> {
    file: &'a File,
    may_group_digits: bool,
}

impl Spelling<'_> {
    fn read(&self, field: &str, from: &str, to: &str) -> Reading {
        let (source, stored) = (Type::parse(from), Type::parse(to));
        let text = if source.nullable { format!("ifNull({field}, '')") } else { field.to_owned() };
        let parsed = if source.name == "String" { self.parse(&text, &stored) } else { None };
        if let Some(mut reading) = parsed {
            if stored.nullable {
                reading.tests.iter_mut().for_each(|(good, _)| *good = format!("{text} = '' OR ({good})"));
            } else {
                reading.tests.insert(0, (format!("{text} != ''"), NOT_NULL.to_owned()));
            }
            return reading;
        }
        let mut tests = Vec::new();
        if source.nullable && !stored.nullable && !["Dynamic", "Variant"].contains(&stored.name.as_str()) {
            tests.push((format!("isNotNull({field})"), NOT_NULL.to_owned()));
        }
        let fits = match stored.name.as_str() {
            _ if source.name != "String" => None,
            "FixedString" => Some(format!("length({field}) <= {}", stored.arguments.join(""))),
            "Enum8" | "Enum16" => {
                let names = stored.arguments.iter().filter_map(|member| Some(member.rsplit_once(" = ")?.0));
                Some(format!("{field} IN ({})", names.collect::<Vec<_>>().join(", ")))
            }
            _ => None,
        };
        let Conversion { changes, rounds } = Conversion::of(field, from, to);
        let kept = changes.iter().map(|changes| format!("NOT ({changes})"));
        let fits: Vec<String> =
            fits.map_or_else(|| kept.collect(), |fits| vec![format!("isNull({field}) OR {fits}")]);
        tests.extend(fits.into_iter().map(|fits| (fits, CHANGED.to_owned())));
        Reading { value: field.to_owned(), tests, rounds }
    }

    /// For a type that has no empty value. The value is NULL for an empty text.
    fn parse(&self, text: &str, to: &Type) -> Option<Reading> {
        use conversion::Kind::{Date, DateTime, Decimal, Float, IPv4, Integer};
        let cast = |text: &str| cast(text, &to.text);
        let prints_as = |text: &str| format!("ifNull(toString({}) = {text}, 0)", cast(text));
        // Most values print back as they are written. Only the others need regular expressions.
        let quick = prints_as(text);
        let or_else = |value: &str, good: &str| {
            (format!("if({quick}, {}, {value})", cast(text)), format!("{quick} OR ({good})"))
        };
        let or_tidied = |tidy: &str| or_else(&cast(tidy), &prints_as(tidy));
        let number = match self.file.decimal_comma {
            Some(true) => format!("translate({text}, ',.', '.,')"),
            _ => text.to_owned(),
        };
        let mark = match self.file.decimal_comma {
            Some(true) => "Write it as 1234,5",
            _ => {
                "Write it as 1234.5 without thousands separators, or pass --decimal-mark comma if a comma begins the fraction"
            }
        };
        let order = match self.file.day_first {
            Some(_) => "A year needs four digits, and a time the 24-hour clock",
            None => "For 31/12/2026 or 12/31/2026, pass --date-order",
        };
        let ((value, good), wrong) = match to.kind() {
            _ if to.name == "Bool" => {
                let is = |words: &str| format!("lower({text}) IN ({words})");
                let value = format!("if({text} = '', NULL, {})", is(TRUE));
                ((value, is(&format!("{TRUE}, {FALSE}"))), "is not true or false".to_owned())
            }
            Integer => {
                let digits = replace(&number, "^(?:[+]|(-))?0*([0-9]+)(?:[.]00?)?$", r"\1\2");
                (
                    or_tidied(&digits),
                    "is not a whole number in the range of that type. Write it as 1234".to_owned(),
                )
            }
            Float => {
                let value = self::cast(&number, "Float64");
                let word = matches(text, "(?i)^[+-]?(nan|inf|infinity)$");
                let good = format!(
                    "ifNull(isFinite(CAST({value}, {})), 0) OR {word}",
                    literal(&format!("Nullable({})", to.text))
                );
                ((value, good), format!("is not a number in the range of that type. {mark}"))
            }
            Decimal => {
                let (places, value) = (to.scale()?, cast(&number));
                let digits = to.arguments.first()?.parse::<u32>().ok()?.checked_sub(places)?;
                let shape = format!("^[+-]?0*[0-9]{{0,{digits}}}([.][0-9]{{0,{places}}}0*)?$");
                let good = format!(
                    "({} AND ifNull(abs(toFloat64({value})) < 1e{digits}, 0)) OR (isNotNull({value}) AND {} AND {})",
                    prints_as(&number),
                    matches(&number, &shape),
                    matches(&number, "[0-9]")
                );
                let value = format!("if({text} = '', NULL, {value})");
                (
                    (value, good),
                    format!(
                        "is not a number with at most {digits} digits and {places} decimal places. {mark}"
                    ),
                )
            }
            Date => (
                or_tidied(&replace(&self.year_first(text), "[ T]00:00(:00([.]0+)?)?$", "")),
                format!("is not a date such as 2026-12-31 in the range of that type. {order}"),
            ),
            DateTime => {
                let (value, good) = moment(&self.year_first(text), to);
                let wrong =
                    "is not a time such as 2026-12-31 23:59:59 that exists, and that this type can hold";
                (or_else(&value, &good), format!("{wrong}. {order}"))
            }
            IPv4 => ((cast(text), quick.clone()), CHANGED.to_owned()),
            _ if to.name == "UUID" => (or_tidied(&format!("lower({text})")), CHANGED.to_owned()),
            _ if to.name == "IPv6" => {
                ((cast(text), format!("isNotNull({})", cast(text))), CHANGED.to_owned())
            }
            _ => return None,
        };
        let mut tests = vec![(good, wrong)];
        if to.kind() == DateTime {
            let wrong = "occurs twice in the column's time zone, because the clocks were set back. Add its offset, such as +02:00";
            tests.push((format!("NOT {} OR {}", occurs_twice(&value), has_offset(text)), wrong.to_owned()));
        }
        if matches!(to.kind(), Float | Decimal) && self.may_group_digits && self.file.decimal_comma.is_none()
        {
            let grouped = matches(text, "^[+-]?[1-9][0-9]{0,2}[.][0-9]{3}$");
            let wrong = "is written like 1.234, which may mean 1234. Pass --decimal-mark point if the point begins the fraction";
            tests.push((format!("NOT {grouped}"), wrong.to_owned()));
        }
        Some(Reading { value, tests, rounds: to.kind() == Float && to.name != "Float64" })
    }

    /// The text with its date as 2026-12-31, and two digits for the hour.
    fn year_first(&self, text: &str) -> String {
        let mut text = replace(text, "^([0-9]{4})[/.]([0-9]{2})[/.]([0-9]{2})", r"\1-\2-\3");
        if let Some(day_first) = self.file.day_first {
            let order = if day_first { r"\3-0\2-0\1" } else { r"\3-0\1-0\2" };
            text = replace(&text, r"^([0-9]{1,2})[-/.]([0-9]{1,2})[-/.]([0-9]{4})\b", order);
            text = replace(&text, "^([0-9]{4})-0?([0-9]{2})-0?([0-9]{2})( |$)", r"\1-\2-\3\4");
        }
        replace(&text, " ([0-9]:)", r" 0\1")
    }
}

/// The value of a time in ISO 8601, and the condition that it is the time that was written.
fn moment(text: &str, to: &Type) -> (String, String) {
    let places = to.scale().unwrap_or(0);
    let zone = to.arguments.last().filter(|zone| zone.starts_with('\'')).map(|zone| format!(", {zone}"));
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
    matches(text, &format!(":.*{OFFSET}$"))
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

fn cast(value: &str, to: &str) -> String {
    format!("CAST({value}, {})", literal(&format!("Nullable({to})")))
}

fn matches(text: &str, pattern: &str) -> String {
    format!("match({text}, {})", literal(pattern))
}

fn replace(text: &str, pattern: &str, by: &str) -> String {
    format!("replaceRegexpOne({text}, {}, {})", literal(pattern), literal(by))
}
