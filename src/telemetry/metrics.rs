//! Metrics of one process, with bounded labels: never an error text, and names only in `freshness` and `rebuild_progress`.
//! docs/reference/metrics.md lists them all.
//!
//! Every value of a label is there from the beginning: a counter's first value is no increase.

use super::census::{Census, OTHER};
use super::checks::CheckMetrics;
use super::metered::{Cas, Dispatched};
use super::rebuild_progress::ProgressMetrics;
use super::rebuilds::RebuildMetrics;
use super::repairs::RepairMetrics;
use crate::api;
use prometheus_client::encoding::{EncodeLabelSet, text::encode};
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::metrics::histogram::Histogram;
use prometheus_client::registry::{Registry, Unit};
use publication_protocol::driver::{End, Report};
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::identity::Action;
use publication_protocol::types::phase::Phase;
use strum::VariantArray;

/// From a catalog change on one replica to a person's decision after days.
const PHASE_BUCKETS_SECONDS: [f64; 14] =
    [0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0, 30.0, 60.0, 300.0, 900.0, 3600.0, 86_400.0];

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct EndLabel {
    end: &'static str,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct CodeLabel {
    code: &'static str,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct PhaseLabel {
    phase: &'static str,
}

impl PhaseLabel {
    /// In the words of a status.
    fn of(phase: Phase) -> Self {
        let word = api::phase_name(phase);
        let known = api::Phase::ALL.iter().map(|known| known.as_str()).find(|known| *known == word);
        Self { phase: known.unwrap_or(OTHER) }
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct CasLabel {
    outcome: &'static str,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct DispatchLabels {
    kind: &'static str,
    answer: &'static str,
}

/// All metrics of the process.
#[derive(Debug)]
pub(crate) struct Metrics {
    registry: Registry,
    passes: Family<EndLabel, Counter>,
    findings: Family<CodeLabel, Counter>,
    phases: Family<PhaseLabel, Counter>,
    durations: Family<PhaseLabel, Histogram, fn() -> Histogram>,
    dispatches: Family<DispatchLabels, Counter>,
    cas: Family<CasLabel, Counter>,
    violations: Counter,
    scans: Counter,
    halted: Gauge,
    leader: Gauge,
    expiries_blocked: Gauge,
    drifted: Gauge,
    pub(crate) repairs: RepairMetrics,
    pub(crate) rebuilds: RebuildMetrics,
    pub(crate) rebuild_progress: ProgressMetrics,
    pub(crate) checks: CheckMetrics,
    pub(crate) references: super::references::ReferenceMetrics,
    pub(crate) requests: super::requests::RequestMetrics,
}

impl Metrics {
    /// Of a process that does not lead yet.
    pub(crate) fn new(census: Census) -> Self {
        let metrics = Self {
            registry: Registry::default(),
            passes: Family::default(),
            findings: Family::default(),
            phases: Family::default(),
            durations: Family::new_with_constructor(|| Histogram::new(PHASE_BUCKETS_SECONDS)),
            dispatches: Family::default(),
            cas: Family::default(),
            violations: Counter::default(),
            scans: Counter::default(),
            halted: Gauge::default(),
            leader: Gauge::default(),
            expiries_blocked: Gauge::default(),
            drifted: Gauge::default(),
            repairs: RepairMetrics::new(),
            rebuilds: RebuildMetrics::new(),
            rebuild_progress: ProgressMetrics::default(),
            checks: CheckMetrics::new(),
            references: Default::default(),
            requests: Default::default(),
        };
        metrics.begin();
        metrics.registered(census)
    }

    fn registered(mut self, census: Census) -> Self {
        let r = &mut self.registry;
        r.register(
            "publication_passes",
            "Reconciles of ClusterPublications, by how they ended",
            self.passes.clone(),
        );
        r.register("publication_findings", "Findings of reconciles, by error code", self.findings.clone());
        r.register("publication_phases", "Phases written to Keeper records", self.phases.clone());
        r.register_with_unit(
            "publication_phase_duration",
            "Time that operations spent in a phase, for phases that this process ended",
            Unit::Seconds,
            self.durations.clone(),
        );
        r.register(
            "publication_dispatches",
            "ON CLUSTER statements that the operator tried to send, by kind and response",
            self.dispatches.clone(),
        );
        r.register(
            "publication_cas",
            "Compare-and-swap writes of Keeper records, by outcome (C-5)",
            self.cas.clone(),
        );
        r.register(
            "publication_one_shot_violations",
            "Statements that were not sent in exactly one request (C-4); any value but 0 is a bug",
            self.violations.clone(),
        );
        r.register("publication_queue_scans", "Scans of the distributed DDL queue", self.scans.clone());
        r.register(
            "publication_halted",
            "1 after a failed safety check has halted the operator (C-4, H-1)",
            self.halted.clone(),
        );
        r.register(
            "publication_operator_leader",
            "1 while this process leads, 0 while it stands by",
            self.leader.clone(),
        );
        r.register(
            "publication_expiries_blocked",
            "Targets whose retained table is due and cannot be dropped or renamed (R-5)",
            self.expiries_blocked.clone(),
        );
        r.register(
            "publication_drifted_targets",
            "Published tables that differ from their Keeper record (R-7)",
            self.drifted.clone(),
        );
        self.repairs.register(r);
        self.rebuilds.register(r);
        self.rebuild_progress.register(r);
        self.checks.register(r);
        self.references.register(r);
        self.requests.register(r);
        r.register_collector(Box::new(census));
        self
    }

    /// Every series at 0.
    fn begin(&self) {
        for end in End::VARIANTS {
            self.passes.get_or_create(&EndLabel { end: end.into() }).inc_by(0);
        }
        for code in ErrorCode::ALL {
            self.findings.get_or_create(&CodeLabel { code: code.as_str() }).inc_by(0);
        }
        for phase in Phase::ALL {
            self.phases.get_or_create(&PhaseLabel::of(phase)).inc_by(0);
            if !phase.is_final() {
                drop(self.durations.get_or_create(&PhaseLabel::of(phase)));
            }
        }
        for outcome in Cas::ALL {
            self.cas.get_or_create(&CasLabel { outcome: outcome.as_str() }).inc_by(0);
        }
        for kind in [Action::Bootstrap, Action::Publish, Action::Retire, Action::Drop] {
            for answer in Dispatched::ALL {
                let labels = DispatchLabels { kind: kind.as_str(), answer: answer.as_str() };
                self.dispatches.get_or_create(&labels).inc_by(0);
            }
        }
    }

    /// One pass over a publication.
    pub(crate) fn record(&self, report: &Report) {
        self.passes.get_or_create(&EndLabel { end: report.end.into() }).inc();
        for finding in &report.findings {
            self.findings.get_or_create(&CodeLabel { code: finding.code.as_str() }).inc();
        }
        for phase in &report.passed {
            self.phases.get_or_create(&PhaseLabel::of(*phase)).inc();
        }
    }

    /// A phase is over.
    pub(crate) fn phase_left(&self, phase: Phase, after_ms: u64) {
        let seconds = std::time::Duration::from_millis(after_ms).as_secs_f64();
        self.durations.get_or_create(&PhaseLabel::of(phase)).observe(seconds);
    }

    /// D: a statement was given to the transport.
    pub(crate) fn dispatched(&self, kind: Action, answer: Dispatched) {
        self.dispatches.get_or_create(&DispatchLabels { kind: kind.as_str(), answer: answer.as_str() }).inc();
        if answer == Dispatched::Violation {
            self.violations.inc();
        }
    }

    /// C-5: a write of the authority was judged.
    pub(crate) fn swapped(&self, outcome: Cas) {
        self.cas.get_or_create(&CasLabel { outcome: outcome.as_str() }).inc();
        if outcome == Cas::Violation {
            self.violations.inc();
        }
    }

    pub(crate) fn scanned(&self, scans: u64) {
        self.scans.inc_by(scans);
    }

    /// targets of all clusters whose expiry is blocked, and those that have drifted.
    pub(crate) fn upkeep(&self, blocked: usize, drifted: usize) {
        self.expiries_blocked.set(blocked.try_into().unwrap_or(i64::MAX));
        self.drifted.set(drifted.try_into().unwrap_or(i64::MAX));
    }

    pub(crate) fn halt(&self) {
        self.halted.set(1);
    }

    /// Whether this process is the one that works.
    pub(crate) fn lead(&self, leads: bool) {
        self.leader.set(leads.into());
    }

    /// OpenMetrics text.
    pub(crate) fn render(&self) -> String {
        let mut text = String::new();
        // Writing to a String cannot fail.
        let _ = encode(&mut text, &self.registry);
        text
    }
}

#[cfg(test)]
#[path = "metrics_tests.rs"]
mod tests;
