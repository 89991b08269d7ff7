//! a read that may take minutes. It is read-only, has limits of its own, and ends when its connection is closed.

use super::plain_answers::Pins;
use super::silence::without_exception;
use super::wire::Wire;
use super::{Endpoint, Transport, all_rows, failure, quietly, settings};
use crate::clickhouse::rows::Read;
use crate::clickhouse::sql::Sql;
use clickhouse::{RowOwned, RowRead};
use publication_protocol::observation::failure::{ReadFailure, Silence};
use std::time::Duration;

/// The server looks at its own time limit only between blocks.
const GRACE: Duration = Duration::from_secs(5);

/// What the platform allows one query.
#[derive(Debug, Clone, Copy)]
pub(crate) struct QueryLimits {
    pub(crate) time: Duration,
    /// With 0, the limit of the profile stays.
    pub(crate) memory_bytes: u64,
}

impl QueryLimits {
    fn settings(self) -> Vec<(&'static str, String)> {
        let mut all = vec![
            ("readonly", "1".into()),
            ("cancel_http_readonly_queries_on_client_close", "1".into()),
            // More keys than fit into memory go to disk. Merging them needs about as much again.
            ("max_bytes_before_external_group_by", (self.memory_bytes / 2).to_string()),
            ("distributed_aggregation_memory_efficient", "1".into()),
            // A profile could make each shard group its own rows only, or FINAL stop at a partition's border.
            ("distributed_group_by_no_merge", "0".into()),
            ("do_not_merge_across_partitions_select_final", "0".into()),
        ];
        if self.memory_bytes > 0 {
            all.push(("max_memory_usage", self.memory_bytes.to_string()));
        }
        all
    }
}

impl Transport {
    pub(super) async fn read_long<T: RowOwned + RowRead + Read>(
        &self,
        endpoint: &Endpoint,
        sql: &Sql,
        limits: QueryLimits,
        more: Vec<(&'static str, String)>,
    ) -> Result<Vec<T>, ReadFailure> {
        let read = |pins| self.read_long_once(endpoint, sql, limits, more.clone(), pins);
        self.plain_answers.read(endpoint, read).await
    }

    async fn read_long_once<T: RowOwned + RowRead + Read>(
        &self,
        endpoint: &Endpoint,
        sql: &Sql,
        limits: QueryLimits,
        more: Vec<(&'static str, String)>,
        pins: Pins,
    ) -> Result<Vec<T>, ReadFailure> {
        let wire = Wire::of_rows(T::LONG_ANSWER_BYTES_MAX);
        let all = settings::read(limits.time, self.timeouts.ddl_wait)
            .into_iter()
            .chain(limits.settings())
            .chain(more);
        let client = all.fold(self.client(endpoint, &wire, false, pins), |client, (name, value)| {
            client.with_setting(name, value)
        });
        let rows =
            tokio::time::timeout(limits.time + GRACE, quietly(all_rows::<T, Vec<T>>(&client, sql))).await;
        let traffic = wire.seal();
        if traffic.refused {
            return Err(ReadFailure::NoAnswer(without_exception(traffic.opening)));
        }
        let rows = rows.map_err(|_| ReadFailure::NoAnswer(Silence::TimedOut))?;
        rows.inspect_err(|error| self.keep_clue(error))
            .map_err(|error| failure(&error, T::OF, traffic.opening))
    }
}
