//! Lets one import at a time work on a database.
//!
//! A run shows that it is alive by a query that only sleeps. The server ends that query when the command dies, so nothing has to be
//! released. The ids of a run's queries begin with the database's prefix, and then with the time at which the run began.

use super::Result;
use super::end::{End, Named, POLL};
use crate::loader::Error::Refused;
use publication_protocol::sql::quoting::literal;
use publication_protocol::types::canonical::Canonical;
use std::convert::Infallible;
use std::time::{Duration, Instant, SystemTime};

/// If the command's machine vanishes, the query ends by itself after 20 s.
const SLEEP: &str =
    "SELECT sleepEachRow(0.1) FROM numbers(200) SETTINGS max_block_size = 1, use_query_cache = 0 FORMAT Null";
const ALIVE: &str = "alive";
pub(super) const COPY: &str = "copy";
/// A run that was killed just now needs a moment to vanish. Of two that start together, the older one waits longer.
const PATIENCE: Duration = Duration::from_secs(3);

pub(super) struct Turn {
    prefix: String,
    own: String,
}

impl Turn {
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
    pub(super) async fn hold(&self, new: &End) -> Infallible {
        let session = new.session().clone();
        loop {
            let id = self.query_id(ALIVE);
            let settings = [
                ("query_id", &*id),
                ("readonly", "2"),
                ("cancel_http_readonly_queries_on_client_close", "1"),
            ];
            if session.download(SLEEP, &settings, |_| Ok(())).await.is_err() {
                tokio::time::sleep(POLL).await;
            }
        }
    }

    /// Refuses if another run is alive. Then it ends the INSERTs that killed runs have left, and waits for them.
    pub(super) async fn take(&self, new: &End, tell: &dyn Fn(&str)) -> Result<()> {
        let (begun, mut clear_looks, mut has_told) = (Instant::now(), 0, false);
        // A living run has no query for a moment whenever it sends the next one, so one look is not enough.
        while clear_looks < 2 {
            tokio::time::sleep(POLL / 2).await;
            let others = self.others(new).await?;
            clear_looks = if others.is_empty() { clear_looks + 1 } else { 0 };
            match others.iter().filter(|it| it.ends_with(ALIVE)).min() {
                Some(other) if begun.elapsed() > PATIENCE * if *other < self.own { 1 } else { 3 } => {
                    return Err(Refused(format!(
                        "another import into {} is running, with the query id {other}. Wait for it, or end it",
                        new.database
                    )));
                }
                None if !others.is_empty() => {
                    if !std::mem::replace(&mut has_told, true) {
                        tell(&format!(
                            "Ending the INSERT of an earlier run, with the query id {}.",
                            others[0]
                        ));
                    }
                    kill(new, &self.of_others()).await;
                }
                _ => {}
            }
        }
        Ok(())
    }

    /// Gives the ids of the queries of other runs, on all servers.
    pub(super) async fn others(&self, new: &End) -> Result<Vec<String>> {
        let select = format!("SELECT query_id AS name FROM system.processes WHERE {}", self.of_others());
        Ok(new.all.ask::<Named>(&select).await?.into_values().flatten().map(|it| it.name).collect())
    }

    /// Gives the condition for this run's INSERTs in `system.processes`.
    pub(super) fn of_own_copies(&self) -> String {
        format!("startsWith(query_id, {}) AND endsWith(query_id, '{COPY}')", literal(&self.own))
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
pub(super) async fn kill(new: &End, condition: &str) {
    let _ = new.session().execute(&format!("KILL QUERY WHERE {condition} SYNC"), &[]).await;
}
