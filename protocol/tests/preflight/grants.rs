//! Preflight over facts of replicas: the rights of the operator's user.
#![allow(clippy::panic)]

use crate::support::facts::{SECOND, granted, judged, one, says, table};
use publication_protocol::admission::preflight::rights::{
    DatabaseScope, Grantee, Object, Right, Told, statements,
};
use publication_protocol::admission::preflight::{Grant, cluster_rights};
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::finding::Severity;

fn scoped(access: &str, database: &str, on: Option<&str>) -> Grant {
    Grant { database: Some(database.into()), table: on.map(Into::into), ..granted(access) }
}

/// What `grants` would have the platform grant, and nothing more.
fn least() -> Vec<Grant> {
    let grant = |right: Right| match right.on() {
        Object::Published => scoped(right.access(), "db", None),
        Object::ControlTable => scoped(right.access(), "publication", Some("publication_authority")),
        Object::System => scoped(right.access(), "system", None),
        Object::Everything | Object::Engine => granted(right.access()),
    };
    Right::ALL.into_iter().map(grant).collect()
}

/// Without each right that `system.grants` shows; the others are told by a refusal.
// proves: K19, B-9
#[test]
fn the_least_rights_suffice_and_each_of_them_is_missed() {
    assert_eq!(judged(true, &[], |a| a.replicas[1].grants = least()), vec![]);
    for (at, right) in Right::ALL.into_iter().enumerate() {
        let found = judged(true, &[], |a| {
            a.replicas[1].grants = least();
            a.replicas[1].grants.remove(at);
        });
        if right.told() == Told::ByRefusal {
            assert_eq!(found, vec![], "{right:?}");
            continue;
        }
        let finding = one(found);
        assert_eq!((finding.code, finding.severity), (ErrorCode::AccessDenied, Severity::Block), "{right:?}");
        let (lacking, granted) = match right.on() {
            Object::Published => ("db.t__retired_*", "ON `db`.* TO <user>"),
            Object::ControlTable => {
                ("publication.publication_authority", "ON `publication`.`publication_authority` TO")
            }
            _ => ("ON *.*; run there: ", "ON *.* TO <user>"),
        };
        let right = right.access();
        says(&finding, &[SECOND, lacking, &format!("GRANT {right} {granted}"), &format!("{right} ON ")]);
    }
    let nothing = one(judged(true, &[], |a| a.replicas[1].grants.clear()));
    says(
        &nothing,
        &[
            "CLUSTER, SHOW TABLES, SHOW DICTIONARIES ON *.*",
            "SELECT, INSERT, CREATE TABLE, DROP TABLE ON db.t; ",
            "GRANT SELECT, INSERT, CREATE TABLE, DROP TABLE ON `db`.* TO <user>",
        ],
    );
}

/// The server shows no dictionary at all then, and says nothing: one that reads the target would be missed.
// proves: B-9, K17
#[test]
fn dictionaries_are_seen_only_through_a_right_that_is_whole() {
    let without = || least().into_iter().filter(|g| g.access != "SHOW DICTIONARIES").collect::<Vec<_>>();
    let with = |more: &[Grant]| [without(), more.to_vec()].concat();
    let taken = |access: &str| Grant { revoked: true, ..scoped(access, "secret", None) };
    let cases = [
        (with(&[]), false),
        (with(&[granted("SHOW")]), true),
        (with(&[granted("ALL")]), true),
        (with(&[granted("SHOW"), taken("SHOW DICTIONARIES")]), false),
        (with(&[granted("ALL"), taken("SHOW")]), false),
        (with(&[granted("ALL"), taken("SHOW TABLES")]), true),
        (with(&[scoped("SHOW DICTIONARIES", "db", None)]), false),
        (with(&[Grant { own: false, ..granted("SHOW DICTIONARIES") }]), false),
        // Tables may be read, and then are seen; dictionaries are not.
        (with(&[granted("SELECT")]), false),
    ];
    for (at, (grants, suffice)) in cases.into_iter().enumerate() {
        let found = judged(false, &[], |a| a.replicas[1].grants.clone_from(&grants));
        assert_eq!(found.is_empty(), suffice, "case {at}: {found:?}");
        if !suffice {
            let run = "GRANT SHOW DICTIONARIES ON *.* TO <user>";
            says(&one(found), &["SHOW DICTIONARIES ON *.*; run there: ", run, SECOND]);
        }
    }
}

// proves: B-4
#[test]
fn statements_are_made_from_the_list_with_names_quoted() {
    let control_table = table("control`db", "publication_authority");
    let databases = [DatabaseScope::Name("s\\h".into()), DatabaseScope::Prefix("mart_".into())];
    let to = Grantee { user: Some("o'x`y\n"), databases: &databases, control_table: &control_table };
    let all = statements(&Right::ALL, &to);
    let text: String = all.iter().map(|statement| format!("{};\n", statement.sql)).collect();
    insta::assert_snapshot!(text);
    let prefixes: Vec<bool> = all.iter().map(|statement| statement.prefix).collect();
    assert_eq!(prefixes, [false, false, false, false, true, false]);
    let mut turned = Right::ALL;
    turned.reverse();
    assert_eq!(all, statements(&turned, &to));
    assert_eq!(statements(&[], &to), vec![]);
    let everything = Grantee { databases: &[DatabaseScope::Prefix(String::new())], ..to };
    let [all] = &statements(&[Right::DropTable], &everything)[..] else { panic!("one statement") };
    assert!(all.sql.contains(" ON *.* ") && !all.prefix, "{all:?}");
}

// proves: K19
#[test]
fn roles_groups_prefixes_and_revocations_are_understood() {
    let role = |mut grants: Vec<Grant>| {
        grants.iter_mut().for_each(|g| g.grantee = "publishers".into());
        grants
    };
    let wildcard = |right: &str| Grant { wildcard: true, ..scoped(right, "db", Some("t")) };
    let groups =
        ["SHOW", "SELECT", "INSERT", "ALTER", "CREATE", "DROP", "CLUSTER", "SOURCES"].map(granted).to_vec();
    let mut prefixes: Vec<Grant> =
        least().into_iter().filter(|g| g.database.as_deref() != Some("db")).collect();
    prefixes.extend(["SELECT", "INSERT", "CREATE TABLE", "DROP TABLE"].map(wildcard));
    let revoked = |access: &str, on: &str| {
        let mut grants = groups.clone();
        grants.push(Grant { revoked: true, ..scoped(access, "db", Some(on)) });
        grants
    };
    let mut by_role_and_revoked_from_user = role(groups.clone());
    by_role_and_revoked_from_user.push(Grant { revoked: true, ..scoped("SELECT", "db", Some("t")) });
    let mut foreign = groups.clone();
    foreign.iter_mut().for_each(|g| g.own = false);
    let elsewhere = |database: &str| -> Vec<Grant> {
        let moved = |grant: Grant| match grant.database.as_deref() {
            Some("db") => scoped(&grant.access, database, None),
            _ => grant,
        };
        least().into_iter().map(moved).collect()
    };
    // What is needed on everything, granted on what begins with a word.
    let somewhere = least()
        .into_iter()
        .map(|grant| match grant.database {
            None => Grant { wildcard: true, ..scoped(&grant.access, "d", None) },
            Some(_) => grant,
        })
        .collect();
    let column = Grant { column: Some("id".into()), ..granted("CLUSTER") };
    let cases = [
        (role(least()), true),
        (groups.clone(), true),
        (prefixes, true),
        (revoked("SELECT", "other"), true),
        (revoked("SELECT", "t"), false),
        (revoked("DROP TABLE", "t__pub_1"), false),
        (by_role_and_revoked_from_user, true),
        (foreign, false),
        (vec![column], false),
        (elsewhere("d"), false),
        (elsewhere("other"), false),
        (somewhere, false),
    ];
    for (at, (grants, suffice)) in cases.into_iter().enumerate() {
        let found = judged(true, &[], |a| a.replicas[1].grants.clone_from(&grants));
        assert_eq!(found.is_empty(), suffice, "case {at}: {found:?}");
    }
}

// proves: K19, B-9
#[test]
fn tables_are_seen_only_through_a_right_that_is_whole() {
    // A catalog hides the tables of `secret`, and what depends on the target there, when this is all that shows them.
    let taken = |access: &str| Grant { revoked: true, ..scoped(access, "secret", None) };
    let without = || least().into_iter().filter(|g| g.access != "SHOW TABLES").collect::<Vec<_>>();
    let with = |more: &[Grant]| [without(), more.to_vec()].concat();
    let cases = [
        (with(&[granted("SELECT")]), true),
        (with(&[granted("SELECT"), taken("SELECT")]), false),
        (with(&[granted("SELECT"), taken("SELECT"), granted("INSERT")]), true),
        (with(&[granted("CREATE"), taken("CREATE TABLE")]), false),
        (with(&[granted("SELECT"), taken("ALL")]), false),
        (with(&[granted("SHOW"), granted("SELECT"), taken("SELECT")]), true),
        // The other way round: a table that may be read is seen.
        (with(&[granted("SHOW"), granted("SELECT"), taken("SHOW TABLES")]), true),
        (with(&[granted("SHOW"), taken("SHOW TABLES")]), false),
    ];
    for (at, (grants, suffice)) in cases.into_iter().enumerate() {
        let found = judged(true, &[], |a| a.replicas[1].grants.clone_from(&grants));
        assert_eq!(found.is_empty(), suffice, "case {at}: {found:?}");
        if !suffice {
            says(&one(found), &["SHOW TABLES", "; run there: GRANT ", SECOND]);
        }
    }
}

// proves: B-4
#[test]
fn a_cluster_lacks_what_every_publication_takes_and_is_warned_of_the_rest() {
    let control_table = table("publication", "publication_authority");
    let databases = [DatabaseScope::Name("db".into())];
    let to = Grantee { user: None, databases: &databases, control_table: &control_table };
    assert_eq!(cluster_rights(&to, true, &least(), SECOND), vec![]);
    let without = |of: fn(Object) -> bool| -> Vec<Grant> {
        Right::ALL
            .into_iter()
            .zip(least())
            .filter(|(right, _)| !of(right.on()))
            .map(|(_, grant)| grant)
            .collect()
    };
    let nowhere = one(cluster_rights(&to, true, &without(|on| on == Object::Published), SECOND));
    assert_eq!((nowhere.code, nowhere.severity), (ErrorCode::AccessDenied, Severity::Warn));
    says(&nowhere, &["allows more tables", SECOND, "DROP TABLE ON db.*"]);
    let without_facade = one(cluster_rights(&to, true, &without(|on| on == Object::ControlTable), SECOND));
    assert_eq!(without_facade.severity, Severity::Block);
    says(&without_facade, &["the operator's user lacks", SECOND, "ON publication.publication_authority"]);
}

// proves: K19
#[test]
fn each_right_is_explained_by_a_rule_and_a_reason_of_its_own() {
    let reasons: std::collections::BTreeSet<&str> = Right::ALL.iter().map(|right| right.why()).collect();
    assert_eq!(reasons.len(), Right::ALL.len());
    for right in Right::ALL {
        let (section, number) = right.rule().split_once('-').expect("a rule");
        assert!("BCDG".contains(section) && number.parse::<u8>().is_ok(), "{right:?}");
    }
}

// proves: K19
#[test]
fn a_first_publication_takes_less_of_each_name() {
    let exact = || {
        Right::ALL.into_iter().zip(least()).map(|(right, grant)| match (right.on(), right) {
            (Object::Published, Right::Insert | Right::CreateTable) => {
                Grant { table: Some("t".into()), ..grant }
            }
            (Object::Published, _) => Grant { table: Some("t__pub_1".into()), ..grant },
            _ => grant,
        })
    };
    assert_eq!(judged(false, &[], |a| a.replicas[1].grants = exact().collect()), vec![]);
    assert_eq!(judged(true, &[], |a| a.replicas[1].grants = exact().collect()).len(), 1);
}

// proves: B-4, K19
#[test]
fn the_narrowest_grant_or_revocation_decides() {
    // Each scope includes the control table, and is narrower than the one before it.
    let scopes = [
        ("pub", None, true),
        ("publication", None, true),
        ("publication", None, false),
        ("publication", Some("pub"), true),
        ("publication", Some("publication_authority"), false),
    ];
    let insert = |at: usize, revoked| {
        let (database, table, wildcard) = scopes[at];
        Grant {
            database: Some(database.into()),
            table: table.map(Into::into),
            wildcard,
            revoked,
            ..granted("INSERT")
        }
    };
    for given in 0..scopes.len() {
        for revoked in 0..scopes.len() {
            let found = judged(true, &[], |answer| {
                answer.replicas[1].grants.extend([insert(given, false), insert(revoked, true)]);
            });
            assert_eq!(
                found.is_empty(),
                given > revoked,
                "{:?} against {:?}",
                scopes[given],
                scopes[revoked]
            );
        }
    }
}
