//! Values for the `{name:Type}` placeholders of a query. The server substitutes them, so they never become SQL text.

use crate::author::{Error, Result, Session};
use publication_protocol::sql::data_type::{Kind, Type};
use std::collections::BTreeMap;

/// The server reads values of these types as they are, and all others as a field of TSV.
const UNESCAPED: [&str; 4] = ["Array", "Map", "Tuple", "Identifier"];

/// Each placeholder's name, and the text that begins with its type.
pub(crate) fn placeholders(query: &str) -> impl Iterator<Item = (&str, &str)> {
    query
        .split('{')
        .skip(1)
        .filter_map(|rest| rest.split_once(':'))
        .map(|(name, of)| (name.trim(), of.trim()))
}

/// The HTTP parameters that give `query` these values, ordered by name.
pub(crate) fn parameters(query: &str, given: &[(String, String)]) -> Result<BTreeMap<String, String>> {
    let mut all = BTreeMap::new();
    for (name, value) in given {
        let is_unescaped =
            placeholders(query).any(|(it, of)| it == name && UNESCAPED.iter().any(|it| of.starts_with(it)));
        let value = match is_unescaped {
            true => value.clone(),
            false => value.replace('\\', r"\\").replace('\t', r"\t").replace('\n', r"\n"),
        };
        if all.insert(format!("param_{name}"), value).is_some() {
            return Err(Error::Refused(format!("--param: {name} is given twice, or a schedule sets it")));
        }
    }
    Ok(all)
}

/// Refuses a value that the server reads as another one, such as 300 as 44, or 31 November as 1 December.
pub(crate) async fn check_values(session: &Session, query: &str, given: &[(String, String)]) -> Result<()> {
    for (name, rest) in placeholders(query) {
        let (Some((_, value)), Some((of, _))) = (given.iter().find(|it| it.0 == name), rest.split_once('}'))
        else {
            continue;
        };
        let is_exact = ["Int", "Decimal", "Date"].iter().any(|it| of.contains(it)) && !of.contains("Float");
        let is_timestamp =
            Type::parse(of).kind() == Kind::DateTime && value.len() > 8 && value.parse::<f64>().is_ok();
        if !is_exact || is_timestamp {
            continue;
        }
        let read = session.names(&format!("SELECT ifNull(toString({{{name}:{of}}}), '') AS name")).await;
        let read = read.map_err(|error| error.within(&format!("--param {name}")))?.concat();
        if numbers(&read) != numbers(value) && read.replace('-', "") != *value {
            return Err(Error::Refused(format!(
                "--param {name}: {} cannot hold this value, and ClickHouse would change it. Correct the value, or the type in the query",
                of.trim()
            )));
        }
    }
    Ok(())
}

/// The numbers in a value, however many zeros they have. A midnight adds none.
fn numbers(text: &str) -> Vec<String> {
    let mut text = text.to_owned();
    // Between digits, a dash is no sign.
    for digit in '0'..='9' {
        text = text.replace(&format!("{digit}-"), &format!("{digit} "));
    }
    let plain = |number: &str| {
        let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
        let digits = whole.trim_start_matches(['-', '0']);
        let sign = if whole.starts_with('-') { "-" } else { "" };
        format!("{sign}{digits}.{}", fraction.trim_end_matches('0'))
    };
    let all = text.split(|c: char| !c.is_ascii_digit() && c != '.' && c != '-').filter(|it| !it.is_empty());
    let mut all: Vec<String> = all.map(plain).collect();
    while all.last().is_some_and(|last| last == ".") {
        all.pop();
    }
    all
}
