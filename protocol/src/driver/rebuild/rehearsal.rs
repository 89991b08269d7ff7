//! Times the steps of a pause while inserts still run. What would be slow or fail in the pause does so here instead (Y-4).

use super::compare::Comparer;
use super::copy::CopyState;
use super::pair::{Pair, sync_all};
use super::port::{Rows, Statements};
use super::run::Run;
use super::stop::{Step, waits};
use super::survey::Survey;
use crate::admission::preflight::PreflightAsk;
use crate::admission::unhealthy;
use crate::driver::examination::admission_ask;
use crate::driver::ports::{Catalog, ExtraReads};
use crate::observation::replicas::ReplicasAnswer;
use crate::observation::unread::read_failures;
use crate::record::rebuild::Rebuild;
use crate::types::cause::FindingCause;
use crate::types::finding::Finding;
use crate::types::risk::Risk;
use crate::types::rule::Rule;

pub(super) const SLOW_SCAN: &str = "scanning the keys of new rows; if that lasts, raise maxPauseSeconds (--max-pause), or add UncheckedKeys to spec.accept";

/// How long each step has taken.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Rehearsal {
    pub(super) drain_ms: u64,
    pub(super) round_ms: u64,
    /// The round has spent so much of its time on scans that `UncheckedKeys` would skip.
    pub(super) scan_ms: u64,
    pub(super) seal_ms: u64,
}

impl Rehearsal {
    /// The work may take twice as long in the pause. The cycle of a Kafka consumer does not.
    pub(super) fn fits(self, max_pause_ms: u64) -> Result<(), Finding> {
        let needed_ms = self.drain_ms + 2 * (self.round_ms + self.seal_ms);
        if needed_ms <= max_pause_ms {
            return Ok(());
        }
        let (slowest_ms, slowest) = (self.drain_ms, "waiting for running inserts")
            .max((2 * self.round_ms.saturating_sub(self.scan_ms), "copying and checking the newest rows"))
            .max((2 * self.seal_ms, "waiting for the replicas"));
        let seconds = needed_ms.div_ceil(1_000);
        let is_scan = 2 * self.scan_ms > slowest_ms;
        let message = if is_scan {
            format!("the switch needs a pause of {seconds} s, mostly for {SLOW_SCAN}")
        } else {
            format!(
                "the switch needs a pause of {seconds} s, mostly for {slowest}; if that lasts, raise maxPauseSeconds (--max-pause)"
            )
        };
        Err(waits(Rule::Y4, message)
            .because(FindingCause::PauseTooShort)
            .unless_accepted(is_scan.then_some(Risk::UncheckedKeys)))
    }
}

/// Syncs all replicas, compares the newest parts, and reads what the publication's admission reads.
pub(super) async fn time_the_seal(
    run: &mut Run<'_, impl Statements + Rows>,
    comparer: &mut Comparer,
    copy: &mut CopyState,
    survey: &Survey,
) -> Step<u64> {
    let begun_ms = run.now_ms();
    sync_all(run.port, &run.record, &Pair::all(&run.record.names, &survey.snapshot)?).await?;
    let snapshot = comparer.before_the_pause(run, &survey.method, copy).await?;
    let (port, names) = (run.port, &run.record.names);
    let (ask, preflight) = (admission_ask(names), Some(PreflightAsk::of(names, String::new(), None)));
    let extra = ExtraReads { preflight, stored_rows: true, ..ExtraReads::default() };
    let replicas = port.catalog().first_reads(&ask, &extra).await.replicas;
    check_replicas(&run.record, &Pair::all(names, &snapshot)?, &replicas)?;
    Ok(port.now().boot_ms - begun_ms)
}

/// Admission leaves this out while the candidate is being filled, and would wait for it in the pause.
fn check_replicas(record: &Rebuild, everywhere: &[Pair<'_>], answer: &ReplicasAnswer) -> Result<(), Finding> {
    read_failures(&answer.failures).map_or(Ok(()), Err)?;
    let replica = |pair: &Pair<'_>| answer.replicas.iter().find(|it| it.server_uuid == pair.server.uuid);
    let rows = |pair: &Pair<'_>| replica(pair)?.count;
    for pair in everywhere {
        let health = replica(pair).and_then(|it| it.health.as_ref());
        let why = if pair.sources(record).iter().any(|(_, table)| table.parts.mutating) {
            "it has not finished a mutation of the target".to_owned()
        } else if let Some(field) = health.and_then(|it| unhealthy(it, it.total_replicas)) {
            format!("its candidate has {field}")
        } else if everywhere.iter().any(|other| other.group() == pair.group() && rows(other) < rows(pair)) {
            "it has not finished a merge of the candidate".to_owned()
        } else {
            continue;
        };
        return Err(waits(Rule::Y4, format!("waiting for {}, which is behind: {why}", pair.server.label)));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    // proves: Y-4, Y-11
    #[test]
    fn unchecked_keys_are_offered_only_if_the_scan_is_the_slowest_step() {
        for (scan_ms, is_offered) in [(0, false), (2_000, false), (5_000, true)] {
            let why =
                Rehearsal { round_ms: 6_000, scan_ms, ..Rehearsal::default() }.fits(10_000).unwrap_err();
            assert_eq!(why.message.contains("UncheckedKeys"), is_offered, "{}", why.message);
            assert_eq!(why.risks.contains(&Risk::UncheckedKeys), is_offered);
            assert!(why.message.contains("a pause of 12 s"), "{}", why.message);
        }
    }
}
