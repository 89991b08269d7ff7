//! Lets one import at a time work on a database.
//!
//! A run shows that it is alive by short queries that only sleep. They stop coming when the command dies, so nothing has to be
//! released. The ids of a run's queries begin with the database's prefix, and then with the time at which the run began.

use super::Result;
use super::endpoint::{Endpoint, Named, POLL_MS};
use crate::author::Error::Refused;
use crate::wait::Wait;
use futures::stream::{StreamExt, poll_fn};
use publication_protocol::sql::quoting::literal;
use publication_protocol::types::canonical::Canonical;
use std::collections::BTreeSet;
use std::convert::Infallible;
use std::rc::Rc;
use std::time::{Duration, SystemTime};
use tokio::time::MissedTickBehavior;

/// It lasts for two beats, so a living run always has one.
const SLEEP: &str =
    "SELECT sleepEachRow(0.1) FROM numbers(40) SETTINGS max_block_size = 1, use_query_cache = 0 FORMAT Null";
const BEAT: Duration = Duration::from_secs(2);
const ALIVE: &str = "alive";
pub(super) const COPY: &str = "copy";
/// Of two runs that start together, the older one waits this many beats for the other to give way.
const BEATS_OF_PATIENCE: usize = 4;

pub(super) struct ImportLock {
    prefix: String,
    own: String,
}

impl ImportLock {
    pub(super) fn new(database: &str) -> Self {
        let prefix = format!("import-{:.16}-", Canonical::new("import").text(database).digest().to_string());
        let begun = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_micros();
        Self { own: format!("{prefix}{begun:014x}{:04x}-", rand::random::<u16>()), prefix }
    }

    /// Gives an id for one of this run's queries.
    pub(super) fn query_id(&self, kind: &str) -> String {
        format!("{}{:08x}-{kind}", self.own, rand::random::<u32>())
    }

    /// Runs until it is dropped.
    pub(super) async fn hold(&self, new: &Endpoint) -> Infallible {
        let (session, mut beats) = (new.session().clone(), tokio::time::interval(BEAT));
        beats.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let sleep = async |_| {
            let id = self.query_id(ALIVE);
            let settings = [
                ("query_id", &*id),
                ("readonly", "2"),
                ("cancel_http_readonly_queries_on_client_close", "1"),
            ];
            // A server that is away fails the import's own queries too.
            let _ = session.download(SLEEP, &settings, |_| Ok(())).await;
        };
        poll_fn(|context| beats.poll_tick(context).map(Some)).for_each_concurrent(4, sleep).await;
        std::future::pending().await
    }

    /// Refuses if another run is alive. Then it ends the INSERTs that killed runs have left, and waits for them.
    pub(super) async fn take(&self, shards: &[Rc<Endpoint>], tell: &dyn Fn(&str)) -> Result<()> {
        let new = &shards[0];
        let (first, mut beats, mut has_told) = (self.others(new).await?, BTreeSet::new(), false);
        let (mut others, mut wait) = (first.clone(), Wait::every_ms(POLL_MS));
        while !others.is_empty() {
            // The last queries of a killed run can outlive it behind a proxy, so only a new one shows life.
            beats.extend(others.iter().filter(|it| it.ends_with(ALIVE) && !first.contains(it)).cloned());
            if let Some(other) = beats.first().filter(|it| **it < self.own || beats.len() > BEATS_OF_PATIENCE)
            {
                return Err(Refused(format!(
                    "another import into {} is running, with the query id {other}. Wait for it, or end it",
                    new.database
                )));
            }
            if others.iter().all(|it| it.ends_with(COPY)) {
                if !std::mem::replace(&mut has_told, true) {
                    tell(&format!("Ending the INSERT of an earlier run, with the query id {}.", others[0]));
                }
                for server in shards {
                    kill(server, &format!("{} AND endsWith(query_id, '{COPY}')", self.of_others())).await;
                }
            }
            wait.pause().await;
            others = self.others(new).await?;
        }
        Ok(())
    }

    /// Gives the ids of the queries of other runs, on all servers.
    pub(super) async fn others(&self, new: &Endpoint) -> Result<Vec<String>> {
        let select = format!("SELECT query_id AS name FROM system.processes WHERE {}", self.of_others());
        Ok(new.all.ask::<Named>(&select).await?.into_values().flatten().map(|it| it.name).collect())
    }

    /// Gives the condition for this run's queries in `system.processes`.
    pub(super) fn of_own(&self) -> String {
        format!("startsWith(query_id, {})", literal(&self.own))
    }

    fn of_others(&self) -> String {
        format!(
            "startsWith(query_id, {}) AND NOT startsWith(query_id, {})",
            literal(&self.prefix),
            literal(&self.own)
        )
    }
}

/// A query on another replica, or of another user, is not reached. It ends when it has copied its partition.
pub(super) async fn kill(new: &Endpoint, condition: &str) {
    let _ = new.session().execute(&format!("KILL QUERY WHERE {condition} SYNC"), &[]).await;
}
