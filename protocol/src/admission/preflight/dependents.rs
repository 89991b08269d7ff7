//! B-9: what depends on target or candidate.
//!
//! Dependents follow the **name**: after the publication they read, fill or guard the new generation, which is why
//! the platform may accept them by kind. What would break, or what a server refuses, cannot be accepted.
//! Measured on both engine
//! lines: EXCHANGE is never refused; RENAME and DROP of a name are refused (630) while a dictionary (or a default
//! expression) loads from it and `check_table_dependencies` is on, as it is by default, or while any view or
//! dictionary refers to it and `check_referential_table_dependencies` is on. The only name that is renamed is the
//! candidate's (to retire the predecessor, or to publish where there is no target).

use super::breakage::Swap;
use super::coverage;
use super::usage::{Usage, shown};
use super::{Definition, DependentKind, Grant, ReplicaFacts};
use crate::sql::engine::EngineName;
use crate::sql::parse::TableName;
use crate::sql::quoting::literal;
use crate::sql::refreshable::Refreshable;
use crate::sql::table::class::EngineClass;
use crate::sql::table::view::source;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::{Names, RETIRED_INFIX};
use crate::types::remedies;
use crate::types::risk::Risk;
use crate::types::rule::Rule;
use std::collections::{BTreeMap, BTreeSet};

/// The engine under which [`ReplicaFacts::definitions`] has a row policy.
const POLICY: &str = "RowPolicy";

const CHANGE_FIRST: &str = "Change or drop the dependent on every replica first, or build a candidate that suits it. `accept.dependents` does not allow breaking a dependent.";
const STOP_REFRESH: &str = "Drop the view, or let it write to another table and publish from there. Its next refresh would replace the published rows.";
const RESTART_CURSOR: &str = "Drop the view first. Afterwards, empty the table that it writes to and create the view again, because its first refresh reads every row.";
const NARROW_PATTERN: &str = "Recreate it on every replica with a pattern that matches no name with `__` after the target's. Otherwise it reads the candidate and the old table too.";
const PLAIN_PATTERN: &str = "Recreate it on every replica with its pattern as one plain string, which matches no name with `__` after the target's. Otherwise it may read the candidate and the old table too.";
const POLICY_WAYS: &str = "Never drop the policy. With RowPolicy accepted it filters the new table, but not the candidate: grant its users single tables, not db.*. Or create it on db.*, or on a candidate that you name and load yourself.";

const NOT_IN_THE_WAY: &str =
    "This does not stop the publication. docs/reference/dependents.md says what happens to it.";
const LATER_INSERTS: &str = "This does not stop the publication. A materialized view is not run for the published rows, so refill its table if it must match them.";

const COVER_THE_POLICY: &str = "Create the policy on db.*, or grant its users single tables instead of db.* and accept RowPolicy. A publication can also keep no old table, with retain.seconds: 0.";
const COVER_THE_REVOKE: &str = "Revoke it on the prefix too, as in ON db.table*, or grant single tables instead of db.*. A publication can also keep no old table, with retain.seconds: 0.";
const LET_IT_FOLLOW: &str = "The operator computes the view's table with the publication once the platform team has run `init --rebuilds`. Or accept StaleViews, and afterwards run `backfill` on that table.";
const COVER_PARTITIONS: &str = "List every partition of the view's table that these rows count in, or publish that table whole. Or accept StaleViews, and afterwards run `backfill --accept RecomputedValues,LostHistory` on it.";

/// What this publication does, beside the swap, that its dependents have to bear.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub(super) struct Effects {
    /// B-12: the old rows stay under a retired name.
    pub(super) keeps_old_rows: bool,
    /// The candidate was live before, so the target's policies fit it.
    pub(super) is_rollback: bool,
    /// N-10: the candidate has the rows of the target, as that of a rebuild does.
    pub(super) keeps_the_rows: bool,
    /// Y-22: these views get a query that fits the candidate, before any insert reaches it.
    pub(super) changed_views: BTreeSet<TableName>,
    pub(super) accepts_stale_views: bool,
    /// Z-1: there is a user that can compute rollups.
    pub(super) rollups_follow: bool,
    /// The partitions that are replaced. It is empty for the whole table.
    pub(super) partitions: Vec<String>,
    /// N-10: the other tables of the set, each with such a list.
    pub(super) also_published: BTreeMap<TableName, Vec<String>>,
}

/// How an object depends on a name. Orders and groups the findings.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Use {
    /// None: a kind that cannot be accepted, such as a table.
    kind: Option<DependentKind>,
    what: &'static str,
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
    /// It does not cover the retained table, which stands against that until its kind is accepted. With the remedy.
    Uncovered(&'static str),
    /// A materialized view that is not run for the new rows. The platform must accept its kind, and the author the risk.
    Stale(Staleness),
    /// A server would refuse to rename the name.
    Refused,
    /// It would fail or give wrong rows afterwards. With the remedy.
    Broken(Rule, &'static str),
}

/// N-10: why the table of a materialized view would no longer agree with the target.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Staleness {
    /// The author has accepted that.
    Accepted,
    /// It will not, because that table follows the publication (Z-1).
    Follows,
    /// It is not published with the target.
    Left,
    /// The set replaces partitions of it, but not all that the target's rows may count in.
    Uncovered,
}

impl Bar {
    fn refused(refused: bool) -> Self {
        if refused { Self::Refused } else { Self::Accepted }
    }
}

/// One finding for each use, naming every replica that has it.
pub(super) fn findings(
    names: &Names,
    accepted: &BTreeSet<DependentKind>,
    replicas: &[(String, &ReplicaFacts)],
    is_rebuild: bool,
    effects: &Effects,
) -> Vec<Finding> {
    let mut found: BTreeMap<Use, Vec<&str>> = BTreeMap::new();
    for (replica, facts) in replicas {
        for one in uses(names, facts, is_rebuild, effects) {
            if one.bar != Bar::Stale(Staleness::Follows) {
                found.entry(one).or_default().push(replica);
            }
        }
    }
    let definitions = || replicas.iter().flat_map(|(_, facts)| &facts.definitions);
    // A view without TO stands for its own table.
    let rollup = |one: &Use| {
        let mut views = definitions().filter(|view| shown(&view.name) == one.object);
        views
            .find_map(|view| Usage::of(view)?.destination())
            .map_or_else(|| one.object.clone(), |table| shown(&table))
    };
    found.iter().map(|(one, on)| finding(names, accepted, one, &on.join(", "), || rollup(one))).collect()
}

/// Z-1: the materialized views whose tables must follow the publication.
pub(super) fn following(names: &Names, facts: &ReplicaFacts, effects: &Effects) -> BTreeSet<TableName> {
    let follows = |view: &&Definition| {
        let uses = of_definition(names, facts, None, view, effects);
        uses.iter().any(|(_, bar)| *bar == Bar::Stale(Staleness::Follows))
    };
    let views = facts.definitions.iter().filter(|view| view.engine.is_materialized_view());
    views.filter(follows).map(|view| view.name.clone()).collect()
}

/// `rollup` names the table that the dependent fills, if that is a materialized view.
fn finding(
    names: &Names,
    accepted: &BTreeSet<DependentKind>,
    one: &Use,
    replicas: &str,
    rollup: impl Fn() -> String,
) -> Finding {
    let said = format!("dependents: {} {} {} on {replicas}", one.what, one.object, one.how);
    let code = ErrorCode::DependentsPresent;
    if let Bar::Broken(rule, remedy) = one.bar {
        return rule.blocks(code, said).remedied(remedy);
    }
    if one.bar == Bar::Refused {
        let message = format!(
            "{said}; ClickHouse refuses to rename {} while it exists (error 630, HAVE_DEPENDENT_OBJECTS), even if accepted: drop it first",
            names.candidate
        );
        return Rule::B9.blocks(code, message);
    }
    if let (Bar::Uncovered(remedy), Some(kind)) = (one.bar, one.kind.filter(|kind| !accepted.contains(kind)))
    {
        let message = format!(
            "{said}; change that, or add {} to accept.dependents of the PublicationCluster",
            kind.as_str()
        );
        return Rule::B12.blocks(code, message).remedied(remedy);
    }
    match one.kind {
        Some(kind) if matches!(one.bar, Bar::Accepted | Bar::Stale(_)) && !accepted.contains(&kind) => {
            // Without a policy or a grant, rows or columns would be open to whom they are closed now.
            let (way, remedy) = match kind {
                DependentKind::RowPolicy => ("", Some(POLICY_WAYS)),
                DependentKind::ColumnGrant => ("make it the same on both tables, or ", None),
                _ if one.bar == Bar::Stale(Staleness::Left) => ("drop it, or ", Some(LET_IT_FOLLOW)),
                _ => ("drop it, or ", None),
            };
            let kind = kind.as_str();
            let message = format!("{said}; {way}add {kind} to accept.dependents of the PublicationCluster");
            Rule::B9.blocks(code, message).remedied(remedy)
        }
        Some(_) if let Bar::Stale(staleness) = one.bar => stale(staleness, &said, &rollup()),
        Some(DependentKind::View) if one.bar == Bar::Told => {
            Rule::N5.warns(code, said).remedied(remedies::VIEW_KEPT)
        }
        Some(DependentKind::MaterializedView) => Rule::B9.warns(code, said).remedied(LATER_INSERTS),
        Some(_) | None => Rule::B9.warns(code, said).remedied(NOT_IN_THE_WAY),
    }
}

fn stale(staleness: Staleness, said: &str, rollup: &str) -> Finding {
    let (code, risk) = (ErrorCode::DependentsPresent, Risk::StaleViews);
    let (why, remedy) = match staleness {
        Staleness::Accepted => {
            let next = format!("afterwards run `backfill {rollup} --accept RecomputedValues,LostHistory`");
            return Rule::B9.warns(code, format!("{said}; {next}")).remedied(LATER_INSERTS);
        }
        Staleness::Left | Staleness::Follows => {
            (format!("is not run for the published rows, so {rollup} would not match them"), LET_IT_FOLLOW)
        }
        Staleness::Uncovered => (
            format!("the set's partitions of {rollup} do not provably cover the rows that change"),
            COVER_PARTITIONS,
        ),
    };
    let message = format!("{said}, and {why}; add {risk} to spec.accept (--accept {risk})");
    Rule::N10.blocks(code, message).remedied(remedy).unless_accepted(risk)
}

/// The kind of a definition with this engine, and what it is called. Forwarding tables matter only if they would break.
fn kind_of(engine: &str) -> Option<(Option<DependentKind>, &'static str)> {
    Some(match engine.class() {
        EngineClass::Dictionary => (Some(DependentKind::Dictionary), "dictionary"),
        EngineClass::MaterializedView => (Some(DependentKind::MaterializedView), "materialized view"),
        _ if engine.is_view() => (Some(DependentKind::View), "view"),
        _ if engine == POLICY => (Some(DependentKind::RowPolicy), "row policy"),
        EngineClass::Distributed => (None, "Distributed table"),
        EngineClass::Buffer => (None, "Buffer table"),
        EngineClass::Merge => (None, "Merge table"),
        EngineClass::Proxy => (None, "table"),
        EngineClass::Unknown if engine == "TableProxy" => (None, "table"),
        _ => return None,
    })
}

/// Whether a definition with this engine can read or write another table.
pub(super) fn can_use_tables(engine: &str) -> bool {
    engine != POLICY && kind_of(engine).is_some()
}

fn uses(names: &Names, facts: &ReplicaFacts, is_rebuild: bool, effects: &Effects) -> BTreeSet<Use> {
    let swap = Swap::of(names, facts, is_rebuild);
    let mut uses = BTreeSet::new();
    for definition in &facts.definitions {
        let Some((kind, what)) = kind_of(&definition.engine) else { continue };
        let (name, is_policy) = (&definition.name, definition.engine == POLICY);
        let object = if is_policy { name.table.clone() } else { shown(name) };
        let found = if is_policy {
            let broken = swap.as_ref().and_then(|swap| swap.against_filter(&definition.create_query));
            broken.map(|why| breaking(Rule::N5, "filters", &names.target, &why)).into_iter().collect()
        } else if definition.create_query.is_empty() {
            // A hidden definition has its own finding, which no accepted kind lifts.
            continue;
        } else {
            of_definition(names, facts, swap.as_ref(), definition, effects)
        };
        let matters =
            |(_, bar): &(String, Bar)| kind.is_some() || !matches!(bar, Bar::Accepted | Bar::Refused);
        let found = found.into_iter().filter(matters);
        uses.extend(found.map(|(how, bar)| Use { kind, what, object: object.clone(), how, bar }));
    }
    for name in [&names.target, &names.candidate] {
        uses.extend(of_configured(names, name, facts));
        uses.extend(of_loading(names, name, facts));
    }
    uses.extend(row_policies(names, facts, effects));
    uses.extend(revokes(names, facts).filter(|_| effects.keeps_old_rows));
    uses.extend(column_grants(names, facts));
    uses
}

fn breaking(rule: Rule, relation: &str, target: &str, why: &str) -> (String, Bar) {
    (format!("{relation} {target} and would break (the candidate {why})"), Bar::Broken(rule, CHANGE_FIRST))
}

/// How a view, a dictionary or a forwarding table uses the names. A text that cannot be read is taken to refer to them.
fn of_definition(
    names: &Names,
    facts: &ReplicaFacts,
    swap: Option<&Swap<'_>>,
    definition: &Definition,
    effects: &Effects,
) -> Vec<(String, Bar)> {
    let usage = Usage::of(definition);
    let rule = if definition.engine.is_distributed() { Rule::P4 } else { Rule::N5 };
    let mut found = Vec::new();
    for pattern in usage.iter().flat_map(Usage::patterns) {
        if let Some((name, safe)) = pattern.overreach(names) {
            let how = format!("also reads {name} (the pattern {} would not)", literal(&safe));
            return vec![(how, Bar::Broken(Rule::B9, NARROW_PATTERN))];
        }
        if pattern.is_unreadable(&names.database) {
            found.push((
                format!("has a pattern that cannot be read, and may match {}__*", names.target),
                Bar::Broken(Rule::B9, PLAIN_PATTERN),
            ));
        }
    }
    for name in [&names.target, &names.candidate] {
        let table = TableName { database: names.database.clone(), table: name.clone() };
        // A view under the name itself is no dependent: its kind is refused.
        if definition.name == table {
            continue;
        }
        let loads = loading(name, facts).any(|dependent| dependent == definition.name);
        let limits = facts.limits;
        let of_target = *name == names.target;
        let bar = Bar::refused(!of_target && (limits.checks_references || (loads && limits.checks_loading)));
        let Some(usage) = &usage else {
            found.push((format!("cannot be read, and may refer to {name}"), bar));
            continue;
        };
        let swap = swap.filter(|_| of_target);
        let refresh = || Refreshable::of(&definition.create_query);
        let reads = usage.reads(&table) || (loads && definition.engine.is_dictionary());
        if reads {
            found.push(match swap.map(|swap| swap.against_reader(usage)) {
                // Another table has other block numbers, and replaced partitions get new ones.
                _ if refresh().is_some_and(|it| it.is_incremental) => (
                    format!("reads {name} with APPEND INCREMENTAL, and would skip or repeat rows"),
                    Bar::Broken(Rule::B9, RESTART_CURSOR),
                ),
                Some(Some(why)) => breaking(rule, "reads", name, &why),
                Some(None) if definition.engine == "View" => {
                    (format!("reads {name} (the candidate keeps every column that it uses)"), Bar::Told)
                }
                _ if of_target && let Some(staleness) = staleness(&table, usage, facts, effects) => {
                    (format!("reads {name}"), Bar::Stale(staleness))
                }
                _ => (format!("reads {name}"), bar),
            });
        }
        if usage.writes(&table) || (reads && definition.engine.is_buffer()) {
            let swap = swap.filter(|_| !effects.changed_views.contains(&definition.name));
            found.push(match swap.and_then(|swap| swap.against_writer(usage)) {
                _ if refresh().is_some_and(|it| !it.appends) => {
                    (format!("overwrites {name} at each refresh"), Bar::Broken(Rule::B9, STOP_REFRESH))
                }
                Some(why) => breaking(rule, "writes to", name, &why),
                // Once the name is gone, every insert into the view's source fails.
                None if !of_target && definition.engine.is_materialized_view() => (
                    format!("writes to {name} and would break (that name goes away)"),
                    Bar::Broken(Rule::N5, CHANGE_FIRST),
                ),
                None => (format!("writes to {name}"), bar),
            });
        }
    }
    found
}

/// Why a view that reads the target would no longer agree with it. A refreshable one catches up by itself, and no
/// change of a table that it only joins has ever run it (N-10).
fn staleness(
    target: &TableName,
    view: &Usage<'_>,
    facts: &ReplicaFacts,
    effects: &Effects,
) -> Option<Staleness> {
    let is_fired = view.of.engine.is_materialized_view() && Refreshable::of(&view.of.create_query).is_none();
    let only_joins_it = source(&view.of.create_query).is_some_and(|source| source != *target);
    if !is_fired || only_joins_it || effects.keeps_the_rows {
        return None;
    }
    let replaced = |name: &TableName, partitions| {
        let definition = facts.definitions.iter().find(|table| table.name == *name)?;
        Some(coverage::Replaced { definition, partitions })
    };
    let staleness = match effects.also_published.iter().find(|(table, _)| view.writes(table)) {
        None => Staleness::Left,
        Some((_, partitions)) if partitions.is_empty() => return None,
        Some((rollup, partitions)) => {
            match replaced(target, &effects.partitions).zip(replaced(rollup, partitions)) {
                Some((source, rollup)) if rollup.covers(&source, view) => return None,
                _ => Staleness::Uncovered,
            }
        }
    };
    Some(match staleness {
        _ if effects.accepts_stale_views => Staleness::Accepted,
        _ if effects.rollups_follow => Staleness::Follows,
        other => other,
    })
}

fn of_configured<'a>(
    names: &'a Names,
    name: &'a str,
    facts: &'a ReplicaFacts,
) -> impl Iterator<Item = Use> + 'a {
    let table = TableName { database: names.database.clone(), table: name.to_owned() };
    facts.configured.iter().filter_map(move |dictionary| {
        let (how, bar) = source_reads(dictionary.table()?, &table)?;
        // What may refer to anything is told once.
        if bar == Bar::Told && name != names.target {
            return None;
        }
        Some(Use {
            kind: Some(DependentKind::Dictionary),
            what: "dictionary",
            object: dictionary.name.clone(),
            how: format!("(from the server's configuration) {how} {name}"),
            bar,
        })
    })
}

fn source_reads(read: &str, table: &TableName) -> Option<(&'static str, Bar)> {
    if read.ends_with('.') {
        return Some(("has a source query that ClickHouse does not show, and may refer to", Bar::Told));
    }
    (read == shown(table)).then_some(("reads", Bar::Accepted))
}

fn loading<'a>(name: &'a str, facts: &'a ReplicaFacts) -> impl Iterator<Item = TableName> + 'a {
    facts.tables.iter().filter(move |t| t.name == name).flat_map(|t| t.loading_dependents.iter().cloned())
}

/// What the server counts as a dependent, although no view's or dictionary's text names the table.
fn of_loading<'a>(
    names: &'a Names,
    name: &'a str,
    facts: &'a ReplicaFacts,
) -> impl Iterator<Item = Use> + 'a {
    let refuses = facts.limits.checks_loading || facts.limits.checks_references;
    loading(name, facts).filter(|dependent| !facts.definitions.iter().any(|d| d.name == *dependent)).map(
        move |dependent| Use {
            kind: None,
            what: "table",
            object: shown(&dependent),
            how: format!("loads from {name}"),
            bar: Bar::refused(name == names.candidate && refuses),
        },
    )
}

/// Policies stay with the name. One that only one of the two names has would guard, or not guard, other rows afterwards;
/// one that both have does not guard the predecessor under its last name. One on the whole database guards all three.
/// A later server may move policies with the table (ClickHouse 108478): alike on both names is right there too.
fn row_policies<'a>(
    names: &'a Names,
    facts: &'a ReplicaFacts,
    effects: &'a Effects,
) -> impl Iterator<Item = Use> + 'a {
    let on =
        |table: &str, effect: &str| facts.policies.iter().any(|p| p.table == table && p.effect == effect);
    facts.policies.iter().filter(move |policy| !on("", &policy.effect)).filter_map(move |policy| {
        let of_target = policy.table == names.target;
        let other = if of_target { &names.candidate } else { &names.target };
        let (how, bar) = if !on(other, &policy.effect) {
            let bar = if of_target && effects.is_rollback { Bar::Told } else { Bar::Accepted };
            (format!("is on {} and not on {other}", policy.table), bar)
        } else if of_target && effects.keeps_old_rows {
            let how = format!("does not protect the old rows of {} under their retired name", names.target);
            (how, Bar::Uncovered(COVER_THE_POLICY))
        } else {
            return None;
        };
        Some(Use {
            kind: Some(DependentKind::RowPolicy),
            what: "row policy",
            object: policy.name.clone(),
            how,
            bar,
        })
    })
}

/// A user who may read the database, but not the target or some of its columns, could read all of the retained table (B-12).
fn revokes<'a>(names: &'a Names, facts: &'a ReplicaFacts) -> impl Iterator<Item = Use> + 'a {
    let retired = format!("{}{RETIRED_INFIX}", names.target);
    let all = || {
        let is_of_reads = |it: &&Grant| it.revoked && ["SELECT", "ALL"].contains(&it.access.as_str());
        facts.grants.iter().filter(is_of_reads).filter(|it| it.database.as_ref() == Some(&names.database))
    };
    let is_covered = move |revoke: &Grant| {
        let on_a_prefix =
            all().filter(|it| it.wildcard && it.grantee == revoke.grantee && it.column.is_none());
        on_a_prefix.filter_map(|it| it.table.as_ref()).any(|prefix| retired.starts_with(prefix))
    };
    all().filter(move |it| it.table.as_ref() == Some(&names.target) && !is_covered(it)).map(|revoke| Use {
        kind: Some(DependentKind::ColumnGrant),
        what: "the REVOKE from",
        object: revoke.grantee.clone(),
        how: format!("does not protect the old rows of {} under their retired name", names.target),
        bar: Bar::Uncovered(COVER_THE_REVOKE),
    })
}

/// Grants stay with the name. Those on columns that only one of the two names has would be held, after the
/// publication, on columns of another generation.
fn column_grants(names: &Names, facts: &ReplicaFacts) -> BTreeSet<Use> {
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
            .map(|grant| Use {
                kind,
                what: "column grant",
                object: grant.clone(),
                how: how.clone(),
                bar: Bar::Accepted,
            })
            .collect::<Vec<_>>()
    };
    let (t, c) = (&names.target, &names.candidate);
    only(&target, &candidate, t, c).into_iter().chain(only(&candidate, &target, c, t)).collect()
}
