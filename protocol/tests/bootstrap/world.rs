//! What the machine's calls act on. The world checks the safety rules itself, whenever something is written.

use crate::support::build::{inventory, random, replica, server};
use publication_protocol::authority::control_table::{
    BINDING_KEY, CONTROL_TABLE_NAME, ControlTableBinding, ControlTableFact, ControlTableSeen,
    FoundControlTable,
};
use publication_protocol::authority::read::AuthorityRead;
use publication_protocol::authority::{Mutation, MutationAnswer, MutationOutcome, Now};
use publication_protocol::driver::Tick;
use publication_protocol::driver::bootstrap::{
    Bootstrap, Call, CreateOutcome, Input, Memory, Progress, Publication, Readiness, Report, Stage,
    StartTime, Task,
};
use publication_protocol::observation::failure::ReadFailure;
use publication_protocol::observation::queue::{ExceptionText, QueueRow};
use publication_protocol::record::{RawRow, VersionedRow};
use publication_protocol::types::finding::Finding;
use publication_protocol::types::identity::{CorrelationToken, RootId, ServerUuid};
use std::collections::BTreeMap;

pub const REPLICAS: [usize; 2] = [0, 1];
const DATABASE: &str = "control";

/// The root of a cluster that was set up before the test began.
pub fn old_root() -> RootId {
    RootId::draw(&random(0))
}

pub fn binding() -> ControlTableBinding {
    ControlTableBinding::of(&inventory(2))
}

/// The binding row that release 0.1.0 wrote.
pub fn format_1() -> RawRow {
    ControlTableBinding { schema: 1, ..binding() }.encode()
}

fn uuid(replica: usize) -> ServerUuid {
    server(replica as u32 + 1)
}

/// The PublicationCluster. Every change raises `version`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct Object {
    pub version: u64,
    pub generation: i64,
    pub accept_loss: String,
    pub root: Option<RootId>,
    pub stage: Stage,
    pub ready: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Entry {
    root: RootId,
    token: CorrelationToken,
    /// The error code on each replica that has run it.
    codes: [Option<u32>; 2],
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct World {
    pub object: Object,
    /// The root of each replica's control table.
    pub tables: [Option<RootId>; 2],
    /// The binding row under each root. It goes when the last table of that root is dropped.
    pub bindings: BTreeMap<RootId, VersionedRow>,
    pub queue: Vec<Entry>,
    pub publications: Vec<Publication>,
    /// Tables other than the control table, on every replica.
    pub other_tables: Vec<String>,
    /// The replicas whose DDL worker does not run.
    pub paused: [bool; 2],
    /// The error code of every CREATE on the replicas.
    pub create_error: u32,
    pub now_ms: u64,
    /// Every root that the status has held.
    pub saved_roots: Vec<RootId>,
}

impl World {
    /// A cluster that is ready, with this binding row.
    pub fn ready_with(row: RawRow) -> Self {
        let root = old_root();
        Self {
            object: Object { root: Some(root), stage: Stage::Proven, ready: true, ..Object::default() },
            tables: [Some(root); 2],
            bindings: [(root, VersionedRow { row, version: 0 })].into(),
            saved_roots: vec![root],
            ..Self::default()
        }
    }

    pub fn drop_tables(&mut self) {
        self.tables = [None; 2];
        self.bindings.clear();
    }

    pub fn accept_loss(&mut self, root: RootId) {
        self.object.accept_loss = root.to_string();
        self.object.generation += 1;
        self.object.version += 1;
    }

    /// Probes the replicas for a pass that has read `object`.
    pub fn begin(&self, object: &Object, memory: Memory) -> Bootstrap {
        let task = Task {
            control_database: DATABASE.to_owned(),
            accept_loss: object.accept_loss.clone(),
            generation: Some(object.generation),
            root: object.root,
            stage: object.stage,
            published_under: self.publications.iter().map(|p| p.root).collect(),
            in_use: self.publications.iter().any(|p| !p.finished),
            inventory: inventory(2),
            tables: REPLICAS.map(|at| (uuid(at), self.fact(at))).into(),
            started: REPLICAS.map(|at| (uuid(at), StartTime::from_uptime(0, 0, 0))).into(),
        };
        Bootstrap::new(task, memory)
    }

    pub fn tick(&self, seed: u64) -> Tick {
        Tick {
            now: Now { boot_ms: self.now_ms, wall_ms: self.now_ms },
            random: random(seed),
            stopping: false,
        }
    }

    /// Performs a call without a fault. `read` is the object as the pass has read it, or last written it.
    pub fn perform(&mut self, call: &Call, read: &mut Object) -> Input {
        match call {
            Call::FindTables(search) => {
                let found = |at: usize| {
                    let control = self.tables[at].map(|_| CONTROL_TABLE_NAME.to_owned());
                    let all = self.other_tables.iter().cloned().chain(control);
                    (uuid(at), all.filter(|name| search.names.contains(name)).collect())
                };
                Input::Tables(Ok(REPLICAS.map(found).into()))
            }
            Call::ProbeControlTables => Input::ControlTables(REPLICAS.map(|at| self.fact(at)).into()),
            Call::SaveRoot(progress, finding) => {
                Input::StatusWritten(self.write_status(read, progress, Some(finding)))
            }
            Call::Create(_, root, token) => {
                assert!(
                    self.saved_roots.contains(root),
                    "a CREATE was sent before its root was in the status"
                );
                self.queue.push(Entry { root: *root, token: token.clone(), codes: [None; 2] });
                Input::Sent(CreateOutcome::Answered(None))
            }
            Call::ScanCreates | Call::ScanAll | Call::ScanEntry(_) => Input::Queue(Ok(self.queue_rows())),
            Call::Pause(_) => Input::Paused,
            Call::ListPublications => Input::Publications(Some(self.publications.clone())),
            Call::FailPublication(uid, _) => {
                self.publications.iter_mut().filter(|p| p.uid == *uid).for_each(|p| p.finished = true);
                Input::StatusWritten(true)
            }
            Call::ReadRow(key) => Input::Row(self.read_all(key)),
            Call::Mutate(_, mutation) => {
                Input::Mutated(MutationAnswer { outcome: self.mutate(mutation), transport_calls: 1 })
            }
            Call::ReadExact(server, _) => Input::Exact(self.tables[0].map(|root| {
                assert_eq!(*server, uuid(0), "the model writes through the first replica");
                (server.clone(), self.bindings.get(&root).cloned())
            })),
            Call::Finish(report) => {
                Input::StatusWritten(self.write_status(read, &report.progress, report.finding.as_ref()))
            }
        }
    }

    /// The replica runs its oldest waiting entry. False if there is none.
    pub fn run_entry(&mut self, at: usize) -> bool {
        let Some(entry) = self.queue.iter_mut().find(|entry| entry.codes[at].is_none()) else { return false };
        entry.codes[at] = Some(self.create_error);
        if self.create_error == 0 {
            self.tables[at].get_or_insert(entry.root);
        }
        true
    }

    pub fn run_queue(&mut self) {
        for at in REPLICAS {
            while !self.paused[at] && self.run_entry(at) {}
        }
    }

    /// One pass during which nothing else happens. `answer` performs each call, and may add a fault.
    pub fn pass_with(
        &mut self,
        memory: Memory,
        mut answer: impl FnMut(&mut Self, &Call, &mut Object) -> Input,
    ) -> (Report, Vec<Call>) {
        let mut read = self.object.clone();
        let mut machine = self.begin(&read, memory);
        let (mut input, mut calls) = (Input::Begin, Vec::new());
        loop {
            self.run_queue();
            let seed = 1_000 * (self.object.version + 1) + self.queue.len() as u64;
            let call = machine.next(input, &self.tick(seed));
            input = answer(self, &call, &mut read);
            match call {
                Call::Finish(report) => return (*report, calls),
                call => calls.push(call),
            }
        }
    }

    /// One pass of a new process, without a fault.
    pub fn pass(&mut self) -> (Report, Vec<Call>) {
        self.pass_with(Memory::default(), Self::perform)
    }

    /// Writes what the controller makes of a pass, unless the object has changed since the pass read it.
    fn write_status(&mut self, read: &mut Object, progress: &Progress, finding: Option<&Finding>) -> bool {
        if read.version != self.object.version {
            return false;
        }
        let (stage, ready) = match progress.readiness(read.stage, finding) {
            Readiness::Ready => (Stage::Proven, true),
            Readiness::NotReady(stage) => (stage, false),
            Readiness::Unchanged => (read.stage, read.ready),
        };
        let mut new = Object { root: progress.root.or(read.root), stage, ready, ..read.clone() };
        if let Some(old) = self.object.root.filter(|old| Some(*old) != new.root) {
            assert_eq!(
                self.object.accept_loss,
                old.to_string(),
                "a root was replaced without an accepted loss"
            );
        }
        if new != self.object {
            new.version += 1;
        }
        self.saved_roots.extend(new.root.filter(|root| !self.saved_roots.contains(root)));
        read.version = new.version;
        self.object = new;
        true
    }

    fn mutate(&mut self, mutation: &Mutation) -> MutationOutcome {
        let Some(root) = self.tables[0] else { return MutationOutcome::Refused };
        let written = match (mutation, self.bindings.get(&root)) {
            (Mutation::Insert(_), Some(_)) => return MutationOutcome::Conflict,
            (Mutation::Insert(row), None) => VersionedRow { row: row.clone(), version: 0 },
            (Mutation::Update { row, expected }, Some(old)) if expected.version == old.version => {
                assert_eq!(
                    old.row,
                    format_1(),
                    "only this cluster's binding row of format 1 may be overwritten"
                );
                VersionedRow { row: row.clone(), version: old.version + 1 }
            }
            // C-3: ClickHouse acknowledges an UPDATE that matches no row.
            (Mutation::Update { .. }, _) => return MutationOutcome::Acknowledged,
        };
        assert_eq!(written.row, binding().encode());
        self.bindings.insert(root, written);
        MutationOutcome::Acknowledged
    }

    fn table(&self, at: usize) -> Option<FoundControlTable> {
        self.tables[at].map(|root| FoundControlTable {
            database: DATABASE.into(),
            root: Some(root),
            schema_matches: true,
        })
    }

    fn fact(&self, at: usize) -> ControlTableFact {
        ControlTableFact {
            replica: replica(at as u32 + 1).name(),
            tables: self.table(at).into_iter().collect(),
        }
    }

    /// The table holds no publication's record, as after a restore from an old backup.
    fn read_all(&self, key: &str) -> AuthorityRead {
        let mut read = AuthorityRead::default();
        for at in REPLICAS {
            let Some(root) = self.tables[at] else {
                read.failures.push((format!("h{}:8123", at + 1), ReadFailure::NoTable));
                continue;
            };
            let binding = self.bindings.get(&root).cloned();
            read.rows.push((uuid(at), binding.clone().filter(|_| key == BINDING_KEY)));
            read.control_tables.push((uuid(at), ControlTableSeen { table: self.table(at), binding }));
        }
        read
    }

    fn queue_rows(&self) -> Vec<QueueRow> {
        let row = |number: usize, entry: &Entry, at: usize| QueueRow {
            entry: format!("query-{number:010}"),
            token: entry.token.as_str().to_owned(),
            cluster: "c".into(),
            query: format!(
                "CREATE TABLE IF NOT EXISTS {DATABASE}.{CONTROL_TABLE_NAME} ON CLUSTER c (k String)"
            ),
            host: Some(format!("h{}", at + 1)),
            port: Some(9000),
            status: Some(if entry.codes[at].is_some() { "Finished" } else { "Inactive" }.into()),
            exception_code: entry.codes[at].map(i64::from),
            exception_text: match entry.codes[at] {
                None => ExceptionText::Null,
                Some(0) => ExceptionText::Empty,
                Some(_) => ExceptionText::Some,
            },
        };
        self.queue.iter().enumerate().flat_map(|(n, entry)| REPLICAS.map(|at| row(n, entry, at))).collect()
    }
}

/// What the caller sees when a call or its answer is lost. `None` for a call that cannot fail.
pub fn no_answer(call: &Call) -> Option<Input> {
    let silent = |at: usize| (format!("h{}:8123", at + 1), ReadFailure::Unavailable);
    Some(match call {
        Call::FindTables(_) => Input::Tables(Err(silent(0))),
        Call::ProbeControlTables => Input::ControlTables(Vec::new()),
        Call::SaveRoot(..) | Call::FailPublication(..) => Input::StatusWritten(false),
        Call::Create(..) => Input::Sent(CreateOutcome::Unknown),
        Call::ScanCreates | Call::ScanAll | Call::ScanEntry(_) => Input::Queue(Err(ReadFailure::Unavailable)),
        Call::ListPublications => Input::Publications(None),
        Call::ReadRow(_) => {
            Input::Row(AuthorityRead { failures: REPLICAS.map(silent).into(), ..AuthorityRead::default() })
        }
        Call::Mutate(..) => {
            Input::Mutated(MutationAnswer { outcome: MutationOutcome::Unknown, transport_calls: 1 })
        }
        Call::ReadExact(..) => Input::Exact(None),
        Call::Pause(_) | Call::Finish(_) => return None,
    })
}
