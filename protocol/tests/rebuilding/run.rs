//! One seeded run: clients that insert and delete, merges, two operators that crash or hang, servers that restart, and
//! statements that are lost or late. Then calm, in which the rebuild must end with each row once and no table paused.

use super::operator::{Objects, Operator, key};
use super::port::Ports;
use super::servers::{FEEDER, Servers};
use super::table::{CORRECTED, PARTITIONS, REPLICAS, Table};
use crate::support::build::{NEW, OLD, TARGET};
use crate::support::ports::Worker;
use crate::support::proof::on_every_core;
use crate::support::world::{Execution, Fault, Inner, Watch, World};
use publication_protocol::authority::Mutation;
use publication_protocol::record::VersionedRow;
use publication_protocol::sqltext::{Ddl, Statement};
use publication_protocol::unstable::rebuild::{Ending, Mark, Rebuild, Stage, Wish, turn_key};
use rand::{Rng, SeedableRng};
use rand_chacha::ChaCha8Rng;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};

/// With so many, everything that can be reached is.
const SEEDS_THAT_REACH_ALL: u64 = 200;
const REACHABLE: [&str; 9] = [
    "switched",
    "cancelled",
    "failed audit",
    "backed out",
    "copied again",
    "sliced",
    "repeated delete",
    "refused insert",
    "late statement",
];
const STEPS: usize = 20_000;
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

struct Run {
    ports: Ports,
    rng: ChaCha8Rng,
    objects: Objects,
    operators: [Operator; 2],
    /// Until when each server does not work on its DDL queue.
    ddl_stuck_ms: [u64; REPLICAS],
    /// The settings that all tables had at first.
    own: BTreeMap<Mark, String>,
    deleted: BTreeSet<u64>,
    /// A DELETE or an ALTER has reached the old table after the proof, which no pause prevents.
    changed_late: bool,
}

impl Run {
    fn new(seed: u64) -> Self {
        let (world, mut rng, mut servers) =
            (World::new(2, true), ChaCha8Rng::seed_from_u64(seed), Servers::new());
        let own = BTreeMap::from_iter(rng.random_ratio(1, 2).then(|| (Mark::Pause, "500".to_owned())));
        for replica in servers.tables.values_mut().flat_map(|table| &mut table.replicas) {
            replica.settings.clone_from(&own);
        }
        let (worker, servers) = (Worker::simulated(&world, 0), Arc::new(Mutex::new(servers)));
        let mut run = Self {
            ports: Ports { worker, servers, retyped: rng.random_ratio(1, 4), expiring: false },
            objects: Objects::new(
                if rng.random_ratio(1, 3) { 2_000 } else { 10_000 },
                (seed % 2 == 1).then_some(3),
            ),
            rng,
            operators: Default::default(),
            ddl_stuck_ms: [0; REPLICAS],
            own,
            deleted: BTreeSet::new(),
            changed_late: false,
        };
        run.ports.with(|world, _| {
            world.others = [key(), turn_key()].map(|key| (key, Vec::new())).into();
            world.execution = Execution::Manual;
            world.members.iter_mut().for_each(|member| _ = member.tables.insert(FEEDER.0.into(), FEEDER.1));
        });
        run.with_faults(0);
        (0..1_000).for_each(|_| run.servers_work());
        run
    }

    fn with_faults(&mut self, one_in: u32) {
        self.ports.worker.world.lock().watch =
            Some(Box::new(Faults(ChaCha8Rng::from_rng(&mut self.rng), one_in)));
    }

    fn stored(&self) -> Option<Rebuild> {
        self.ports
            .with(|world, _| world.history(&key()).last().map(|found| Rebuild::decode(&found.row).unwrap()))
    }

    /// Whether the record's stage is one of these, without decoding it.
    fn is_in(&self, stages: &[Stage]) -> bool {
        let is_it = |row: &VersionedRow| stages.iter().any(|stage| row.row.phase == <&str>::from(stage));
        self.ports.with(|world, _| world.others.values().filter_map(|rows| rows.last()).any(is_it))
    }

    /// One step of what goes on without any fault.
    fn servers_work(&mut self) {
        let (rng, stuck) = (&mut self.rng, self.ddl_stuck_ms);
        let (at, number) = (rng.random_range(0..REPLICAS), if rng.random_ratio(1, 2) { OLD } else { NEW });
        self.ports.worker.world.advance(rng.random_range(0..4));
        self.ports.worker.world.arrivals();
        self.ports.with(|world, servers| {
            let now_ms = world.now.boot_ms;
            for (_, to, order) in Vec::from_iter(servers.late.extract_if(.., |late| late.0 <= now_ms)) {
                servers.reached.insert("late statement");
                world.members[to].up.then(|| servers.execute(world, to, &order));
            }
            match rng.random_range(0..100) {
                _ if !world.members[at].up => {}
                0 => servers.begin_insert(world, at, if number == OLD { TARGET } else { FEEDER.0 }),
                1..20 if !servers.inserts.is_empty() => {
                    let ms = if rng.random_ratio(1, 20) { rng.random_range(0..3_000) } else { 0 };
                    servers.go_on(rng.random_range(0..servers.inserts.len()), now_ms, ms);
                }
                20..22 => servers.table(number).merge(at, rng.random_range(0..PARTITIONS)),
                22..40 => drop(servers.table(number).replicas[at].work()),
                40 => drop(servers.copies.keys().next().cloned().map(|id| servers.copy_on(&id))),
                41..45 if now_ms >= stuck[at] => {
                    (0..world.queue.len()).for_each(|entry| world.execute(entry, at as u32 + 1));
                }
                _ => {}
            }
        });
    }

    fn trouble(&mut self) {
        let (at, now_ms) = (self.rng.random_range(0..REPLICAS), self.ports.worker.world.lock().now.boot_ms);
        let until_ms = now_ms + self.rng.random_range(0..15_000);
        // A pause is short, and it is where the most can go wrong.
        let one_in = if self.is_in(&[Stage::Paused, Stage::Sealed]) { 4_000 } else { 40_000 };
        match self.rng.random_range(0..one_in) {
            0..2 => self.operators[0] = Operator::default(),
            // It hangs, and another takes over.
            2..4 => {
                self.operators[0].hangs_until_ms = until_ms;
                self.operators.swap(0, 1);
                self.operators[0] = Operator::default();
            }
            4..6 => self.operators[0].publisher_hangs_until_ms = until_ms,
            6..10 => self.ddl_stuck_ms[at] = until_ms,
            10 => self.ports.with(|world, servers| {
                world.members[at].up = false;
                servers.crash(at);
            }),
            11..13 => self.delete(at),
            13 if self.rng.random_ratio(1, 2) => {
                self.objects.change(
                    [Wish::Run, Wish::Suspend, Wish::Lift, Wish::Cancel][self.rng.random_range(0..4)],
                );
            }
            _ if self.rng.random_ratio(1, 500) => self.ports.with(|world, _| world.members[at].up = true),
            _ => {}
        }
    }

    /// One row, or its whole part.
    fn delete(&mut self, at: usize) {
        let is_drop = self.rng.random_ratio(1, 3);
        // A merge can hide from the last check that a part was dropped after the comparison in the pause.
        let is_late =
            self.is_in(&[Stage::Sealed, Stage::Lifting]) || (is_drop && self.is_in(&[Stage::Paused]));
        let rng = &mut self.rng;
        let ids = self.ports.with(|world, servers| {
            let is_old = world.members[at].up && world.members[at].tables[TARGET] == OLD;
            let table = servers.table(OLD);
            let id = table.committed.ids(None).into_iter().rfind(|_| is_old && rng.random_ratio(1, 8))?;
            if is_drop {
                return Some(table.drop_part(id));
            }
            table.delete(format!("id = {id}"), [id].into());
            Some(vec![id])
        });
        self.changed_late |= is_late && ids.is_some();
        self.deleted.extend(ids.into_iter().flatten());
    }

    /// True once the rebuild is over.
    fn step(&mut self) -> Result<bool, String> {
        self.servers_work();
        self.operators[0].poll(&self.ports, &mut self.objects, true);
        self.operators[1].poll(&self.ports, &mut self.objects, false);
        let is_recorded = self.is_in(&[Stage::Paused, Stage::Sealed, Stage::Lifting]);
        self.ports.with(|_, servers| {
            let mut replicas = servers.tables.values().flat_map(|table| &table.replicas);
            if !is_recorded && replicas.any(|replica| replica.has(Mark::Pause)) {
                return Err("a table is paused, and the record does not say so".to_owned());
            }
            servers.violation.take().map_or(Ok(self.objects.is_over), Err)
        })
    }

    fn calm(mut self) -> Result<BTreeSet<&'static str>, String> {
        self.with_faults(0);
        self.objects.max_pause_ms = 20_000;
        // Chunks of three rows can be slower than the clients.
        self.objects.max_chunk_rows = None;
        self.objects.change(Wish::Run);
        self.ports.with(|world, _| world.members.iter_mut().for_each(|member| member.up = true));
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
        let (ending, table) = match record.as_ref().map(|record| &record.ending) {
            Some(Some(Ending::Switched { late_rows: None, .. })) => ("switched", NEW),
            Some(Some(Ending::Switched { .. })) if self.changed_late => ("failed audit", NEW),
            None | Some(Some(Ending::Cancelled)) if self.objects.wish == Wish::Cancel => ("cancelled", OLD),
            other => return Err(format!("it has ended as {other:?}")),
        };
        self.ports.with(|world, servers| {
            for at in 0..REPLICAS {
                while servers.table(table).replicas[at].work() {}
                let mut found = servers.tables[&world.members[at].tables[TARGET]].replicas[at].ids(None);
                let mut wanted = Vec::from_iter(&servers.acknowledged - &self.deleted);
                for ids in [&mut found, &mut wanted].into_iter().filter(|_| ending == "failed audit") {
                    ids.retain(|id| !self.deleted.contains(&(id % CORRECTED)));
                }
                if world.members[at].tables[TARGET] != table || found != wanted {
                    return Err(format!("{ending}, and replica {at} has {found:?} instead of {wanted:?}"));
                }
                if ending == "failed audit"
                    && servers.table(OLD).replicas[at].settings.remove(&Mark::Numbering).is_none()
                {
                    return Err("the old table can expire after a failed audit".to_owned());
                }
                if let Some((number, its)) =
                    servers.tables.iter().find(|(_, it)| it.replicas[at].settings != self.own)
                {
                    return Err(format!(
                        "{ending}, and table {number} is left with {:?}",
                        its.replicas[at].settings
                    ));
                }
            }
            servers.reached.extend(record.is_some_and(|it| it.pauses_ms.len() > 1).then_some("backed out"));
            servers.reached.insert(ending);
            Ok(servers.reached.clone())
        })
    }
}

/// What the run has met, or the first violation.
fn run(seed: u64) -> Result<BTreeSet<&'static str>, String> {
    let mut run = Run::new(seed);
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

/// Plays so many seeds, and fails unless all hold.
pub fn play(seeds: u64) {
    let (mut reached, mut failed) = (BTreeSet::new(), Vec::new());
    for (seed, ran) in on_every_core(seeds, |seed| (seed, run(seed))) {
        ran.map_or_else(|why| failed.push(format!("seed {seed}: {why}")), |met| reached.extend(met));
    }
    assert!(
        failed.is_empty(),
        "{} of {seeds} seeds:\n{}",
        failed.len(),
        failed[..failed.len().min(12)].join("\n")
    );
    if seeds >= SEEDS_THAT_REACH_ALL {
        assert_eq!(reached, REACHABLE.into(), "what {seeds} seeds have met");
    }
}

/// Kills the operator once in a run without other faults, at each of its steps that `every` divides.
pub fn crash_at_each_step(every: usize) {
    let mut whole = Run::new(0);
    let steps = (0..STEPS).find(|_| whole.step().unwrap()).unwrap();
    on_every_core(steps.div_ceil(every) as u64, |point| {
        let (mut run, step) = (Run::new(0), point as usize * every);
        (0..step).for_each(|_| _ = run.step().unwrap());
        run.operators[0] = Operator::default();
        let reached = run.calm().unwrap_or_else(|why| panic!("killed at step {step}: {why}"));
        assert!(reached.contains("switched"), "killed at step {step}: {reached:?}");
    });
}

/// With a TTL: once the record is in this stage, drops the last part but one and merges its neighbours. Gives what the runs have met.
pub fn hide_a_dropped_part(stage: Stage) -> BTreeSet<&'static str> {
    let play = |seed: u64| {
        let mut run = Run::new(seed);
        run.ports.expiring = true;
        run.objects = Objects::new(20_000, None);
        (0..STEPS).find(|_| run.step().unwrap() || run.is_in(&[stage])).unwrap();
        run.deleted = BTreeSet::from_iter(run.ports.with(|_, servers| {
            let table = servers.table(OLD);
            let own = table.committed.parts.iter().filter(|part| part.partition == 0);
            let ids: BTreeMap<_, _> = own.map(|part| (part.blocks, part.rows[0].0)).collect();
            let dropped = table.drop_part(*ids.values().skip(1).nth_back(1)?);
            table.merge(0, 0);
            (0..REPLICAS).for_each(|at| while table.replicas[at].work() {});
            Some(dropped)
        })?);
        run.changed_late = stage == Stage::Sealed;
        Some(run.calm().unwrap_or_else(|why| panic!("seed {seed}: {why}")))
    };
    (0..16).filter_map(play).flatten().collect()
}

/// As the pause begins, replaces a part by one with as many rows, and merges its partition. Gives what the runs have met.
pub fn replace_a_part() -> BTreeSet<&'static str> {
    let play = |seed: u64| {
        let mut run = Run::new(seed);
        run.objects = Objects::new(20_000, None);
        (0..STEPS).find(|_| run.step().unwrap() || run.is_in(&[Stage::Paused])).unwrap();
        run.deleted = BTreeSet::from_iter(run.ports.with(|_, servers| {
            let table = servers.table(OLD);
            let own = table.committed.parts.iter().filter(|part| part.partition == 0 && part.blocks.0 > 0);
            let dropped = table.drop_part(own.min_by_key(|part| part.blocks)?.rows[0].0);
            let attached = Vec::from_iter(dropped.iter().map(|id| id + CORRECTED));
            let block = table.allocate(0);
            table.commit(0, (0, block), &attached, true);
            (0..block).for_each(|_| table.merge(0, 0));
            (0..REPLICAS).for_each(|at| while table.replicas[at].work() {});
            servers.acknowledged.extend(attached);
            Some(dropped)
        })?);
        Some(run.calm().unwrap_or_else(|why| panic!("seed {seed}: {why}")))
    };
    (0..16).filter_map(play).flatten().collect()
}

/// Alters the old table in this stage of the pause that ends in the switch. Gives what the run has met.
pub fn alter_the_target(stage: Stage, alter: fn(&mut Table)) -> BTreeSet<&'static str> {
    let mut run = Run::new(0);
    run.objects.max_pause_ms = 20_000;
    (0..STEPS).find(|_| run.step().unwrap() || run.is_in(&[stage])).unwrap();
    run.ports.with(|_, servers| alter(servers.table(OLD)));
    run.changed_late = true;
    (0..STEPS).find(|_| run.step().unwrap() || run.is_in(&[Stage::Lifting])).unwrap();
    run.calm().unwrap()
}
