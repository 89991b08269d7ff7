//! One seeded run: clients that insert and delete, merges, two operators that crash or hang, servers that restart, and
//! statements that are lost or late. Then calm, in which the rebuild must end with each row once and no table paused.

use super::conversions::INNER;
use super::operator::{Abandoning, Objects, Operator, key};
use super::oracle::{Oracle, check_history, check_the_alarm};
use super::port::Ports;
use super::servers::Servers;
use super::table::{PARTITIONS, REPLICAS, Tables, hash};
use super::task::{DISTRIBUTED, FEEDER, SOURCE, Task, VIEW};
use crate::support::build::{NEW, OLD, TARGET};
use crate::support::many_runs::on_every_core;
use crate::support::ports::Worker;
use crate::support::world::{Execution, Fault, Inner, Watch, World};
use publication_protocol::authority::Mutation;
use publication_protocol::driver::rebuild::{Wish, turn_key};
use publication_protocol::record::VersionedRow;
use publication_protocol::record::rebuild::{Ending, Rebuild, Stage};
use publication_protocol::sql::marks::Mark;
use publication_protocol::sql::parse::{Ddl, Statement};
use publication_protocol::types::risk::Risk;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};

/// With so many, everything that can be reached is, except for a failed audit.
const SEEDS_THAT_REACH_MOST: u64 = 100;
/// A failed audit needs a change in the short time after the seal.
const SEEDS_THAT_REACH_ALL: u64 = 400;
pub const STEPS: usize = 20_000;
const CALM_STEPS: usize = 200_000;

/// Draws a fault for one in so many calls with an effect, and for fewer reads.
struct Faults(ChaCha8Rng, u32);

impl Watch for Faults {
    fn fault(&mut self, _: u32, kind: &'static str, _: usize) -> Option<Fault> {
        let one_in = if matches!(kind, "statement" | "mutate" | "send") { self.1 } else { self.1 * 20 };
        let late = Fault::Delayed(self.0.random_range(0..15_000));
        let drawn = [Fault::LostBefore, Fault::LostAfter, late, late][self.0.random_range(0..4)];
        (one_in > 0 && self.0.random_ratio(1, one_in)).then_some(drawn)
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

pub struct Run {
    pub ports: Ports,
    rng: ChaCha8Rng,
    pub objects: Objects,
    operators: [Operator; 2],
    /// Until when each server does not work on its DDL queue.
    ddl_stuck_ms: Vec<u64>,
    /// The settings that all tables had at first.
    own: BTreeMap<Mark, String>,
    pub oracle: Oracle,
    /// A DELETE or an ALTER has reached the old table after the proof, which no pause prevents.
    pub changed_late: bool,
    /// Somebody has changed the definition of the target, so the rebuild has to fail.
    pub was_redefined: bool,
    /// The command, while it runs.
    abandoning: Option<Abandoning>,
    was_abandoned: bool,
}

impl Run {
    /// In two of seven unions, one copy is empty at first.
    pub fn new(task: Task, seed: u64) -> Self {
        let is_late = task.is_union() && matches!(seed % 7, 1 | 2);
        let idle = is_late.then(|| (seed as usize % 7 % REPLICAS, 4_000 + hash(&seed) % 4_000));
        Self::with_an_idle_server(task, seed, idle)
    }

    /// That server has no clients before that time.
    pub fn with_an_idle_server(task: Task, seed: u64, idle: Option<(usize, u64)>) -> Self {
        let (world, mut rng, mut servers) =
            (World::new(task.servers() as u32, true), ChaCha8Rng::seed_from_u64(seed), Servers::new(task));
        let own = BTreeMap::from_iter(rng.random_ratio(1, 2).then(|| (Mark::Pause, "500".to_owned())));
        for replica in servers.tables.replicas() {
            replica.settings.clone_from(&own);
        }
        servers.clients.idle = idle;
        let (worker, servers) = (Worker::simulated(&world, 0), Arc::new(Mutex::new(servers)));
        let mut run = Self {
            ports: Ports {
                worker,
                task,
                servers,
                retyped: rng.random_ratio(1, 4) && !task.is_backfill() && !task.is_union(),
                expiring: false,
            },
            objects: Objects::new(
                if rng.random_ratio(1, 3) { 2_000 } else { 10_000 },
                (seed % 2 == 1).then_some(3),
            ),
            rng,
            operators: Default::default(),
            ddl_stuck_ms: vec![0; task.servers()],
            own,
            oracle: Oracle { task, ..Oracle::default() },
            changed_late: false,
            was_redefined: false,
            abandoning: None,
            was_abandoned: false,
        };
        run.ports.with(|world, _| {
            world.others = [key(), turn_key()].map(|key| (key, Vec::new())).into();
            world.shards = task.shards();
            world.execution = Execution::Manual;
            for server in &mut world.replicas {
                if task == Task::Conversion {
                    server.tables = [(INNER.to_owned(), OLD)].into();
                }
                server.tables.insert(FEEDER.into(), SOURCE);
            }
        });
        run.with_faults(0);
        (0..1_000).for_each(|_| run.servers_work());
        run.ports.with(|world, servers| {
            servers.clients.end_the_early_rows(&mut servers.tables, world.now.boot_ms);
        });
        if task != Task::Rebuild {
            (0..1_000).for_each(|_| run.servers_work());
        }
        run
    }

    fn with_faults(&mut self, one_in: u32) {
        self.ports.worker.world.lock().watch =
            Some(Box::new(Faults(ChaCha8Rng::from_rng(&mut self.rng), one_in)));
    }

    pub fn restart_the_operator(&mut self) {
        self.operators[0] = Operator::default();
    }

    pub fn stored(&self) -> Option<Rebuild> {
        self.ports
            .with(|world, _| world.history(&key()).last().map(|found| Rebuild::decode(&found.row).unwrap()))
    }

    /// Whether the record's stage is one of these, without decoding it.
    pub fn is_in(&self, stages: &[Stage]) -> bool {
        let is_it = |row: &VersionedRow| stages.iter().any(|stage| row.row.phase == <&str>::from(stage));
        self.ports.with(|world, _| world.others.values().filter_map(|rows| rows.last()).any(is_it))
    }

    /// One step of what goes on without any fault.
    fn servers_work(&mut self) {
        let (rng, stuck, task) = (&mut self.rng, &self.ddl_stuck_ms, self.ports.task);
        let (at, number) =
            (rng.random_range(0..task.servers()), if rng.random_ratio(1, 2) { OLD } else { NEW });
        let into = match (task, number) {
            (Task::Rebuild | Task::HeldRebuild | Task::Union | Task::ShardedUnion, OLD) => TARGET,
            (Task::Rebalance, OLD) => DISTRIBUTED,
            (Task::Conversion, OLD) => VIEW,
            _ => FEEDER,
        };
        self.ports.worker.world.advance(rng.random_range(0..4));
        self.ports.worker.world.arrivals();
        self.ports.with(|world, servers| {
            let now_ms = world.now.boot_ms;
            for (_, to, order) in Vec::from_iter(servers.late.extract_if(.., |late| late.0 <= now_ms)) {
                servers.reached.insert("late statement");
                world.replicas[to].up.then(|| servers.execute(world, to, &order));
            }
            let Servers { tables, clients, workloads, .. } = servers;
            match rng.random_range(0..100) {
                _ if !world.replicas[at].up => {}
                0 if workloads[at].admit() => clients.begin(world, tables, at, into),
                1..20 if !clients.inserts.is_empty() => {
                    let ms = if rng.random_ratio(1, 20) { rng.random_range(0..3_000) } else { 0 };
                    clients.go_on(tables, rng.random_range(0..clients.inserts.len()), now_ms, ms);
                }
                20..22 => tables.on(number, at).merge(at, rng.random_range(0..PARTITIONS)),
                22..40 => drop(tables.replica_mut(number, at).work()),
                40 => drop(servers.copies.keys().next().cloned().map(|id| servers.copy_on(&id))),
                41..45 if now_ms >= stuck[at] => {
                    (0..world.queue.len()).for_each(|entry| world.execute(entry, at as u32 + 1));
                }
                45 if task.is_backfill() => tables.on(SOURCE, at).merge(at, rng.random_range(0..PARTITIONS)),
                46..55 => drop(tables.replica_mut(SOURCE, at).work()),
                55..57 => drop(clients.send_queued(world, tables, at, now_ms)),
                _ => {}
            }
        });
    }

    fn trouble(&mut self) {
        let at = self.rng.random_range(0..self.ports.task.servers());
        let now_ms = self.ports.worker.world.lock().now.boot_ms;
        let until_ms = now_ms + self.rng.random_range(0..15_000);
        // A pause is short, and it is where the most can go wrong.
        let one_in = if self.is_in(&[Stage::Paused, Stage::Sealed]) { 4_000 } else { 40_000 };
        match self.rng.random_range(0..one_in) {
            0..2 => self.restart_the_operator(),
            // It hangs, and another takes over.
            2..4 => {
                self.operators[0].hangs_until_ms = until_ms;
                self.operators.swap(0, 1);
                self.operators[0] = Operator::default();
            }
            4..6 => self.operators[0].publisher_hangs_until_ms = until_ms,
            6..10 => self.ddl_stuck_ms[at] = until_ms,
            10 => self.ports.with(|world, servers| {
                world.replicas[at].up = false;
                servers.crash(at);
            }),
            11..13 => self.delete(at),
            13 if self.rng.random_ratio(1, 2) => {
                self.objects.change(
                    [Wish::Run, Wish::Suspend, Wish::Lift, Wish::Cancel][self.rng.random_range(0..4)],
                );
            }
            _ if self.rng.random_ratio(1, 500) => self.ports.with(|world, _| world.replicas[at].up = true),
            _ => {}
        }
    }

    /// One row, or its whole part.
    fn delete(&mut self, at: usize) {
        let is_drop = self.rng.random_ratio(1, 3);
        // A merge can hide from the last check that a part was dropped after the comparison in the pause.
        let is_late =
            self.is_in(&[Stage::Sealed, Stage::Lifting]) || (is_drop && self.is_in(&[Stage::Paused]));
        let (rng, task) = (&mut self.rng, self.ports.task);
        let ids = self.ports.with(|world, servers| {
            let is_old = world.replicas[at].up && live_table(task, world, servers, at) == OLD;
            let table = servers.tables.on(task.copied(), at);
            let id = table.committed.ids(None).into_iter().rfind(|_| is_old && rng.random_ratio(1, 8))?;
            if is_drop {
                return Some(table.drop_part(id));
            }
            table.delete(&format!("id = {id}"), [id].into());
            Some(vec![id])
        });
        // The link of a conversion comes before the record says so.
        let is_late = is_late || (task == Task::Conversion && self.is_in(&[Stage::Paused]));
        self.changed_late |= is_late && ids.is_some() && !task.is_backfill();
        self.oracle.deleted.extend(ids.iter().flatten());
        self.oracle.deleted_in_the_pause.extend(ids.iter().flatten());
    }

    /// True once the rebuild is over.
    pub fn step(&mut self) -> Result<bool, String> {
        self.servers_work();
        self.operators[0].poll(&self.ports, &mut self.objects, true);
        self.operators[1].poll(&self.ports, &mut self.objects, false);
        self.abandoning.take_if(|command| command.poll(&self.ports, &self.objects));
        let is_recorded = self.is_in(&[Stage::Paused, Stage::Sealed, Stage::Lifting]);
        if !self.oracle.deleted_in_the_pause.is_empty() && !is_recorded && !self.is_in(&[Stage::Ended]) {
            self.oracle.deleted_in_the_pause.clear();
        }
        self.ports.with(|_, servers| {
            if self.objects.asks_for_lost_history() {
                check_the_alarm(servers)?;
                servers.reached.insert("lost history");
                self.objects.accept(Risk::LostHistory);
            }
            servers.reached.extend(self.objects.waits_for_a_further_copy().then_some("further copy"));
            if !is_recorded && servers.tables.replicas().any(|replica| replica.has(Mark::Pause)) {
                return Err("a table is paused, and the record does not say so".to_owned());
            }
            if !is_recorded && servers.workloads.iter().any(|it| it.is_changed) {
                return Err("the workload is closed, and the record does not say so".to_owned());
            }
            if self.ports.task == Task::HeldRebuild && servers.clients.was_refused {
                return Err("an insert in the workload was refused".to_owned());
            }
            if servers.clients.has_mixed {
                return Err("an insert has run with the query of the other table".to_owned());
            }
            servers.violation.take().map_or(Ok(self.objects.is_over), Err)
        })
    }

    pub fn calm(mut self) -> Result<BTreeSet<&'static str>, String> {
        self.with_faults(0);
        self.objects.max_pause_ms = 20_000;
        // Chunks of three rows can be slower than the clients.
        self.objects.max_chunk_rows = None;
        self.objects.change(Wish::Run);
        self.ports.with(|world, _| world.replicas.iter_mut().for_each(|replica| replica.up = true));
        let is_over = (0..CALM_STEPS).find_map(|_| self.step().map(|over| over.then_some(())).transpose());
        is_over.ok_or_else(|| format!("it never ends: {:?} {:?}", self.objects, self.stored()))??;
        // What is still on its way must do no harm.
        for _ in 0..20 {
            self.ports.worker.world.advance(1_000);
            (0..100).try_for_each(|_| self.step().map(drop))?;
        }
        self.judge()
    }

    fn judge(self) -> Result<BTreeSet<&'static str>, String> {
        // The first write may arrive after the object is gone. It has touched no table, and the next rebuild takes the row.
        let record = self.stored().filter(|record| record.stage != Stage::Pending);
        let has_stray_mutation = self.ports.with(|_, servers| servers.has_stray_mutation);
        let is_converted = self.ports.task == Task::Conversion
            && self.ports.with(|_, servers| servers.behind_the_view(0) == NEW);
        let (ending, table) = match record.as_ref().map(|record| &record.ending) {
            Some(Some(Ending::Unchanged)) if is_converted => ("switched", NEW),
            Some(Some(Ending::Cancelled)) if is_converted && self.objects.wish == Wish::Cancel => {
                ("switched", NEW)
            }
            Some(Some(Ending::Failed { .. })) if is_converted && self.changed_late => ("failed audit", NEW),
            Some(Some(Ending::Switched { late_rows: None, .. })) => ("switched", NEW),
            Some(Some(Ending::Switched { .. })) if self.changed_late => ("failed audit", NEW),
            Some(Some(Ending::Switched { late_rows: Some(0), .. })) if has_stray_mutation => {
                ("failed audit", NEW)
            }
            None | Some(Some(Ending::Cancelled))
                if self.objects.wish == Wish::Cancel || self.was_abandoned =>
            {
                ("cancelled", OLD)
            }
            Some(Some(Ending::Failed { .. })) if self.was_redefined => ("failed", OLD),
            other => return Err(format!("it has ended as {other:?}")),
        };
        let (task, has_failed_audit) = (self.ports.task, ending == "failed audit");
        self.ports.with(|world, servers| {
            for at in 0..task.servers() {
                let sent = servers.clients.send_queued(world, &mut servers.tables, at, u64::MAX);
                sent.map_err(|code| format!("{ending}, and a queued insert gets error {code}"))?;
            }
            for at in 0..task.servers() {
                if live_table(task, world, servers, at) != table {
                    return Err(format!("{ending}, and server {at} serves the other table"));
                }
                if task == Task::ViewChange && servers.clients.has_new_query(at) != (table == NEW) {
                    return Err(format!("{ending}, and server {at} has the other query"));
                }
                while servers.tables.replica_mut(table, at).work() {}
                self.oracle
                    .check_rows(servers, table, at, has_failed_audit && self.changed_late)
                    .map_err(|why| format!("{ending}, and {why}"))?;
                if task.is_union() && table == NEW {
                    while servers.tables.replica_mut(OLD, at).work() {}
                    let checked = self.oracle.check_rows(servers, OLD, at, false);
                    checked.map_err(|why| format!("{ending}, and in its retained copy {why}"))?;
                }
                if task == Task::Conversion {
                    if !has_failed_audit {
                        servers.check_leftovers(world, at).map_err(|why| format!("{ending}, and {why}"))?;
                    }
                } else if has_failed_audit
                    && servers.tables.replica_mut(OLD, at).settings.remove(&Mark::Numbering).is_none()
                {
                    return Err("the old table can expire after a failed audit".to_owned());
                }
                for number in Tables::NUMBERS {
                    let settings = &servers.tables.replica(number, at).settings;
                    let is_dropped = task == Task::Conversion
                        && !world.replicas[at].tables.values().any(|own| *own == number);
                    if *settings != self.own && !is_dropped {
                        return Err(format!("{ending}, and table {number} is left with {settings:?}"));
                    }
                }
            }
            if task.is_backfill() && table == NEW && !self.objects.accepted.contains(&Risk::LostHistory) {
                check_history(servers)?;
                servers.reached.insert("kept history");
            }
            servers.reached.extend(servers.clients.was_refused.then_some("refused insert"));
            servers.reached.extend(record.is_some_and(|it| it.pauses_ms.len() > 1).then_some("backed out"));
            servers.reached.insert(ending);
            Ok(servers.reached.clone())
        })
    }
}

/// The table that readers get on this server.
fn live_table(task: Task, world: &Inner, servers: &Servers, at: usize) -> u64 {
    if task == Task::Conversion { servers.behind_the_view(at) } else { world.replicas[at].tables[TARGET] }
}

/// What the run has met, or the first violation.
fn run(task: Task, seed: u64) -> Result<BTreeSet<&'static str>, String> {
    let mut run = Run::new(task, seed);
    run.objects.only_compares = seed % 5 == 4;
    run.with_faults([0, 8, 30][seed as usize % 3]);
    for _ in 0..STEPS {
        run.trouble();
        if run.step()? {
            break;
        }
    }
    run.calm()
}

fn reachable(task: Task) -> BTreeSet<&'static str> {
    let common = ["switched", "cancelled", "backed out", "late statement"];
    let of_a_copy = ["copied again", "sliced"].into_iter().filter(|_| task != Task::Conversion);
    let own: &[&str] = match task {
        Task::Rebuild | Task::HeldRebuild => &["failed audit", "repeated delete"],
        Task::Backfill | Task::ViewChange => &["lost history", "kept history"],
        Task::ForwardedBackfill => &["lost history", "kept history", "flushed"],
        Task::Conversion => &["failed audit"],
        Task::Rebalance => &["failed audit", "flushed"],
        Task::Union | Task::ShardedUnion => &["failed audit", "further copy"],
    };
    common
        .iter()
        .chain(own)
        .copied()
        .chain(of_a_copy)
        .chain((task != Task::HeldRebuild).then_some("refused insert"))
        .collect()
}

/// Plays so many seeds, and fails unless all hold.
pub fn play(task: Task, seeds: u64) {
    let (mut reached, mut failed) = (BTreeSet::new(), Vec::new());
    for (seed, ran) in on_every_core(seeds, |seed| (seed, run(task, seed))) {
        ran.map_or_else(|why| failed.push(format!("seed {seed}: {why}")), |met| reached.extend(met));
    }
    assert!(
        failed.is_empty(),
        "{} of {seeds} seeds:\n{}",
        failed.len(),
        failed[..failed.len().min(12)].join("\n")
    );
    assert!(reached.contains("switched"), "{seeds} seeds have met only {reached:?}");
    if seeds >= SEEDS_THAT_REACH_MOST {
        let mut expected = reachable(task);
        if seeds < SEEDS_THAT_REACH_ALL {
            expected.retain(|it| *it != "failed audit" || reached.contains(it));
        }
        assert_eq!(reached, expected, "what {seeds} seeds have met");
    }
}

/// Kills the operator once in a run without other faults, at each of its steps that `every` divides.
pub fn crash_at_each_step(task: Task, seed: u64, every: usize) {
    let mut whole = Run::new(task, seed);
    let steps = (0..STEPS).find(|_| whole.step().unwrap()).unwrap();
    on_every_core(steps.div_ceil(every) as u64, |point| {
        let (mut run, step) = (Run::new(task, seed), point as usize * every);
        (0..step).for_each(|_| _ = run.step().unwrap());
        run.restart_the_operator();
        let reached = run.calm().unwrap_or_else(|why| panic!("{task:?}, killed at step {step}: {why}"));
        assert!(reached.contains("switched"), "{task:?}, killed at step {step}: {reached:?}");
    });
}

/// Abandons the rebuild while its operator is still at work, at each of its steps that `every` divides.
pub fn abandon_at_each_step(every: usize) {
    let mut whole = Run::new(Task::Rebuild, 0);
    let steps = (0..STEPS).find(|_| whole.step().unwrap()).unwrap();
    let endings = on_every_core(steps.div_ceil(every) as u64, |point| {
        let (mut run, step) = (Run::new(Task::Rebuild, 0), point as usize * every);
        (0..step).for_each(|_| _ = run.step().unwrap());
        (run.abandoning, run.was_abandoned) = (Some(Abandoning::default()), true);
        run.calm().unwrap_or_else(|why| panic!("abandoned at step {step}: {why}"))
    });
    let reached = BTreeSet::from_iter(endings.into_iter().flatten());
    assert!(reached.contains("cancelled") && reached.contains("switched"), "{reached:?}");
}
