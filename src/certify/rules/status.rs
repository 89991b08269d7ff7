//! What the status of a publication, a set or a rebuild means for a feature. A good status alone never passes one.

use super::verdict::{Step, Verdict};
use crate::api::{self, ConditionType, ErrorStatus, Outcome, Word};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};
use publication_protocol::types::code::ErrorCode;
use serde::Deserialize;

/// With these the operator says that the platform has not allowed something.
const NOT_SET_UP: [ErrorCode; 4] = [
    ErrorCode::AccessDenied,
    ErrorCode::ReferenceDenied,
    ErrorCode::DependentsPresent,
    ErrorCode::ApprovalRequired,
];

/// These are the fields that matter here, of all three kinds.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct Status {
    pub observed_generation: Option<i64>,
    pub outcome: Option<Outcome>,
    pub error: Option<ErrorStatus>,
    pub operation_id: Option<String>,
    pub dispatch_time: Option<Time>,
    pub operator_version: Option<String>,
    pub workload: Option<String>,
    pub conditions: Vec<Condition>,
}

impl Status {
    pub(crate) fn has(&self, code: ErrorCode) -> bool {
        self.error.as_ref().is_some_and(|it| it.code == code.as_str())
    }

    /// Whether only a person could make it go on.
    pub(crate) fn has_ended(&self) -> bool {
        self.outcome.is_some() || self.has(ErrorCode::ApprovalRequired)
    }

    /// Whether a suspended rebuild has its preview.
    pub(crate) fn is_previewed(&self) -> bool {
        self.ready().is_some_and(|it| it.reason == Word::Suspended.as_str())
    }

    /// Whether a deleted object stays until a person decides.
    pub(crate) fn is_stuck(&self) -> bool {
        self.outcome == Some(Outcome::Blocked)
            && api::is_true(&self.conditions, ConditionType::DeletionBlocked)
    }

    pub(crate) fn succeeded(&self) -> Step {
        if self.outcome == Some(Outcome::Succeeded) { Ok(()) } else { Err(self.instead_of("Succeeded")) }
    }

    pub(crate) fn refused(&self, code: ErrorCode) -> Step {
        if self.has(code) { Ok(()) } else { Err(self.instead_of(&format!("a refusal with {code}"))) }
    }

    /// A rebuild may start only if its pause holds nobody else.
    pub(crate) fn may_resume(&self) -> Step {
        if self.operator_version.is_none() {
            return Err(Verdict::skipped(
                "the operator is too old for this command. Upgrade it and its CRDs".to_owned(),
            ));
        }
        if let Some(workload) = &self.workload {
            return Err(Verdict::skipped(format!(
                "holdWriters would hold your real writers: all queries of the workload {workload} would wait"
            )));
        }
        if self.is_previewed() { Ok(()) } else { Err(self.instead_of("a preview")) }
    }

    fn instead_of(&self, expected: &str) -> Verdict {
        if NOT_SET_UP.into_iter().any(|code| self.has(code)) {
            return Verdict::skipped(self.problem());
        }
        match self.outcome {
            Some(Outcome::Succeeded) => Verdict::failed(expected, "Succeeded"),
            Some(outcome) => Verdict::failed(expected, format!("{outcome:?}: {}", self.problem())),
            // The statement was sent, so the tables may be half switched.
            None if self.dispatch_time.is_some() => {
                Verdict::failed(expected, format!("no end within --timeout: {}", self.problem()))
            }
            None => {
                Verdict::unknown(format!("no end within --timeout, so try a longer one: {}", self.problem()))
            }
        }
    }

    pub(crate) fn problem(&self) -> String {
        let ready = self.ready().map(|it| it.message.as_str()).unwrap_or_default();
        let Some(ErrorStatus { code, message, remedy, .. }) = &self.error else { return ready.to_owned() };
        // The condition has room for more of the message.
        let message = if ready.len() > message.len() { ready } else { message };
        let remedy = remedy.as_ref().map(|remedy| format!(". {remedy}")).unwrap_or_default();
        format!("{message} ({code}){remedy}")
    }

    fn ready(&self) -> Option<&Condition> {
        self.conditions.iter().find(|it| it.type_ == ConditionType::Ready.as_str())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};

    #[test]
    fn a_preview_with_a_workload_is_never_resumed() {
        let may_resume = |mut status: Value| {
            status["conditions"] = json!([{"type": "Ready", "status": "False", "reason": "Suspended", "message": "", "lastTransitionTime": "2026-01-01T00:00:00Z"}]);
            serde_json::from_value::<Status>(status).unwrap().may_resume().is_ok()
        };
        assert!(may_resume(json!({"operatorVersion": "1"})));
        assert!(!may_resume(json!({"operatorVersion": "1", "workload": "writers"})));
        assert!(!may_resume(json!({})));
    }
}
