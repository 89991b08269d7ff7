//! Reads the status of a PublicationCluster back into the protocol's types.

use crate::api::{ConditionType, PublicationClusterStatus, Word, is_true};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use publication_protocol::driver::bootstrap::Stage;
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::finding::Finding;
use publication_protocol::types::rule::Rule;

/// B-4, B-6: the reason of `FacadeReady` records how far the bootstrap has got.
pub(crate) fn stage(status: &PublicationClusterStatus) -> Stage {
    match condition(status, ConditionType::FacadeReady) {
        None => Stage::Creating,
        Some(c) if c.reason == Word::Bootstrapping.as_str() => Stage::Creating,
        Some(c) if c.reason == Word::Unproven.as_str() => Stage::Bound,
        Some(_) => Stage::Proven,
    }
}

/// Why the cluster is not ready. `None` if the status names no error code that this version knows.
pub(crate) fn finding(status: &PublicationClusterStatus) -> Option<Finding> {
    let ready = condition(status, ConditionType::Ready)?;
    let code = *ErrorCode::ALL.iter().find(|code| code.reason() == ready.reason)?;
    let (rule, message) = match status.error.as_ref().filter(|error| error.code == code.as_str()) {
        Some(error) => (error.rule.parse().ok(), &error.message),
        // Release 0.1.0 wrote only the conditions.
        None => (None, &ready.message),
    };
    let rule = rule.unwrap_or_else(|| usual_rule(code));
    let may_pass = is_true(&status.conditions, ConditionType::Reconciling);
    Some(if may_pass { rule.waits(code, message) } else { rule.blocks(code, message) })
}

/// The rule behind a cluster's error code, for a status that names no rule that this version knows.
fn usual_rule(code: ErrorCode) -> Rule {
    match code {
        ErrorCode::SpecInvalid | ErrorCode::ReferenceNotFound | ErrorCode::CredentialsInvalid => Rule::Api,
        ErrorCode::UnsupportedTopology => Rule::B1,
        ErrorCode::EndpointUnavailable | ErrorCode::IncompleteInventory | ErrorCode::AccessDenied => Rule::B2,
        ErrorCode::AuthorityLost => Rule::B6,
        _ => Rule::B5,
    }
}

fn condition(status: &PublicationClusterStatus, kind: ConditionType) -> Option<&Condition> {
    status.conditions.iter().find(|c| c.type_ == kind.as_str())
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};

    const SHOWN: &str = "2 shards (B-1)";

    /// The finding of a status with this `error` field and the conditions that release 0.1.0 wrote.
    fn read(other: &str, error: &Value) -> Option<Finding> {
        let condition = |kind: &str, status: &str| {
            json!({
                "type": kind, "status": status, "reason": "UnsupportedTopology", "message": SHOWN,
                "lastTransitionTime": "1970-01-01T00:00:00Z",
            })
        };
        let status =
            json!({"error": error, "conditions": [condition("Ready", "False"), condition(other, "True")]});
        finding(&serde_json::from_value(status).unwrap())
    }

    #[test]
    fn a_status_of_release_0_1_0_gives_its_code_and_its_whole_message() {
        let code = ErrorCode::UnsupportedTopology;
        assert_eq!(read("Stalled", &Value::Null), Some(Rule::B1.blocks(code, SHOWN)));
        assert_eq!(read("Reconciling", &Value::Null), Some(Rule::B1.waits(code, SHOWN)));
    }

    #[test]
    fn the_error_field_counts_only_if_it_has_the_code_of_ready() {
        let code = ErrorCode::UnsupportedTopology;
        let error = |code: &str, rule: &str| json!({"code": code, "rule": rule, "message": "too long (B-2)"});
        let with = |error| read("Stalled", &error);
        assert_eq!(with(error(code.as_str(), "C-9")), Some(Rule::C9.blocks(code, "too long (B-2)")));
        assert_eq!(with(error(code.as_str(), "unknown")), Some(Rule::B1.blocks(code, "too long (B-2)")));
        assert_eq!(with(error("ACCESS_DENIED", "B-2")), Some(Rule::B1.blocks(code, SHOWN)));
    }
}
