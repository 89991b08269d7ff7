//! Decides whether a materialized view may get a new query, and which rights that takes (Y-22).

use crate::admission::preflight::Grant;
use crate::admission::preflight::grants::{holds, holds_column};
use crate::observation::rebuild::Table;
use crate::rebuild::candidate::mapping::Mapping;
use crate::rebuild::table::query;
use crate::record::rebuild::{QueryChange, Route, WantedQuery};
use crate::sql::lexer::{lex, spanned};
use crate::sql::parse::{TableName, Token};
use crate::sql::quoting::identifier;
use crate::sql::table::column::Column;
use crate::sql::table::view::{self, Security};
use crate::sql::walk::{called, name};
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::rule::Rule;
use std::collections::BTreeSet;

pub(crate) fn invalid(view: &TableName, why: impl std::fmt::Display) -> Finding {
    let message = format!("backfill.views: {}.{}: {why}", view.database, view.table);
    Rule::Y22.blocks(ErrorCode::SpecInvalid, message)
}

/// Finds the view that is meant, among those that write to the target.
pub(crate) fn route_of<'a>(wanted: &WantedQuery, routes: &'a [Route]) -> Result<&'a Route, Finding> {
    let full = |route: &Route| format!("{}.{}", route.view.database, route.view.table);
    let is_meant = |route: &&Route| {
        wanted.view.as_ref().is_none_or(|name| *name == route.view.table || *name == full(route))
    };
    let problem = match (&Vec::from_iter(routes.iter().filter(is_meant))[..], &wanted.view) {
        ([only], _) => return Ok(only),
        ([], Some(name)) => format!("no view {name} writes to the target"),
        _ => "several views write to the target".to_owned(),
    };
    let all = Vec::from_iter(routes.iter().map(full)).join(", ");
    let message = format!("backfill.views: {problem}; give one of these as its name (--view): {all}");
    Err(Rule::Y22.blocks(ErrorCode::SpecInvalid, message))
}

/// Takes the author's query as a server has printed it, and gives it as the view will have it.
pub(crate) fn completed(route: &Route, printed: &str) -> Result<String, Finding> {
    let Route { view, source, .. } = route;
    if !query::is_query(&lex(printed)) {
        return Err(invalid(
            view,
            "the new query must be one SELECT; leave out the CREATE or ALTER around it",
        ));
    }
    let text = with_database(printed, &view.database);
    let own = format!("{}.{}", source.database, source.table);
    match view::source(&format!("AS {text}")) {
        Some(found) if found == *source => Ok(text),
        Some(TableName { database, table }) => Err(invalid(
            view,
            format!(
                "the new query reads {database}.{table}, and must keep the source {own}; create another view for that table"
            ),
        )),
        None => Err(invalid(
            view,
            format!(
                "the new query must have {own} in its first FROM, or in a subquery there; it can have no UNION, and WITH cannot stand for that table"
            ),
        )),
    }
}

/// ClickHouse looks for a table without a database in that of the view.
fn with_database(text: &str, database: &str) -> String {
    let (tokens, spans): (Vec<_>, Vec<_>) = spanned(text).into_iter().unzip();
    let mut all = text.to_owned();
    for at in (1..tokens.len()).rev().filter(|at| view::is_before_table(&tokens, at - 1)) {
        let is_bare = !matches!(tokens.get(at + 1), Some(Token::Symbol('.' | '(')));
        if is_bare && name(&tokens[at]).is_some_and(|table| !view::declares(&tokens, table)) {
            all.insert_str(spans[at].start, &format!("{}.", identifier(database)));
        }
    }
    all
}

/// Whether two printed queries differ at most in the quotes of names, and in the case of functions, which a view normalizes.
pub(crate) fn is_same(one: &str, other: &str) -> bool {
    let normalized = |text: &str| {
        let tokens = lex(text);
        let each = (0..tokens.len()).map(|at| match (called(&tokens[at..]), name(&tokens[at])) {
            (Some(function), _) => Token::Word(function.to_lowercase()),
            (None, Some(name)) => Token::Word(name.to_owned()),
            (None, None) => tokens[at].clone(),
        });
        Vec::from_iter(each)
    };
    normalized(one) == normalized(other)
}

/// A right on a table, or on one of its columns.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Need {
    pub(crate) right: &'static str,
    pub(crate) table: TableName,
    pub(crate) column: Option<String>,
}

impl Need {
    pub(crate) fn on(right: &'static str, table: &TableName) -> Self {
        Self { right, table: table.clone(), column: None }
    }

    pub(crate) fn is_met_by(&self, grants: &[Grant]) -> bool {
        let groups: &[&str] =
            if self.right.starts_with("ALTER VIEW") { &["ALTER", "ALTER VIEW"] } else { &[] };
        match &self.column {
            Some(column) => holds_column(grants, self.right, &self.table, column),
            None => holds(grants, self.right, groups, &self.table),
        }
    }
}

/// Gives the statements that would give this user what it lacks, if it lacks anything.
pub(crate) fn lacking<'a>(
    needs: impl IntoIterator<Item = &'a Need>,
    grants: &[Grant],
    user: &str,
) -> Option<String> {
    let statement = |Need { right, table, .. }: &Need| {
        let database =
            if table.database.is_empty() { String::new() } else { identifier(&table.database) + "." };
        format!("GRANT {right} ON {database}{} TO {user}", identifier(&table.table))
    };
    let all = BTreeSet::from_iter(needs.into_iter().filter(|need| !need.is_met_by(grants)).map(statement));
    (!all.is_empty()).then(|| Vec::from_iter(all).join("; "))
}

/// The dictionaries and the Join tables that a query names in a string. A dictionary of the server's configuration has no database.
pub(crate) fn looked_up(text: &str) -> BTreeSet<Need> {
    let tokens = lex(text);
    let need = |at: usize| {
        let function = called(&tokens[at..])?;
        let (_, right) = [("dict", "dictGet"), ("joinGet", "SELECT")]
            .into_iter()
            .find(|(start, _)| function.starts_with(start))?;
        let Token::Text(name) = tokens.get(at + 2)? else { return None };
        let (database, table) = name.split_once('.').unwrap_or(("", name));
        Some(Need::on(right, &TableName { database: database.to_owned(), table: table.to_owned() }))
    };
    (0..tokens.len()).filter_map(need).collect()
}

impl QueryChange {
    /// Refuses a result that the table would not store. `mapping` leads from the new query's results to the new table.
    pub(crate) fn check_results(&self, mapping: &Mapping) -> Result<(), Finding> {
        let is_unknown = |result: &&Column| mapping.new.column(&result.name).is_none_or(Column::is_alias);
        let Some(Column { name, .. }) = mapping.old.columns.iter().find(is_unknown) else { return Ok(()) };
        // A result without an alias is named by its expression, which is a part of the query.
        let shown = if name.contains(['(', '\'', ' ']) { "a result without a name" } else { name };
        let why = format!(
            "the new query gives {shown}, and the table has no such column; name it with AS, or add the column (--definition)"
        );
        Err(invalid(&self.view, why))
    }

    /// Refuses a query that no longer fills a column which stays. `earlier` has the results of the old query.
    pub(crate) fn check_kept(&self, mapping: &Mapping, earlier: &[Column]) -> Result<(), Finding> {
        let is_left_empty = |result: &&Column| {
            mapping.old.column(&result.name).is_none()
                && mapping.new.column(&result.name).is_some_and(|it| it.default.is_empty())
        };
        let Some(Column { name, .. }) = earlier.iter().find(is_left_empty) else { return Ok(()) };
        let why = format!(
            "the new query does not give {name}, so that column would lose its values; select it, or drop the column (--drop-column)"
        );
        Err(invalid(&self.view, why))
    }

    /// Refuses a further table if the view does not run with its writers' rights. Its readers could otherwise see whatever its definer may.
    pub(crate) fn check_security(&self, view: &Table, further: &BTreeSet<&TableName>) -> Result<(), Finding> {
        match further.first().filter(|_| Security::of(&view.create_query) != Security::OfWriters) {
            Some(TableName { database, table }) => Err(invalid(
                &self.view,
                format!(
                    "it has SQL SECURITY, so its new query may read no further table, and it reads {database}.{table}; have its owner run MODIFY QUERY, and then backfill"
                ),
            )),
            None => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn route(view: &str) -> Route {
        let name = |table: &str| TableName { database: "d".into(), table: table.into() };
        Route { view: name(view), source: name("s"), through: None }
    }

    // proves: Y-22
    #[test]
    fn each_table_gets_the_database_of_the_view() {
        let printed = "WITH x AS (SELECT * FROM dim) SELECT a FROM s ARRAY JOIN b LEFT JOIN x USING (a) INNER JOIN e.t USING (a)";
        let wanted = printed.replace("FROM dim", "FROM `d`.dim").replace("FROM s", "FROM `d`.s");
        assert_eq!(completed(&route("v"), printed), Ok(wanted));
    }

    // proves: Y-22
    #[test]
    fn a_query_that_another_table_would_fire_is_refused() {
        for (printed, words) in [
            ("SELECT a FROM other INNER JOIN s USING (a)", "must keep the source d.s"),
            ("SELECT a FROM s UNION ALL SELECT a FROM s", "no UNION"),
            ("WITH x AS (SELECT * FROM s) SELECT a FROM x", "first FROM"),
            ("ALTER TABLE d.v MODIFY QUERY SELECT a FROM s", "must be one SELECT"),
        ] {
            let message = completed(&route("v"), printed).unwrap_err().message;
            assert!(message.contains(words), "{printed}: {message}");
        }
    }

    #[test]
    fn a_name_is_needed_only_among_several_views() {
        let wanted = |view: Option<&str>| WantedQuery { view: view.map(Into::into), query: String::new() };
        let routes = [route("v"), route("w")];
        assert_eq!(route_of(&wanted(None), &routes[..1]), Ok(&routes[0]));
        assert_eq!(route_of(&wanted(Some("d.w")), &routes), Ok(&routes[1]));
        assert!(route_of(&wanted(None), &routes).unwrap_err().message.ends_with("d.v, d.w"));
        assert!(route_of(&wanted(Some("x")), &routes).unwrap_err().message.contains("no view x"));
    }

    #[test]
    fn only_quotes_and_the_case_of_functions_do_not_count() {
        assert!(is_same("SELECT COUNT(*) AS n FROM `d`.s", "SELECT count(*) AS n FROM d.s"));
        assert!(!is_same("SELECT count(*) AS N FROM d.s", "SELECT count(*) AS n FROM d.s"));
        assert!(!is_same("SELECT 'a' FROM d.s", "SELECT a FROM d.s"));
    }
}
