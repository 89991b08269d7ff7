//! The text of a query, split into the SELECT and the clauses that apply to a whole statement.

use publication_protocol::sql::lexer::outer_parts;
use std::ops::Range;

/// Statements that get a plainer answer than the server's syntax error.
const NOT_A_SELECT: &[&str] = &[
    "ALTER", "ATTACH", "CREATE", "DELETE", "DESCRIBE", "DETACH", "DROP", "EXCHANGE", "EXPLAIN", "GRANT",
    "INSERT", "KILL", "OPTIMIZE", "RENAME", "REVOKE", "SET", "SHOW", "SYSTEM", "TRUNCATE", "UPDATE", "USE",
];

#[derive(Debug, PartialEq, Eq)]
pub(super) struct Statement {
    /// In parentheses, where the server accepts nothing but one SELECT.
    pub subquery: String,
    /// Empty, or the final SETTINGS clause after a space. Inside the parentheses it would reach neither the INSERT nor the
    /// other branches of a UNION, so it ends each statement that contains the subquery.
    pub settings: String,
}

impl Statement {
    /// Drops a final semicolon, comments and a FORMAT clause. `formats` are the names in `system.formats`.
    pub(super) fn parse(text: &str, formats: &[String]) -> Result<Self, String> {
        let mut parts = outer_parts(text);
        while parts.pop_if(|last| &text[last.clone()] == ";").is_some() {}
        let word = |part: &Range<usize>| text[part.clone()].to_ascii_uppercase();
        let words: Vec<String> = parts.iter().map(word).collect();
        let first = words.first().ok_or("the query is empty")?;
        if NOT_A_SELECT.contains(&first.as_str()) {
            return Err(format!(
                "the query must be one SELECT, but it begins with {}",
                &text[parts[0].clone()]
            ));
        }
        let (mut end, mut lists) = (words.len(), Vec::new());
        let last_select = words.iter().rposition(|word| is_set_operator(word) || word == ";");
        for at in (last_select.unwrap_or(0) + 1..words.len()).rev() {
            match &words[at..end] {
                [clause, _, equals, _, ..] if clause == "SETTINGS" && equals == "=" => {
                    lists.insert(0, &text[parts[at + 1].start..parts[end - 1].end]);
                }
                [clause, name]
                    if clause == "FORMAT" && formats.iter().any(|f| f.eq_ignore_ascii_case(name)) => {}
                _ => continue,
            }
            end = at;
        }
        // These act on the result that a client gets, which an INSERT does not have.
        let on_result = |name: &&String| {
            *name == "ADDITIONAL_RESULT_FILTER"
                || (last_select.is_some() && ["LIMIT", "OFFSET"].contains(&name.as_str()))
        };
        if let Some(name) = words[end..].iter().find(on_result) {
            let name = name.to_ascii_lowercase();
            return Err(format!(
                "the setting {name} would select other rows in a load. Use WHERE, LIMIT or OFFSET instead"
            ));
        }
        let settings =
            if lists.is_empty() { String::new() } else { format!(" SETTINGS {}", lists.join(", ")) };
        Ok(Self { subquery: format!("({}\n)", &text[..parts[end - 1].end]), settings })
    }

    /// The query as one statement.
    pub(super) fn select(&self) -> String {
        format!("SELECT * FROM {}{}", self.subquery, self.settings)
    }
}

fn is_set_operator(word: &str) -> bool {
    ["UNION", "INTERSECT", "EXCEPT"].contains(&word)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn split(text: &str) -> (String, String) {
        let Statement { subquery, settings } = Statement::parse(text, &["CSV".to_owned()]).expect(text);
        (subquery[1..subquery.len() - 2].to_owned(), settings)
    }

    #[test]
    fn clauses_of_the_whole_statement_leave_the_subquery() {
        for (tail, settings) in [
            (";; -- done\n/* a /* nested */ ; */ # too", ""),
            (" format csv;", ""),
            (" SETTINGS a = 'x;' -- it's\n", " SETTINGS a = 'x;'"),
            (
                " SETTINGS a = 1 FORMAT CSV SETTINGS b = {'t': 'c'}, c = 2;",
                " SETTINGS a = 1, b = {'t': 'c'}, c = 2",
            ),
        ] {
            assert_eq!(split(&format!("SELECT 'é'{tail}")), ("SELECT 'é'".to_owned(), settings.to_owned()));
        }
    }

    #[test]
    fn what_only_looks_like_such_a_clause_stays() {
        for text in [
            "SELECT * FROM t ORDER BY format DESC",
            "SELECT settings FROM system.settings s",
            "SELECT 1 SETTINGS a = 1 UNION ALL SELECT 2",
            "SELECT 1 UNION ALL (SELECT 2 SETTINGS a = 1)",
            r"SELECT 'it\'s SETTINGS a = 1', '\\', $x$ ' FORMAT CSV $x$",
            "SELECT 1 SETTINGS a = 1; DROP TABLE t",
            "SELECT 1 /* never ends",
        ] {
            assert_eq!(split(text), (text.to_owned(), String::new()));
        }
    }
}
