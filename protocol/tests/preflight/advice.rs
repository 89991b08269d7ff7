//! What a finding tells its reader, and how that depends on the kind of publication.

use crate::support::build::{CANDIDATE, TARGET, admissible, names};
use crate::support::facts::{SECOND, granted, judged, one, says, table, unobstructed};
use crate::support::shards::sharded;
use publication_protocol::admission::Terms;
use publication_protocol::admission::preflight::hidden::hidden_definitions;
use publication_protocol::admission::preflight::rights::Grantee;
use publication_protocol::admission::preflight::server_settings::{SERVER_SETTING, TIME_ZONE};
use publication_protocol::admission::preflight::{
    Accepted, Definition, DependentKind, Grant, Policy, ReplicaFacts, Subject, cluster_rights,
};
use publication_protocol::observation::generation::TableFact;
use publication_protocol::observation::replicas::ReplicasAnswer;
use publication_protocol::record::Retention;
use publication_protocol::types::canonical::Canonical;
use publication_protocol::types::finding::{Finding, Severity};
use publication_protocol::types::identity::RowExpectation;

fn define(engine: &str, database: &str, name: &str, text: &str) -> Definition {
    Definition { name: table(database, name), engine: engine.into(), create_query: text.into() }
}

// proves: B-9
#[test]
fn nobody_is_told_to_drop_a_row_policy_or_a_column_grant() {
    let policy = Policy { name: "tenant".into(), table: TARGET.into(), effect: "1".into() };
    let found = one(judged(true, &[], |it| it.replicas[1].policies.push(policy.clone())));
    says(&found, &["; add RowPolicy to accept.dependents"]);
    assert!(found.remedy.is_some_and(|it| it.starts_with("Never drop the policy")), "{found:?}");
    let (database, table, column) = (Some("db".into()), Some(TARGET.into()), Some("id".into()));
    let grant = Grant { own: false, database, table, column, ..granted("SELECT") };
    let found = one(judged(true, &[], |it| it.replicas[1].grants.push(grant.clone())));
    says(&found, &["; make it the same on both tables, or add ColumnGrant"]);
}

// proves: B-9, N-5
#[test]
fn an_accepted_view_is_not_said_to_keep_working_unless_its_columns_were_compared() {
    let view = define("View", "db", "v", "CREATE VIEW db.v (`id` UInt32) AS SELECT id FROM db.t");
    let found = one(judged(true, &[DependentKind::View], |it| it.replicas[1].definitions.push(view.clone())));
    assert_eq!((found.severity, found.rule), (Severity::Warn, "B-9"));
}

// proves: B-9
#[test]
fn a_dictionary_reads_the_target_if_the_server_says_that_it_loads_from_it() {
    let text = "CREATE DICTIONARY db.d (`id` UInt32) PRIMARY KEY id SOURCE(CLICKHOUSE(NAME collection))";
    let found = |loads: bool| {
        judged(true, &[], |it| {
            it.replicas[1].definitions.push(define("Dictionary", "db", "d", text));
            it.replicas[1].tables[0].loading_dependents.extend(loads.then(|| table("db", "d")));
        })
    };
    says(&one(found(true)), &["dictionary db.d reads t on"]);
    assert_eq!(found(false), []);
}

// proves: B-4
#[test]
fn the_first_hidden_definition_is_named_and_the_others_are_counted() {
    let tables = [table("db", "a"), table("db", "b"), table("db", "c")];
    for (count, said) in [(1, "of db.a, so"), (2, "of db.a and 1 more, so"), (3, "of db.a and 2 more, so")] {
        says(&hidden_definitions(&tables[..count]).expect("a finding"), &[said]);
    }
}

/// Gives the replica a time zone, and a candidate with this sorting key.
fn in_zone(facts: &mut ReplicaFacts, zone: &str, key: &str) {
    let stored = |database: &str, name: &str, key: &str| {
        let text =
            format!("CREATE TABLE {database}.{name} (`at` DateTime) ENGINE = MergeTree ORDER BY {key}");
        define("MergeTree", database, name, &text)
    };
    facts.definitions = vec![
        define(SERVER_SETTING, "", TIME_ZONE, zone),
        stored("other", CANDIDATE, "at"),
        stored("db", TARGET, "at"),
        stored("db", CANDIDATE, key),
    ];
}

// proves: B-4
#[test]
fn replicas_in_two_zones_block_a_new_table_that_depends_on_the_zone() {
    let found = |terms: &Terms, zones: [&str; 2], key: &str| {
        let mut answer = unobstructed(2, true);
        answer.replicas.iter_mut().zip(zones).for_each(|(facts, zone)| in_zone(facts, zone, key));
        let subject = Subject::seen(&names(), false, &admissible(2)).expect("one inventory");
        subject.under(RowExpectation::Exact(10), terms).judge(&names(), &Accepted::default(), &answer)
    };
    let (usual, mut rollback) = (Terms::default(), Terms::default());
    let refusal = one(found(&usual, ["UTC", "Asia/Tokyo"], "toDate(at)"));
    assert_eq!(refusal.severity, Severity::Block);
    says(&refusal, &["candidate: its ORDER BY depends on timezone", "Asia/Tokyo", SECOND]);
    assert_eq!(found(&usual, ["UTC", "Asia/Tokyo"], "at"), []);
    assert_eq!(found(&usual, ["Asia/Tokyo", "Asia/Tokyo"], "toDate(at)"), []);
    rollback.retention.restores = Some(Canonical::new("earlier").digest());
    assert_eq!(one(found(&rollback, ["UTC", "Asia/Tokyo"], "toDate(at)")).severity, Severity::Warn);
}

// proves: P-6
#[test]
fn the_cluster_right_is_needed_only_for_statements_on_cluster() {
    let control_table = table("publication", "publication_authority");
    let to = Grantee { user: None, databases: &[], control_table: &control_table };
    let grants = ["SHOW", "SELECT", "INSERT", "ALTER", "CREATE", "DROP"].map(granted);
    says(&one(cluster_rights(&to, true, &grants, SECOND)), &["lacks CLUSTER ON *.*;"]);
    assert_eq!(cluster_rights(&to, false, &grants, SECOND), []);
}

/// The findings under these terms, once the second replica's facts are changed.
fn judged_under(terms: &Terms, change: impl Fn(&mut ReplicaFacts)) -> Vec<Finding> {
    let mut answer = unobstructed(2, true);
    change(&mut answer.replicas[1]);
    let subject = Subject::seen(&names(), false, &admissible(2)).expect("one inventory");
    subject.under(RowExpectation::Exact(10), terms).judge(&names(), &Accepted::default(), &answer)
}

fn of_partitions() -> Terms {
    let mut terms = Terms::default();
    terms.partitions.list = vec!["202601".into()];
    terms
}

// proves: G-3, R-5, T-1
#[test]
fn the_drop_limit_applies_only_to_a_target_that_is_dropped() {
    let large = |facts: &mut ReplicaFacts| facts.tables[0].bytes = 50_001;
    let mut retaining = Terms::default();
    retaining.retention = Retention::asked(Some(60), None);
    says(&one(judged_under(&Terms::default(), large)), &["max_table_size_to_drop"]);
    assert_eq!(judged_under(&retaining, large), []);
    assert_eq!(judged_under(&of_partitions(), large), []);
}

// proves: G-3, T-1
#[test]
fn a_publication_of_partitions_guards_what_lies_below_the_candidate() {
    let found = one(judged_under(&of_partitions(), |facts| facts.below_target.push(table("db", "other"))));
    says(&found, &["db.other", "below that of t__pub_1;"]);
}

// proves: G-3, P-3
#[test]
fn the_path_of_a_target_is_checked_although_another_shard_does_not_replicate_it() {
    let mut answer = sharded(&[2, 2]);
    let asked = |answer: &ReplicasAnswer| {
        Subject::seen(&names(), false, answer).expect("one inventory").ask(&names())
    };
    let path = asked(&answer).replaced_path.expect("the first shard's path");
    for replica in &mut answer.replicas[2..] {
        if let Some(TableFact::Generation { identity, .. }) = replica.tables.get_mut(TARGET) {
            identity.zookeeper_path.clear();
        }
    }
    assert_eq!(asked(&answer).replaced_path, Some(path));
}
