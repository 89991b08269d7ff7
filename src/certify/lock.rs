//! Lets one run at a time use a database's reserved names, from whichever namespace or machine.
//!
//! An author may not create a Lease. So a run inserts a row into a table every few seconds, and one that has been silent for long
//! counts as dead. Each row's age is computed on the server that has it, so clocks need not agree.

use super::objects::Objects;
use super::rules::verdict::{Step, Verdict};
use super::servers::Servers;
use crate::api::CERTIFY_PREFIX;
use publication_protocol::sql::quoting::literal;
use serde::Deserialize;
use std::collections::BTreeSet;
use std::time::{Duration, SystemTime};
use tokio::time::{sleep, timeout};

const BEAT: Duration = Duration::from_secs(2);
/// A run that could not insert for this long gives up, before another may take it for dead.
const GIVES_UP: Duration = Duration::from_secs(25);
const DEAD_SECONDS: i64 = 30;

pub(crate) fn table() -> String {
    format!("{CERTIFY_PREFIX}lock")
}

/// A row of another run: its namespace, and its age in seconds.
#[derive(Deserialize)]
struct Beat(String, i64);

impl Beat {
    fn is_recent(&self) -> bool {
        self.1 <= DEAD_SECONDS
    }
}

pub(super) struct Lock<'a> {
    servers: &'a Servers,
    run: u64,
    namespace: &'a str,
    /// These may have objects of this run, or of a dead one.
    pub namespaces: BTreeSet<String>,
}

impl<'a> Lock<'a> {
    /// If another run has inserted lately, this calls `wait` until that one has inserted again, or counts as dead.
    pub(super) async fn take(
        servers: &'a Servers,
        objects: &'a Objects,
        mut wait: impl AsyncFnMut() -> Step,
    ) -> Step<Self> {
        let namespace = objects.namespace.as_str();
        objects.check_visible(namespace).await?;
        servers.check_may_drop("TABLE").await?;
        let columns =
            "(certify_run UInt64, namespace String, at DateTime) ENGINE = MergeTree ORDER BY tuple()";
        servers.create("TABLE IF NOT EXISTS", &table(), columns).await?;
        let mut lock = Self { servers, run: rand::random(), namespace, namespaces: BTreeSet::new() };
        let mut others = lock.others().await?;
        let known = others.len();
        while others.iter().any(Beat::is_recent) && others.len() == known {
            wait().await?;
            others = lock.others().await?;
        }
        if !others.iter().any(Beat::is_recent) {
            for earlier in BTreeSet::from_iter(others.iter().map(|it| &it.0)) {
                objects.check_visible(earlier).await.map_err(|why| {
                    Verdict::unknown(format!(
                        "an earlier run may have left objects in the namespace {earlier}, and {}. Run certify with -n {earlier}. \
                         If that namespace is gone, drop the table {} on every server",
                        why.details().join("; "),
                        table()
                    ))
                })?;
            }
            // Of two runs that start together, at least one sees the row of the other.
            lock.beat().await?;
            others = lock.others().await?;
        }
        if let Some(Beat(namespace, _)) = others.iter().find(|it| it.is_recent()) {
            return Err(Verdict::unknown(format!(
                "another certify is running in the database {}, from the namespace {namespace}. Try again when it has ended",
                servers.database
            )));
        }
        lock.namespaces = others.into_iter().map(|it| it.0).chain([namespace.to_owned()]).collect();
        Ok(lock)
    }

    /// Returns only when the lock is lost. The wall clock also counts the time that a laptop has slept.
    pub(super) async fn keep(&self) -> Verdict {
        let mut last = SystemTime::now();
        loop {
            sleep(BEAT).await;
            let now = SystemTime::now();
            let Some(left) = GIVES_UP.checked_sub(now.duration_since(last).unwrap_or_default()) else {
                return Verdict::unknown(format!(
                    "could not write to {} for {} s, so another run may have started. The next run removes what this one has left",
                    table(),
                    GIVES_UP.as_secs()
                ));
            };
            if let Ok(Ok(())) = timeout(left, self.beat()).await {
                last = now;
            }
        }
    }

    pub(super) async fn release(self) -> Step {
        Ok(self.servers.remove("TABLE", &table()).await?)
    }

    async fn beat(&self) -> Step {
        let (table, run, namespace) = (self.servers.table(&table()), self.run, literal(self.namespace));
        Ok(self.servers.execute(&format!("INSERT INTO {table} SELECT {run}, {namespace}, now()")).await?)
    }

    async fn others(&self) -> Step<Vec<Beat>> {
        let source = format!("{} WHERE certify_run != {}", self.servers.table(&table()), self.run);
        let each = self.servers.ask("(namespace, now() - at)", &source).await;
        let each = each.map_err(|error| error.within(&format!("{} stays until the next run", table())))?;
        Ok(each.into_iter().flat_map(|(_, beats)| beats).collect())
    }
}
