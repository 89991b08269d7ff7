//! Values for the `{name:Type}` placeholders of a query. The server substitutes them, so they never become SQL text.

use super::{Error, Result};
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
            return Err(Error::Refused(format!("--param: {name} is given twice")));
        }
    }
    Ok(all)
}
