//! The SELECT over a file's rows. A typed value is printed first, so every format gets the rules of [`super::text`].

use super::parquet::{UUID_BYTES, UUID_STORED};
use super::text::{Spelling, cast, replace};
use super::unix_time::Unit;
use super::{Column, File, Layout};
use crate::clickhouse::conversion::Conversion;
use crate::loader::session::OWN_MESSAGE;
use crate::loader::statement::Statement;
use publication_protocol::sql::data_type::{self, Type};
use publication_protocol::sql::quoting::{identifier, literal};
use std::collections::BTreeMap;

/// The column that the client puts before each row.
pub(super) const LINE: &str = "publish line";
pub(super) const CORRECT: &str =
    "Correct the value, or change the column's type with ALTER TABLE or `rebuild`";
/// The Unix times from 1900 to 2299. ClickHouse prints any other as one of these.
const PRINTABLE: &str = "BETWEEN -2208988800 AND 10413791999";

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
pub(super) struct Reading {
    pub value: String,
    pub tests: Vec<Test>,
    pub rounds: bool,
}

/// A condition that a value must meet.
pub(super) struct Test {
    pub holds: String,
    /// What is wrong otherwise.
    pub wrong: String,
    pub remedy: &'static str,
    /// Better remedies, each for the values that meet its condition.
    pub advice: Vec<(String, &'static str)>,
}

impl Test {
    pub(super) fn new(holds: String, wrong: &str, remedy: &'static str) -> Self {
        Self { holds, wrong: wrong.to_owned(), remedy, advice: Vec::new() }
    }

    fn fits(holds: String) -> Self {
        Self::new(holds, "does not fit that type", CORRECT)
    }

    fn not_null(holds: String) -> Self {
        Self::new(
            holds,
            "is NULL or empty, which the column cannot hold",
            "Fill it in, or make the column Nullable",
        )
    }
}

impl Field {
    /// The type that ClickHouse reads it as.
    pub(super) fn input(&self) -> String {
        let to = self.column.as_ref().map(|column| Type::parse(&column.data_type));
        match (&self.kind, to) {
            (Kind::Typed(stated), _) => stated.clone(),
            (Kind::Json, Some(to)) => with_text_inside(&to),
            // An empty field would be NULL.
            (Kind::Csv, Some(to)) if !to.nullable => "String".to_owned(),
            _ => "Nullable(String)".to_owned(),
        }
    }
}

pub(super) fn select(
    layout: &Layout,
    file: &File,
    units: &BTreeMap<String, Unit>,
    warnings: &mut Vec<String>,
) -> Select {
    let has_lines = !layout.fields.iter().any(|field| matches!(field.kind, Kind::Typed(_)));
    let line = if has_lines { identifier(LINE) } else { "0".to_owned() };
    let mut structure = Vec::from_iter(has_lines.then(|| format!("{line} UInt64")));
    let (mut columns, mut values, mut complaints) = (Vec::new(), Vec::new(), Vec::new());
    let (mut read, mut failures) = (Vec::new(), String::new());
    for field in &layout.fields {
        let (name, from) = (identifier(&field.name), field.input());
        structure.push(format!("{name} {}", from.replace(UUID_BYTES, UUID_STORED)));
        let Some(column) = &field.column else { continue };
        let (quoted, to) = (identifier(&column.name), &column.data_type);
        let spelling = Spelling {
            decimal_comma: file.decimal_comma,
            day_first: file.day_first,
            date_separator: file.date_separator,
            unix_time: units.get(&column.name).copied(),
            may_group_digits: layout.may_group_digits,
            is_delimited: matches!(field.kind, Kind::Csv | Kind::Tsv),
        };
        let mut reading = reading(spelling, &name, &from, to);
        if matches!(field.kind, Kind::Csv) && from == "String" {
            reading.tests.insert(0, Test::not_null(format!("{name} != {}", literal("\\N"))));
        }
        // The server would resolve an escape twice: once in the field, and once in the quotes inside it.
        let is_nested = matches!(Type::parse(to).kind(), data_type::Kind::List | data_type::Kind::Tuple);
        if matches!(field.kind, Kind::Tsv) && is_nested {
            let wrong = "has a backslash, which TSV leaves ambiguous here";
            reading.tests.push(Test::new(
                format!("position({name}, char(92)) = 0"),
                wrong,
                "Use CSV, JSON lines or Parquet",
            ));
        }
        if reading.rounds {
            warnings.push(format!("{quoted} is stored as {to}, which may change its decimal places"));
        }
        for Test { holds, wrong, remedy, advice } in reading.tests {
            let mut number_of = |remedy: &str| {
                complaints.push(format!("the value of {quoted} ({to}) {wrong}. {remedy}"));
                format!("' {}{OWN_MESSAGE}'", complaints.len() - 1)
            };
            let mut number = number_of(remedy);
            for (applies, remedy) in advice.into_iter().rev() {
                number = format!("if({applies}, {}, {number})", number_of(remedy));
            }
            failures +=
                &format!("NOT ifNull({holds}, 0), concat('{OWN_MESSAGE}', toString({line}), {number}), ");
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
pub(in crate::loader) fn misfit(message: &str) -> Option<(u64, usize)> {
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

/// The SQL expression `field` of the type `from`, as a value of the type `to`.
fn reading(spelling: Spelling, field: &str, from: &str, to: &str) -> Reading {
    use data_type::Kind::{List, Tuple};
    let (source, stored) = (Type::parse(from), Type::parse(to));
    let read = match (source.kind(), stored.kind()) {
        (List, List) => Some(items(spelling.unix_time, field, &source, &stored)),
        (Tuple, Tuple) => Some(elements(spelling.unix_time, field, &source, &stored)),
        _ if source.name == "String" => parsed(spelling, field, &stored),
        _ => typed(spelling.unix_time, field, &source, to),
    };
    read.unwrap_or_else(|| converted(field, from, to))
}

fn items(unix_time: Option<Unit>, field: &str, from: &Type, to: &Type) -> Reading {
    // Longer than the name that it hides, so that nested lists get different names.
    let item = format!("_{}", "i".repeat(field.len()));
    let list = match from.name.as_str() {
        "Map" => format!("arrayZip(mapKeys({field}), mapValues({field}))"),
        _ => field.to_owned(),
    };
    let mut each = inner(unix_time, &item, &from.item(), &to.item());
    for test in &mut each.tests {
        test.holds = format!("arrayAll({item} -> ifNull({}, 0), {list})", test.holds);
    }
    Reading { value: format!("arrayMap({item} -> {}, {list})", each.value), ..each }
}

/// Named tuples are matched by name.
fn elements(unix_time: Option<Unit>, field: &str, from: &Type, to: &Type) -> Reading {
    let (given, wanted) = (from.elements(), to.elements());
    let by_name = given.iter().chain(&wanted).all(|(name, _)| name.is_some());
    let mut all = Vec::new();
    for (at, (name, stored)) in wanted.iter().enumerate() {
        let at = if by_name { given.iter().position(|(its, _)| its == name) } else { Some(at) };
        let Some(at) = at.filter(|_| given.len() == wanted.len()) else {
            let value = format!("defaultValueOfTypeName({})", literal(&to.text));
            let other = Test::new(
                format!("materialize(ignore({field}))"),
                "has other elements than that type",
                CORRECT,
            );
            return Reading { value, tests: vec![other], rounds: false };
        };
        all.push(inner(unix_time, &format!("tupleElement({field}, {})", at + 1), given[at].1, stored));
    }
    let values: Vec<&str> = all.iter().map(|element| element.value.as_str()).collect();
    Reading {
        value: format!("tuple({})", values.join(", ")),
        rounds: all.iter().any(|element| element.rounds),
        tests: all.into_iter().flat_map(|element| element.tests).collect(),
    }
}

/// A value inside another, to which no option applies but `--unix-time`.
fn inner(unix_time: Option<Unit>, field: &str, from: &str, to: &str) -> Reading {
    let mut inner = reading(Spelling { unix_time, ..Spelling::default() }, field, from, to);
    inner.tests.iter_mut().for_each(|test| test.advice.clear());
    inner
}

/// None for a type that has an empty value, such as a String.
fn parsed(spelling: Spelling, field: &str, to: &Type) -> Option<Reading> {
    let text = format!("ifNull({field}, '')");
    let mut reading = spelling.parse(&text, to)?;
    if to.nullable {
        reading.tests.iter_mut().for_each(|test| test.holds = format!("{text} = '' OR ({})", test.holds));
    } else {
        reading.tests.insert(0, Test::not_null(format!("{text} != ''")));
    }
    Some(reading)
}

/// A value of Parquet. None if its text would add nothing.
fn typed(unix_time: Option<Unit>, field: &str, from: &Type, to: &str) -> Option<Reading> {
    use data_type::Kind::{Date, DateTime, Decimal, Float, Integer};
    let stored = Type::parse(to);
    match (from.name.as_str(), stored.name.as_str()) {
        (UUID_BYTES, "FixedString") => {
            return Some(converted(field, &format!("Nullable({UUID_STORED})"), to));
        }
        (UUID_BYTES, _) => {
            return Some(inner(None, &format!("UUIDNumToString({field})"), "Nullable(String)", to));
        }
        // As ClickHouse itself writes these types.
        ("UInt16", "Date") | ("UInt32", "DateTime" | "IPv4") if unix_time.is_none() => return None,
        _ => {}
    }
    let mut printed =
        parsed(Spelling { unix_time, ..Spelling::default() }, &format!("toString({field})"), &stored);
    match (from.kind(), stored.kind()) {
        (DateTime, _) => Some(time(field, from, to)),
        _ if from.text == stored.text || from.name == "Bool" => None,
        (Integer, Integer) | (Date, Date) => None,
        (Float, Float) if from.name == "Float64" => None,
        (Float, Integer) => {
            // A large float is printed with zeros for its last digits.
            let Reading { value, tests, .. } = printed.as_mut()?;
            tests.push(Test::fits(format!("isNull({field}) OR {value} = {field}")));
            printed
        }
        (Integer | Float | Decimal | Date, _) => printed,
        _ => None,
    }
}

/// Parquet stores a time without a zone as if its clock were in UTC.
fn time(field: &str, from: &Type, to: &str) -> Reading {
    let (stored, clock) = (Type::parse(to), format!("toString({field}, 'UTC')"));
    let mut reading = if stored.kind() != data_type::Kind::DateTime {
        inner(None, &clock, "Nullable(String)", to)
    } else if from.text.contains('\'') {
        let mut instant = converted(field, &format!("Nullable({})", from.text), to);
        instant.tests.push(Test::fits(format!("isNull({field}) OR {} = {field}", cast(field, &stored.text))));
        Reading { rounds: false, ..instant }
    } else {
        // With the column's decimal places, it passes the quick test.
        let zeros = match stored.scale() {
            None | Some(0) => "()[.]0*$".to_owned(),
            Some(places) => format!("([.][0-9]{{{places}}})0*$"),
        };
        inner(None, &replace(&clock, &zeros, r"\1"), "Nullable(String)", to)
    };
    reading.tests.insert(0, Test::fits(format!("isNull({field}) OR toInt64({field}) {PRINTABLE}")));
    reading
}

/// A value that the INSERT converts by itself.
fn converted(field: &str, from: &str, to: &str) -> Reading {
    let (source, stored) = (Type::parse(from), Type::parse(to));
    let mut tests = Vec::new();
    if source.nullable && !stored.nullable && !["Dynamic", "Variant"].contains(&stored.name.as_str()) {
        tests.push(Test::not_null(format!("isNotNull({field})")));
    }
    let fits = match stored.name.as_str() {
        _ if source.name != "String" => None,
        "FixedString" => Some(format!("length({field}) <= {}", stored.arguments.join(""))),
        "Enum8" | "Enum16" => {
            let names = stored.arguments.iter().filter_map(|member| Some(member.rsplit_once(" = ")?.0));
            Some(format!("{field} IN ({})", names.collect::<Vec<_>>().join(", ")))
        }
        "Array" => {
            let (holds, remedy) =
                (format!("startsWith({field}, '[')"), "Write it as [1,2] or ['a','b'], or use JSON lines");
            tests.push(Test::new(holds, "is not in square brackets", remedy));
            None
        }
        _ => None,
    };
    let Conversion { changes, rounds, .. } = Conversion::of(field, from, to);
    match fits {
        Some(fits) => tests.push(Test::fits(format!("isNull({field}) OR {fits}"))),
        None => tests.extend(changes.iter().map(|changes| Test::fits(format!("NOT ({changes})")))),
    }
    Reading { value: field.to_owned(), tests, rounds }
}
