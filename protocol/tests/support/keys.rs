//! A world of tables that hold keys, and publications that scan them for orphans.

use super::build;
use super::contents::{Content, Reader, table};
use super::ports::Worker;
use super::world::{Fault, Inner, Watch, World};
use publication_protocol::admission::Terms;
use publication_protocol::admission::checks::{
    Audit, ContentAnswer, ContentAsk, Keys, Measured, ReplicaContent, Scan,
};
use publication_protocol::authority::Mutation;
use publication_protocol::driver::intent::Intent;
use publication_protocol::driver::one_pass::reconcile;
use publication_protocol::driver::publisher::{Ports, Request};
use publication_protocol::driver::set::{self, SetTracker};
use publication_protocol::driver::{Conclusion, End, ObjectState, Tracker};
use publication_protocol::observation::failure::ReadFailure;
use publication_protocol::record::{Record, Reference, VersionedRow};
use publication_protocol::sql::parse::{Ddl, Statement, TableName};
use publication_protocol::types::identity::{Names, target_key};
use std::collections::BTreeMap;
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard};

pub const CHILD: &str = "child";
pub const PARENT: &str = "parent";

/// One generation. Its only column is `id`.
#[derive(Debug, Clone)]
pub struct Rows {
    pub keys: Vec<u64>,
    pub data_type: &'static str,
}

#[derive(Clone)]
pub struct Tables {
    pub world: World,
    /// By number of the generation.
    rows: Arc<Mutex<BTreeMap<u64, Rows>>>,
    reads: Arc<Mutex<u32>>,
}

/// One object, with what its controller remembers.
#[derive(Clone)]
pub struct Object {
    pub intent: Intent,
    pub terms: Terms,
    pub tracker: Tracker,
}

pub type Pass = Pin<Box<dyn Future<Output = (Conclusion, Tracker)>>>;

pub fn named(table: &str) -> TableName {
    TableName { database: "db".into(), table: table.into() }
}

pub fn reference(validate: bool) -> Reference {
    Reference::new("who".into(), named(PARENT), vec![("id".into(), "id".into())], validate)
}

fn key(target: &str) -> String {
    target_key(build::root(), "c", "db", target).to_string()
}

impl Tables {
    /// A parent with these keys that was never published, and no child.
    pub fn new(keys: &[u64]) -> Self {
        let tables = Self { world: World::new(2, false), rows: Arc::default(), reads: Arc::default() };
        let mut inner = tables.world.lock();
        inner.others = [CHILD, PARENT].map(|target| (key(target), Vec::new())).into();
        inner.watch = Some(Box::new(Unjudged));
        drop(inner);
        tables.create(PARENT, keys);
        tables
    }

    fn all(&self) -> MutexGuard<'_, BTreeMap<u64, Rows>> {
        self.rows.lock().expect("no panic while locked")
    }

    pub fn reads(&self) -> u32 {
        *self.reads.lock().expect("no panic while locked")
    }

    /// Gives one more target a place for its record.
    pub fn add_target(&self, name: &str) {
        self.world.lock().others.insert(key(name), Vec::new());
    }

    pub fn create(&self, name: &str, keys: &[u64]) {
        let number = 10 + self.all().len() as u64;
        self.all().insert(number, Rows { keys: keys.to_vec(), data_type: "UInt64" });
        for replica in &mut self.world.lock().replicas {
            replica.tables.insert(name.into(), number);
        }
    }

    pub fn change(&self, name: &str, change: impl FnOnce(&mut Rows)) {
        let number = self.world.at(name)[0].expect("the table exists");
        self.all().entry(number).and_modify(change);
    }

    pub fn keys(&self, replica: usize, name: &str) -> Vec<u64> {
        self.world.at(name)[replica].map(|number| self.all()[&number].keys.clone()).unwrap_or_default()
    }

    /// Whether some replica has a row of the child without a parent.
    pub fn has_orphan(&self) -> bool {
        (0..2).any(|at| self.keys(at, CHILD).iter().any(|key| !self.keys(at, PARENT).contains(key)))
    }

    pub fn record(&self, target: &str) -> Option<Record> {
        let row = self.world.lock().others[&key(target)].last().cloned()?;
        Some(Record::decode(&row.row).expect("the record decodes"))
    }

    /// Builds a candidate with these keys, and an object that publishes it.
    pub fn object(&self, target: &str, keys: &[u64], declared: Option<Vec<Reference>>) -> Object {
        let candidate = format!("{target}__pub_{}", self.all().len());
        self.create(&candidate, keys);
        let mut terms = build::terms();
        terms.references.declared = declared;
        let names = Names::new("c", "db", target, &candidate).expect("good names");
        Object { intent: build::intent_of(&candidate, names), terms, tracker: Tracker::default() }
    }

    /// Runs the audit's scans on the first replica, as the tables are now.
    pub fn scan(&self, object: &mut Object, audit: &Audit) {
        let measured = object.terms.checks.measured.get_or_insert_with(|| Measured::new(audit.binding()));
        let read = |side: &[Keys]| {
            side.iter().flat_map(|it| self.keys(0, &it.source.table.table)).collect::<Vec<_>>()
        };
        for job in &audit.jobs {
            let Scan::Orphans(scan) = &job.queries[0].scan else { panic!("not a scan for orphans") };
            let (child, parent, before) =
                (read(&scan.child), read(&scan.parent), read(scan.before.as_slice()));
            let orphaned =
                |key: &&u64| !parent.contains(key) && (scan.before.is_none() || before.contains(key));
            let reading = (child.len() as u64, child.iter().filter(orphaned).count() as u64);
            measured.by_check.insert(job.name.clone(), Ok(vec![reading]));
        }
    }

    /// Passes of one set, with the scans that they ask for, until it no longer waits.
    pub fn publish_together(&self, objects: &mut [Object]) -> Conclusion {
        let worker = Worker::new(&self.world);
        let catalog = Reader(worker.clone(), self.clone());
        let ports = Ports {
            control: &worker,
            catalog: &catalog,
            ddl: &worker,
            owners: &worker,
            environment: &worker,
        };
        let (object, mut tracker) = (ObjectState::default(), SetTracker::default());
        for _ in 0..10 {
            let request = |it: &Object| Request {
                object: &object,
                intent: Intent { terms: it.terms.clone(), ..it.intent.clone() },
                inputs_digest: String::new(),
            };
            let pass = set::reconcile(
                objects.iter().map(request).collect(),
                &mut tracker,
                &ports,
                || None,
                |_, _| {},
            );
            let ended = futures::executor::block_on(pass);
            if ended.set.report.end != End::Waiting {
                return ended.set;
            }
            for (object, table) in objects.iter_mut().zip(&ended.tables) {
                table.audit.iter().for_each(|audit| self.scan(object, audit));
            }
        }
        panic!("the set does not settle");
    }

    /// A pass that yields before each port call.
    pub fn begin(&self, object: &Object) -> Pass {
        let Object { mut intent, terms, mut tracker } = object.clone();
        let worker = Worker { uid: intent.owner.uid.clone(), ..Worker::yielding(&self.world) };
        intent.witnessed = self.world.lock().witnesses.get(&worker.uid).copied();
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
            (reconcile(request, &mut tracker, &ports, || None, |_| {}).await, tracker)
        })
    }
}

impl Content for Tables {
    fn read(&self, ask: &ContentAsk) -> ContentAnswer {
        *self.reads.lock().expect("no panic while locked") += 1;
        let all = self.all().clone();
        let mut answer = ContentAnswer::default();
        for replica in &self.world.lock().replicas {
            let of = |number: &u64| {
                table(*number, all[number].keys.len() as u64, &[("id", all[number].data_type, "")])
            };
            let Some(number) = replica.tables.get(&ask.table) else {
                answer.failures.push((format!("h{}:9000", replica.number), ReadFailure::NoTable));
                continue;
            };
            let mut content = ReplicaContent::default();
            (content.table, content.target) = (of(number), replica.tables.get(&ask.target).map(of));
            (content.keeper_path, content.version) =
                (format!("/{number}"), format!("{:?}", all[number].keys));
            answer.replicas.push((build::server(replica.number), content));
        }
        answer
    }
}

/// For tests that read the tables themselves. The world's own judge knows one target only, and expects it on every replica.
pub struct Unjudged;

impl Watch for Unjudged {
    fn fault(&mut self, _: u32, _: &'static str, _: usize) -> Option<Fault> {
        None
    }
    fn gone(&self, _: &str) -> bool {
        false
    }
    fn row(&mut self, _: &mut Inner, _: &VersionedRow) {}
    fn acknowledged(&mut self, _: u32, _: &Mutation) {}
    fn sent(&mut self, _: &mut Inner, _: &str) {}
    fn queued(&mut self, _: &mut Inner, _: &str, _: &Statement) {}
    fn runs(&mut self, _: &mut Inner, _: u32, _: &str, _: &Ddl) {}
}
