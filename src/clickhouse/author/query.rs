//! The author's SELECT, checked against the target before anything is created.

use super::{Error, Result, Session, Target};
use publication_protocol::quoting::identifier;
use publication_protocol::sqltext::{Token, tokenize};
use serde::Deserialize;

/// Statements that get a plainer answer than the server's syntax error.
const NOT_A_SELECT: &[&str] = &[
    "ALTER", "ATTACH", "CREATE", "DELETE", "DESCRIBE", "DETACH", "DROP", "EXCHANGE", "EXPLAIN", "GRANT",
    "INSERT", "KILL", "OPTIMIZE", "RENAME", "REVOKE", "SET", "SHOW", "SYSTEM", "TRUNCATE", "UPDATE", "USE",
];

pub(crate) struct Query {
    /// In parentheses, where the server accepts nothing but one SELECT.
    pub(super) subquery: String,
    /// Quoted, in the order of the result.
    pub(super) columns: Vec<String>,
}

#[derive(Deserialize)]
struct Described {
    name: String,
}

impl Query {
    /// Lets the server analyse the query, and matches its columns to the target's by name.
    pub(crate) async fn check(session: &Session, target: &Target, text: &str) -> Result<Self> {
        let subquery = subquery(text)?;
        let settings = [("database", target.database.as_str()), ("describe_include_subcolumns", "0")];
        let described = session.rows::<Described>(&format!("DESCRIBE {subquery}"), &settings).await;
        let described = described.map_err(|error| error.within("ClickHouse does not accept the query"))?;
        let names: Vec<String> = described.into_iter().map(|column| column.name).collect();
        match_columns(&names, target).map_err(Error::Refused)?;
        Ok(Self { subquery, columns: names.iter().map(|name| identifier(name)).collect() })
    }
}

fn subquery(text: &str) -> Result<String> {
    let text = text.trim_end_matches(|c: char| c == ';' || c.is_whitespace());
    // What the tokenizer cannot read is left to the server.
    match tokenize(text).as_deref() {
        Some([]) => Err(Error::Refused("the query is empty".into())),
        Some([Token::Word(word), ..]) if NOT_A_SELECT.contains(&word.to_ascii_uppercase().as_str()) => {
            Err(Error::Refused(format!("the query must be one SELECT, but it begins with {word}")))
        }
        // The query may end in a comment.
        _ => Ok(format!("({text}\n)")),
    }
}

fn match_columns(names: &[String], target: &Target) -> std::result::Result<(), String> {
    let shown = target.shown();
    let writable =
        || target.columns.iter().filter(|c| !matches!(c.default_kind.as_str(), "MATERIALIZED" | "ALIAS"));
    for (at, name) in names.iter().enumerate() {
        let quoted = identifier(name);
        if names[..at].contains(name) {
            return Err(format!("the query returns the column {quoted} twice"));
        }
        if !writable().any(|column| column.name == *name) {
            let known: Vec<String> = writable().map(|column| identifier(&column.name)).collect();
            return Err(format!(
                "the query returns the column {quoted}, but {shown} takes only {}. Columns are matched by name, so rename it with AS or leave it out",
                known.join(", ")
            ));
        }
    }
    match writable().find(|column| column.default_kind.is_empty() && !names.contains(&column.name)) {
        Some(missing) => Err(format!(
            "the query does not return the column {} of {shown}, which has no DEFAULT",
            identifier(&missing.name)
        )),
        None => Ok(()),
    }
}
