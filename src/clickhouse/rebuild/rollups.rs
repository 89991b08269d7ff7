//! Runs the queries about a rollup and its views (Z-3, Z-4).

use super::queries::Query;
use super::{Servers, pinned};
use crate::clickhouse::rows::Read;
use crate::clickhouse::sql::Sql;
use crate::clickhouse::sql::rebuild::rollup as sql;
use clickhouse::{Row, RowOwned, RowRead};
use publication_protocol::driver::rebuild::port::{Effort, QUERY_PREFIX, RollupAsk, RollupRows};
use publication_protocol::rebuild::rollup::{Mismatch, Mismatches, Question, Sample, Scope};
use publication_protocol::types::identity::ServerUuid;
use publication_protocol::types::server_error::QueryError;
use serde::Deserialize;

/// No value of a row reaches the operator.
const SAMPLES: sql::Samples = sql::Samples { count: 128, shows_keys: false };

/// A row of [`sql::mismatches`].
#[derive(Row, Deserialize)]
pub(crate) struct MismatchRow {
    #[serde(rename = "__our_partition")]
    partition: String,
    #[serde(rename = "__our_mismatch")]
    kind: u8,
    #[serde(rename = "__our_keys")]
    keys: u64,
    #[serde(rename = "__our_samples")]
    samples: Vec<(u64, u64, String)>,
}

impl Read for MismatchRow {
    const OF: &'static str = "the comparison of a rollup with its views";
    const LONG_ANSWER_BYTES_MAX: u64 = 16 << 20;
}

impl MismatchRow {
    /// Gives `None` for a kind that the query does not have.
    pub(crate) fn into_mismatches(self) -> Option<Mismatches> {
        let Self { partition, kind, keys, samples } = self;
        let samples =
            samples.into_iter().map(|(key_hash, values_hash, key)| Sample { key_hash, values_hash, key });
        Some(Mismatches { partition, kind: Mismatch::from_repr(kind)?, keys, samples: samples.collect() })
    }
}

impl Servers<'_> {
    /// How far the running queries of the job with [`Self::tag`] have come, in percent.
    pub(crate) async fn percent_read(&self) -> Option<u64> {
        let each: Vec<(u64, u64)> = self.system.rows_of_all(|| sql::progress(&self.tag)).await.ok()?;
        let (read, all) = each.into_iter().fold((0, 0), |sum, one| (sum.0 + one.0, sum.1 + one.1));
        read.saturating_mul(100).checked_div(all).map(|percent| percent.min(100))
    }

    async fn rollup_rows<T: RowOwned + RowRead + Read>(
        &self,
        server: &ServerUuid,
        scope: &Scope,
        query: Sql,
    ) -> Result<Vec<T>, QueryError> {
        let id = format!("{QUERY_PREFIX}{}-{:032x}", self.tag, rand::random::<u128>());
        let settings = [&[("query_id", id.as_str()), pinned::WITH_SETTINGS], pinned::RUNNING_VIEWS].concat();
        let (rebuilder, method) = (self.rebuilder(), &scope.rollup.method);
        Query { rebuilder, method, server, effort: Effort::default() }.run(query, &settings).await
    }
}

impl RollupRows for Servers<'_> {
    async fn rollup(
        &self,
        server: &ServerUuid,
        scope: &Scope,
        ask: &RollupAsk,
    ) -> Result<Vec<String>, QueryError> {
        self.rollup_rows(server, scope, sql::answer(scope, ask)).await
    }

    async fn mismatches(
        &self,
        server: &ServerUuid,
        scope: &Scope,
        question: &Question,
    ) -> Result<Vec<Mismatches>, QueryError> {
        let rows =
            self.rollup_rows::<MismatchRow>(server, scope, sql::mismatches(scope, question, SAMPLES)).await?;
        rows.into_iter().map(|row| row.into_mismatches().ok_or(QueryError::NoAnswer)).collect()
    }
}
