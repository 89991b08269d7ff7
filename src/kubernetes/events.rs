//! Kubernetes events. Losing one loses nothing else.

use super::conditions::cut;
use k8s_openapi::api::core::v1::ObjectReference;
use kube::runtime::events::{Event, EventType, Recorder};

/// The API server takes 1024 bytes.
pub(crate) const NOTE_BYTES_MAX: usize = 1000;

pub(crate) fn event(type_: EventType, reason: &str, action: &str, note: &str) -> Event {
    let note = Some(cut(note, NOTE_BYTES_MAX));
    Event { type_, reason: reason.to_owned(), action: action.to_owned(), note, secondary: None }
}

pub(crate) async fn record(recorder: &Recorder, about: &ObjectReference, event: Event) {
    if let Err(error) = recorder.publish(&event, about).await {
        tracing::debug!(%error, "the operator could not create an event");
    }
}
