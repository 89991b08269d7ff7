//! what the DROP of a leftover candidate would damage, and what would stop its move once that holds the record.

use super::rights::{DatabaseScope, Grantee};
use super::usage::{Usage, shown};
use super::{Definition, ENTRY_FORMAT_MIN, PreflightAnswer, PreflightAsk, ReplicaFacts, Subject};
use super::{dependents, grants, hidden, old_entries, unread};
use crate::admission::leftover::kept;
use crate::sql::parse::TableName;
use crate::types::finding::Finding;
use crate::types::identity::Names;

/// The table is asked about as the target too, because paths below it and definitions are read for a target. Each replica
/// adds the paths of its own table.
pub(crate) fn ask(names: &Names, zookeeper_path: &str) -> PreflightAsk {
    let path = zookeeper_path.to_owned();
    let replaced = (!path.is_empty()).then(|| path.clone());
    PreflightAsk { target: names.candidate.clone(), ..PreflightAsk::of(names, path, replaced) }
}

pub(crate) fn check(names: &Names, subject: &Subject, answer: &PreflightAnswer) -> Result<(), Finding> {
    let databases = [DatabaseScope::Name(names.database.clone())];
    let to = Grantee { user: None, databases: &databases, control_table: &answer.control_table };
    let mut findings = unread(&subject.inventory, answer, &to);
    for facts in &answer.replicas {
        let replica = subject.inventory.name_of_server(&facts.server_uuid);
        findings.extend(hidden::findings(&[(replica.clone(), facts)]));
        findings.extend(obstacle(names, facts).map(|why| kept(format!("on {replica} {why}"))));
        findings.extend(grants::missing(names, subject, &to, facts, &replica));
        if facts.limits.entry_format.is_some_and(|version| version < ENTRY_FORMAT_MIN) {
            findings.push(old_entries(&replica));
        }
    }
    findings.into_iter().next().map_or(Ok(()), Err)
}

fn obstacle(names: &Names, facts: &ReplicaFacts) -> Option<String> {
    let table = TableName { database: names.database.clone(), table: names.candidate.clone() };
    if let Some(other) = facts.same_path.iter().chain(&facts.below_target).find(|other| **other != table) {
        return Some(format!("{} has its Keeper path, or one below it", shown(other)));
    }
    let uses = |definition: &&Definition| {
        dependents::can_use_tables(&definition.engine)
            && Usage::of(definition).is_none_or(|usage| usage.reads(&table) || usage.writes(&table))
    };
    let own = facts.tables.iter().find(|own| own.name == names.candidate);
    let users = facts.definitions.iter().filter(uses).map(|definition| &definition.name);
    let users = users.chain(own.iter().flat_map(|own| &own.loading_dependents)).map(shown);
    let configured = facts.configured.iter().filter(|it| it.table() == Some(&shown(&table)));
    if let Some(user) = users.chain(configured.map(|it| it.name.clone())).next() {
        return Some(format!("{user} may use it; drop that first"));
    }
    let (bytes, limit) = (own?.bytes, facts.limits.drop_bytes_max);
    (limit > 0 && bytes > limit).then(|| {
        format!("it is above max_table_size_to_drop ({limit}); raise the limit, or drop it yourself")
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::admission::Admitted;
    use crate::admission::preflight::{ConfiguredDictionary, Grant, Limits, TableUse};
    use crate::observation::generation::GenerationIdentity;
    use crate::observation::inventory::{Inventory, Replica};
    use crate::types::canonical::Digest;
    use crate::types::identity::{ServerUuid, TableUuid};

    const UUID: &str = "00000000-0000-0000-0000-000000000001";

    fn names() -> Names {
        Names::new("c", "db", "t", "t__pub_1").expect("good names")
    }

    fn table(name: &str) -> TableName {
        TableName { database: "db".into(), table: name.into() }
    }

    /// Checks a leftover of 100 bytes on one replica, where only `change` can put something in the way.
    fn checked(change: impl FnOnce(&mut ReplicaFacts)) -> Result<(), Finding> {
        let server_uuid = ServerUuid::parse(UUID).expect("a UUID");
        let replica =
            Replica { shard: 1, number: 1, host: "h1".into(), port: 9000, server_uuid: server_uuid.clone() };
        let desired = GenerationIdentity {
            uuid: TableUuid::parse(UUID).expect("a UUID"),
            engine_digest: Digest::of_bytes(b"engine"),
            schema_digest: Digest::of_bytes(b"schema"),
            zookeeper_name: "default".into(),
            zookeeper_path: "/tables/1".into(),
        };
        let inventory = Inventory { cluster: "c".into(), replicas: vec![replica] };
        let tables = vec![crate::record::ReplicaTables { predecessor: None, desired }];
        let subject = Subject::of(&Admitted::of(inventory, tables, 1).unwrap());
        let all = Grant {
            grantee: "publisher".into(),
            own: true,
            access: "ALL".into(),
            database: None,
            table: None,
            column: None,
            revoked: false,
            wildcard: false,
        };
        let mut facts = ReplicaFacts {
            server_uuid,
            server_version: "25.8".into(),
            definitions: Vec::new(),
            configured: Vec::new(),
            tables: vec![TableUse {
                has_detached_parts: false,
                name: "t__pub_1".into(),
                bytes: 100,
                loading_dependents: Vec::new(),
            }],
            policies: Vec::new(),
            grants: vec![all],
            same_path: vec![table("t__pub_1")],
            below_target: Vec::new(),
            replicas: Vec::new(),
            limits: Limits::default(),
        };
        change(&mut facts);
        let answer = PreflightAnswer {
            replicas: vec![facts],
            failures: Vec::new(),
            control_table: table("control"),
            backlog: Vec::new(),
        };
        check(&names(), &subject, &answer)
    }

    // proves: R-8
    #[test]
    fn a_leftover_is_asked_about_as_the_target_with_its_keeper_path_if_it_has_one() {
        for (path, replaced) in [("/tables/1", Some("/tables/1")), ("", None)] {
            let asked = ask(&names(), path);
            assert_eq!((asked.target.as_str(), asked.replaced_path.as_deref()), ("t__pub_1", replaced));
        }
    }

    // proves: R-8
    #[test]
    fn a_view_or_a_configured_dictionary_keeps_only_the_leftover_that_it_reads() {
        for (source, rule) in [("db.t__pub_1", Some("R-8")), ("db.t", None)] {
            let create_query = format!("CREATE VIEW db.v AS SELECT id FROM {source}");
            let view = Definition { name: table("v"), engine: "View".into(), create_query };
            assert_eq!(checked(|its| its.definitions.push(view)).err().map(|it| it.rule), rule, "{source}");
            let dictionary =
                ConfiguredDictionary { name: "d".into(), source: format!("ClickHouse: {source}") };
            assert_eq!(
                checked(|its| its.configured.push(dictionary)).err().map(|it| it.rule),
                rule,
                "{source}"
            );
        }
    }

    // proves: R-8
    #[test]
    fn a_leftover_is_kept_only_above_a_size_limit_that_is_set() {
        for (limit, rule) in [(0, None), (99, Some("R-8")), (100, None)] {
            let found = checked(|its| its.limits.drop_bytes_max = limit).err();
            assert_eq!(found.map(|it| it.rule), rule, "{limit}");
        }
    }

    // proves: B-4
    #[test]
    fn a_leftover_is_not_dropped_through_queue_entries_that_keep_no_settings() {
        for (format, rule) in [(1, Some("B-4")), (2, None), (5, None)] {
            let found = checked(|its| its.limits.entry_format = Some(format)).err();
            assert_eq!(found.map(|it| it.rule), rule, "{format}");
        }
    }
}
