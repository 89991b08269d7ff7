//! What the log says of one operation: each line about it is inside of a span that has its id.
//!
//! Only what is new is said, and nothing that may not stand in a status: no Secret, no SQL, no row.

use crate::api::{PublicationCluster, PublicationVerdict};
use kube::ResourceExt;
use publication_protocol::types::finding::Finding;
use tracing::{Span, error_span, info, warn};

// Spans are of the highest level: no filter that shows a line hides what the line is about. In JSON `name` is the span's.
// They have no parent, because the span that kube puts around a reconcile would name the object a second time.

/// Around a pass over a verdict.
pub(crate) fn verdict(object: &PublicationVerdict) -> Span {
    let (namespace, name) = (object.namespace(), object.name_any());
    error_span!(parent: None, "verdict", namespace, object = name, operation = object.spec.operation_id.as_deref())
}

/// Around a pass over a cluster.
pub(crate) fn cluster(object: &PublicationCluster) -> Span {
    let (namespace, name) = (object.namespace(), object.name_any());
    error_span!(parent: None, "cluster", namespace, object = name)
}

/// Of an object whose status is written anew: what stands against it, or nothing.
pub(crate) fn settled(finding: Option<&Finding>, good: &str) {
    match finding {
        Some(Finding { code, rule, message, .. }) => {
            warn!(code = code.as_str(), rule, reason = message, "the object is waiting or blocked");
        }
        None => info!("{good}"),
    }
}

/// The pass is repeated; whatever it did is in the record.
pub(crate) fn failed(error: &kube::Error) {
    warn!(%error, "a write to the Kubernetes API failed; retrying");
}
