//! What the objects themselves show, counted anew at each scrape: there is nothing to keep in step, a process that has
//! just started says the same, and nothing is left of an object that is gone.

use super::freshness::Freshness;
use super::health::Readiness;
use crate::api::{ClusterPublication, ConditionType, Outcome, Phase, PublicationSet, Reason, Word};
use kube::runtime::reflector::Store;
use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, EncodeLabelSet};
use prometheus_client::metrics::MetricType;
use prometheus_client::registry::Unit;
use publication_protocol::strategy::exchange::classify::Classification;
use publication_protocol::types::code::ErrorCode;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;

/// Nothing is said there yet.
const NONE: &str = "None";
/// A word that a newer operator wrote: labels stay bounded.
pub(crate) const OTHER: &str = "Other";

/// Counts the objects in the cache, once it has its first list.
pub(crate) struct Census {
    publications: Store<ClusterPublication>,
    /// Each counts as one object.
    sets: Store<PublicationSet>,
    ready: Arc<Readiness>,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, EncodeLabelSet)]
struct StateLabels {
    phase: &'static str,
    outcome: &'static str,
    classification: &'static str,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, EncodeLabelSet)]
struct CauseLabel {
    cause: &'static str,
}

/// Objects of one kind of trouble: how many, and since when the oldest of them (Unix seconds).
#[derive(Debug, Default, PartialEq, Eq)]
struct Waiting {
    count: i64,
    since: Option<i64>,
}

#[derive(Debug, Default, PartialEq, Eq)]
struct Counts {
    states: BTreeMap<StateLabels, i64>,
    waiting: BTreeMap<CauseLabel, Waiting>,
    stalled_since: BTreeMap<CauseLabel, Option<i64>>,
    last_failure: BTreeMap<CauseLabel, Option<i64>>,
}

impl Census {
    pub(crate) fn new(publications: Store<ClusterPublication>, ready: Arc<Readiness>) -> Self {
        Self { publications, sets: kube::runtime::reflector::store().0, ready }
    }

    pub(crate) fn with_sets(self, sets: Store<PublicationSet>) -> Self {
        Self { sets, ..self }
    }
}

impl fmt::Debug for Census {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Census")
    }
}

impl Counts {
    fn of<'a>(objects: impl Iterator<Item = &'a ClusterPublication>) -> Self {
        let mut counts = Self::default();
        let words = Words::known();
        for object in objects {
            counts.add(object, &words);
        }
        counts
    }

    fn add(&mut self, object: &ClusterPublication, words: &Words) {
        let status = object.status.clone().unwrap_or_default();
        let labels = StateLabels {
            phase: known(&words.phases, status.phase.as_deref()),
            outcome: outcome_word(status.outcome),
            classification: known(&words.classes, status.classification.as_deref()),
        };
        *self.states.entry(labels).or_default() += 1;
        let condition = |kind: ConditionType| status.conditions.iter().find(|c| c.type_ == kind.as_str());
        let reason = condition(ConditionType::Ready).map(|c| c.reason.as_str());
        let cause = CauseLabel { cause: known(&words.causes, reason) };
        match status.outcome {
            Some(Outcome::Blocked) => {
                let since = condition(ConditionType::Stalled).map(|c| c.last_transition_time.0.as_second());
                older(self.stalled_since.entry(cause).or_default(), since);
            }
            None => {
                let waiting = self.waiting.entry(cause).or_default();
                waiting.count += 1;
                let created = object.metadata.creation_timestamp.as_ref();
                older(&mut waiting.since, created.map(|at| at.0.as_second()));
            }
            Some(Outcome::Failed) => {
                let newest = self.last_failure.entry(cause).or_default();
                *newest = status.completion_time.as_ref().map(|at| at.0.as_second()).max(*newest);
            }
            Some(Outcome::Succeeded) => {}
        }
    }
}

fn older(oldest: &mut Option<i64>, at: Option<i64>) {
    *oldest = [*oldest, at].into_iter().flatten().min();
}

fn outcome_word(outcome: Option<Outcome>) -> &'static str {
    outcome.map_or(NONE, Into::into)
}

/// The words that may stand in a status: the only ones that become labels.
struct Words {
    phases: BTreeSet<&'static str>,
    classes: BTreeSet<&'static str>,
    causes: BTreeSet<&'static str>,
}

impl Words {
    fn known() -> Self {
        let codes = ErrorCode::ALL.iter().map(|code| code.reason());
        Self {
            phases: Phase::ALL.iter().map(|phase| phase.as_str()).collect(),
            classes: Classification::EACH
                .iter()
                .map(|class| class.as_str())
                .chain([Word::Completed.as_str()])
                .collect(),
            causes: Reason::words().into_iter().chain(codes).collect(),
        }
    }
}

fn known(words: &BTreeSet<&'static str>, text: Option<&str>) -> &'static str {
    text.map_or(NONE, |text| words.get(text).copied().unwrap_or(OTHER))
}

impl Collector for Census {
    fn encode(&self, mut encoder: DescriptorEncoder) -> Result<(), fmt::Error> {
        // An empty cache would say that there are none.
        let (mut objects, mut freshness) = (Vec::new(), Freshness::default());
        if self.ready.is_ready() {
            objects = self.publications.state();
            objects.iter().for_each(|object| freshness.add(object));
            for set in self.sets.state() {
                set.tables().iter().for_each(|table| freshness.add(table));
                objects.push(Arc::new(set.as_whole()));
            }
        }
        let (tables, omitted) = freshness.series();
        let help = "When the table last got new data from a publication that still exists, in Unix time.";
        gauges(
            &mut encoder,
            ("publication_table_last_success_timestamp", help, Some(&Unit::Seconds)),
            tables.into_iter(),
        )?;
        let help = "Tables that have no last-success series, because the limit is reached.";
        let mut metric =
            encoder.encode_descriptor("publication_tables_omitted", help, None, MetricType::Gauge)?;
        metric.encode_gauge(&i64::try_from(omitted).unwrap_or(i64::MAX))?;
        let counts = Counts::of(objects.iter().map(AsRef::as_ref));
        let states = counts.states.iter().map(|(labels, count)| (labels.clone(), *count));
        let help = "ClusterPublications and PublicationSets, by the state in their status.";
        gauges(&mut encoder, ("publication_objects", help, None), states)?;
        let waiting = || counts.waiting.iter();
        let counted = waiting().map(|(cause, waiting)| (cause.clone(), waiting.count));
        let help = "ClusterPublications that are neither finished nor blocked, by the reason of Ready.";
        gauges(&mut encoder, ("publication_waiting", help, None), counted)?;
        let oldest = waiting().filter_map(|(cause, waiting)| Some((cause.clone(), waiting.since?)));
        let help = "Creation time of the oldest waiting ClusterPublication, in Unix time; absent when there is none.";
        gauges(&mut encoder, ("publication_waiting_oldest_timestamp", help, Some(&Unit::Seconds)), oldest)?;
        let failed = counts.last_failure.iter().filter_map(|(cause, at)| Some((cause.clone(), (*at)?)));
        let help = "When the newest failed ClusterPublication ended, by the reason of Ready, in Unix time; absent when there is none.";
        gauges(&mut encoder, ("publication_failed_newest_timestamp", help, Some(&Unit::Seconds)), failed)?;
        let stalled =
            counts.stalled_since.iter().filter_map(|(cause, since)| Some((cause.clone(), (*since)?)));
        let help = "When the oldest blocked ClusterPublication stalled, by the reason of Ready, in Unix time; absent when none is blocked.";
        gauges(&mut encoder, ("publication_stalled_oldest_timestamp", help, Some(&Unit::Seconds)), stalled)
    }
}

fn gauges<L: EncodeLabelSet>(
    encoder: &mut DescriptorEncoder,
    (name, help, unit): (&str, &str, Option<&Unit>),
    series: impl Iterator<Item = (L, i64)>,
) -> Result<(), fmt::Error> {
    let mut metric = encoder.encode_descriptor(name, help, unit, MetricType::Gauge)?;
    for (labels, value) in series {
        metric.encode_family(&labels)?.encode_gauge(&value)?;
    }
    Ok(())
}

#[cfg(test)]
#[path = "census_tests.rs"]
pub(crate) mod tests;
