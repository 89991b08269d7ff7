//! The truth: the rows on the members, and the entries in Keeper. Every row names the work that loaded it, and the members
//! must show what some serial order of the successful works would leave.

use crate::work::{Content, Effect, Work};
use crate::{DATABASE, TARGETS, target};
use publication_e2e::ddl::DdlEntry;
use publication_e2e::poll::{Seen, eventually};
use publication_e2e::{Environment, Error, Result};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

const READ_WITHIN: Duration = Duration::from_secs(60);

/// What one serial order leaves.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
struct World {
    live: [Content; TARGETS],
    /// What each work replaced, by its number.
    replaced: BTreeMap<usize, Content>,
}

impl World {
    /// None if the work cannot have run here.
    fn after(&self, work: &Work) -> Option<Self> {
        let mut next = self.clone();
        for at in &work.targets {
            let before = next.live[*at];
            match work.effect {
                Effect::Whole => next.live[*at] = [work.number; 2],
                Effect::Partition(partition) => next.live[*at][partition] = work.number,
                Effect::Rollback(of) => next.live[*at] = next.replaced.remove(&of)?,
            }
            next.replaced.extend(work.can_be_rolled_back().then_some((work.number, before)));
        }
        Some(next)
    }
}

/// Every world that explains what the members have shown so far.
#[derive(Debug)]
pub struct Ledger(BTreeSet<World>);

impl Ledger {
    pub fn new() -> Self {
        Self([World::default()].into())
    }

    /// `works` are those of one round, which have all ended.
    pub async fn judge(&mut self, env: &Environment, works: &[Work]) -> Result<()> {
        // Keeper may have started a moment ago.
        let read = || async { env.ddl_entries().await.map(Seen::Done) };
        statements(&eventually(READ_WITHIN, "Keeper answers", read).await?)?;
        let mut live = [Content::default(); TARGETS];
        for (at, content) in live.iter_mut().enumerate() {
            *content = served(env, &target(at)).await?;
        }
        let before = std::mem::take(&mut self.0);
        self.0 = orders(&before, works).filter(|world| world.live == live).collect();
        if self.0.is_empty() {
            let found = format!("{live:?} after {before:?} and {works:#?}");
            return Err(Error::other("no serial order of what succeeded gives these rows", found));
        }
        Ok(())
    }
}

/// What every order leaves that has all successful works, no failed one, and any of those whose object was deleted.
fn orders(before: &BTreeSet<World>, works: &[Work]) -> impl Iterator<Item = World> {
    let mut open: Vec<(BTreeSet<usize>, World)> =
        before.iter().map(|it| (BTreeSet::new(), it.clone())).collect();
    let mut reached = BTreeSet::new();
    while let Some((done, world)) = open.pop() {
        if reached.insert((done.clone(), world.clone())) {
            let left =
                works.iter().filter(|work| work.succeeded != Some(false) && !done.contains(&work.number));
            open.extend(left.filter_map(|work| Some((&done | &[work.number].into(), world.after(work)?))));
        }
    }
    let is_whole = move |done: &BTreeSet<usize>| {
        works.iter().all(|work| work.succeeded != Some(true) || done.contains(&work.number))
    };
    reached.into_iter().filter(move |(done, _)| is_whole(done)).map(|(_, world)| world)
}

/// The work of each partition. Every member must have exactly the rows that those works loaded.
async fn served(env: &Environment, table: &str) -> Result<Content> {
    let table = format!("{DATABASE}.{table}");
    env.cluster.sql_everywhere(&format!("SYSTEM SYNC REPLICA {table} LIGHTWEIGHT")).await?;
    let mut content = Content::default();
    for (partition, work) in content.iter_mut().enumerate() {
        let rows = format!("SELECT * FROM {table} WHERE part = {partition} ORDER BY id");
        let any = env.cluster.sql(0, &format!("SELECT any(work) FROM ({rows})")).await?;
        *work = any.trim().parse().unwrap();
        let loaded = env.cluster.sql(0, &Work::rows(*work, partition)).await?;
        for member in &env.cluster.members {
            let found = member.sql(&rows).await?;
            if found != loaded {
                return Err(Error::other(format!("{table} on member {}", member.index), found));
            }
        }
    }
    Ok(content)
}

/// Zero blind EXCHANGE: one entry for a candidate at most. Nothing but retired names is ever dropped.
fn statements(entries: &[DdlEntry]) -> Result<()> {
    let mut exchanged = BTreeSet::new();
    for entry in entries {
        match entry.kind() {
            "EXCHANGE" if !exchanged.insert(&entry.query) => {
                return Err(Error::other("zero blind EXCHANGE", &entry.query));
            }
            "DROP" if !entry.query.contains("__retired_") => {
                return Err(Error::other("a DROP of a name that is not retired", &entry.query));
            }
            _ => {}
        }
    }
    Ok(())
}
