//! Tells from its text whether an expression depends on the server's time zone. Where the text leaves a doubt, it does.

use super::data_type::{Kind, Type};
use super::lexer::Token;
use super::parse::tokenize;
use super::table::ttl::Ttl;
use super::walk::{split_list, split_parenthesised};
use std::collections::BTreeMap;

/// These functions, and these keywords before a bracket, pass a time on without reading its date or its hour.
const PASSING: &str = "tuple array if multiif ifnull nullif coalesce assumenotnull tonullable least greatest min max any anylast \
    argmin argmax and or not in by where select";
/// Functions whose names have one of these parts take a time for the number that it is stored as.
const NUMERIC: [&str; 8] = ["toint", "touint", "tofloat", "hash", "count", "uniq", "isnull", "isnotnull"];
/// Functions whose names have one of these parts work with an instant, so they need a zone to take a date or a text.
const OF_INSTANTS: [&str; 8] =
    ["time", "startofday", "interval", "datetrunc", "date_trunc", "hour", "minute", "second"];
/// Functions whose names have one of these parts work with the calendar, so they need a zone to take an instant or a number.
const OF_DATES: [&str; 7] = ["date", "day", "week", "month", "quarter", "year", "yyyy"];

/// What an expression gives. If it combines several kinds, the last in this order counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Value {
    Number,
    /// A date or a text, which is another instant in each zone.
    Local,
    /// It may be a number, a date or a text.
    Unknown,
    /// A time that has its own zone.
    Zoned,
    /// A time that is shown in the server's zone.
    Zoneless,
}

impl Value {
    fn of_type(text: &str) -> Self {
        let data_type = Type::parse(text);
        match data_type.kind() {
            Kind::DateTime if data_type.zone().is_some() => Self::Zoned,
            Kind::Date | Kind::Text => Self::Local,
            Kind::Integer | Kind::Float | Kind::Decimal => Self::Number,
            _ if text.contains("DateTime") => Self::Zoneless,
            _ => Self::Unknown,
        }
    }
}

/// The columns that expressions may read, with their types.
#[derive(Debug)]
pub struct Zones(BTreeMap<String, String>);

impl Zones {
    /// Takes the name and the type of each column.
    pub fn of<'a>(columns: impl IntoIterator<Item = (&'a str, &'a str)>) -> Self {
        Self(columns.into_iter().map(|(name, data_type)| (name.to_owned(), data_type.to_owned())).collect())
    }

    pub(crate) fn type_of(&self, column: &str) -> Option<&str> {
        self.0.get(column).map(String::as_str)
    }

    pub(crate) fn decide(&self, expression: &str) -> bool {
        tokenize(expression).and_then(|tokens| self.list(&tokens)).is_none()
    }

    /// The same for a default, which is also converted to the type of its column.
    pub(crate) fn decide_default(&self, expression: &str, data_type: &str) -> bool {
        let value = tokenize(expression).and_then(|tokens| self.list(&tokens));
        value.and_then(|value| converted(value, data_type)).is_none()
    }

    /// The same for the rules of a TTL. A date expires at the server's midnight. Where and how a row is stored does not count.
    pub(crate) fn decide_ttl(&self, rules: &str) -> bool {
        let ends_expression = |token: &Token| matches!(token, Token::Word(word) if ["WHERE", "GROUP", "SET"].contains(&word.as_str()));
        Ttl::rules(rules).iter().filter(|rule| rule.changes_rows()).any(|rule| {
            let Some(tokens) = tokenize(&rule.sql) else { return true };
            let mut clauses = tokens.split(ends_expression).map(|it| self.list(it));
            matches!(clauses.next(), Some(None | Some(Value::Local | Value::Unknown)))
                || clauses.any(|it| it.is_none())
        })
    }

    /// This and the functions below give `None` if the server's zone decides the result.
    fn list(&self, tokens: &[Token]) -> Option<Value> {
        split_list(tokens)
            .into_iter()
            .try_fold(Value::Number, |all, item| Some(all.max(self.operands(item)?)))
    }

    fn operands(&self, mut tokens: &[Token]) -> Option<Value> {
        let (mut values, mut adds_days) = (Vec::new(), false);
        while let Some((token, rest)) = tokens.split_first() {
            if let Some((inner, after)) = split_parenthesised(tokens) {
                values.push(self.list(inner)?);
                tokens = after;
                continue;
            }
            tokens = rest;
            match (token, split_parenthesised(rest)) {
                (Token::Word(function), Some((arguments, after))) => {
                    let function = function.to_lowercase();
                    adds_days |= function.starts_with("tointerval") && has_part(&function, &OF_DATES);
                    values.push(self.call(&function, arguments)?);
                    tokens = after;
                }
                (Token::Word(name) | Token::Quoted(name), _) => {
                    values.extend(self.type_of(name).map(Value::of_type));
                }
                (Token::Text(_), _) => values.push(Value::Local),
                _ => {}
            }
        }
        // A day need not have 24 hours, and an operator reads a date or a text in the zone of the time beside it.
        let may_be_local = values.iter().any(|it| matches!(it, Value::Local | Value::Unknown));
        let is_decided = values.contains(&Value::Zoneless) && (adds_days || may_be_local);
        (!is_decided).then(|| values.into_iter().max().unwrap_or(Value::Number))
    }

    fn call(&self, function: &str, arguments: &[Token]) -> Option<Value> {
        let is_of_instants = has_part(function, &OF_INSTANTS) || function.starts_with("now");
        let is_of_times = is_of_instants || has_part(function, &OF_DATES);
        let with_its_zone = if is_of_instants { Value::Zoned } else { Value::Local };
        match arguments {
            [value @ .., Token::Symbol(','), Token::Text(to)] if function.ends_with("cast") => {
                return converted(self.list(value)?, to);
            }
            [others @ .., Token::Text(last)] if is_zone(last) && (is_of_times || function == "tostring") => {
                return self.list(others).map(|_| with_its_zone);
            }
            _ => {}
        }
        let value = self.list(arguments)?;
        match value {
            _ if PASSING.split(' ').any(|it| it == function) => Some(value),
            _ if has_part(function, &NUMERIC) => Some(Value::Number),
            _ if function.starts_with("now") => Some(Value::Zoneless),
            Value::Zoned | Value::Zoneless if function.starts_with("tounixtimestamp") => Some(Value::Number),
            Value::Number | Value::Zoneless if function.starts_with("todatetime") => Some(Value::Zoneless),
            Value::Zoneless => None,
            _ if !is_of_times => Some(Value::Unknown),
            Value::Zoned => Some(with_its_zone),
            Value::Local if !is_of_instants => Some(Value::Local),
            Value::Local | Value::Number | Value::Unknown => None,
        }
    }
}

fn converted(value: Value, data_type: &str) -> Option<Value> {
    let to = Value::of_type(data_type);
    let is_decided = match (value, to) {
        (Value::Zoneless, Value::Local) | (Value::Local | Value::Unknown, Value::Zoneless) => true,
        // A large number counts as seconds.
        (Value::Number | Value::Unknown, Value::Local) => Type::parse(data_type).kind() == Kind::Date,
        _ => false,
    };
    (!is_decided).then_some(to)
}

fn has_part(function: &str, parts: &[&str]) -> bool {
    parts.iter().any(|part| function.contains(part))
}

/// Tells the name of a zone from a format or a unit.
fn is_zone(text: &str) -> bool {
    let is_name =
        |part: &str| part.starts_with(|it: char| it.is_ascii_uppercase()) && !part.contains(['%', ' ']);
    ["UTC", "GMT"].contains(&text) || (text.contains('/') && text.split('/').all(is_name))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn zones() -> Zones {
        Zones::of([
            ("at", "DateTime"),
            ("fine", "Nullable(DateTime64(3))"),
            ("utc", "DateTime('UTC')"),
            ("day", "Date"),
            ("text", "String"),
            ("n", "UInt32"),
        ])
    }

    // proves: Y-1
    #[test]
    fn an_expression_needs_the_zone_to_get_from_an_instant_to_the_calendar_or_back() {
        for decided in [
            "toDate(at)",
            "(n, toYYYYMM(assumeNotNull(fine)))",
            "toStartOfHour(at)",
            "toString(at)",
            "CAST(at, 'Date')",
            "formatDateTime(at, '%Y/%m')",
            "toDate(n)",
            "toDate(toUInt32(utc))",
            "toYYYYMM(toDateTime(n))",
            "toDateTime(toDate(utc))",
            "toUnixTimestamp(day)",
            "parseDateTimeBestEffort(text)",
            "toDate(toStartOfDay(at), 'UTC')",
            "toDateTime(trim(text))",
            "today()",
            "at > '2026-01-01'",
            "at + toIntervalMonth(1)",
            "unknown(at)",
        ] {
            assert!(zones().decide(decided), "{decided}");
        }
        for free in [
            "(text, day, at)",
            "toDate(at, 'UTC')",
            "toYYYYMM(toTimeZone(at, 'Asia/Tokyo'))",
            "toStartOfInterval(at, toIntervalDay(1), 'UTC')",
            "toDate(toStartOfHour(utc))",
            "toYYYYMM(day)",
            "intDiv(toUnixTimestamp(at), 86400)",
            "cityHash64(text, at)",
            "at + toIntervalHour(1)",
            "lower(text)",
        ] {
            assert!(!zones().decide(free), "{free}");
        }
    }

    // proves: Y-1
    #[test]
    fn a_default_and_a_ttl_convert_their_values() {
        for (default, data_type, is_decided) in [
            ("now()", "DateTime", false),
            ("now()", "Date", true),
            ("day", "DateTime", true),
            ("utc", "Date", false),
            ("n", "String", false),
        ] {
            assert_eq!(zones().decide_default(default, data_type), is_decided, "{data_type} {default}");
        }
        for (ttl, is_decided) in [
            ("", false),
            ("day + toIntervalDay(1)", true),
            ("at + toIntervalDay(1)", true),
            ("utc + toIntervalDay(1) WHERE toHour(at) = 1", true),
            ("at + toIntervalHour(24) WHERE text = 'a', day TO VOLUME 'cold'", false),
            ("toDateTime(day, 'UTC') + toIntervalDay(1)", false),
            ("utc + toIntervalDay(1) GROUP BY n, text", false),
        ] {
            assert_eq!(zones().decide_ttl(ttl), is_decided, "{ttl}");
        }
    }
}
