//! P-1, P-2, P-3: what is admitted on clusters of any shape.
#![allow(clippy::unwrap_used, clippy::panic)]

use crate::support::build::{CANDIDATE, TARGET, healthy, names};
use crate::support::facts::{one, says, unobstructed};
use crate::support::shards::{TWO_BY_TWO, alter, sharded, spread_facts};
use publication_protocol::admission::preflight::{Accepted, PreflightAnswer, Subject};
use publication_protocol::admission::{Admitted, Terms, admit, inventory};
use publication_protocol::observation::generation::{GenerationIdentity, TableFact, TableRow, identify};
use publication_protocol::observation::replicas::ReplicasAnswer;
use publication_protocol::types::canonical::Digest;
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::finding::{Finding, Severity};
use publication_protocol::types::identity::RowExpectation;

const TEN: RowExpectation = RowExpectation::Exact(10);
const SOME: RowExpectation = RowExpectation::Between { min: 1, max: None };
const THIRD: &str = "h3:9000 (shard 2, replica 1)";
const FOURTH: &str = "h4:9000 (shard 2, replica 2)";

fn admitted(answer: &ReplicasAnswer) -> Result<Admitted, Vec<Finding>> {
    admit(&names(), TEN, false, &Terms::default(), answer)
}

/// The one finding, which has a remedy.
fn refused(answer: &ReplicasAnswer, code: ErrorCode, rule: &str, named: &[&str]) {
    let finding = one(admitted(answer).unwrap_err());
    assert_eq!((finding.code, finding.rule, finding.remedy.is_some()), (code, rule, true), "{finding:?}");
    says(&finding, named);
}

fn group_sizes(answer: &ReplicasAnswer) -> Vec<usize> {
    admitted(answer).unwrap().groups().iter().map(Vec::len).collect()
}

/// One Keeper path on all four replicas.
fn everywhere(answer: &mut ReplicasAnswer, name: &str) {
    alter(answer, &[0, 1, 2, 3], name, |it| it.zookeeper_path = format!("/all/{name}"));
    for (at, replica) in answer.replicas.iter_mut().enumerate() {
        if let Some(TableFact::Generation { replica_name, .. }) = replica.tables.get_mut(name) {
            *replica_name = format!("r{at}");
        }
        if name == CANDIDATE {
            (replica.health, replica.count) = (Some(healthy(4)), Some(10));
        }
    }
}

fn plain(identity: &mut GenerationIdentity) {
    (identity.zookeeper_name, identity.zookeeper_path) = (String::new(), String::new());
}

fn preflight(admitted: &Admitted, change: impl Fn(&mut PreflightAnswer)) -> Vec<Finding> {
    let mut facts = unobstructed(4, true);
    spread_facts(TWO_BY_TWO, &mut facts);
    change(&mut facts);
    Subject::of(admitted).judge(&names(), &Accepted::default(), &facts)
}

// proves: P-1, B-1
#[test]
fn a_cluster_has_one_to_64_members_in_any_shards() {
    let shapes: [&[u32]; 7] = [&[1], &[1, 1], TWO_BY_TWO, &[3, 1, 2], &[64], &[1; 64], &[8; 8]];
    for shape in shapes {
        let mut answer = sharded(shape);
        answer.replicas.reverse();
        let sizes: Vec<usize> = shape.iter().map(|n| *n as usize).collect();
        assert_eq!((group_sizes(&answer), admitted(&answer).unwrap().row_count), (sizes, 10));
    }
    for shape in [&[1; 65][..], &[33, 32]] {
        assert_eq!(one(admitted(&sharded(shape)).unwrap_err()).code, ErrorCode::UnsupportedTopology);
    }
}

// proves: P-1, B-1, B-2
#[test]
fn members_are_told_apart_by_shard_and_replica() {
    let mut answer = sharded(TWO_BY_TWO);
    answer.replicas.remove(2);
    says(&inventory("c", false, &answer).unwrap_err(), &["3 of 4", THIRD]);
    // The third takes the first one's row, which has the same replica number.
    let mut answer = sharded(TWO_BY_TWO);
    answer.replicas[2].view = answer.replicas[0].view.clone();
    says(&inventory("c", false, &answer).unwrap_err(), &["h1:9000 (shard 1, replica 1)", THIRD]);
    // Only a shard of several replicas needs internal_replication.
    let off = |shape: &[u32]| {
        let mut answer = sharded(shape);
        let rows = answer.replicas.iter_mut().flat_map(|replica| &mut replica.view);
        rows.filter(|row| row.shard == 2).for_each(|row| row.internal_replication = Some(false));
        inventory("c", false, &answer)
    };
    assert!(off(&[2, 1]).is_ok());
    says(&off(TWO_BY_TWO).unwrap_err(), &["internal_replication is off", THIRD]);
}

// proves: P-1
#[test]
fn groups_are_the_shards_or_all_members() {
    let mut answer = sharded(TWO_BY_TWO);
    everywhere(&mut answer, TARGET);
    everywhere(&mut answer, CANDIDATE);
    assert_eq!(group_sizes(&answer), [4]);
    let mut answer = sharded(&[1, 1, 1]);
    alter(&mut answer, &[0, 2], CANDIDATE, |it| it.zookeeper_path = "/two-of-three".into());
    refused(&answer, ErrorCode::CandidateInvalid, "P-1", &["(shard 3, replica 1)", "not on every shard"]);
}

// proves: P-1
#[test]
fn candidate_and_target_have_the_same_groups() {
    for name in [CANDIDATE, TARGET] {
        let mut answer = sharded(TWO_BY_TWO);
        everywhere(&mut answer, name);
        refused(
            &answer,
            ErrorCode::CandidateInvalid,
            "P-1",
            &[&format!(": {name} has one Keeper path"), THIRD],
        );
    }
}

// proves: P-1, B-7, B-8
#[test]
fn replicas_are_counted_in_their_group() {
    let mut answer = sharded(TWO_BY_TWO);
    let bound = admitted(&answer).unwrap();
    assert_eq!(preflight(&bound, |_| {}), []);
    let extra = preflight(&bound, |facts| {
        let set = &mut facts.replicas[3].replicas[1];
        set.total = 3;
        set.names.push("r9".into());
    });
    says(&one(extra), &["3 replicas in Keeper, shard 2 has 2", FOURTH, "r9"]);
    answer.replicas[2].health.as_mut().unwrap().active_replicas = 1;
    says(&one(admitted(&answer).unwrap_err()), &["active_replicas = 1 of 2", THIRD]);
}

// proves: P-1, P-3
#[test]
fn plain_tables_need_a_shard_of_one_member() {
    for name in [CANDIDATE, TARGET] {
        let mut answer = sharded(&[2, 1]);
        alter(&mut answer, &[2], name, plain);
        assert_eq!(group_sizes(&answer), [2, 1]);
        alter(&mut answer, &[0, 1], name, plain);
        let findings = admitted(&answer).unwrap_err();
        assert_eq!(findings.len(), 2, "{findings:?}");
        says(&findings[1], &["not a Replicated*MergeTree", "h2:9000 (shard 1, replica 2)"]);
        let mut terms = Terms::default();
        terms.unreplicated_targets = true;
        assert_eq!(admit(&names(), TEN, false, &terms, &answer).is_ok(), name == TARGET);
        // Plain on one replica and replicated on the other is a half-finished swap, whatever is accepted.
        let mut answer = sharded(&[2, 1]);
        alter(&mut answer, &[1], name, plain);
        assert!(admit(&names(), TEN, false, &terms, &answer).is_err());
    }
}

// proves: P-1
#[test]
fn a_table_of_all_members_replaces_plain_shards_only_if_the_platform_accepts() {
    let mut answer = sharded(&[1; 4]);
    alter(&mut answer, &[0, 1, 2, 3], TARGET, plain);
    everywhere(&mut answer, CANDIDATE);
    refused(&answer, ErrorCode::CandidateInvalid, "P-1", &["a separate table on each shard"]);
    let mut terms = Terms::default();
    terms.unreplicated_targets = true;
    assert_eq!(admit(&names(), TEN, false, &terms, &answer).unwrap().row_count, 10);
}

// proves: P-1, A-4
#[test]
fn a_plain_table_has_an_identity_without_a_path() {
    let of = |engine: &str, settings: &str| {
        identify(&TableRow {
            uuid: "11111111-0000-0000-0000-000000000001".into(),
            engine: engine.into(),
            engine_full: format!("{engine} ORDER BY id SETTINGS {settings}"),
            create_query: format!("CREATE TABLE db.t (`id` UInt64) ENGINE = {engine} ORDER BY id"),
            keys: Default::default(),
            replication: None,
        })
    };
    let fact = of("ReplacingMergeTree", "a = 1");
    let identity = fact.identity().unwrap();
    assert!(!identity.is_replicated() && !identity.replicates_with(identity));
    assert_ne!(of("ReplacingMergeTree", "a = 2"), fact);
    for other in ["SharedMergeTree", "Log", "ReplicatedMergeTree"] {
        assert_eq!(of(other, "a = 1").identity(), None, "{other}");
    }
}

// proves: P-2
#[test]
fn rows_are_the_sum_over_groups() {
    let mut answer = sharded(TWO_BY_TWO);
    answer.replicas[2].count = Some(4);
    says(
        &one(admitted(&answer).unwrap_err()),
        &["different row counts", &format!("4 on {THIRD}, 5 on {FOURTH}")],
    );
    answer.replicas[3].count = Some(4);
    refused(
        &answer,
        ErrorCode::RowCountMismatch,
        "P-2",
        &["9 counted", &format!("exactly 10: 4 on {THIRD}")],
    );
}

// proves: P-2
#[test]
fn an_empty_shard_waits_unless_it_is_meant() {
    let mut answer = sharded(TWO_BY_TWO);
    answer.replicas[2..].iter_mut().for_each(|replica| replica.count = Some(0));
    let mut terms = Terms::unguarded();
    let bound = admit(&names(), SOME, false, &terms, &answer).unwrap();
    let finding = one(preflight(&bound, |_| {}));
    assert_eq!((finding.severity, finding.rule), (Severity::Wait, "P-2"));
    says(&finding, &["is empty on", THIRD]);
    assert!(finding.remedy.unwrap().contains("rows.allowEmptyShards"));
    let was_empty =
        |facts: &mut PreflightAnswer| facts.replicas[2..].iter_mut().for_each(|m| m.tables[0].bytes = 0);
    assert_eq!(preflight(&bound, was_empty), []);
    // `plan` says the same as a pass.
    let seen = Subject::seen(&names(), false, &answer).unwrap();
    assert_eq!(seen.clone().under(SOME, &terms), Subject::of(&bound));
    terms.allow_empty_shards = true;
    let allowed = admit(&names(), SOME, false, &terms, &answer).unwrap();
    assert_eq!((preflight(&allowed, |_| {}), seen.under(SOME, &terms)), (vec![], Subject::of(&allowed)));
    answer.replicas.iter_mut().for_each(|replica| replica.count = Some(0));
    let nothing = admit(&names(), RowExpectation::Exact(0), false, &Terms::default(), &answer).unwrap();
    assert_eq!(preflight(&nothing, |_| {}), []);
}

// proves: P-3, B-7
#[test]
fn identities_may_differ_but_not_the_path_of_a_shard() {
    let changed = |replicas: &[usize], name: &str, change: fn(&mut GenerationIdentity)| {
        let mut answer = sharded(TWO_BY_TWO);
        alter(&mut answer, replicas, name, change);
        answer
    };
    let settings = |it: &mut GenerationIdentity| it.engine_digest = Digest::of_bytes(b"other settings");
    assert!(admitted(&changed(&[3], TARGET, settings)).is_ok());
    refused(
        &changed(&[3], CANDIDATE, settings),
        ErrorCode::CandidateInvalid,
        "B-7",
        &[FOURTH, "engine_full"],
    );
    for (name, code) in [(TARGET, ErrorCode::TargetInvalid), (CANDIDATE, ErrorCode::CandidateInvalid)] {
        let two_paths = changed(&[3], name, |it| it.zookeeper_path = "/elsewhere".into());
        refused(&two_paths, code, "B-7", &[THIRD, FOURTH, "two Keeper paths"]);
        let columns = changed(&[2, 3], name, |it| it.schema_digest = Digest::of_bytes(b"other columns"));
        refused(&columns, code, "B-7", &[THIRD, "its columns"]);
    }
}

// proves: P-3
#[test]
fn a_swap_on_some_shards_is_refused() {
    let mut answer = sharded(TWO_BY_TWO);
    // Created ON CLUSTER: one UUID for each table.
    for name in [TARGET, CANDIDATE] {
        let uuid = answer.replicas[0].tables[name].identity().unwrap().uuid.clone();
        alter(&mut answer, &[1, 2, 3], name, |it| it.uuid = uuid.clone());
    }
    assert!(admitted(&answer).is_ok());
    for replica in &mut answer.replicas[2..] {
        let (old, new) = (replica.tables[TARGET].clone(), replica.tables[CANDIDATE].clone());
        replica.tables.extend([(TARGET.to_owned(), new), (CANDIDATE.to_owned(), old)]);
    }
    refused(&answer, ErrorCode::TargetInvalid, "P-3", &[THIRD, "only some shards"]);
}
