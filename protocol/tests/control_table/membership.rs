//! the changes of the cluster that the operator accepts by itself.
#![allow(clippy::unwrap_used, clippy::panic)]

use crate::support::build::{DEADLINES, OLD, TARGET, intent, inventory, root, server};
use crate::support::ports::Worker;
use crate::support::run::one;
use crate::support::shards::sharded_world;
use crate::support::verdicts::slot_name;
use crate::support::world::{Execution, ReplicaSim, World};
use futures::executor::block_on;
use publication_protocol::authority::control_table::{BINDING_KEY, ControlTableBinding, ControlTableSeen};
use publication_protocol::authority::read::AuthorityRead;
use publication_protocol::authority::{Mutation, MutationAnswer, MutationOutcome};
use publication_protocol::driver::Memory;
use publication_protocol::driver::ports::ControlTable;
use publication_protocol::driver::verdict::follow::{follow_cluster, follow_record};
use publication_protocol::driver::verdict::{Outcome, Ports};
use publication_protocol::observation::inventory::Inventory;
use publication_protocol::record::VersionedRow;
use publication_protocol::types::identity::ServerUuid;
use std::collections::BTreeMap;
use std::sync::Mutex;

/// Each digit is a server, and shards are apart by blanks.
fn layout(shards: &str) -> Inventory {
    let mut all = inventory(9);
    let mut replicas = Vec::new();
    for (shard, servers) in (1..).zip(shards.split(' ')) {
        for (replica, digit) in (1..).zip(servers.bytes()) {
            let mut server = all.replicas[usize::from(digit - b'1')].clone();
            (server.shard, server.number) = (shard, replica);
            replicas.push(server);
        }
    }
    all.replicas = replicas;
    all
}

type Rows = BTreeMap<String, VersionedRow>;

/// A control table. Server 9 reads a copy of it, as from a Keeper that was restored from a backup.
struct Control {
    rows: Mutex<Rows>,
    copy: Rows,
    servers: Inventory,
}

impl Control {
    fn bound_to(shards: &str) -> Self {
        let binding = VersionedRow { row: ControlTableBinding::of(&layout(shards)).encode(), version: 0 };
        let rows = Mutex::new([(BINDING_KEY.to_owned(), binding)].into());
        Self { rows, copy: Rows::new(), servers: layout(shards) }
    }

    /// Whether the table is bound to this layout afterwards, or else why not.
    fn follow(&mut self, shards: &str) -> Result<(), String> {
        (self.servers, self.copy) = (layout(shards), self.rows.lock().unwrap().clone());
        let clock = Worker::new(&World::new(1, true));
        let followed = block_on(follow_cluster(root(), &self.servers, self, &clock));
        let binding = self.rows.lock().unwrap()[BINDING_KEY].clone();
        assert_eq!(
            ControlTableBinding::of(&self.servers).matches(&binding.row).is_ok(),
            followed.is_ok(),
            "{shards}"
        );
        followed.map(drop).map_err(|finding| finding.unwrap().message)
    }
}

impl ControlTable for Control {
    async fn read_all(&self, key: &str) -> AuthorityRead {
        let (mut read, rows) = (AuthorityRead::default(), self.rows.lock().unwrap());
        for replica in &self.servers.replicas {
            let rows = if replica.server_uuid == server(9) { &self.copy } else { &rows };
            read.rows.push((replica.server_uuid.clone(), rows.get(key).cloned()));
            read.control_tables
                .push((replica.server_uuid.clone(), ControlTableSeen::of("p", root(), &self.servers)));
        }
        read
    }

    async fn read_exact(&self, _: &ServerUuid, _: &str) -> Option<(ServerUuid, Option<VersionedRow>)> {
        None
    }

    async fn mutate(&self, _: &ServerUuid, mutation: &Mutation) -> MutationAnswer {
        let (row, version) = match mutation {
            Mutation::Insert(row) => (row.clone(), 0),
            Mutation::Update { row, expected } => (row.clone(), expected.version + 1),
        };
        self.rows.lock().unwrap().insert(row.target_key.clone(), VersionedRow { row, version });
        // The next read must tell.
        MutationAnswer { outcome: MutationOutcome::Unknown, transport_calls: 1 }
    }
}

// proves: X-2
#[test]
fn every_shard_must_keep_a_server() {
    let mut control = Control::bound_to("12");
    for shards in ["12", "123", "13", "34", "34 56", "7 34 56", "7 4 68", "7 41 8", "7 1 8"] {
        assert_eq!(control.follow(shards), Ok(()), "{shards}");
    }
    for (shards, why) in
        [("7 1", "no server left"), ("7 1 2", "no server left"), ("7 182", "split or merged")]
    {
        assert!(control.follow(shards).unwrap_err().contains(why), "{shards}");
    }
}

// proves: X-2
#[test]
fn without_a_known_layout_servers_may_only_join() {
    assert_eq!(Control::bound_to("12").follow("123 4"), Ok(()));
    assert!(Control::bound_to("1 2").follow("1").unwrap_err().contains("apply a Rebound verdict"));
}

// proves: X-2
#[test]
fn a_server_with_a_copy_of_keeper_is_not_followed() {
    let mut control = Control::bound_to("12");
    control.follow("12").unwrap();
    assert!(control.follow("19").unwrap_err().contains("different versions"));
}

// proves: P-3
#[test]
fn a_new_shard_keeps_its_target_only_after_the_others_have_swapped() {
    let world = sharded_world(&[2], true);
    world.lock().execution = Execution::Manual;
    let _ = one(&world, &intent(), Memory::default());
    world.lock().execute(0, 1);
    world.lock().shards = Some(&[2, 1]);
    world.lock().replicas.push(ReplicaSim::new(3, [(TARGET.to_owned(), OLD)].into()));
    let w = Worker::new(&world);
    let ports = Ports { control: &w, catalog: &w, ddl: &w, processes: &w, environment: &w };
    let rebound = || block_on(follow_record(&slot_name(), &layout("12 3"), DEADLINES, &ports));
    assert!(matches!(rebound(), Outcome::Refused(_)));
    world.lock().execute(0, 2);
    assert!(matches!(rebound(), Outcome::Applied(_)));
}
