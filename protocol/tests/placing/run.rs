//! One seeded run: two operators that crash, a spec that changes, inserts, servers that restart or are lost, and statements
//! that are lost, late or repeated. Then calm, in which the table must end up where it is wanted.

use super::ports::{Fault, World, copies, pinned};
use super::servers::{Late, SERVERS};
use futures::executor::block_on;
use futures::task::noop_waker;
use publication_protocol::driver::placement::{Outcome, Remembered, State};
use publication_protocol::placement::Goal;
use publication_protocol::sql::local::Local;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use std::collections::BTreeSet;
use std::pin::Pin;
use std::task::{Context, Poll};

/// With so many, everything that can be reached is.
const SEEDS_THAT_REACH_ALL: u64 = 100;
const STEPS: usize = 1_500;
const CALM_PASSES: usize = 12;

/// What the runs together must have met, or they prove little.
pub const REACHABLE: [&str; 6] = ["join", "reclaim", "return", "late statement", "rebuilt", "verdict"];

type Pass = Pin<Box<dyn Future<Output = Remembered>>>;

#[derive(Default)]
struct Operator {
    pass: Option<Pass>,
    remembered: Remembered,
}

struct Run {
    world: World,
    rng: ChaCha8Rng,
    operators: [Operator; 2],
    goal: Goal,
    reached: BTreeSet<&'static str>,
}

/// What the run has met, or the first violation.
pub fn run(seed: u64) -> Result<BTreeSet<&'static str>, String> {
    let (world, rng) = (World::default(), ChaCha8Rng::seed_from_u64(seed));
    let mut faults = ChaCha8Rng::seed_from_u64(!seed);
    world.with_faults(move |statement| fault(&mut faults, statement));
    let mut run =
        Run { world, rng, operators: Default::default(), goal: copies(1, true), reached: BTreeSet::new() };
    let loss = run.rng.random_range(0..3 * STEPS);
    for step in 0..STEPS {
        run.step();
        if step == loss {
            run.lose();
        }
    }
    let calmed = run.calm();
    let servers = run.world.lock();
    servers.violation.clone().map_or(calmed, Err)?;
    for (_, statement) in &servers.statements {
        run.reached.extend(match statement {
            Local::Rename(pairs) if pairs.len() == 2 => Some("reclaim"),
            Local::Rename(pairs) if pairs[0].0.table.contains("__surplus_") => Some("return"),
            Local::Rename(_) => Some("join"),
            _ => None,
        });
    }
    Ok(run.reached)
}

/// Section K leaves out a CREATE that is repeated later, and a late SYSTEM DROP REPLICA.
fn fault(rng: &mut ChaCha8Rng, statement: Option<&Local>) -> Option<Fault> {
    let all = [Fault::Lost, Fault::Unanswered, Fault::Late, Fault::Late, Fault::Repeated, Fault::Slow];
    let drawn = all.get(rng.random_range(0..if statement.is_some() { 14 } else { 50 })).copied();
    drawn.filter(|fault| match statement {
        Some(Local::CreateGuard(_) | Local::CreateReplica(..)) => *fault != Fault::Repeated,
        Some(Local::DropReplica(..)) => !matches!(fault, Fault::Late | Fault::Repeated),
        _ => true,
    })
}

impl Run {
    fn step(&mut self) {
        let (at, who) = (self.rng.random_range(0..SERVERS), usize::from(self.rng.random_ratio(1, 5)));
        match self.rng.random_range(0..1_000) {
            0..6 => self.goal = self.draw_goal(),
            6..10 => self.operators[who] = Operator::default(),
            10..13 => self.world.lock().crash(at),
            13..40 => {
                let server = &mut self.world.lock().all[at];
                server.down = server.gone;
            }
            40..80 => self.world.lock().begin_insert(at),
            80..125 => self.world.lock().end_insert(at),
            125..160 => drop(self.world.lock().fetch(at)),
            160..175 => self.world.lock().all[at].fetches_stopped = self.rng.random_ratio(1, 4),
            175..185 => self.world.lock().finish_rename(at),
            185..195 => self.deliver(),
            _ => self.poll(who),
        }
    }

    fn draw_goal(&mut self) -> Goal {
        let reclaim = self.rng.random_ratio(4, 5);
        match self.rng.random_range(0..10) {
            0 => Goal::End,
            count @ 1..4 => copies(count, reclaim),
            4 => pinned(&[0, self.rng.random_range(1..SERVERS)], reclaim),
            _ => pinned(&[self.rng.random_range(0..SERVERS)], reclaim),
        }
    }

    /// A pass keeps the goal that it began with, however old that is by now.
    fn poll(&mut self, who: usize) {
        let operator = &mut self.operators[who];
        let pass = operator.pass.get_or_insert_with(|| {
            let (world, goal) = (self.world.clone(), self.goal.clone());
            let mut remembered = std::mem::take(&mut operator.remembered);
            Box::pin(async move {
                world.pass(goal, &mut remembered).await;
                remembered
            })
        });
        if let Poll::Ready(remembered) = pass.as_mut().poll(&mut Context::from_waker(&noop_waker())) {
            *operator = Operator { pass: None, remembered };
        }
    }

    /// A RENAME or a DROP may arrive any number of times.
    fn deliver(&mut self) {
        let mut servers = self.world.lock();
        if servers.late.is_empty() {
            return;
        }
        let at = self.rng.random_range(0..servers.late.len());
        let late = servers.late.swap_remove(at);
        servers.arrive(&late, self.rng.random_ratio(1, 4));
        if matches!(late, Late::Statement(_, Local::Rename(_) | Local::DropSync(_))) {
            self.reached.insert("late statement");
            servers.late.push(late);
        }
    }

    /// No protocol keeps a table whose only holder dies, so another server serves it and nothing is on its way.
    fn lose(&mut self) {
        let (at, rebuilt) = (self.rng.random_range(0..SERVERS), self.rng.random_ratio(1, 2));
        let mut servers = self.world.lock();
        (0..SERVERS).for_each(|at| servers.finish_rename(at));
        if servers.row.is_some() && servers.serving().iter().any(|other| *other != at) {
            self.operators = Default::default();
            servers.late.clear();
            self.reached.extend((rebuilt && servers.all[at].replica().is_some()).then_some("rebuilt"));
            servers.lose(at, rebuilt);
        }
    }

    fn calm(&mut self) -> Result<(), String> {
        self.operators = Default::default();
        self.world.with_faults(|_| None);
        let mut wanted = Vec::new();
        for (at, server) in self.world.lock().all.iter_mut().enumerate() {
            (server.down, server.fetches_stopped) = (server.gone, false);
            wanted.extend((!server.gone).then_some(at));
        }
        wanted.rotate_left(self.rng.random_range(0..2));
        wanted.truncate(self.rng.random_range(1..=SERVERS));
        wanted.sort_unstable();
        self.settle(&wanted)?;
        let late = std::mem::take(&mut self.world.lock().late);
        late.iter()
            .chain(&late)
            .filter(|late| !is_create(late))
            .for_each(|late| self.world.lock().arrive(late, false));
        late.iter().filter(|late| is_create(late)).for_each(|late| self.world.lock().arrive(late, false));
        late.iter().filter(|late| !is_create(late)).for_each(|late| self.world.lock().arrive(late, false));
        if self.world.lock().serving() != wanted {
            return Err("a late statement changed who serves the table".to_owned());
        }
        // A late CREATE leaves a table that nobody reads, and the next look removes it.
        self.settle(&wanted)
    }

    fn settle(&mut self, wanted: &[usize]) -> Result<(), String> {
        let (mut remembered, mut last) = (Remembered::default(), None::<Outcome>);
        for _ in 0..CALM_PASSES {
            let outcome = block_on(self.world.pass(pinned(wanted, true), &mut remembered));
            let mut servers = self.world.lock();
            if outcome.state == State::Settled && outcome.findings.is_empty() {
                let is_free = servers.record().is_some_and(|record| record.phase.is_final());
                let (serving, leftovers) = (servers.serving(), servers.leftovers());
                return match is_free && serving == wanted && leftovers.is_empty() {
                    true => Ok(()),
                    false => Err(format!("settled on {serving:?} instead of {wanted:?}, with {leftovers:?}")),
                };
            }
            for at in 0..SERVERS {
                while !servers.all[at].inserts.is_empty() {
                    servers.end_insert(at);
                }
            }
            drop(servers);
            if let Some(view) = outcome.view.as_ref().filter(|view| view.evidence.is_some()) {
                block_on(self.world.give_up(view));
                self.reached.insert("verdict");
            }
            last = Some(outcome);
        }
        Err(format!("it never settles on {wanted:?}: {last:?} {:?}", self.world.lock().all))
    }
}

fn is_create(late: &Late) -> bool {
    matches!(late, Late::Statement(_, Local::CreateGuard(_) | Local::CreateReplica(..)))
}

/// Plays so many seeds, and fails unless all hold.
pub fn play(seeds: u64) {
    let mut reached = BTreeSet::new();
    for (seed, ran) in crate::support::many_runs::on_every_core(seeds, |seed| (seed, run(seed))) {
        reached.extend(ran.unwrap_or_else(|violation| panic!("seed {seed}: {violation}")));
    }
    if seeds >= SEEDS_THAT_REACH_ALL {
        assert_eq!(reached, REACHABLE.into(), "what {seeds} seeds have met");
    }
}
