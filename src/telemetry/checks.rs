//! Metrics of checks. Their labels are kinds and results, never a check's name.

use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::histogram::Histogram;
use prometheus_client::registry::{Registry, Unit};
use publication_protocol::record::{CheckKind, CheckOutcome};
use std::time::Duration;
use strum::VariantArray;

const BUCKETS_SECONDS: [f64; 8] = [0.1, 0.5, 2.5, 10.0, 30.0, 120.0, 300.0, 1800.0];
const RESULTS: [CheckOutcome; 4] =
    [CheckOutcome::Passed, CheckOutcome::Warned, CheckOutcome::Failed, CheckOutcome::NotRun];

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct KindLabel {
    kind: &'static str,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct ResultLabels {
    kind: &'static str,
    result: &'static str,
}

/// Results and durations.
#[derive(Debug)]
pub(crate) struct CheckMetrics {
    results: Family<ResultLabels, Counter>,
    durations: Family<KindLabel, Histogram, fn() -> Histogram>,
}

impl CheckMetrics {
    /// With every series at 0.
    pub(super) fn new() -> Self {
        let metrics = Self {
            results: Family::default(),
            durations: Family::new_with_constructor(|| Histogram::new(BUCKETS_SECONDS)),
        };
        for kind in CheckKind::VARIANTS {
            for result in RESULTS {
                metrics
                    .results
                    .get_or_create(&ResultLabels { kind: kind.into(), result: result.into() })
                    .inc_by(0);
            }
            // A schema check sends no query.
            if *kind != CheckKind::Schema {
                drop(metrics.durations.get_or_create(&KindLabel { kind: kind.into() }));
            }
        }
        metrics
    }

    pub(super) fn register(&self, registry: &mut Registry) {
        registry.register(
            "publication_checks",
            "New results of checks, by kind and result",
            self.results.clone(),
        );
        let help = "Time that the queries of a check took, by kind";
        registry.register_with_unit(
            "publication_check_duration",
            help,
            Unit::Seconds,
            self.durations.clone(),
        );
    }

    /// A status shows this result for the first time.
    pub(crate) fn ended(&self, kind: CheckKind, result: CheckOutcome) {
        if RESULTS.contains(&result) {
            self.results.get_or_create(&ResultLabels { kind: kind.into(), result: result.into() }).inc();
        }
    }

    pub(crate) fn ran(&self, kind: CheckKind, took_ms: u64) {
        let seconds = Duration::from_millis(took_ms).as_secs_f64();
        self.durations.get_or_create(&KindLabel { kind: kind.into() }).observe(seconds);
    }
}
