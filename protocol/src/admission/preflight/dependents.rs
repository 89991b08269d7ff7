//! B-9, K17: what depends on target or candidate.
//!
//! Dependents follow the **name**: after the publication they read, fill or guard the new generation, which is why
//! the platform may accept them by kind. What a server itself refuses cannot be accepted. Measured on both engine
//! lines: EXCHANGE is never refused; RENAME and DROP of a name are refused (630) while a dictionary (or a default
//! expression) loads from it and `check_table_dependencies` is on, as it is by default, or while any view or
//! dictionary refers to it and `check_referential_table_dependencies` is on. The only name that is renamed is the
//! candidate's (to retire the predecessor, or to publish where there is no target).

use super::{Definition, DependentKind, MemberFacts, columns};
use crate::sql::distributed;
use crate::sql::parse::{TableName, Token, parenthesised, tokenize};
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::Names;
use crate::types::remedies;
use crate::types::rule::Rule;
use std::collections::{BTreeMap, BTreeSet};

/// How an object depends on a name. Orders and groups the findings.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Use {
    /// None: a kind that B-9 does not know (a table with a default expression).
    kind: Option<DependentKind>,
    object: String,
    how: String,
    bar: Bar,
}

/// What a dependent does to a publication.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Bar {
    /// To be known.
    Told,
    /// Stands against it until its kind is accepted.
    Accepted,
    /// A server would refuse to rename the name.
    Refused,
}

impl Bar {
    fn refused(refused: bool) -> Self {
        if refused { Self::Refused } else { Self::Accepted }
    }
}

/// One finding for each use, naming every member that has it.
pub(super) fn findings(
    names: &Names,
    accepted: &BTreeSet<DependentKind>,
    members: &[(String, &MemberFacts)],
) -> Vec<Finding> {
    let mut found: BTreeMap<Use, Vec<&str>> = BTreeMap::new();
    for (member, facts) in members {
        for one in uses(names, facts) {
            found.entry(one).or_default().push(member);
        }
    }
    found.iter().map(|(one, members)| finding(names, accepted, one, &members.join(", "))).collect()
}

fn finding(names: &Names, accepted: &BTreeSet<DependentKind>, one: &Use, members: &str) -> Finding {
    let what = one.kind.map_or("table", word);
    let said = format!("dependents: {what} {} {} on {members}", one.object, one.how);
    let code = ErrorCode::DependentsPresent;
    if one.bar == Bar::Refused {
        let message = format!(
            "{said}; ClickHouse refuses to rename {} while it exists (error 630, HAVE_DEPENDENT_OBJECTS), even if accepted: drop it first",
            names.candidate
        );
        return Rule::B9.blocks(code, message);
    }
    match one.kind {
        Some(kind) if one.bar == Bar::Accepted && !accepted.contains(&kind) => {
            let kind = kind.as_str();
            let way = match one.kind {
                // Without it, rows or columns would be open to whom they are closed now.
                Some(DependentKind::RowPolicy | DependentKind::ColumnGrant) => {
                    "make it the same on both tables"
                }
                _ => "drop it",
            };
            let message =
                format!("{said}; {way}, or add {kind} to accept.dependents of the PublicationCluster");
            Rule::B9.blocks(code, message)
        }
        Some(DependentKind::View) if one.bar == Bar::Told => {
            Rule::N5.warns(code, said).remedied(remedies::VIEW_KEPT)
        }
        Some(_) | None => Rule::B9.warns(code, said),
    }
}

fn word(kind: DependentKind) -> &'static str {
    match kind {
        DependentKind::MaterializedView => "materialized view",
        DependentKind::View => "view",
        DependentKind::Dictionary => "dictionary",
        DependentKind::RowPolicy => "row policy",
        DependentKind::ColumnGrant => "column grant",
    }
}

fn uses(names: &Names, facts: &MemberFacts) -> BTreeSet<Use> {
    let mut uses = BTreeSet::new();
    for name in [&names.target, &names.candidate] {
        let table = TableName { database: names.database.clone(), table: name.clone() };
        uses.extend(of_definitions(names, &table, facts));
        uses.extend(of_loading(names, name, facts));
    }
    uses.extend(row_policies(names, facts));
    uses.extend(column_grants(names, facts));
    uses
}

fn shown(name: &TableName) -> String {
    format!("{}.{}", name.database, name.table)
}

fn of_definitions<'a>(
    names: &'a Names,
    table: &'a TableName,
    facts: &'a MemberFacts,
) -> impl Iterator<Item = Use> + 'a {
    let refused = table.table == names.candidate && facts.limits.checks_references;
    // A view under the name itself is no dependent: its kind is refused.
    let others = facts.definitions.iter().filter(|definition| definition.name != *table);
    // Target and candidate are listed for their columns only, and Distributed tables are judged by P-4.
    let others = others.filter(|its| !its.engine.ends_with("MergeTree") && its.engine != distributed::ENGINE);
    let lost = if table.table == names.target { columns::lost(names, facts) } else { None };
    let defined = others.flat_map(move |definition| {
        let loads = loading(&table.table, facts).any(|dependent| dependent == definition.name);
        let refused = refused || (table.table == names.candidate && loads && facts.limits.checks_loading);
        let relations = relations(definition, table, loads);
        let (columns, bar) = match lost.as_deref().filter(|_| definition.engine == "View") {
            Some([]) => (" (the candidate keeps every column)".to_owned(), Bar::Told),
            Some([column]) => (format!(" (the candidate drops or changes column {column})"), Bar::Accepted),
            Some([column, more @ ..]) => (
                format!(" (the candidate drops or changes column {column} and {} more)", more.len()),
                Bar::Accepted,
            ),
            None => (String::new(), Bar::refused(refused)),
        };
        relations.into_iter().map(move |relation| Use {
            kind: Some(kind_of(&definition.engine)),
            object: shown(&definition.name),
            how: format!("{relation} {}{columns}", table.table),
            bar,
        })
    });
    let configured = facts.configured.iter().filter_map(move |dictionary| {
        let (how, bar) = source_reads(&dictionary.source, table)?;
        // What may refer to anything is told once.
        if bar == Bar::Told && table.table != names.target {
            return None;
        }
        Some(Use {
            kind: Some(DependentKind::Dictionary),
            object: dictionary.name.clone(),
            how: format!("(from the server's configuration) {how} {}", table.table),
            bar,
        })
    });
    defined.chain(configured)
}

/// What `system.dictionaries` says of a source: a table and its condition, or no table where it is a query, which is not shown.
fn source_reads(source: &str, table: &TableName) -> Option<(&'static str, Bar)> {
    let source = source.strip_prefix("ClickHouse: ")?;
    let read = source.split(", where").next().unwrap_or_default();
    if read.ends_with('.') {
        return Some(("has a source query that ClickHouse does not show, and may refer to", Bar::Told));
    }
    (read == shown(table)).then_some(("reads", Bar::Accepted))
}

fn loading<'a>(name: &'a str, facts: &'a MemberFacts) -> impl Iterator<Item = TableName> + 'a {
    facts.tables.iter().filter(move |t| t.name == name).flat_map(|t| t.loading_dependents.iter().cloned())
}

/// What the server counts as a dependent, although no view's or dictionary's text names the table.
fn of_loading<'a>(names: &'a Names, name: &'a str, facts: &'a MemberFacts) -> impl Iterator<Item = Use> + 'a {
    let refuses = facts.limits.checks_loading || facts.limits.checks_references;
    loading(name, facts).filter(|dependent| !facts.definitions.iter().any(|d| d.name == *dependent)).map(
        move |dependent| Use {
            kind: None,
            object: shown(&dependent),
            how: format!("loads from {name}"),
            bar: Bar::refused(name == names.candidate && refuses),
        },
    )
}

fn kind_of(engine: &str) -> DependentKind {
    match engine {
        "Dictionary" => DependentKind::Dictionary,
        "MaterializedView" => DependentKind::MaterializedView,
        _ => DependentKind::View,
    }
}

/// How a definition refers to a table: empty = not at all. A text that cannot be read is taken to refer to it.
fn relations(definition: &Definition, table: &TableName, loads: bool) -> BTreeSet<&'static str> {
    let Some(tokens) = tokenize(&definition.create_query).filter(|tokens| !tokens.is_empty()) else {
        return BTreeSet::from(["cannot be read, and may refer to"]);
    };
    let mut relations = BTreeSet::new();
    for at in mentions(&tokens, table) {
        let to = at.checked_sub(1).and_then(|before| tokens.get(before));
        let body = tokens.iter().position(|token| token.is_word("AS")).unwrap_or(tokens.len());
        let writes = to.is_some_and(|token| token.is_word("TO")) && at < body;
        relations.insert(if writes { "writes to" } else { "reads" });
    }
    if definition.engine == "Dictionary" && (loads || is_source(&tokens, table, &definition.name.database)) {
        relations.insert("reads");
    }
    relations
}

fn name_of(token: &Token) -> Option<&str> {
    match token {
        Token::Word(name) | Token::Quoted(name) => Some(name),
        _ => None,
    }
}

fn value_of(token: &Token) -> Option<&str> {
    match token {
        Token::Text(text) => Some(text),
        other => name_of(other),
    }
}

/// Where `database.table` stands (servers qualify every name in a view's text), or `database, table` among the
/// arguments of a table function. A column `table` of something called `database` looks the same: better listed.
fn mentions(tokens: &[Token], table: &TableName) -> Vec<usize> {
    const FUNCTIONS: &[&str] = &["remote", "remoteSecure", "cluster", "clusterAllReplicas"];
    let is = |at: usize, wanted: &str, value: fn(&Token) -> Option<&str>| {
        tokens.get(at).and_then(value).is_some_and(|found| found == wanted)
    };
    let dotted = (0..tokens.len()).filter(|at| {
        is(*at, &table.database, name_of)
            && tokens.get(at + 1) == Some(&Token::Symbol('.'))
            && is(at + 2, &table.table, name_of)
    });
    let mut found: Vec<usize> = dotted.collect();
    for (at, token) in tokens.iter().enumerate() {
        let called = FUNCTIONS.iter().any(|function| token.is_word(function));
        let Some(arguments) = tokens.get(at + 1..).filter(|_| called).and_then(parenthesised) else {
            continue;
        };
        let inside = at + 2..at + 2 + arguments.len();
        found.extend(inside.filter(|at| {
            is(*at, &table.database, value_of)
                && tokens.get(at + 1) == Some(&Token::Symbol(','))
                && is(at + 2, &table.table, value_of)
        }));
    }
    found
}

/// `SOURCE(CLICKHOUSE(… DB 'd' TABLE 't' …))`, or its QUERY.
fn is_source(tokens: &[Token], table: &TableName, own_database: &str) -> bool {
    let Some(at) = tokens.iter().position(|token| token.is_word("CLICKHOUSE")) else { return false };
    let Some(arguments) = tokens.get(at + 1..).and_then(parenthesised) else { return false };
    let argument = |key: &str| {
        let at = arguments.iter().position(|token| token.is_word(key))?;
        arguments.get(at + 1).and_then(value_of)
    };
    let named = argument("TABLE") == Some(&table.table)
        && argument("DB").unwrap_or(own_database) == table.database.as_str();
    named
        || argument("QUERY")
            .is_some_and(|query| tokenize(query).is_none_or(|tokens| !mentions(&tokens, table).is_empty()))
}

/// Policies stay with the name. One that only one of the two names has would guard, or not guard, other rows afterwards;
/// one that both have does not guard the predecessor under its last name. One on the whole database guards all three.
/// A later server may move policies with the table (ClickHouse 108478): alike on both names is right there too.
fn row_policies<'a>(names: &'a Names, facts: &'a MemberFacts) -> impl Iterator<Item = Use> + 'a {
    let on =
        |table: &str, effect: &str| facts.policies.iter().any(|p| p.table == table && p.effect == effect);
    let replaces = facts.tables.iter().any(|table| table.name == names.target);
    facts.policies.iter().filter(move |policy| !on("", &policy.effect)).filter_map(move |policy| {
        let of_target = policy.table == names.target;
        let other = if of_target { &names.candidate } else { &names.target };
        let (how, bar) = if !on(other, &policy.effect) {
            (format!("is on {} and not on {other}", policy.table), Bar::Accepted)
        } else if of_target && replaces {
            let how =
                format!("does not protect the old rows of {other} between the cleanup RENAME and the DROP");
            (how, Bar::Told)
        } else {
            return None;
        };
        Some(Use { kind: Some(DependentKind::RowPolicy), object: policy.name.clone(), how, bar })
    })
}

/// Grants stay with the name. Those on columns that only one of the two names has would be held, after the
/// publication, on columns of another generation.
fn column_grants(names: &Names, facts: &MemberFacts) -> BTreeSet<Use> {
    let on = |table: &str| -> BTreeSet<String> {
        let grants = facts.grants.iter().filter(|g| {
            g.database.as_deref() == Some(&names.database) && g.table.as_deref() == Some(table) && !g.wildcard
        });
        let columns = grants.filter_map(|g| {
            let verb = if g.revoked { "revoked from" } else { "to" };
            g.column.as_ref().map(|column| format!("{}({column}) {verb} {}", g.access, g.grantee))
        });
        columns.collect()
    };
    let (target, candidate) = (on(&names.target), on(&names.candidate));
    let only = |here: &BTreeSet<String>, there: &BTreeSet<String>, name: &str, other: &str| {
        let how = format!("is on {name} and not on {other}");
        let kind = Some(DependentKind::ColumnGrant);
        here.difference(there)
            .map(|grant| Use { kind, object: grant.clone(), how: how.clone(), bar: Bar::Accepted })
            .collect::<Vec<_>>()
    };
    let (t, c) = (&names.target, &names.candidate);
    only(&target, &candidate, t, c).into_iter().chain(only(&candidate, &target, c, t)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn table() -> TableName {
        TableName { database: "db".into(), table: "t".into() }
    }

    // proves: B-9
    #[test]
    fn a_table_is_mentioned_by_both_of_its_names_in_their_places() {
        let found = |text: &str| mentions(&tokenize(text).expect("tokens"), &table()).len();
        for text in [
            "x db.t",
            "`db`.`t`",
            "cluster('c', db.t)",
            "remote('h', db, t)",
            "remoteSecure('h', 'db', 't')",
            "a b c d e f g remote('h', db, t)",
        ] {
            assert_eq!(found(text), 1, "{text}");
        }
        let others = [
            "db t",
            "db.u",
            "x.t",
            "f(db, t)",
            "remote('h', db, u)",
            "remote('h', x, t)",
            "remote('h', db.u, t)",
        ];
        for text in others.into_iter().chain([
            "remote('h') db, t",
            "remote('h', t, db)",
            "remote(db) , t",
            "a b c d remote('h') db, t",
            "remote('h', x, y) db, t",
        ]) {
            assert_eq!(found(text), 0, "{text}");
        }
    }

    // proves: B-9
    #[test]
    fn a_view_writes_to_what_stands_behind_to_before_its_query() {
        let relations = |query: &str| {
            let name = TableName { database: "db".into(), table: "v".into() };
            let definition =
                Definition { name, engine: "MaterializedView".into(), create_query: query.into() };
            relations(&definition, &table(), false).into_iter().collect::<Vec<_>>()
        };
        assert_eq!(relations("CREATE MATERIALIZED VIEW db.v TO db.t AS SELECT 1"), ["writes to"]);
        assert_eq!(relations("CREATE MATERIALIZED VIEW db.v TO db.u AS SELECT x FROM db.t"), ["reads"]);
        assert_eq!(relations("CREATE MATERIALIZED VIEW db.v TO db.u AS SELECT 1 TO db.t"), ["reads"]);
    }
}
