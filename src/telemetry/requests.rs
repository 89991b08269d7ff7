//! The metrics of requests from SQL.

use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;

#[derive(Debug, Default)]
pub(crate) struct RequestMetrics {
    ended: Family<[(&'static str, &'static str); 1], Counter>,
    open: Gauge,
    unusable: Gauge,
}

impl RequestMetrics {
    pub(super) fn register(&self, registry: &mut Registry) {
        for outcome in ["Succeeded", "Failed"] {
            self.ended.get_or_create(&[("outcome", outcome)]).inc_by(0);
        }
        let help = "Final outcomes written to request tables (W-4)";
        registry.register("publication_requests", help, self.ended.clone());
        let help = "Rows of request tables that have no final outcome";
        registry.register("publication_requests_open", help, self.open.clone());
        let help = "Request tables that the operator cannot use on some replica (W-1)";
        registry.register("publication_request_tables_unusable", help, self.unusable.clone());
    }

    /// A row has got its final outcome.
    pub(crate) fn ended(&self, outcome: &'static str) {
        self.ended.get_or_create(&[("outcome", outcome)]).inc();
    }

    /// The totals over all clusters.
    pub(crate) fn set(&self, open: usize, unusable: usize) {
        self.open.set(i64::try_from(open).unwrap_or(i64::MAX));
        self.unusable.set(i64::try_from(unusable).unwrap_or(i64::MAX));
    }
}
