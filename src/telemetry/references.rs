//! U-3: how often publications on the two sides of a reference get in each other's way.

use prometheus_client::metrics::counter::Counter;
use prometheus_client::registry::Registry;
use publication_protocol::driver::Conclusion;

/// Waits and stale resets.
#[derive(Debug, Default)]
pub(crate) struct ReferenceMetrics {
    waits: Counter,
    resets: Counter,
}

impl ReferenceMetrics {
    pub(super) fn register(&self, registry: &mut Registry) {
        let help = "Reconciles that waited for an operation on the other side of a reference (U-3)";
        registry.register("publication_reference_waits", help, self.waits.clone());
        let help = "Claims of dead operations that a table with references has cleared (U-3, S-3)";
        registry.register("publication_reference_stale_resets", help, self.resets.clone());
    }

    /// One pass over a publication, or over a set with these tables.
    pub(crate) fn record(&self, whole: &Conclusion, tables: &[Conclusion]) {
        self.waits.inc_by(tables.iter().chain([whole]).any(Conclusion::waits_for_reference).into());
        self.cleared(whole.conflicts.reference_resets);
    }

    pub(crate) fn cleared(&self, claims: u32) {
        self.resets.inc_by(claims.into());
    }
}
