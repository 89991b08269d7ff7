//! lightweight updates of the target, which commit a patch under a partition id of its own.

use super::servers::Servers;
use super::usual;
use crate::admission::stale_candidate::created;
use crate::support::build::{self, NEW, OLD};
use crate::support::facts::granted;
use crate::support::fake_catalog::{FakeCatalog, catalog_port};
use crate::support::ports::Worker;
use futures::executor::block_on;
use publication_protocol::admission::activity::{ActivityAnswer, RunningQuery};
use publication_protocol::admission::age::Creations;
use publication_protocol::admission::preflight::{PreflightAnswer, PreflightAsk};
use publication_protocol::admission::writes::LastWrite;
use publication_protocol::driver::intent::Intent;
use publication_protocol::driver::one_pass::reconcile;
use publication_protocol::driver::publisher::{Ports, Request};
use publication_protocol::driver::{ObjectState, Tracker};
use publication_protocol::observation::partitions::{PartitionAnswer, PartitionAsk};
use publication_protocol::observation::replicas::{ReplicasAnswer, ReplicasAsk};
use publication_protocol::types::code::ErrorCode;

struct Updated {
    servers: Servers,
    /// A partition id of the target that was written to after the candidate was created.
    written: &'static str,
    running: &'static str,
}

impl FakeCatalog for Updated {
    async fn replicas(&self, ask: &ReplicasAsk) -> ReplicasAnswer {
        self.servers.replicas(ask).await
    }

    async fn preflight(&self, ask: &PreflightAsk) -> PreflightAnswer {
        let mut answer = self.servers.preflight(ask).await;
        answer.replicas.iter_mut().for_each(|facts| facts.grants.push(granted("ALTER SETTINGS")));
        answer
    }

    async fn activity(&self) -> ActivityAnswer {
        let mut answer = self.servers.activity().await;
        let head = self.running.replace("{target}", build::TARGET);
        answer.replicas[1].queries.push(RunningQuery { head, ..RunningQuery::default() });
        answer
    }

    async fn creations(&self, _: &str, _: &[&str]) -> Creations {
        let write = LastWrite {
            uuid: build::generation(OLD).uuid.to_string(),
            partition: self.written.into(),
            transaction: Some(3),
            ..LastWrite::default()
        };
        Creations { writes: vec![write], ..created(&[(OLD, 1, Some(1)), (NEW, 2, Some(2))]) }
    }

    async fn partitions(&self, ask: &PartitionAsk) -> PartitionAnswer {
        self.servers.partitions(ask).await
    }
}

catalog_port!(Updated);

/// What X-6 has against a publication of the partitions `a` and `b`. The record is taken exactly if it has nothing.
fn objection(written: &'static str, running: &'static str) -> Option<ErrorCode> {
    let catalog = Updated { servers: Servers::new(1), written, running };
    let (object, servers) = (usual(), &catalog.servers);
    let mut terms = object.terms;
    terms.refuses_writes = true;
    let worker = Worker { uid: object.intent.owner.uid.clone(), ..Worker::new(&servers.world) };
    let ports =
        Ports { control: &worker, catalog: &catalog, ddl: servers, owners: &worker, environment: &worker };
    let intent = Intent { terms, ..object.intent };
    let request = Request { object: &ObjectState::default(), intent, inputs_digest: String::new() };
    let report = block_on(reconcile(request, &mut Tracker::default(), &ports, || None, |_| {})).report;
    let found = report.findings.iter().find(|finding| finding.rule == "X-6");
    assert_eq!(servers.world.phase().is_some(), found.is_none(), "{:?}", report.findings);
    found.map(|finding| finding.code)
}

// proves: X-6
#[test]
fn a_patch_counts_for_the_partition_that_it_changes() {
    assert_eq!(objection("patch-5eed-b", "SELECT 1"), Some(ErrorCode::Superseded));
    assert_eq!(objection("patch-5eed-z", "SELECT 1"), None);
    assert_eq!(objection("patch-a-z", "SELECT 1"), None);
}

// proves: X-6
#[test]
fn a_running_change_of_the_target_is_awaited() {
    for change in [
        "UPDATE db.{target} SET value = ? WHERE id = ?",
        "DELETE FROM db.{target} WHERE id = ?",
        "ALTER TABLE db.{target} UPDATE value = ? WHERE id = ?",
    ] {
        assert_eq!(objection("z", change), Some(ErrorCode::DependentsPresent), "{change}");
    }
    for other in ["UPDATE db.other SET value = ? WHERE id = ?", "INSERT INTO db.{target} FORMAT Native"] {
        assert_eq!(objection("z", other), None, "{other}");
    }
}
