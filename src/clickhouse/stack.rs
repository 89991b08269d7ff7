//! Several reads of one server in one request.
//!
//! A server spends about as long on a request as on two reads of a system table, and twice as long on a read in a scalar
//! subquery. So reads that need no order are the branches of one UNION ALL, and their rows are sorted out here. Reads
//! that begin at the same moment, as under `join`, need no order either, and share their request. So do other passes that
//! want the same branches for other names.

use super::rows::StackedRow;
use super::sql::{self, Inner, Sql};
use super::transport::Endpoint;
use super::transport::batch::{Answer, Share, Waiting};
use super::transport::connection::Connection;
use super::transport::sharing::SharedReads;
use futures::FutureExt;
use publication_protocol::observation::failure::{ReadFailure, Silence};
use publication_protocol::types::identity::ServerUuid;
use publication_protocol::types::server_error::{
    TIMEOUT_EXCEEDED, TOO_MANY_ROWS_OR_BYTES, TOO_MANY_SIMULTANEOUS_QUERIES,
};
use serde::de::DeserializeOwned;
use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Instant;

/// A key is the position of a read and one of its names.
static SHARED: SharedReads<(usize, String), Answer> = SharedReads::new();

/// Parses the rows of one read as they arrive, because their text from all servers at once would take too much memory.
pub(super) trait LargeRead: Default {
    /// Its position among the reads.
    const AT: Option<u8>;

    fn take_in(&mut self, json: &str);
}

impl LargeRead for () {
    const AT: Option<u8> = None;

    fn take_in(&mut self, _: &str) {}
}

/// The rows that have arrived.
#[derive(Default)]
struct Arrived<L> {
    rows: Vec<StackedRow>,
    large: L,
}

impl<L: LargeRead> Extend<StackedRow> for Arrived<L> {
    fn extend<I: IntoIterator<Item = StackedRow>>(&mut self, rows: I) {
        for row in rows {
            if L::AT == Some(row.of_read) {
                row.as_json.split('\n').for_each(|line| self.large.take_in(line));
            } else {
                self.rows.push(row);
            }
        }
    }
}

/// What one server answered to each read.
pub(super) struct Stack {
    pub(super) server: ServerUuid,
    pub(super) version: String,
    /// When the request began. The caller may have waited for its turn before.
    pub(super) sent: Instant,
    /// Each read, with the answer that has its rows and its position in there.
    reads: VecDeque<(Inner, Arc<Answer>, usize)>,
}

impl Stack {
    /// The server refuses or answers these reads as a whole, whatever becomes of others in the same request.
    pub(super) async fn read(
        connection: &Connection,
        endpoint: &Endpoint,
        reads: &[Inner],
    ) -> Result<Self, ReadFailure> {
        let (batch, answer) = connection.batches.join(endpoint.label(), reads).await;
        send_together(connection, endpoint, batch).await;
        match answer.await {
            Ok(share) => Ok(Self::of(share?, reads)),
            Err(_) => Ok(Self::read_with::<()>(connection, endpoint, reads).await?.0),
        }
    }

    /// Reads in a request of its own. `L` gets the rows of its read, which has none in the stack.
    pub(super) async fn read_with<L: LargeRead>(
        connection: &Connection,
        endpoint: &Endpoint,
        reads: &[Inner],
    ) -> Result<(Self, L), ReadFailure> {
        let (server, answer, large) = request(connection, endpoint, reads).await?;
        let share = Share { server, answer: Arc::new(answer), positions: (0..reads.len()).collect() };
        Ok((Self::of(share, reads), large))
    }

    fn of(Share { server, answer, positions }: Share, reads: &[Inner]) -> Self {
        let reads = reads.iter().zip(positions).map(|(read, at)| (read.clone(), Arc::clone(&answer), at));
        Self { server, version: answer.version.clone(), sent: answer.sent, reads: reads.collect() }
    }

    /// The reads of both, this one's first.
    pub(super) fn then(mut self, mut other: Self) -> Self {
        self.reads.append(&mut other.reads);
        self
    }

    /// The rows of the next read, or none after the last. Columns are matched by position.
    pub(super) fn rows<T: DeserializeOwned>(&mut self) -> Result<Vec<T>, ReadFailure> {
        let Some((read, answer, at)) = self.reads.pop_front() else { return Ok(Vec::new()) };
        let own = answer.rows.iter().filter(|row| usize::from(row.of_read) == at && read.wants(&row.about));
        let lines = own.flat_map(|row| row.as_json.split('\n'));
        lines.map(|line| serde_json::from_str(line).map_err(|_| ReadFailure::Malformed)).collect()
    }
}

async fn request<L: LargeRead>(
    connection: &Connection,
    endpoint: &Endpoint,
    reads: &[Inner],
) -> Result<(ServerUuid, Answer, L), ReadFailure> {
    let read = |sql: Sql| async move { connection.read_into::<StackedRow, Arrived<L>>(endpoint, &sql).await };
    let sent = Instant::now();
    let Arrived { rows, large } = match read(sql::stacked(reads)).await {
        // A profile may allow only few rows.
        Err(ReadFailure::NoAnswer(Silence::Server(TOO_MANY_ROWS_OR_BYTES))) => {
            read(sql::stacked_in_few_rows(reads)).await?
        }
        found => found?,
    };
    let identity = rows.iter().find(|row| row.of_read == sql::OF_THE_SERVER).ok_or(ReadFailure::Malformed)?;
    let server = connection.answered_by(endpoint, &identity.about)?;
    Ok((server, Answer { version: identity.as_json.clone(), sent, rows }, large))
}

/// Sends the reads of several callers in one request, with one branch for each kind. If the server refuses it, the callers get no
/// answer, so that each then learns whether its own reads were the cause.
async fn send_together(connection: &Connection, endpoint: &Endpoint, batch: Vec<Waiting>) {
    let all = || batch.iter().flat_map(|caller| caller.reads.iter());
    let mut kinds = Vec::from_iter(all().cloned());
    kinds.sort_by(|one, other| one.kind().cmp(&other.kind()));
    kinds.dedup_by(|one, other| one.kind() == other.kind());
    if kinds.is_empty() {
        return;
    }
    let position = |read: &Inner| kinds.partition_point(|other| other.kind() < read.kind());
    let keys = all().flat_map(|read| read.names.iter().map(|name| (position(read), name.clone()))).collect();
    let read = |keys: BTreeSet<(usize, String)>| {
        let mut reads = kinds.clone();
        keys.into_iter().for_each(|(at, name)| _ = reads[at].names.insert(name));
        async move {
            request::<()>(connection, endpoint, &reads).await.map(|(server, answer, ())| (server, answer))
        }
        .boxed()
    };
    let kind = format!("{:?}", Vec::from_iter(kinds.iter().map(Inner::kind)));
    let found = SHARED.read((connection, endpoint), &kind, keys, read).await;
    if batch.len() > 1 && found.as_ref().is_err_and(|failure| is_worth_splitting(*failure)) {
        return;
    }
    for Waiting { reads, answer, .. } in batch {
        let own = found.clone().map(|(server, answer)| Share {
            server,
            answer,
            positions: reads.iter().map(position).collect(),
        });
        // The caller may have been dropped meanwhile.
        let _ = answer.send(own);
    }
}

/// Whether the reads may do better on their own, or show which of them failed.
fn is_worth_splitting(failure: ReadFailure) -> bool {
    match failure {
        ReadFailure::NoAnswer(Silence::Server(code)) => {
            !matches!(code, TIMEOUT_EXCEEDED | TOO_MANY_SIMULTANEOUS_QUERIES)
        }
        failure => !failure.is_silence(),
    }
}
