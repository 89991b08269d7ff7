//! The model checker for PublicationSets. It tries every order in which sets and single publications can send their Keeper
//! requests for three records. Section S of the protocol.

mod worker;
mod world;

use crate::driver::set::coordinator::Outcome;
use crate::driver::standing::Change;
use crate::record::{SetEnding, VerdictNote};
use crate::types::canonical::Digest;
use std::collections::{BTreeSet, HashSet};
use std::hash::{DefaultHasher, Hash, Hasher};
use worker::{Answer, Pass, Request, changed};
use world::{Cas, Config, Job, TABLES, World};

/// Rounds of undisturbed passes in which every job must end.
const ROUNDS_MAX: u8 = 8;

const fn set(tables: &'static [usize], guests: &'static [usize]) -> Job {
    Job { tables, guests, is_set: true }
}

const fn single(tables: &'static [usize]) -> Job {
    Job { tables, guests: &[], is_set: false }
}

const PLAIN: Config =
    Config { name: "", jobs: &[], workers: &[], faults: 1, verdict: false, new_table: TABLES };

const SMALL: [Config; 5] = [
    Config {
        name: "two overlapping sets",
        jobs: &[set(&[0, 1], &[]), set(&[2, 1], &[])],
        workers: &[(0, 1), (1, 1)],
        ..PLAIN
    },
    Config {
        name: "a set and a publication",
        jobs: &[set(&[0, 1], &[]), single(&[1])],
        workers: &[(0, 2), (1, 1)],
        ..PLAIN
    },
    Config {
        name: "a parent and its child",
        jobs: &[set(&[0], &[1]), set(&[1], &[0])],
        workers: &[(0, 1), (1, 1)],
        ..PLAIN
    },
    Config {
        name: "a set with a new table and a verdict",
        jobs: &[set(&[0, 1], &[])],
        workers: &[(0, 3)],
        faults: 2,
        verdict: true,
        new_table: 0,
    },
    Config {
        name: "two workers on one set",
        jobs: &[set(&[0, 1], &[])],
        workers: &[(0, 1), (0, 1)],
        verdict: true,
        ..PLAIN
    },
];

const LARGE: [Config; 2] = [
    Config {
        name: "two overlapping sets and a publication",
        jobs: &[set(&[0, 1], &[]), set(&[1, 2], &[]), single(&[1])],
        workers: &[(0, 2), (1, 1), (2, 1)],
        ..PLAIN
    },
    Config {
        name: "three tables, two faults",
        jobs: &[set(&[0, 1, 2], &[]), single(&[2])],
        workers: &[(0, 2), (1, 1)],
        faults: 2,
        verdict: true,
        new_table: 1,
    },
];

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
struct State {
    world: World,
    /// By worker: the passes that it has yet to begin, and the one that is running.
    workers: Vec<(u8, Option<Pass>)>,
    faults: u8,
    late: Vec<Cas>,
}

impl State {
    fn answered(mut self, config: &Config, at: usize, answer: Answer, stood_still: bool) -> Self {
        let job = config.workers[at].0;
        if let Some(pass) = &mut self.workers[at].1 {
            pass.take(config, answer, stood_still);
        }
        if let Some(outcome) = self.workers[at].1.as_ref().and_then(|pass| pass.outcome) {
            let is_over = self.world.is_published(config, job) || self.world.reverted;
            self.world.demand(outcome != Outcome::Ended || is_over, "a set reported its end too early");
            self.workers[at].1 = None;
        }
        self
    }

    fn faulty(&self) -> Option<Self> {
        Some(Self { faults: self.faults.checked_sub(1)?, ..self.clone() })
    }

    /// The undisturbed step comes first.
    fn of_worker(&self, config: &Config, at: usize) -> Vec<(&'static str, Self)> {
        let mut state = self.clone();
        let (passes, running) = &mut state.workers[at];
        if running.is_none() {
            let Some(left) = passes.checked_sub(1) else { return Vec::new() };
            (*passes, *running) = (left, Some(Pass::begin(config, config.workers[at].0, [at as u8, left])));
        }
        let Some(pass) = running.clone() else { return Vec::new() };
        let mut next = Vec::new();
        match pass.request().expect("a running pass has a request") {
            Request::Read(table) => {
                let read = |from: Self, row, still| from.answered(config, at, Answer::Read(row), still);
                let now = state.world.row(table).cloned();
                next.push(("read", read(state.clone(), now.clone(), true)));
                if pass.is_meeting() {
                    next.push(("read, and waited", read(state.clone(), now, false)));
                }
                let rows = &state.world.rows[table];
                for older in std::iter::once(None).chain(rows.iter().cloned().map(Some)).take(rows.len()) {
                    next.extend(state.faulty().map(|faulty| ("stale read", read(faulty, older, true))));
                }
            }
            Request::Write(cas) => {
                let told =
                    |from: Self, verified| from.answered(config, at, Answer::Verified(verified), false);
                let mut written = state.clone();
                let applied = written.world.apply(config, &cas);
                let lost = written.faulty().filter(|_| applied);
                next.push(("write", told(written, applied)));
                next.extend(lost.map(|lost| ("lost answer", told(lost, false))));
                if let Some(mut faulty) = state.faulty() {
                    faulty.late.push(cas);
                    next.push(("delayed write", told(faulty, false)));
                }
                if let Some(mut faulty) = state.faulty()
                    && faulty.workers[at].1.as_mut().is_some_and(|pass| pass.last_check_fails(config))
                {
                    next.push(("failed last check", faulty));
                }
            }
        }
        if let Some(mut faulty) = state.faulty() {
            faulty.workers[at].1 = None;
            next.push(("crash", faulty));
        }
        next
    }

    fn verdict(&self, config: &Config) -> Option<Self> {
        let open = |table: &usize| {
            let row = self.world.row(*table).filter(|row| row.job == 0 && !row.view.phase.is_final())?;
            row.view.set.as_ref()?.commit.as_ref()?.ending.is_none().then_some((*table, &row.view))
        };
        let (table, view) = config.jobs[0].tables.iter().find_map(open).filter(|_| config.verdict)?;
        let note = VerdictNote {
            uid: String::new(),
            decision: String::new(),
            evidence: Digest::of_bytes(&[]),
            at_ms: 0,
        };
        let next = changed(view, &Change::Decide(SetEnding::Revert(note)));
        let mut state = self.clone();
        state.world.reverted =
            state.world.apply(config, &Cas { table, over: Some(view.version), job: 0, view: next });
        Some(state)
    }

    fn successors(&self, config: &Config) -> Vec<(String, Self)> {
        let of_worker = |at| {
            self.of_worker(config, at).into_iter().map(move |(what, next)| (format!("{at}: {what}"), next))
        };
        let mut all: Vec<_> = (0..self.workers.len()).flat_map(of_worker).collect();
        for at in 0..self.late.len() {
            let mut state = self.clone();
            let cas = state.late.remove(at);
            state.world.apply(config, &cas);
            all.push(("late write".into(), state));
        }
        all.extend(self.verdict(config).map(|state| ("verdict".into(), state)));
        all.iter_mut().filter(|(_, next)| next.faults == 0).for_each(|(_, next)| next.world.forget_history());
        all
    }

    /// Once nothing goes wrong any more, every job must end, all new or all old, and every record must be free.
    fn settled(mut self, config: &Config) -> World {
        self.faults = 0;
        for round in 0..ROUNDS_MAX {
            for at in 0..self.workers.len() {
                self.workers[at].1 =
                    Some(Pass::begin(config, config.workers[at].0, [at as u8, u8::MAX - round]));
                while self.workers[at].1.is_some() {
                    self = self.of_worker(config, at).swap_remove(0).1;
                }
            }
            let world = &self.world;
            let is_done = |job: usize| match world.reverted && job == 0 {
                true => world.is_unchanged(config, job),
                false => world.is_published(config, job),
            };
            let is_free = |table: usize| world.row(table).is_none_or(|row| row.view.phase.is_final());
            if (0..config.jobs.len()).all(is_done) && (0..TABLES).all(is_free) {
                return self.world;
            }
        }
        self.world.demand(false, "a job never ends, or a record is never freed");
        self.world
    }
}

struct Explorer<'a> {
    config: &'a Config,
    /// Fingerprints.
    seen: HashSet<u64>,
    steps: BTreeSet<String>,
    trace: Vec<String>,
}

impl Explorer<'_> {
    fn visit(&mut self, state: State) {
        let mut hasher = DefaultHasher::new();
        state.hash(&mut hasher);
        if !self.seen.insert(hasher.finish()) {
            return;
        }
        let successors = state.successors(self.config);
        let world = if successors.is_empty() { state.settled(self.config) } else { state.world };
        assert_eq!(world.violation, None, "{}, after {:?}\n{world:?}", self.config.name, self.trace);
        for (step, next) in successors {
            self.steps.insert(step.rsplit(": ").next().unwrap_or_default().to_owned());
            self.trace.push(step);
            self.visit(next);
            self.trace.pop();
        }
    }
}

fn explore(config: &Config) {
    let workers = config.workers.iter().map(|(_, passes)| (*passes, None)).collect();
    let mut explorer = Explorer { config, seen: HashSet::new(), steps: BTreeSet::new(), trace: Vec::new() };
    explorer.visit(State { world: World::new(), workers, faults: config.faults, late: Vec::new() });
    println!("{}: {} unique states", config.name, explorer.seen.len());
    let faults = ["crash", "stale read", "lost answer", "late write", "failed last check"];
    for step in faults.into_iter().chain(config.verdict.then_some("verdict")) {
        assert!(explorer.steps.contains(step), "{}: no {step}", config.name);
    }
}

// proves: S-1, S-2, S-3, S-4, S-5, S-6
#[test]
fn every_set_ends_all_new_or_all_old() {
    SMALL.iter().for_each(explore);
    if std::env::var("MODEL").as_deref() == Ok("all") {
        LARGE.iter().for_each(explore);
    }
}
