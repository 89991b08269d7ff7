//! What a seed decides. It does not decide when the servers merge, or how the writer's inserts fall between the other statements.

use super::chore::{Chore, ON_THE_CANDIDATE, ON_THE_SOURCE, Verb};
use super::sabotage::{Harm, Sabotage};
use super::tables::{Engine, MONTHS, Tables, Variant};
use Moment::*;
use publication_e2e::cluster::Lane;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Build {
    Shipped,
    /// Only the comparison of the two tables notices a change.
    Test,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Moment {
    BeforeTheStart,
    /// The operator has chosen a chunk, and its INSERT has not reached the server.
    BeforeAChunk,
    /// The INSERT has ended, and the operator has not looked at its result.
    AfterAChunk,
    Suspended,
    CaughtUp,
    BeforeThePause,
}

#[derive(Debug)]
pub struct Step {
    pub moment: Moment,
    pub chore: Chore,
    /// The operator goes on for a while before the part is attached again, or the policy is dropped.
    pub lingers: bool,
    /// The next insert is merged with all older rows.
    pub then_merges: bool,
}

pub struct Scenario {
    pub seed: u64,
    pub build: Build,
    pub tables: Tables,
    pub steps: Vec<Step>,
    pub sabotage: Option<Sabotage>,
    pub busy_months: u64,
    pub has_query_log: bool,
    /// The `where` of the spec.
    pub filter: Option<String>,
    chunk_rows: u64,
}

impl Scenario {
    pub fn generate(seed: u64, variant: Variant, build: Build, lane: Lane) -> Self {
        let random = &mut StdRng::seed_from_u64(seed * 3 + variant as u64);
        let tables = Tables::generate(seed, variant, random);
        let sabotage =
            sabotage(seed, &tables, random).filter(|_| build == Build::Test && tables.has_compared_source());
        let count = random.random_range(2..=4);
        let moments = [BeforeTheStart, BeforeAChunk, AfterAChunk, Suspended, CaughtUp, BeforeThePause];
        let mut moments = Vec::from_iter(moments.sample(random, count).copied());
        // Most chores have the rows copied again, which would repair an earlier sabotage by chance.
        moments.retain(|moment| sabotage.is_none_or(|it| *moment <= it.from));
        moments.sort();
        Self {
            steps: moments.into_iter().map(|moment| step(moment, &tables, lane, random)).collect(),
            busy_months: random.random_range(1..=MONTHS),
            chunk_rows: random.random_range(50..90),
            // A filter could exclude the rows that a sabotage harms.
            filter: condition(seed, &tables, random).filter(|_| sabotage.is_none()),
            has_query_log: seed % 5 != 3,
            seed,
            build,
            tables,
            sabotage,
        }
    }

    pub fn step_at(&self, moment: Moment) -> Option<&Step> {
        self.steps.iter().find(|step| step.moment == moment)
    }

    pub fn spec(&self, target: &str) -> Value {
        let Tables { variant, old, new, .. } = &self.tables;
        let needs_chunks = self.step_at(BeforeAChunk).or(self.step_at(AfterAChunk)).is_some();
        let mut spec = if needs_chunks { json!({"maxChunkRows": self.chunk_rows}) } else { json!({}) };
        let mut accept = Vec::from_iter((!self.has_query_log).then_some("LostInserts"));
        match variant {
            Variant::Rebuild => accept
                .extend((old.engine == Engine::Plain && new.engine.replaces()).then_some("Deduplication")),
            Variant::Backfill => {
                spec["backfill"] = json!({});
                // The target keeps what its source loses. Without this, the check of history would also find a sabotage.
                accept.extend(["LostHistory", "RecomputedValues"]);
            }
            Variant::Rebalance => {
                spec["rebalance"] = json!({"distributed": format!("{target}_all")});
                accept.extend(["MixedReads", "RepeatedInserts", "Deduplication"]);
            }
            Variant::Replicate => {
                spec["replicate"] = json!({});
                accept.extend((old.engine.sums() || old.engine.replaces()).then_some("RepeatedRows"));
                accept.extend(old.engine.sums().then_some("Deduplication"));
            }
        }
        if let Some(filter) = &self.filter {
            spec["where"] = json!(filter);
            accept.extend((*variant == Variant::Rebuild).then_some("LostHistory"));
        }
        spec["accept"] = json!(accept);
        spec
    }
}

fn step(moment: Moment, tables: &Tables, lane: Lane, random: &mut StdRng) -> Step {
    let chore = loop {
        let on_candidate = moment != BeforeTheStart && random.random_bool(0.2);
        let verb = *if on_candidate { ON_THE_CANDIDATE } else { ON_THE_SOURCE }.choose(random).unwrap();
        let chore = Chore { verb, on_candidate, pick: random.random_range(0..1000) };
        if chore.is_possible(tables, lane) {
            break chore;
        }
    };
    // An ATTACH during the pause could follow the last comparison, and would then rightly fail the audit.
    let may_linger =
        matches!(chore.verb, Verb::ReattachPart | Verb::ReattachPartition) && moment != BeforeThePause;
    let lingers = chore.verb == Verb::RowPolicy || may_linger && random.random_bool(0.4);
    Step { moment, chore, lingers, then_merges: random.random_bool(0.5) }
}

/// Two of five seeds have a filter. It matches a new id of each insert, so that it is not refused after a TRUNCATE.
fn condition(seed: u64, tables: &Tables, random: &mut StdRng) -> Option<String> {
    if matches!(tables.variant, Variant::Rebalance | Variant::Replicate) || !matches!(seed % 5, 1 | 2) {
        return None;
    }
    let pick: u64 = random.random_range(0..4);
    let mut conditions = vec![format!("id % 4 != {pick}"), format!("id < {pick} OR id >= 60")];
    if tables.old.engine == Engine::Plain {
        // The first is NULL for some rows, and an UPDATE moves rows out of the second.
        conditions.push(format!("note != '2' AND account != {pick}"));
        conditions.push(format!("amount < 1000 AND account != {pick}"));
    }
    if seed % 10 > 5 {
        // The primary key and the skip index could judge these.
        conditions = vec![format!("NOT match(toString(id), '^{pick}[0-5]$') AND id NOT IN (7, 8)")];
        if tables.old.engine == Engine::Plain {
            conditions.push(format!("NOT (id BETWEEN {pick} AND 59 AND account IN (1, 2, 5))"));
        }
    }
    conditions.choose(random).cloned()
}

fn sabotage(seed: u64, tables: &Tables, random: &mut StdRng) -> Option<Sabotage> {
    let harms = match tables.new.engine {
        // These engines remove a doubled row themselves.
        engine if engine.replaces() || engine == Engine::Collapsing => &[Harm::Skip, Harm::Alter][..],
        _ => &[Harm::Skip, Harm::Double, Harm::Alter],
    };
    let harm = *harms.choose(random).unwrap();
    if seed % 7 == 4 {
        return Some(Sabotage { harm, from: BeforeTheStart, chunks: None });
    }
    let from = *[BeforeTheStart, BeforeTheStart, CaughtUp, BeforeThePause].choose(random).unwrap();
    let chunks = Some(if from == BeforeThePause { 1 } else { random.random_range(1..=2) });
    seed.is_multiple_of(3).then_some(Sabotage { harm, from, chunks })
}

impl std::fmt::Display for Scenario {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self { tables: Tables { shape, old, new, .. }, sabotage, busy_months, has_query_log, .. } = self;
        writeln!(f, "\nshape: {shape:?}\nold: {old:?}\nnew: {new:?}")?;
        writeln!(f, "busy months: {busy_months}; query log: {has_query_log}; sabotage: {sabotage:?}")?;
        writeln!(f, "where: {:?}", self.filter)?;
        self.steps.iter().try_for_each(|step| writeln!(f, "  {step:?}"))
    }
}
