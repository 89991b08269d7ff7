//! Waits for replicas to fetch their rows, for as long as they get on with it.

use super::Result;
use super::endpoint::{Endpoint, POLL_MS};
use crate::author::Cluster;
use crate::author::Error::{Refused, Unavailable};
use crate::loader::Backlog;
use crate::wait::Wait;
use serde::Deserialize;
use std::collections::BTreeMap;
use std::time::Duration;

/// A replica is read-only for a moment after a start, and after a CREATE.
const READ_ONLY_WAIT: Duration = Duration::from_secs(20);
/// A shorter wait is normal, and is neither told nor given up.
const USUAL_WAIT: Duration = Duration::from_secs(2);

/// How long a wait may last, and who hears of it.
#[derive(Clone, Copy)]
pub(crate) struct Patience<'a> {
    pub limit: Duration,
    pub tell: &'a dyn Fn(&str),
}

impl Patience<'_> {
    pub(super) fn at_most(self, limit: Duration) -> Self {
        Self { limit: self.limit.min(limit), ..self }
    }
}

/// The entries of a replication queue that were there when the wait began.
#[derive(Default, Deserialize)]
struct Queue {
    entries: u64,
    /// These are being fetched, and have not failed before.
    running: u64,
    cause: String,
}

impl Endpoint {
    /// Waits until these servers have fetched all that the tables have now. Says which has not, if none has made progress within the limit.
    pub(super) async fn fetched(
        &self,
        servers: &Cluster,
        tables: impl IntoIterator<Item = &String>,
        patience: Patience<'_>,
    ) -> Result<Option<String>> {
        let among = self.among(tables);
        let select = Backlog::select_where(&among);
        let read = async || -> Result<_> {
            let all = servers.ask::<Backlog>(&select).await?.into_values().flatten();
            Ok(BTreeMap::from_iter(all.map(|it| ((it.server.clone(), it.table.clone()), it))))
        };
        let (mut wait, first) = (Wait::every_ms(POLL_MS).slowing_to(Duration::from_secs(1)), read().await?);
        let (mut before, mut fewest, mut progress) = (first.clone(), None, Duration::ZERO);
        loop {
            let now = read().await?;
            if let Some(Backlog { table, host, .. }) =
                now.values().find(|it| it.read_only != 0 && wait.elapsed() > READ_ONLY_WAIT)
            {
                return Err(Unavailable(format!(
                    "{}.{table} is read-only on {host}. Check its Keeper session",
                    self.database
                )));
            }
            let behind = before.iter().chain(&now).find(|(key, it)| {
                it.read_only != 0 || first.get(key).is_none_or(|first| it.lacks_rows_of(first))
            });
            let Some((_, Backlog { host, table, read_only, .. })) = behind else { return Ok(None) };
            if wait.elapsed() > USUAL_WAIT && *read_only == 0 {
                let Queue { entries, running, cause } = queue(servers, &among, wait.elapsed()).await?;
                match fewest {
                    None => (patience.tell)(&format!("Waiting for {host} to fetch the rows of {table}.")),
                    Some(fewest) if entries < fewest || running > 0 => progress = wait.elapsed(),
                    Some(_) => {}
                }
                fewest = Some(entries.min(fewest.unwrap_or(entries)));
                if wait.elapsed() > progress + patience.limit {
                    let cause =
                        if cause.is_empty() { "system.replication_queue there says why" } else { &cause };
                    return Ok(Some(format!(
                        "{host} has not fetched all rows of {table}, and has made no progress for {} s: {cause}",
                        wait.elapsed().saturating_sub(progress).as_secs()
                    )));
                }
            }
            wait.pause().await;
            before = now;
        }
    }
}

/// It is empty if the login may not read `system.replication_queue`.
async fn queue(servers: &Cluster, among: &str, age: Duration) -> Result<Queue> {
    let select = format!(
        "SELECT count() AS entries, countIf(is_currently_executing AND last_exception = '') AS running, \
         toValidUTF8(substring(splitByString(' (version ', if(max(last_exception) = '', max(postpone_reason), max(last_exception)))[1], 1, 400)) AS cause \
         FROM system.replication_queue WHERE {among} AND type NOT IN ('MERGE_PARTS', 'MUTATE_PART') AND create_time <= now() - {}",
        age.as_secs().saturating_sub(1)
    );
    let each = match servers.ask::<Queue>(&select).await {
        Err(Refused(_)) => BTreeMap::new(),
        each => each?,
    };
    Ok(each.into_values().flatten().fold(Queue::default(), |sum, it| Queue {
        entries: sum.entries + it.entries,
        running: sum.running + it.running,
        cause: sum.cause.max(it.cause),
    }))
}
