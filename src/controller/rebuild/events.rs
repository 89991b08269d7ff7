//! The Events of a rebuild: its phases, its setbacks and its end.

use crate::api::{ConditionType, Outcome, RebuildPhase, TableRebuild, TableRebuildStatus};
use crate::kubernetes::conditions::cut;
use crate::kubernetes::events::{event, record};
use kube::Resource;
use kube::runtime::events::{Event, EventType, Recorder};
use publication_protocol::driver::rebuild::View;
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::rule::Rule;

/// The API server takes no more.
const ACTION_BYTES_MAX: usize = 128;

/// What this process has announced about one rebuild.
#[derive(Clone, Debug, Default)]
pub(super) struct Announced {
    /// The phases since the last setback or pause. Copying and Verifying can alternate with every chunk.
    phases: Vec<RebuildPhase>,
    setbacks: u64,
}

impl Announced {
    /// The Events for a status that has replaced one with the phase `before`.
    pub(super) fn news(
        &mut self,
        before: Option<RebuildPhase>,
        status: &TableRebuildStatus,
        view: &View,
    ) -> Vec<Event> {
        let mut events = Vec::new();
        if view.setbacks > self.setbacks {
            self.setbacks = view.setbacks;
            self.phases.clear();
            events.push(of_setback(&view.last_setback));
        }
        if before == Some(RebuildPhase::Switching) {
            self.phases.clear();
        }
        if let Some(phase) = status.phase
            && before != Some(phase)
            && !self.phases.contains(&phase)
        {
            self.phases.push(phase);
            events.push(of_phase(phase, status));
        }
        events
    }
}

/// Sends them in the background, so that a slow API server cannot prolong a pause.
pub(super) fn send(recorder: &Recorder, object: &TableRebuild, events: Vec<Event>) {
    if events.is_empty() {
        return;
    }
    let (recorder, about) = (recorder.clone(), object.object_ref(&()));
    tokio::spawn(async move {
        for event in events {
            record(&recorder, &about, event).await;
        }
    });
}

/// The recorder joins Events that differ only in their note, so the cause is also the action.
fn of_setback(cause: &str) -> Event {
    let action = cut(&format!("Copy after {cause}"), ACTION_BYTES_MAX);
    event(EventType::Warning, "Setback", &action, &format!("rows are copied again after {cause}"))
}

fn of_phase(phase: RebuildPhase, status: &TableRebuildStatus) -> Event {
    let note = match phase {
        RebuildPhase::Pending => "the operator is checking the tables",
        RebuildPhase::Copying => "the operator is copying rows to the new table",
        RebuildPhase::Verifying => "the operator is scanning the keys or comparing the tables",
        RebuildPhase::CaughtUp => "the copy has caught up, and follows new rows",
        RebuildPhase::Switching => "the operator is pausing inserts to switch the tables",
        RebuildPhase::Completed => return of_end(status),
    };
    event(EventType::Normal, &phase.to_string(), "Rebuild", note)
}

fn of_end(status: &TableRebuildStatus) -> Event {
    let ready = status.conditions.iter().find(|it| it.type_ == ConditionType::Ready.as_str());
    let note = ready.map(|it| it.message.as_str()).unwrap_or_default();
    match status.outcome {
        Some(Outcome::Succeeded) => event(EventType::Normal, "Succeeded", "Rebuild", note),
        // Each dry run ends so.
        _ if status.error.as_ref().is_some_and(|it| {
            it.code == ErrorCode::Superseded.as_str() && it.rule.as_deref() != Some(Rule::Y20.id())
        }) =>
        {
            event(EventType::Normal, "Cancelled", "Rebuild", note)
        }
        _ => event(EventType::Warning, "Failed", "Rebuild", note),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use RebuildPhase::{CaughtUp, Copying, Switching, Verifying};

    #[test]
    fn a_phase_is_announced_again_only_after_a_setback_or_a_pause() {
        let (mut announced, mut before) = (Announced::default(), None);
        let mut reasons = |phases: &[RebuildPhase], setbacks: u64| {
            let view = View { setbacks, ..View::default() };
            let mut events = Vec::new();
            for phase in phases {
                let status = TableRebuildStatus { phase: Some(*phase), ..TableRebuildStatus::default() };
                events.extend(announced.news(before.replace(*phase), &status, &view));
            }
            Vec::from_iter(events.into_iter().map(|event| event.reason))
        };
        assert_eq!(reasons(&[Copying, Verifying, Copying, Verifying], 0), ["Copying", "Verifying"]);
        assert_eq!(reasons(&[Copying, CaughtUp], 1), ["Setback", "Copying", "CaughtUp"]);
        assert_eq!(
            reasons(&[Switching, Switching, CaughtUp, Switching], 1),
            ["Switching", "CaughtUp", "Switching"]
        );
    }
}
