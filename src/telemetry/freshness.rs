//! When each table last got new data, according to the cached publications. These are the only series with a table's name.

use crate::api::ClusterPublication;
use prometheus_client::encoding::EncodeLabelSet;
use std::collections::BTreeMap;

/// The most series. docs/reference/metrics.md states it.
const TABLES_MAX: usize = 1000;

/// Prometheus setups often add the labels `cluster` and `namespace` themselves.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, EncodeLabelSet)]
pub(super) struct TableLabels {
    publication_cluster: String,
    table: String,
}

#[derive(Debug, Default)]
pub(super) struct Freshness(BTreeMap<TableLabels, i64>);

impl Freshness {
    /// A rollback brings no new data. Nor does a repeat of an operation, which has the time of the first dispatch.
    pub(super) fn add(&mut self, object: &ClusterPublication) {
        let succeeded = object.status.as_ref().filter(|status| status.is_published());
        let dispatched = succeeded.and_then(|status| status.dispatch_time.as_ref());
        let (Some(at), None) = (dispatched, &object.spec.restore) else { return };
        let cluster = object.cluster_ref();
        let labels = TableLabels {
            publication_cluster: format!("{}/{}", cluster.namespace.unwrap_or_default(), cluster.name),
            table: format!("{}.{}", object.spec.database, object.spec.target),
        };
        let latest = self.0.entry(labels).or_default();
        *latest = at.0.as_second().max(*latest);
    }

    /// The stalest tables, because the alert is about those, and how many others there are.
    pub(super) fn series(self) -> (Vec<(TableLabels, i64)>, usize) {
        let mut series = Vec::from_iter(self.0);
        series.sort_by_key(|(_, at)| *at);
        let omitted = series.len().saturating_sub(TABLES_MAX);
        series.truncate(TABLES_MAX);
        (series, omitted)
    }
}
