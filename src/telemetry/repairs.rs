//! The metric of repairs.

use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::registry::Registry;
use publication_protocol::driver::repair::Progress;
use publication_protocol::record::{Direction, Orderer};

const STAGES: [&str; 2] = ["started", "done"];

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct Labels {
    direction: &'static str,
    ordered_by: &'static str,
    stage: &'static str,
}

#[derive(Debug)]
pub(crate) struct RepairMetrics(Family<Labels, Counter>);

impl RepairMetrics {
    /// With every series at 0.
    pub(super) fn new() -> Self {
        let metrics = Self(Family::default());
        for direction in [Direction::Finish, Direction::Revert] {
            for by in [Orderer::Operator, Orderer::Verdict, Orderer::Set] {
                STAGES.into_iter().for_each(|stage| metrics.add((direction, by), stage, 0));
            }
        }
        metrics
    }

    pub(super) fn register(&self, registry: &mut Registry) {
        let help = "Repairs of interrupted swaps that were started and done (Q-1)";
        registry.register("publication_repairs", help, self.0.clone());
    }

    /// One pass.
    pub(crate) fn count(&self, progress: &Progress) {
        for (stage, order) in STAGES.into_iter().zip([progress.began, progress.ended]) {
            order.into_iter().for_each(|order| self.add(order, stage, 1));
        }
    }

    fn add(&self, (direction, by): (Direction, Orderer), stage: &'static str, count: u64) {
        let labels = Labels { direction: direction.as_str(), ordered_by: by.as_str(), stage };
        self.0.get_or_create(&labels).inc_by(count);
    }
}
