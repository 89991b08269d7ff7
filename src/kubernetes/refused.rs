//! What to say, and how long to wait, after the API server did not take a write. Each pass before it asks every replica of a ClickHouse cluster.

use crate::environment::now;
use kube::ResourceExt;
use parking_lot::Mutex;
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::finding::Finding;
use publication_protocol::types::rule::Rule;
use std::collections::HashMap;
use std::time::Duration;

const PAUSE_MAX: Duration = Duration::from_secs(60);
/// A pass that fails so long after the pause begins anew: others went well meanwhile.
const FORGOTTEN_MS: u64 = 60_000;

/// The API server's reason if a role, a policy, a quota or a webhook has refused the write of `what` (O-3).
pub(crate) fn refusal(what: &str, error: &kube::Error) -> Option<Finding> {
    let kube::Error::Api(status) = error else { return None };
    let is_refused = matches!(status.code, 400 | 403 | 413 | 422) || status.message.contains("webhook");
    // A policy engine gives its reason after several empty lines, and a status keeps only the first line.
    let reason = Vec::from_iter(status.message.split_whitespace()).join(" ");
    let message = format!("the Kubernetes API refuses {what}: {reason}");
    is_refused.then(|| {
        Rule::O3.blocks(ErrorCode::ReferenceDenied, message).remedied(
            "Change the policy, the quota or the role that the message names. The operator tries again.",
        )
    })
}

/// Objects whose last write failed, with when and the pause since.
#[derive(Debug, Default)]
pub(crate) struct Refused(Mutex<HashMap<String, (u64, Duration)>>);

impl Refused {
    /// When to try again.
    pub(crate) fn again_after(&self, object: &impl ResourceExt, error: &kube::Error) -> Duration {
        self.pause(object.uid().unwrap_or_default(), error, now().boot_ms)
    }

    fn pause(&self, uid: String, error: &kube::Error, now_ms: u64) -> Duration {
        match error {
            // What the API server refuses for its content it will refuse again. A right may be on its way.
            kube::Error::Api(status) if matches!(status.code, 400 | 413 | 422) => PAUSE_MAX,
            kube::Error::Api(status) if matches!(status.code, 401 | 403) => Duration::from_secs(10),
            // A webhook that is down, or a schema older than the operator (kubernetes/kubernetes#139253), may last.
            kube::Error::Api(status) if status.code >= 500 => self.doubled(uid, now_ms),
            _ => Duration::from_secs(2),
        }
    }

    fn doubled(&self, uid: String, now_ms: u64) -> Duration {
        let mut all = self.0.lock();
        let ms = |pause: &Duration| u64::try_from(pause.as_millis()).unwrap_or(u64::MAX);
        all.retain(|_, (at, pause)| now_ms.saturating_sub(*at) < ms(pause).saturating_add(FORGOTTEN_MS));
        let pause = all.get(&uid).map_or(Duration::from_secs(2), |(_, pause)| (*pause * 2).min(PAUSE_MAX));
        all.insert(uid, (now_ms, pause));
        pause
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn error(code: u16) -> kube::Error {
        kube::Error::Api(Box::new(kube::core::Status { code, ..kube::core::Status::default() }))
    }

    #[test]
    fn what_is_refused_is_not_tried_in_a_hot_loop() {
        let refused = Refused::default();
        let after = |code, now_ms| refused.pause("a".into(), &error(code), now_ms).as_secs();
        assert_eq!([413, 422, 403, 409].map(|code| after(code, 0)), [60, 60, 10, 2]);
        let mut now_ms = 0;
        let pauses = [(); 7].map(|()| {
            let pause = after(500, now_ms);
            now_ms += pause * 1_000 + 5_000;
            pause
        });
        assert_eq!(pauses, [2, 4, 8, 16, 32, 60, 60]);
        assert_eq!(refused.pause("b".into(), &error(503), now_ms).as_secs(), 2, "another object");
        assert_eq!(after(500, now_ms + 180_000), 2, "it went well meanwhile");
    }
}
