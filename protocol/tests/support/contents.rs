//! The rows behind the world's candidate, and passes that check them.

use super::build::{self, CANDIDATE, TARGET};
use super::fake_catalog::{FakeCatalog, catalog_port};
use super::ports::Worker;
use super::world::World;
use publication_protocol::admission::activity::ActivityAnswer;
use publication_protocol::admission::age::Creations;
use publication_protocol::admission::checks::{
    Audit, CheckTerms, ContentAnswer, ContentAsk, Measured, ReplicaContent, TableContent,
};
use publication_protocol::admission::preflight::{PreflightAnswer, PreflightAsk};
use publication_protocol::driver::intent::Intent;
use publication_protocol::driver::one_pass::reconcile;
use publication_protocol::driver::publisher::{Ports, Request};
use publication_protocol::driver::{Conclusion, ObjectState, Tracker};
use publication_protocol::observation::replicas::{ReplicasAnswer, ReplicasAsk};
use publication_protocol::record::Approval;
use publication_protocol::sql::table::column::Column;
use publication_protocol::types::canonical::Digest;
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard};

/// What is true of the candidate's rows.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Rows {
    /// Grows with every insert or mutation.
    pub version: u64,
    /// What a check would find.
    pub bad: u64,
    /// Grows when a table that a check reads is published anew.
    pub other_table: u64,
}

#[derive(Clone)]
pub struct Contents {
    pub world: World,
    rows: Arc<Mutex<Rows>>,
    /// How often a pass has read them.
    reads: Arc<Mutex<u32>>,
}

pub fn table(uuid: u64, rows: u64, columns: &[(&str, &str, &str)]) -> TableContent {
    let mut table = TableContent::default();
    (table.uuid, table.engine, table.rows) = (uuid.to_string(), "ReplicatedMergeTree".into(), rows);
    let column = |(name, of, kind): &(&str, &str, &str)| {
        Column::new((*name).into(), (*of).into(), (*kind).to_owned().into())
    };
    table.columns = columns.iter().map(column).collect();
    table
}

pub fn approval(digest: Digest) -> Approval {
    Approval::new("yes".into(), "uid".into(), digest)
}

impl Contents {
    pub fn new() -> Self {
        Self { world: World::new(2, true), rows: Arc::default(), reads: Arc::default() }
    }

    pub fn rows(&self) -> MutexGuard<'_, Rows> {
        self.rows.lock().expect("no panic while locked")
    }

    pub fn reads(&self) -> u32 {
        *self.reads.lock().expect("no panic while locked")
    }

    /// Somebody writes to the candidate.
    pub fn write(&self, bad: u64) {
        let mut rows = self.rows();
        (rows.version, rows.bad) = (rows.version + 1, bad);
    }

    /// Runs the audit's queries on the rows as they are now.
    pub fn measure(&self, audit: &Audit) -> Measured {
        let mut measured = Measured::new(audit.binding());
        let bad = self.rows().bad;
        for job in &audit.jobs {
            measured.by_check.insert(job.name.clone(), Ok(vec![(10, bad); job.queries.len()]));
        }
        measured
    }

    /// Phase of the record.
    pub fn phase(&self) -> Option<String> {
        self.world.phases().pop()
    }

    /// A pass of a process that remembers only these terms. It yields before each port call.
    pub fn begin(&self, checks: &CheckTerms) -> Pin<Box<dyn Future<Output = Conclusion>>> {
        let intent = build::intent();
        let worker = Worker { uid: intent.owner.uid.clone(), ..Worker::yielding(&self.world) };
        let intent = Intent { witnessed: self.world.lock().witnesses.get(&worker.uid).copied(), ..intent };
        let mut terms = build::terms();
        terms.checks = checks.clone();
        let catalog = Reader(worker.clone(), self.clone());
        Box::pin(async move {
            let ports = Ports {
                control: &worker,
                catalog: &catalog,
                ddl: &worker,
                owners: &worker,
                environment: &worker,
            };
            let request = Request {
                object: &ObjectState::default(),
                intent: Intent { terms, ..intent },
                inputs_digest: String::new(),
            };
            reconcile(request, &mut Tracker::default(), &ports, || None, |_| {}).await
        })
    }
}

/// What a test knows of the tables' contents.
pub trait Content: Sync {
    fn read(&self, ask: &ContentAsk) -> ContentAnswer;
}

/// A worker that can read contents too.
pub struct Reader<C>(pub Worker, pub C);

impl<C: Content> FakeCatalog for Reader<C> {
    async fn replicas(&self, ask: &ReplicasAsk) -> ReplicasAnswer {
        self.0.replicas(ask).await
    }

    async fn preflight(&self, ask: &PreflightAsk) -> PreflightAnswer {
        self.0.preflight(ask).await
    }

    async fn activity(&self) -> ActivityAnswer {
        self.0.activity().await
    }

    async fn contents(&self, ask: &ContentAsk) -> ContentAnswer {
        self.1.read(ask)
    }

    async fn creations(&self, database: &str, names: &[&str]) -> Creations {
        self.0.creations(database, names).await
    }
}

catalog_port!(Reader<C>, C: Content);

impl Content for Contents {
    fn read(&self, _: &ContentAsk) -> ContentAnswer {
        *self.reads.lock().expect("no panic while locked") += 1;
        let rows = self.rows().clone();
        let mut answer = ContentAnswer::default();
        for replica in self.world.lock().replicas.iter().filter(|replica| replica.up) {
            let of =
                |name: &str| replica.tables.get(name).map(|uuid| table(*uuid, 10, &[("id", "UInt64", "")]));
            let mut content = ReplicaContent::default();
            (content.table, content.target) = (of(CANDIDATE).unwrap_or_default(), of(TARGET));
            (content.keeper_path, content.version) = ("/candidate".into(), rows.version.to_string());
            content.other_tables = rows.other_table.to_string();
            answer.replicas.push((build::server(replica.number), content));
        }
        answer
    }
}
