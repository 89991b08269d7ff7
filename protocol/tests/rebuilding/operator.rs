//! An operator process: the controllers of the TableRebuild and of its publication, as far as they choose the next pass.

use super::port::Ports;
use super::task::{NEW_QUERY, Task, VIEW};
use super::workload::WORKLOAD;
use crate::support::build;
use crate::support::facts::table;
use crate::support::repairing::Reader;
use publication_protocol::admission::Terms;
use publication_protocol::admission::preflight::rights::DatabaseScope;
use publication_protocol::driver::intent::Intent;
use publication_protocol::driver::ports::{ControlTable, Environment};
use publication_protocol::driver::rebuild::{Memory, Readiness, Report, Request, Wish, pass};
use publication_protocol::driver::{End, ObjectState, Report as Published, Tracker, publisher};
use publication_protocol::record::rebuild::{WantedQuery, rebuild_key};
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::finding::Finding;
use publication_protocol::types::risk::Risk;
use publication_protocol::types::rule::Rule;
use std::collections::BTreeSet;
use std::pin::Pin;
use std::task::{Context, Poll, Waker};

const REBUILD_UID: &str = "rebuild-1";
/// The rebuild wakes its publication, so that needs no long wait.
const PUBLICATION_EVERY_MS: u64 = 200;

pub fn key() -> String {
    rebuild_key(build::root(), &build::names())
}

/// What Kubernetes stores of both objects.
#[derive(Debug)]
pub struct Objects {
    pub wish: Wish,
    pub max_pause_ms: u64,
    pub max_chunk_rows: Option<u64>,
    pub only_compares: bool,
    pub is_manual: bool,
    pub is_over: bool,
    pub accepted: BTreeSet<Risk>,
    generation: i64,
    /// None until the publication is created.
    readiness: Option<Readiness>,
    has_published: bool,
    /// The report of the last pass.
    said: Option<Report>,
    /// Why the rebuild has failed, as the status says it.
    pub failure: Option<Finding>,
}

impl Objects {
    pub fn new(max_pause_ms: u64, max_chunk_rows: Option<u64>) -> Self {
        Self {
            wish: Wish::Run,
            max_pause_ms,
            max_chunk_rows,
            only_compares: false,
            is_manual: false,
            is_over: false,
            accepted: [Risk::MixedReads].into(),
            generation: 1,
            readiness: None,
            has_published: false,
            said: None,
            failure: None,
        }
    }

    /// A deletion is not taken back.
    pub fn change(&mut self, wish: Wish) {
        if self.wish != Wish::Cancel {
            (self.wish, self.generation) = (wish, self.generation + 1);
        }
    }

    pub fn fail_the_publication(&mut self, why: Finding) {
        (self.readiness, self.has_published) = (Some(Readiness::Failed(why)), true);
    }

    pub fn asks_for_lost_history(&self) -> bool {
        matches!(&self.said, Some(Report::Again(_, Some(why))) if why.is_about(Rule::Y13))
            && !self.accepted.contains(&Risk::LostHistory)
    }

    pub fn refuses_shared_rows(&self) -> bool {
        self.says_of_a_union(ErrorCode::RowCountMismatch)
    }

    pub fn waits_for_a_further_copy(&self) -> bool {
        self.says_of_a_union(ErrorCode::CandidateNotConverged)
    }

    fn says_of_a_union(&self, code: ErrorCode) -> bool {
        matches!(&self.said, Some(Report::Again(_, Some(why))) if why.is_about(Rule::Y21) && why.code == code)
    }

    pub fn accept(&mut self, risk: Risk) {
        self.accepted.insert(risk);
        self.change(self.wish);
    }

    fn request(&self, task: Task) -> Request {
        let mut owner = build::owner();
        let name = std::mem::replace(&mut owner.name, "rebuild".into());
        owner.uid = REBUILD_UID.into();
        Request {
            root: build::root(),
            names: build::names(),
            owner,
            generation: self.generation,
            wish: self.wish,
            publication: name,
            readiness: self.readiness.clone().unwrap_or_else(|| Readiness::of(None, None)),
            recreated_as: None,
            expressions: [].into(),
            max_chunk_rows: self.max_chunk_rows,
            max_threads: None,
            filter: None,
            queries: Vec::from_iter(
                (task == Task::ViewChange).then(|| WantedQuery { view: None, query: NEW_QUERY.into() }),
            ),
            undoes_queries: false,
            inner_view: (task == Task::Conversion).then(|| table("db", VIEW)),
            databases: vec![DatabaseScope::Name("db".into())],
            dropped_columns: Vec::new(),
            accepted: self.accepted.clone(),
            max_pause_ms: self.max_pause_ms,
            bytes_per_second: None,
            manual: self.is_manual,
            only_compares: self.only_compares,
            threshold_halvings: 0,
            workload: (task == Task::HeldRebuild).then(|| WORKLOAD.to_owned()),
            definition: (task == Task::Conversion).then(Default::default),
            flow: task.flow(),
        }
    }

    fn show(&mut self, report: &Published) {
        let error = report.findings.first().cloned();
        self.has_published = matches!(report.end, End::Succeeded | End::Failed);
        self.readiness = Some(match error {
            Some(why) if report.end == End::Failed => Readiness::Failed(why),
            error => Readiness::of(error.as_ref().and_then(|it| it.cause), error),
        });
    }
}

type Pass<M, T> = Pin<Box<dyn Future<Output = (M, T)>>>;

/// Runs one pass after the other, and hands each what the last has remembered.
struct Controller<M, T> {
    pass: Option<Pass<M, T>>,
    memory: M,
    next_ms: u64,
}

impl<M: Default, T> Default for Controller<M, T> {
    fn default() -> Self {
        Self { pass: None, memory: M::default(), next_ms: 0 }
    }
}

impl<M: Default, T> Controller<M, T> {
    /// Without `now_ms` it only finishes the pass that it has begun.
    fn poll(&mut self, now_ms: Option<u64>, begin: impl FnOnce(M) -> Pass<M, T>) -> Option<T> {
        if self.pass.is_none() && now_ms >= Some(self.next_ms) {
            self.pass = Some(begin(std::mem::take(&mut self.memory)));
        }
        let Poll::Ready((memory, result)) =
            self.pass.as_mut()?.as_mut().poll(&mut Context::from_waker(Waker::noop()))
        else {
            return None;
        };
        (self.pass, self.memory) = (None, memory);
        Some(result)
    }
}

#[derive(Default)]
pub struct Operator {
    pub hangs_until_ms: u64,
    pub publisher_hangs_until_ms: u64,
    rebuild: Controller<Memory, Report>,
    publication: Controller<Tracker, Option<Published>>,
}

impl Operator {
    /// One step of each controller. A process that has lost the lease begins no pass, and writes no status.
    pub fn poll(&mut self, ports: &Ports, objects: &mut Objects, leads: bool) {
        let now_ms = ports.now().boot_ms;
        if now_ms < self.hangs_until_ms {
            return;
        }
        let begin = |mut memory: Memory| -> Pass<Memory, Report> {
            let (ports, request) = (ports.clone(), objects.request(ports.task));
            Box::pin(async move {
                let report = pass(&ports, &request, &mut memory).await;
                (memory, report)
            })
        };
        if let Some(report) =
            self.rebuild.poll((leads && !objects.is_over).then_some(now_ms), begin).filter(|_| leads)
        {
            match report {
                Report::Again(ms, _) => self.rebuild.next_ms = now_ms + ms,
                Report::Over => objects.is_over = true,
                _ => panic!("{report:?}"),
            }
            if self.rebuild.memory.view.record.is_some() && ports.task != Task::Conversion {
                objects.readiness.get_or_insert_with(|| Readiness::of(None, None));
            }
            objects.said = Some(report);
            objects.failure = self.rebuild.memory.view.failure();
        }
        if now_ms < self.publisher_hangs_until_ms {
            return;
        }
        let is_due = leads && objects.readiness.is_some() && !objects.has_published;
        if let Some(report) = self
            .publication
            .poll(is_due.then_some(now_ms), |tracker| Box::pin(publish(ports.clone(), tracker)))
        {
            self.publication.next_ms = now_ms + PUBLICATION_EVERY_MS;
            report.filter(|_| leads).inspect(|report| objects.show(report));
        }
    }
}

/// `rebuild --abandon`, run by a person who takes the rebuild's Kubernetes cluster for lost.
#[derive(Default)]
pub struct Abandoning(Controller<Memory, Report>);

impl Abandoning {
    /// One step. It is true when the command has ended.
    pub fn poll(&mut self, ports: &Ports, objects: &Objects) -> bool {
        let now_ms = ports.now().boot_ms;
        let begin = |mut memory: Memory| -> Pass<Memory, Report> {
            let (ports, request) =
                (ports.clone(), Request { wish: Wish::Cancel, ..objects.request(ports.task) });
            Box::pin(async move {
                let report = pass(&ports, &request, &mut memory).await;
                (memory, report)
            })
        };
        match self.0.poll(Some(now_ms), begin) {
            Some(Report::Again(ms, _)) => self.0.next_ms = now_ms + ms,
            Some(report) => return report == Report::Over,
            None => {}
        }
        false
    }
}

async fn publish(mut ports: Ports, mut tracker: Tracker) -> (Tracker, Option<Published>) {
    let (intent, mut terms) = (build::intent(), Terms::default());
    ports.worker.uid.clone_from(&intent.owner.uid);
    let worker = &ports.worker;
    let intent = Intent { witnessed: worker.world.lock().witnesses.get(&worker.uid).copied(), ..intent };
    terms.for_rebuild(REBUILD_UID.into());
    if terms.read_rebuild(&intent.owner, &intent.names, &worker.read_all(&key()).await).is_err() {
        return (tracker, None);
    }
    let ddl = &Reader(worker.clone());
    let all = publisher::Ports { control: worker, catalog: &ports, ddl, owners: worker, environment: worker };
    let request = publisher::Request {
        object: &ObjectState::default(),
        intent: Intent { terms, ..intent },
        inputs_digest: String::new(),
    };
    let conclusion =
        publication_protocol::driver::one_pass::reconcile(request, &mut tracker, &all, || None, |_| {}).await;
    (tracker, Some(conclusion.report))
}
