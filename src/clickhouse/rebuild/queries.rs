//! Runs the queries that read a rebuild's rows, and gives the columns of their answers names.

use super::answers::ReadingRow;
use super::pinned;
use super::rebuilder::{Rebuilder, query_error};
use crate::clickhouse::rows::Read;
use crate::clickhouse::sql::Sql;
use crate::clickhouse::sql::rebuild::{
    copies, expiry, history, keys, merged, questions, ranges, storage, sums,
};
use clickhouse::{RowOwned, RowRead};
use publication_protocol::driver::rebuild::port::{
    Checksum, ChecksumOf, Comparison, CountOf, DifferingKeys, Effort, ExpiredRows, HourlySum, Losses,
    Outlook, Queries, Reading, Sought, Successor, TextOf,
};
use publication_protocol::observation::parts::Ends;
use publication_protocol::rebuild::chunks::chunk::{Across, ByShard, Chunk, Ranges};
use publication_protocol::rebuild::comparison::division::{Border, Keys};
use publication_protocol::rebuild::method::Method;
use publication_protocol::rebuild::method::copies::Copies;
use publication_protocol::rebuild::method::history::Difference;
use publication_protocol::rebuild::variants::replicate::shared::{Overlap, Probe};
use publication_protocol::record::rebuild::Sum;
use publication_protocol::types::identity::ServerUuid;
use publication_protocol::types::server_error::QueryError;
use std::collections::{BTreeMap, BTreeSet};

type Answer<T> = Result<T, QueryError>;

#[derive(Clone, Copy)]
pub(super) struct Query<'a> {
    pub(super) rebuilder: Rebuilder<'a>,
    pub(super) method: &'a Method,
    pub(super) server: &'a ServerUuid,
    pub(super) effort: Effort,
}

impl Query<'_> {
    /// Runs a query that may have a SETTINGS clause for deleted rows.
    async fn rows<T: RowOwned + RowRead + Read>(
        self,
        query: Sql,
        own: &[(&'static str, &str)],
    ) -> Answer<Vec<T>> {
        let reads_deleted_rows = self.method.skips_deleted_rows || self.method.has_uncompared_source();
        let settings =
            Vec::from_iter(own.iter().copied().chain(reads_deleted_rows.then_some(pinned::WITH_SETTINGS)));
        self.run(query, &settings).await
    }

    pub(super) async fn run<T: RowOwned + RowRead + Read>(
        self,
        query: Sql,
        own: &[(&'static str, &str)],
    ) -> Answer<Vec<T>> {
        let Self { rebuilder, method, server, effort } = self;
        let endpoint = rebuilder.connection.endpoint_of(server).await.ok_or(QueryError::NoAnswer)?;
        let settings = [own, &pinned::of_method(method, server)].concat();
        rebuilder.read_rows(endpoint, &query, method.threads, effort, &settings).await.map_err(query_error)
    }
}

impl Queries for Query<'_> {
    async fn checksum(self, of: ChecksumOf) -> Answer<Checksum> {
        let settings = match &of {
            // With one thread, aggregates get their rows in the same order each time.
            ChecksumOf::InZone { zone, .. } => {
                vec![("session_timezone", zone.as_str()), ("max_threads", "1")]
            }
            _ => Vec::new(),
        };
        let query = questions::checksum(self.method, self.server, &of);
        let mut checksum = Checksum::default();
        for (kind, part, hour, rows, hash) in self.rows::<(String, _, _, _, _)>(query, &settings).await? {
            match kind.as_str() {
                "hour" => checksum.hours.push(HourlySum { part, hour, sum: Sum { rows, hash } }),
                "part" => _ = checksum.stored_rows.insert(part, rows),
                _ => checksum.total = Sum { rows, hash },
            }
        }
        Ok(checksum)
    }

    async fn source_by_column(self, chunk: Chunk) -> Answer<BTreeMap<String, u64>> {
        self.rows(questions::source_by_column(self.method, &chunk), &[]).await.map(BTreeMap::from_iter)
    }

    async fn landed_by_column(self, ranges: Ranges) -> Answer<BTreeMap<String, u64>> {
        self.rows(questions::landed_by_column(self.method, &ranges), &[]).await.map(BTreeMap::from_iter)
    }

    async fn compare(self, query: Comparison) -> Answer<Vec<Reading>> {
        let Self { method, server, .. } = self;
        let mut more = vec![pinned::WITH_SETTINGS];
        let query = match &query {
            Comparison::Parts { of_candidate, names, offsets, started_seconds } => sums::of_parts(
                method,
                server,
                *of_candidate,
                names,
                sums::Rows::Visible(offsets.as_ref()),
                *started_seconds,
            ),
            Comparison::Masked { of_candidate, names, started_seconds } => {
                sums::of_parts(method, server, *of_candidate, names, sums::Rows::Masked, *started_seconds)
            }
            Comparison::Merged(merging) => {
                more.push(pinned::MERGING);
                merged::compare(method, merging)
            }
        };
        Ok(self.run::<ReadingRow>(query, &more).await?.into_iter().map(Reading::from).collect())
    }

    async fn finds(self, sought: Sought) -> Answer<bool> {
        if let Sought::Scan { scan, ends, keys, .. } = &sought
            && let Some(query) = keys::equal_hashes(self.method, scan, ends, keys)
            && self.rows::<u64>(query, &[]).await?.is_empty()
        {
            return Ok(false);
        }
        let query = questions::finds(self.method, &sought);
        let rows: Vec<u64> = match sought {
            Sought::Trial(_) | Sought::Call(_) => self.run(query, &pinned::DETERMINISTIC).await?,
            _ => self.rows(query, &[]).await?,
        };
        Ok(!rows.is_empty())
    }

    async fn text(self, of: TextOf) -> Answer<Option<String>> {
        Ok(self.rows(questions::text(&of), &[]).await?.pop())
    }

    async fn count(self, of: CountOf) -> Answer<u64> {
        self.rows(questions::count(self.method, &of), &[]).await?.pop().ok_or(QueryError::NoAnswer)
    }

    async fn expired(self, by_seconds: u64) -> Answer<Vec<ExpiredRows>> {
        // Parts get their deadlines in the server's time zone.
        let found = self.rows(expiry::expired(self.method, by_seconds), &[("session_timezone", "")]).await?;
        Ok(found
            .into_iter()
            .map(|(part, rows, first_seconds)| ExpiredRows { part, rows, first_seconds })
            .collect())
    }

    async fn outlived(self, now_seconds: u64) -> Answer<BTreeSet<String>> {
        self.rows(expiry::outlived(self.method, now_seconds), &[]).await.map(BTreeSet::from_iter)
    }

    async fn borders(
        self,
        elements: &[String],
        partitions: Option<BTreeSet<String>>,
        step: u64,
    ) -> Answer<Vec<Border>> {
        let keys = self
            .rows::<String>(ranges::borders(self.method, elements, partitions.as_ref(), step), &[])
            .await?;
        Ok(keys.iter().map(|key| key.split_terminator(',').map(str::to_owned).collect()).collect())
    }

    async fn waiting(self, moved: ByShard) -> Answer<Ends> {
        let query = keys::waiting(self.method, self.method.shard_of(self.server), &moved);
        self.rows(query, &[]).await.map(Ends::from_iter)
    }

    async fn differing_keys(
        self,
        ranges: Ranges,
        keys: Keys,
        now_seconds: u64,
        across: Option<Across>,
    ) -> Answer<Vec<DifferingKeys>> {
        let history = &self.method.recomputation().ok_or(QueryError::NoAnswer)?.history;
        let query =
            history::differing_keys(self.method, history, &ranges, &keys, now_seconds, across.as_ref());
        let named = |(partition, index, count): (String, u64, u64)| {
            let difference = *Difference::ALL.get(index as usize).ok_or(QueryError::NoAnswer)?;
            Ok(DifferingKeys { partition, difference, count })
        };
        self.rows(query, &[]).await?.into_iter().map(named).collect()
    }

    async fn outlook(self, step: u64) -> Answer<Outlook> {
        let row = self.rows(storage::outlook(self.method, step), &[]).await?.pop();
        row.map(|(partitions, id_bytes, kept_per_mille)| Outlook { partitions, id_bytes, kept_per_mille })
            .ok_or(QueryError::NoAnswer)
    }

    async fn losses(self, step: u64, now_seconds: u64) -> Answer<Losses> {
        let row = self.rows(storage::losses(self.method, step, now_seconds), &[]).await?.pop();
        let (sampled, unmatched, null, expired) = row.unwrap_or_default();
        Ok(Losses { sampled, unmatched, null, expired })
    }

    async fn successors(self, of: &BTreeSet<String>, step: u64) -> Answer<Vec<Successor>> {
        let found = self.rows::<(String, u64)>(storage::successors(self.method, of, step), &[]).await?;
        Ok(found
            .into_iter()
            .map(|(partition, others)| Successor { partition, is_mixed: others > 0 })
            .collect())
    }

    async fn newest_rows(self, all: &Copies) -> Answer<BTreeMap<u64, Sum>> {
        let found = self.rows(copies::newest_rows(self.method, all), &[]).await?;
        Ok(found.into_iter().map(|(copy, rows, hash)| (copy, Sum { rows, hash })).collect())
    }

    async fn overlaps(self, probe: &Probe) -> Answer<BTreeMap<u64, Overlap>> {
        let found = self.rows(copies::overlaps(self.method, probe), &[]).await?;
        Ok(found
            .into_iter()
            .map(|(copy, sampled, shared, mirrored)| (copy, Overlap { sampled, shared, mirrored }))
            .collect())
    }
}
