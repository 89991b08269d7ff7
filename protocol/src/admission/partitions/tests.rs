//! The limits and refusals of T-1 and T-2, each from both sides.

use super::*;
use crate::observation::generation::GenerationIdentity;
use crate::types::canonical::Digest;
use crate::types::identity::{ServerUuid, TableUuid};

fn names() -> Names {
    Names { cluster: "c".into(), database: "db".into(), target: "t".into(), candidate: "t__part_1".into() }
}

fn listing(partitions: usize) -> PartitionTerms {
    PartitionTerms { list: (1..=partitions).map(|id| id.to_string()).collect(), may_be_empty: Vec::new() }
}

/// What [`Subject::judge`] looks at.
struct Scene {
    terms: Terms,
    inventory: Inventory,
    by_replica: Vec<ReplicaTables>,
    replicated_database: bool,
    answer: PartitionAnswer,
}

impl Scene {
    /// Each shard has one replica, where both tables have 100 bytes in every listed partition.
    fn new(shards: u32, partitions: usize) -> Self {
        let terms = Terms { partitions: listing(partitions), ..Terms::default() };
        let parts = Parts { rows: 10, bytes: 100, ..Parts::default() };
        let partitions = terms.partitions.list.iter().map(|id| (id.clone(), parts)).collect();
        let table = PartedTable { partitions, ..PartedTable::default() };
        let its = ReplicaPartitions { target: table.clone(), source: table, ..ReplicaPartitions::default() };
        let (mut replicas, mut by_replica, mut answer) = (Vec::new(), Vec::new(), PartitionAnswer::default());
        for shard in 1..=shards {
            let uuid = |n: u32| format!("00000000-0000-0000-{n:04}-{shard:012}");
            let generation = |n| GenerationIdentity {
                uuid: TableUuid::parse(&uuid(n)).expect("a UUID"),
                engine_digest: Digest::of_bytes(b"engine"),
                schema_digest: Digest::of_bytes(b"schema"),
                zookeeper_name: "default".into(),
                zookeeper_path: format!("/tables/{n}/{shard}"),
            };
            let server_uuid = ServerUuid::parse(&uuid(0)).expect("a UUID");
            answer.replicas.push((server_uuid.clone(), its.clone()));
            replicas.push(Replica { shard, number: 1, host: format!("h{shard}"), port: 9000, server_uuid });
            by_replica.push(ReplicaTables { predecessor: Some(generation(1)), desired: generation(2) });
        }
        let inventory = Inventory { cluster: "c".into(), replicas };
        Self { terms, inventory, by_replica, replicated_database: false, answer }
    }

    fn first(&mut self) -> &mut ReplicaPartitions {
        &mut self.answer.replicas[0].1
    }

    /// Asserts that there is one finding and that it has this text, or that there is none.
    #[track_caller]
    fn finds(&self, expected: Option<&str>) {
        let subject = Subject {
            names: &names(),
            rows: RowExpectation::Between { min: 1, max: None },
            terms: &self.terms,
            inventory: &self.inventory,
            by_replica: &self.by_replica,
            replicated_database: self.replicated_database,
            in_set: false,
        };
        match (subject.judge(&self.answer).err().as_deref(), expected) {
            (None, None) => {}
            (Some([finding]), Some(text)) => assert!(finding.message.contains(text), "{text}: {finding:?}"),
            (found, _) => panic!("expected {expected:?}, found {found:?}"),
        }
    }
}

// proves: T-1
#[test]
fn a_list_has_at_most_256_partitions() {
    assert_eq!([256, 257, 300].map(|count| listing(count).faults(&names()).len()), [0, 1, 1]);
}

// proves: T-5
#[test]
fn a_refused_rollback_says_whether_to_list_partitions_and_which() {
    for (held, listed, expected) in [
        (0, 0, None),
        (2, 2, None),
        (0, 1, Some("partitions: old is a whole table; restore it without partitions")),
        (2, 1, Some("partitions: old holds only partitions 1, 2; list exactly those")),
    ] {
        let kept = Retained {
            operation: Digest::of_bytes(b"operation"),
            name: "old".into(),
            until_ms: 0,
            identities: Vec::new(),
            partitions: listing(held).list,
            placed: false,
            rebuilt: false,
            rows_moved: false,
            keeping: Default::default(),
        };
        assert_eq!(listing(listed).cannot_restore(&kept).map(|it| it.message).as_deref(), expected);
    }
}

// proves: C-9
#[test]
fn more_shards_allow_fewer_partitions() {
    Scene::new(8, 128).finds(None);
    Scene::new(8, 129).finds(Some("with 8 shards at most 128 are allowed"));
}

// proves: T-2
#[test]
fn a_table_that_is_replicated_across_shards_is_refused_only_in_a_replicated_database() {
    for (replicated_database, shards, across, expected) in [
        (true, 2, true, Some("is replicated across shards")),
        (false, 2, true, None),
        (true, 2, false, None),
        (true, 1, false, None),
    ] {
        let mut scene = Scene { replicated_database, ..Scene::new(shards, 1) };
        if across {
            scene.by_replica[1] = scene.by_replica[0].clone();
        }
        scene.finds(expected);
    }
}

// proves: T-2
#[test]
fn schemas_with_different_digests_may_differ_only_in_redundant_parentheses() {
    let create = |default| {
        format!("CREATE TABLE db.t (`a` UInt8, `b` UInt8 DEFAULT {default}) ENGINE = MergeTree ORDER BY a")
    };
    for (default, expected) in [("(a + 1)", None), ("a + 2", Some("does not have the structure of t"))] {
        let mut scene = Scene::new(1, 1);
        scene.by_replica[0].desired.schema_digest = Digest::of_bytes(b"another schema");
        scene.first().target.define(&create("a + 1"), "");
        scene.first().source.define(&create(default), "");
        scene.finds(expected);
    }
}

// proves: T-2
#[test]
fn a_partition_above_the_drop_limit_is_refused_unless_it_is_retained() {
    let refused = Some("partition 1 of t has 100 bytes");
    for (limit, retain, expected) in
        [(0, None, None), (99, None, refused), (100, None, None), (101, None, None), (99, Some(60), None)]
    {
        let mut scene = Scene::new(1, 1);
        scene.first().drop_bytes_max = limit;
        scene.terms.retention = crate::record::Retention::asked(retain, None);
        scene.finds(expected);
    }
}

// proves: P-2, T-2
#[test]
fn a_shard_may_lack_a_partition_only_if_the_target_lacks_it_there_too() {
    let mut scene = Scene::new(2, 2);
    scene.first().source.partitions.remove("2");
    scene.finds(Some("has no rows in partition 2 on h1"));
    scene.first().target.partitions.remove("2");
    scene.finds(None);
}

// proves: T-2
#[test]
fn only_ttls_that_delete_must_be_the_same() {
    let create = |ttl| format!("CREATE TABLE db.t (`at` Date) ENGINE = MergeTree ORDER BY at {ttl}");
    let refused = Some("does not have the TTL of t");
    for (ttl, expected) in
        [("TTL at + 9, at + 1 TO DISK 'cold'", None), ("TTL at + 2", refused), ("", refused)]
    {
        let mut scene = Scene::new(1, 1);
        scene.first().target.define(&create("TTL at + 9"), "");
        scene.first().source.define(&create(ttl), "");
        scene.finds(expected);
    }
}
