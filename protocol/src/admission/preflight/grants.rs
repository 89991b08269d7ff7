//! What the operator's user must hold on every replica, against `system.grants`.
//!
//! `CHECK GRANT` would ask the server itself, but the 24.8 line has no such statement; and the column grants of B-9
//! take `system.grants` anyway. Both lines have the same rows, so there is one way for both.

use super::rights::{DatabaseScope, Grantee, Object, Right, Told, statements};
use super::{Grant, ReplicaFacts, Subject};
use crate::sql::parse::TableName;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::Names;
use crate::types::rule::Rule;

/// Whether a grant of `access` holds a right: the right itself, or a group around it. Revocations are told alike.
fn is_in(right: Right, access: &str) -> bool {
    let groups: &[&str] = match right {
        Right::CreateTable | Right::ControlTableCreate => &["CREATE"],
        Right::DropTable => &["DROP"],
        Right::ControlTableUpdate => &["ALTER", "ALTER TABLE"],
        Right::ShowTables | Right::ShowDictionaries => &["SHOW"],
        _ => &[],
    };
    access == "ALL" || access == right.access() || groups.contains(&access)
}

/// Any of these gives it: whoever may do something with a table sees it. The same is true of dictionaries, and not
/// relied on: nothing here needs any other right on them.
fn given_by(right: Right) -> Vec<Right> {
    match right {
        Right::ShowTables => {
            vec![Right::ShowTables, Right::Select, Right::Insert, Right::CreateTable, Right::DropTable]
        }
        other => vec![other],
    }
}

/// A right on one table; without a table, on everything.
struct Need {
    right: Right,
    on: Option<TableName>,
    shown: String,
}

/// Stands for every name that a retire step may draw.
const RETIRED_EXAMPLE: &str = "__retired_0123456789abcdef";

/// Stands for every name that nobody grants by itself.
const ANY_EXAMPLE: &str = "any__pub_0123456789abcdef";

/// What every publication takes; then what it takes of its names, as `published` says.
fn needs(
    control_table: &TableName,
    on_cluster: bool,
    published: impl Fn(Right) -> Vec<(TableName, String)>,
) -> Vec<Need> {
    let mut needs = Vec::new();
    for right in Right::ALL.into_iter().filter(|right| right.told() == Told::InGrants) {
        match right.on() {
            _ if right == Right::Cluster && !on_cluster => {}
            Object::Published => {
                let each = published(right).into_iter();
                needs.extend(each.map(|(on, shown)| Need { right, on: Some(on), shown }));
            }
            Object::ControlTable => {
                let shown = format!("{}.{}", control_table.database, control_table.table);
                needs.push(Need { right, on: Some(control_table.clone()), shown });
            }
            Object::Everything | Object::System | Object::Engine => {
                needs.push(Need { right, on: None, shown: "*.*".to_owned() });
            }
        }
    }
    needs
}

/// The names of one publication.
fn on_names(names: &Names, replaces: bool, right: Right) -> Vec<(TableName, String)> {
    let on = |table: &str, shown: &str| {
        let name = TableName { database: names.database.clone(), table: table.to_owned() };
        (name, format!("{}.{shown}", names.database))
    };
    let (target, candidate) = (on(&names.target, &names.target), on(&names.candidate, &names.candidate));
    if replaces {
        // EXCHANGE takes both directions; then retire and drop.
        let retired =
            on(&format!("{}{RETIRED_EXAMPLE}", names.target), &format!("{}__retired_*", names.target));
        return vec![target, candidate, retired];
    }
    match right {
        Right::Insert | Right::CreateTable => vec![target],
        _ => vec![candidate],
    }
}

impl DatabaseScope {
    pub(crate) fn covers(&self, database: &str) -> bool {
        match self {
            Self::Name(own) => own == database,
            Self::Prefix(start) => database.starts_with(start),
        }
    }

    /// Every table in it.
    fn any(&self) -> (TableName, String) {
        let (database, shown) = match self {
            Self::Name(name) => (name.clone(), name.clone()),
            Self::Prefix(prefix) => (format!("{prefix}{ANY_EXAMPLE}"), format!("{prefix}*")),
        };
        (TableName { database, table: ANY_EXAMPLE.to_owned() }, format!("{shown}.*"))
    }
}

/// What the user lacks on a replica before anything certain is published: what every publication takes blocks; a
/// database that is not granted as a whole is a warning, since single tables of it may be.
///
/// P-6: without `on_cluster` the control database is `Replicated`, and the user needs `CLUSTER` only
/// when it publishes in an `Atomic` one.
pub fn cluster_rights(to: &Grantee<'_>, on_cluster: bool, grants: &[Grant], replica: &str) -> Vec<Finding> {
    let whole =
        needs(to.control_table, on_cluster, |_| to.databases.iter().map(DatabaseScope::any).collect());
    let (always, whole): (Vec<Need>, Vec<Need>) =
        whole.into_iter().partition(|need| need.right.on() != Object::Published);
    let blocking = lacking(&always, grants, to)
        .map(|missing| refused(format!("grants: on {replica} the operator's user lacks {missing}")));
    let warning = lacking(&whole, grants, to).map(|missing| {
        let message = format!(
            "grants: spec.access allows more tables than the user's grants cover; on {replica} it lacks {missing}"
        );
        Rule::B4.warns(ErrorCode::AccessDenied, message)
    });
    blocking.into_iter().chain(warning).collect()
}

/// Whether the system tables show this user the tables of every database.
pub fn sees_every_table(grants: &[Grant]) -> bool {
    held(grants, Right::ShowTables, None)
}

fn refused(message: String) -> Finding {
    Rule::B4.blocks(ErrorCode::AccessDenied, message)
}

/// All that is missing, and the statements that give it, in one text.
fn lacking(needs: &[Need], grants: &[Grant], to: &Grantee<'_>) -> Option<String> {
    let mut missing: Vec<(&str, Vec<&str>)> = Vec::new();
    let mut rights = Vec::new();
    for need in needs.iter().filter(|need| !held(grants, need.right, need.on.as_ref())) {
        rights.push(need.right);
        let access = need.right.access();
        match missing.iter_mut().find(|(on, _)| *on == need.shown) {
            Some((_, found)) => found.push(access),
            None => missing.push((&need.shown, vec![access])),
        }
    }
    let each = missing.iter().map(|(on, access)| format!("{} ON {on}", access.join(", ")));
    let each = each.collect::<Vec<_>>().join("; ");
    (!rights.is_empty()).then(|| format!("{each}; run there: {}", remedy(&rights, to)))
}

/// What the platform runs on a replica.
pub(super) fn remedy(rights: &[Right], to: &Grantee<'_>) -> String {
    statements(rights, to).into_iter().map(|statement| statement.sql).collect::<Vec<_>>().join("; ")
}

/// One finding with everything that is missing on a replica.
pub(super) fn missing(
    names: &Names,
    subject: &Subject,
    to: &Grantee<'_>,
    facts: &ReplicaFacts,
    replica: &str,
) -> Option<Finding> {
    let needs = needs(to.control_table, subject.on_cluster, |right| on_names(names, subject.replaces, right));
    lacking(&needs, &facts.grants, to)
        .map(|missing| refused(format!("grants: on {replica} the operator's user lacks {missing}")))
}

/// T-3, T-4: the rights that only a publication of partitions needs, on the target and on its twin.
pub(super) fn missing_for_partitions(
    names: &Names,
    replicated: bool,
    delays: bool,
    grants: &[Grant],
    replica: &str,
) -> Option<Finding> {
    let tables = [names.target.clone(), format!("{}{RETIRED_EXAMPLE}", names.target)]
        .map(|table| TableName { database: names.database.clone(), table });
    let is_held = |spellings: &[&str]| {
        tables
            .iter()
            .all(|on| granted(grants, |access| access == "ALL" || spellings.contains(&access), Some(on)))
    };
    let needs = [
        Some(["ALTER DELETE", "ALTER TABLE", "ALTER"].as_slice()),
        delays.then_some(&["ALTER SETTINGS", "ALTER TABLE", "ALTER"]),
        replicated.then_some(&["SYSTEM SYNC REPLICA", "SYSTEM"]),
    ];
    let needs = needs.into_iter().flatten();
    let missing: Vec<&str> =
        needs.filter(|spellings| !is_held(spellings)).map(|spellings| spellings[0]).collect();
    (!missing.is_empty()).then(|| {
        let (rights, database) = (missing.join(", "), crate::sql::quoting::identifier(&names.database));
        refused(format!(
            "grants: on {replica} the operator's user lacks what partitions need; run there: GRANT {rights} ON {database}.* TO <user>"
        ))
    })
}

/// Whether the user, or one of its roles, holds `access` on a table, by itself or through one of `groups`.
pub fn holds(grants: &[Grant], access: &str, groups: &[&str], on: &TableName) -> bool {
    granted(grants, |given| given == "ALL" || given == access || groups.contains(&given), Some(on))
}

/// The same for one column, on which a right can be granted or revoked by itself.
pub(crate) fn holds_column(grants: &[Grant], access: &str, on: &TableName, column: &str) -> bool {
    let about = grants.iter().filter(|grant| grant.column.as_ref().is_none_or(|own| own == column));
    holds(&Vec::from_iter(about.map(|grant| Grant { column: None, ..grant.clone() })), access, &[], on)
}

/// Whether the user, or one of its roles, holds a right, or one that gives it.
fn held(grants: &[Grant], right: Right, on: Option<&TableName>) -> bool {
    given_by(right).into_iter().any(|giving| held_whole(grants, giving, on))
}

/// Granted, and no part of it revoked. A grant overrides a revocation of a wider scope, as it does on the server.
fn held_whole(grants: &[Grant], right: Right, on: Option<&TableName>) -> bool {
    granted(grants, |access| is_in(right, access), on)
}

pub(super) fn granted(grants: &[Grant], gives: impl Fn(&str) -> bool, on: Option<&TableName>) -> bool {
    let about = || grants.iter().filter(|grant| grant.own && gives(&grant.access));
    about().filter(|g| !g.revoked && g.column.is_none() && covers(g, on)).any(|given| {
        // Without a table: any revocation takes a part of everything.
        let mut revoked =
            about().filter(|g| g.revoked && g.grantee == given.grantee && (on.is_none() || covers(g, on)));
        revoked.all(|revoked| narrowness(revoked) < narrowness(given))
    })
}

/// Orders scopes that include the same table: everything, database prefixes, the database, table prefixes, the table.
fn narrowness(grant: &Grant) -> (Option<usize>, Option<usize>, bool) {
    (grant.database.as_ref().map(String::len), grant.table.as_ref().map(String::len), !grant.wildcard)
}

/// Whether a grant's scope includes a table, or everything.
fn covers(grant: &Grant, on: Option<&TableName>) -> bool {
    let fits = |granted: &Option<String>, wanted: Option<&str>, prefix: bool| match (granted, wanted) {
        (None, _) => true,
        (Some(granted), Some(wanted)) if prefix => wanted.starts_with(granted.as_str()),
        (Some(granted), Some(wanted)) => granted == wanted,
        (Some(granted), None) => prefix && granted.is_empty(),
    };
    let database_is_prefix = grant.wildcard && grant.table.is_none();
    fits(&grant.database, on.map(|t| t.database.as_str()), database_is_prefix)
        && fits(&grant.table, on.map(|t| t.table.as_str()), grant.wildcard)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn grant(access: &str) -> Grant {
        Grant {
            grantee: "publisher".into(),
            own: true,
            access: access.into(),
            database: None,
            table: None,
            column: None,
            revoked: false,
            wildcard: false,
        }
    }

    fn sees_the_log(grants: &[Grant]) -> bool {
        let log = TableName { database: "system".into(), table: "query_log".into() };
        holds(grants, "SHOW COLUMNS", &["SHOW"], &log)
    }

    #[test]
    fn a_right_is_held_by_itself_through_its_group_or_through_all() {
        for (access, is_held) in [("SHOW COLUMNS", true), ("SHOW", true), ("ALL", true), ("INSERT", false)] {
            assert_eq!(sees_the_log(&[grant(access)]), is_held, "{access}");
        }
    }

    #[test]
    fn a_scope_covers_its_own_database_or_those_with_its_prefix() {
        let scopes = [DatabaseScope::Name("mart".into()), DatabaseScope::Prefix("mart".into())];
        for (database, covered) in
            [("mart", [true, true]), ("mart_eu", [false, true]), ("smart", [false, false])]
        {
            assert_eq!(scopes.each_ref().map(|scope| scope.covers(database)), covered, "{database}");
        }
    }
}
