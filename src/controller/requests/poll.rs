//! W-5: polls the request tables of one cluster, and writes the answers.

use super::answer::Request;
use super::{Served, expiry, reply};
use crate::clickhouse::requests::{Reply, RequestRow, RequestTables};
use futures::future::join_all;
use publication_protocol::observation::failure::ReadFailure;
use std::collections::HashMap;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::time::Instant;

/// The pause between two polls while clients are active, and otherwise.
const PAUSE: (Duration, Duration) = (Duration::from_millis(100), Duration::from_millis(500));
/// How long clients count as active after an answer was written.
const ACTIVE: Duration = Duration::from_secs(10);
/// A replica that takes longer is left out, so that one that hangs does not silence the answers. The next round waits longer,
/// in case all replicas are slow.
const REPLICA_WAIT: (Duration, Duration) = (Duration::from_secs(5), Duration::from_secs(30));
/// How often finished rows are read too.
const SWEEP_EVERY: Duration = Duration::from_secs(5);
/// How soon an answer is worked out again after Kubernetes has failed.
const RETRY: Duration = Duration::from_secs(2);
/// `answered` of an open row is renewed at this age.
const RENEW_SECONDS: i64 = 7;
/// The rows of one table that a round answers, so that a flood in one table does not delay the others.
const ROWS_PER_ROUND: usize = 8;

/// The last answer for an open row. It saves Kubernetes calls and decides nothing.
#[derive(Clone)]
struct Known {
    /// What it was worked out from.
    from: Inputs,
    reply: Reply,
    retry_at: Option<Instant>,
}

#[derive(Clone, PartialEq, Eq)]
struct Inputs {
    spec_digest: String,
    withdraw: bool,
    object_version: Option<String>,
}

/// By table and id.
type Answers = HashMap<(String, String), Known>;

pub(super) async fn run(served: &Served) {
    let mut changed = served.shared.agenda.request_changed.subscribe();
    let (mut answers, mut active_until, mut sweep_at) =
        (Answers::new(), Instant::now() + ACTIVE, Instant::now());
    let mut wait = REPLICA_WAIT.0;
    loop {
        let mut more = false;
        if let Some((replica, server, tables)) =
            served.replicas.best().filter(|_| !served.shared.stop.is_set())
        {
            let sweep = Instant::now() >= sweep_at;
            if sweep {
                sweep_at = Instant::now() + SWEEP_EVERY;
            }
            let result = round(served, (&Timed { server, wait }, &tables), &mut answers, sweep).await;
            wait = if result.is_ok() { REPLICA_WAIT.0 } else { REPLICA_WAIT.1 };
            match result {
                Ok(0) => {}
                Ok(written) => (active_until, more) = (Instant::now() + ACTIVE, written >= ROWS_PER_ROUND),
                Err(_) => served.replicas.failed(replica),
            }
        }
        if !more {
            let pause = if Instant::now() < active_until { PAUSE.0 } else { PAUSE.1 };
            let _ = tokio::time::timeout(pause, changed.changed()).await;
        }
    }
}

/// A replica, and how long a call to it may take.
struct Timed {
    server: RequestTables,
    wait: Duration,
}

impl Timed {
    async fn call<T>(&self, call: impl Future<Output = Result<T, ReadFailure>>) -> Result<T, ReadFailure> {
        tokio::time::timeout(self.wait, call).await.unwrap_or(Err(ReadFailure::Unavailable))
    }

    /// Whether the server took the write. Keeper refuses one that races a client's, and the next round repeats that.
    async fn write(&self, call: impl Future<Output = Result<(), ReadFailure>>) -> Result<bool, ReadFailure> {
        match self.call(call).await {
            Err(ReadFailure::KeeperUnavailable) => Ok(false),
            result => result.map(|()| true),
        }
    }
}

/// Returns how many answers it has written.
async fn round(
    served: &Served,
    (replica, tables): (&Timed, &[String]),
    answers: &mut Answers,
    sweep: bool,
) -> Result<usize, ReadFailure> {
    let rows = replica.call(replica.server.rows(tables, sweep)).await?;
    served.open.store(rows.iter().filter(|row| row.open).count(), Ordering::Relaxed);
    let due = due(served, &rows, answers);
    let mut count = 0;
    for (row, known, result) in
        join_all(due.into_iter().map(|it| answer(replica, it))).await.into_iter().flatten()
    {
        count += usize::from(result?);
        // A final answer is not kept: the id may come again.
        if !reply::is_final(&known.reply) {
            answers.insert((row.table.clone(), row.key.clone()), known);
        }
    }
    for table in tables.iter().filter(|_| sweep) {
        let rows: Vec<&RequestRow> = rows.iter().filter(|row| row.table == *table).collect();
        let silent: Vec<_> =
            rows.iter().copied().filter(|row| row.open && row.age >= RENEW_SECONDS).collect();
        replica.write(replica.server.renew(table, &silent)).await?;
        replica.write(replica.server.expire(table, &expiry::expired_rows(&rows))).await?;
        let _ = tokio::time::timeout(REPLICA_WAIT.0, expiry::release_answered(served, table, &rows)).await;
    }
    Ok(count)
}

/// The open rows to answer now. It forgets the answers for all rows that have changed or gone.
fn due<'a>(served: &'a Served, rows: &'a [RequestRow], answers: &mut Answers) -> Vec<(Request<'a>, Inputs)> {
    let (mut before, mut due) = (std::mem::take(answers), Vec::new());
    for request in rows.iter().filter(|row| row.open).filter_map(|row| Request::new(served, row)) {
        let row = request.row;
        let inputs = Inputs {
            spec_digest: row.spec_digest.clone(),
            withdraw: row.withdraw,
            object_version: request.cached_version(),
        };
        let key = (row.table.clone(), row.key.clone());
        let known = before.remove(&key).filter(|known| known.from == inputs && row.shows(&known.reply));
        let retry_at = known.as_ref().map(|known| known.retry_at);
        answers.extend(known.map(|known| (key, known)));
        match retry_at {
            None => due.push((None, request, inputs)),
            Some(Some(at)) if at <= Instant::now() => due.push((Some(at), request, inputs)),
            Some(_) => {}
        }
    }
    // Retries come last, and new rows after withdrawals and outcomes.
    due.sort_by_key(|(at, request, _)| (*at, request.row.object_name.is_empty(), !request.row.withdraw));
    let mut taken: HashMap<&str, usize> = HashMap::new();
    due.retain(|(_, request, _)| {
        *taken.entry(&request.row.table).and_modify(|n| *n += 1).or_insert(1) <= ROWS_PER_ROUND
    });
    due.into_iter().map(|(_, request, inputs)| (request, inputs)).collect()
}

async fn answer<'a>(
    replica: &Timed,
    (request, from): (Request<'a>, Inputs),
) -> Option<(&'a RequestRow, Known, Result<bool, ReadFailure>)> {
    let (row, (reply, holds)) = (request.row, request.answer(&replica.server).await?);
    let result =
        if row.shows(&reply) { Ok(false) } else { replica.write(replica.server.reply(row, &reply)).await };
    if result == Ok(true) && reply::is_final(&reply) {
        request.served.shared.metrics.requests.ended(reply.outcome);
        let Reply { outcome, code, object, .. } = &reply;
        tracing::info!(table = row.table, outcome, code, publication = object, "answered a request");
    }
    Some((row, Known { from, reply, retry_at: (!holds).then(|| Instant::now() + RETRY) }, result))
}
