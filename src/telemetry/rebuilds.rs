//! The metrics of rebuilds.

use crate::api::{Outcome, TableRebuildStatus};
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::metrics::histogram::Histogram;
use prometheus_client::registry::{Registry, Unit};
use publication_protocol::types::code::ErrorCode;

type Label = [(&'static str, &'static str); 1];

#[derive(Debug)]
pub(crate) struct RebuildMetrics {
    ended: Family<Label, Counter>,
    open: Family<Label, Gauge>,
    pauses: Histogram,
}

impl RebuildMetrics {
    pub(super) fn new() -> Self {
        let pauses = Histogram::new([0.5, 1.0, 2.0, 5.0, 10.0, 30.0, 60.0]);
        Self { ended: Family::default(), open: Family::default(), pauses }
    }

    pub(super) fn register(&self, registry: &mut Registry) {
        for outcome in ["Succeeded", "Failed", "Cancelled"] {
            self.ended.get_or_create(&[("outcome", outcome)]).inc_by(0);
        }
        for state in ["running", "blocked", "paused"] {
            self.open.get_or_create(&[("state", state)]).set(0);
        }
        registry.register("publication_rebuilds", "Rebuilds that have ended (Y-8)", self.ended.clone());
        registry.register("publication_rebuilds_open", "Rebuilds that have not ended", self.open.clone());
        let help = "How long a rebuild has refused inserts (Y-4)";
        registry.register_with_unit("publication_rebuild_pause", help, Unit::Seconds, self.pauses.clone());
    }

    /// A rebuild's status has changed. `old` is none if this process has not counted it yet, and `new` if the object is gone.
    pub(crate) fn changed(&self, old: Option<&TableRebuildStatus>, new: Option<&TableRebuildStatus>) {
        for (status, by) in [(old, -1), (new, 1)] {
            let Some(status) = status.filter(|status| status.completion_time.is_none()) else { continue };
            let state = match (&status.paused_since, status.outcome) {
                (Some(_), _) => "paused",
                (None, Some(Outcome::Blocked)) => "blocked",
                (None, _) => "running",
            };
            self.open.get_or_create(&[("state", state)]).inc_by(by);
        }
        let Some((old, new)) = old.zip(new) else { return };
        if let Some(ms) =
            new.pause_milliseconds.last().filter(|_| new.pause_milliseconds != old.pause_milliseconds)
        {
            self.pauses.observe(std::time::Duration::from_millis(ms.unsigned_abs()).as_secs_f64());
        }
    }

    /// A rebuild has got its last status. One that its deletion has cancelled is no failure.
    pub(crate) fn ended(&self, status: &TableRebuildStatus, is_deleted: bool) {
        let is_superseded =
            status.error.as_ref().is_some_and(|error| error.code == ErrorCode::Superseded.as_str());
        let outcome = match status.outcome {
            Some(Outcome::Succeeded) => "Succeeded",
            _ if is_deleted && is_superseded => "Cancelled",
            _ => "Failed",
        };
        self.ended.get_or_create(&[("outcome", outcome)]).inc();
    }
}
