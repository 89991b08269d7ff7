//! Steady inserts and reads on every replica, which judge a transition from outside.

use crate::looks::TARGET;
use crate::stage::{SOON, Stage, expect};
use publication_e2e::cluster::Client;
use publication_e2e::poll::{Seen, eventually};
use publication_e2e::{Error, Result};
use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::task::JoinSet;

/// The rows that the table has before the load begins.
pub const ROWS: u64 = 50_000;
/// The pause after each insert, in which replication keeps up even on a busy machine.
const PACE: Duration = Duration::from_millis(40);

#[derive(Default)]
struct Observed {
    acknowledged: BTreeSet<u64>,
    /// Each count of the first rows that a replica has answered with.
    counts: BTreeSet<String>,
}

pub struct Load {
    seen: Arc<Mutex<Observed>>,
    tasks: JoinSet<()>,
    /// The table that the clients use.
    used: String,
}

impl Load {
    pub fn start(s: &Stage) -> Self {
        Self::through(s, TARGET)
    }

    /// The clients use this table: the target, or a Distributed table over it.
    pub fn through(s: &Stage, table: &str) -> Self {
        let used = format!("{}.{table}", s.database);
        let (seen, mut tasks) = (Arc::<Mutex<Observed>>::default(), JoinSet::new());
        let clients = s.env.cluster.members.iter().map(publication_e2e::cluster::Member::client).collect();
        tasks.spawn(work(clients, used.clone(), Arc::clone(&seen)));
        Self { seen, tasks, used }
    }

    /// Returns when another insert has been acknowledged.
    pub async fn goes_on(&self) -> Result<()> {
        let count = || self.seen.lock().unwrap().acknowledged.len();
        let before = count();
        eventually(SOON, "another insert", || async { Ok(Seen::when(count() > before, "none")) }).await
    }

    /// No read saw a part of the first rows, and these replicas have every acknowledged row.
    pub async fn judge(mut self, s: &Stage, holders: &[usize]) -> Result<()> {
        self.goes_on().await?;
        self.tasks.shutdown().await;
        let Observed { acknowledged, counts } = std::mem::take(&mut *self.seen.lock().unwrap());
        expect("counts that readers saw", &counts, &[ROWS.to_string()].into())?;
        let table = format!("{}.{TARGET}", s.database);
        if self.used != table {
            s.env.cluster.sql_everywhere(&format!("SYSTEM FLUSH DISTRIBUTED {}", self.used)).await?;
        }
        for holder in holders {
            s.env.cluster.sql(*holder, &format!("SYSTEM SYNC REPLICA {table} LIGHTWEIGHT")).await?;
            let ids =
                s.env.cluster.sql(*holder, &format!("SELECT id FROM {table} WHERE id >= {ROWS}")).await?;
            let kept: BTreeSet<u64> = ids.lines().map(|id| id.parse().unwrap()).collect();
            if let Some(id) = acknowledged.difference(&kept).next() {
                return Err(Error::other(
                    format!("member {holder}"),
                    format!("the acknowledged row {id} is missing"),
                ));
            }
        }
        Ok(())
    }
}

/// Visits the replicas in turn. One without the table answers with an error, as does one that is down.
async fn work(clients: Vec<Client>, table: String, seen: Arc<Mutex<Observed>>) {
    for (id, client) in (ROWS..).zip(clients.iter().cycle()) {
        tokio::time::sleep(PACE).await;
        if let Ok(count) = client.sql(&format!("SELECT count() FROM {table} WHERE id < {ROWS}")).await {
            seen.lock().unwrap().counts.insert(count.trim().to_owned());
        }
        let insert = format!("INSERT INTO {table} VALUES ({id}, 'steady')");
        if client.sql_with(&insert, &[("prefer_localhost_replica", "0")]).await.is_ok() {
            seen.lock().unwrap().acknowledged.insert(id);
        }
    }
}
