//! Events at phase changes, new errors and new causes of a standstill, none on re-observation.

use super::Context;
use super::status::stuck;
use crate::api::phase_name;
use crate::api::{ClusterPublication, ClusterPublicationStatus, Outcome};
use crate::kubernetes::events::{self, NOTE_BYTES_MAX, event};
use crate::kubernetes::findings::{is_said, told};
use kube::runtime::events::{Event, EventType};
use publication_protocol::driver::{End, Report};
use publication_protocol::types::phase::Phase;

/// Publishes what is new in this pass. Losing an event loses nothing else.
pub(crate) async fn publish(
    ctx: &Context,
    object: &ClusterPublication,
    old: &ClusterPublicationStatus,
    report: &Report,
    tell_news: bool,
) {
    let reference = object.stored_ref();
    for event in of_pass(old, report, tell_news) {
        events::record(&ctx.recorder, &reference, event).await;
    }
}

/// What a conflict kept out of the status is the next pass's to tell: it would be told twice, or not when it comes back.
fn of_pass(old: &ClusterPublicationStatus, report: &Report, tell_news: bool) -> Vec<Event> {
    let news = if tell_news { news(old, report) } else { Vec::new() };
    phases(report).into_iter().chain(news).collect()
}

/// Only this pass knows which phases it passed.
fn phases(report: &Report) -> Vec<Event> {
    let passed = |phase: &Phase| {
        // The recorder's key ignores the note, so the phase is in the reason.
        event(EventType::Normal, &phase_name(*phase), "Publish", phase_note(*phase))
    };
    report.passed.iter().map(passed).collect()
}

fn phase_note(phase: Phase) -> &'static str {
    match phase {
        Phase::Prepared => "the checks passed, and this publication holds the target's Keeper record",
        Phase::Dispatching => "the operator is sending the statement that swaps in the new table",
        Phase::InProgress => "the swap is in the DDL queue",
        Phase::Committed => "every replica has swapped in the new table",
        Phase::RetireDispatching => "the operator is renaming the old table",
        Phase::RetirePending => "the RENAME of the old table is in the DDL queue",
        Phase::DropDispatching => "the operator is dropping the old table",
        Phase::DropPending => "the DROP of the old table is in the DDL queue",
        Phase::Completed => "the publication is complete",
        Phase::Released => "the operator released the Keeper record without a swap",
        Phase::Abandoned => "the publication has ended, and no replica serves the new table",
    }
}

/// What the status did not say before this pass.
fn news(old: &ClusterPublicationStatus, report: &Report) -> Vec<Event> {
    let mut events = Vec::new();
    if let Some((code, text)) = told(&report.findings, NOTE_BYTES_MAX)
        && !is_said(old, code, report.end)
    {
        let kind = if report.end == End::Waiting { EventType::Normal } else { EventType::Warning };
        // The recorder's key ignores the note: an end is not one more of the same.
        let action = if report.end == End::Failed { "End" } else { "Observe" };
        events.push(event(kind, code.reason(), action, &text));
    }
    if let Some((cause, message)) = stuck::reason(report)
        && report.findings.is_empty()
        && old.cause.as_deref() != Some(cause.as_str())
    {
        events.push(event(EventType::Warning, cause.as_str(), "Observe", &message));
    }
    if report.end == End::Succeeded && old.outcome != Some(Outcome::Succeeded) {
        let proved = match report.findings.is_empty() {
            true => "every replica serves the new table",
            false => {
                "the table was published earlier; the operator could not confirm that every replica still serves it"
            }
        };
        events.push(event(EventType::Normal, "Succeeded", "Prove", proved));
    }
    events
}

#[cfg(test)]
mod tests {
    use super::*;
    use publication_protocol::types::code::ErrorCode;
    use publication_protocol::types::finding::Finding;

    // proves: F-2
    #[test]
    fn what_the_status_could_not_take_is_left_to_the_next_pass() {
        let behind = Finding::wait(ErrorCode::CandidateNotConverged, "B-8", "queue_size = 1");
        let report =
            Report { passed: vec![Phase::Prepared], ..Report::of_nothing(End::Waiting, vec![behind]) };
        let reasons = |written| {
            let events = of_pass(&ClusterPublicationStatus::default(), &report, written);
            events.into_iter().map(|event| event.reason).collect::<Vec<_>>()
        };
        assert_eq!(reasons(false), ["Prepared"]);
        assert_eq!(reasons(true), ["Prepared", "CandidateNotConverged"]);
    }
}
