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
    let error = status.error.as_ref()?;
    let code = *ErrorCode::ALL.iter().find(|code| code.as_str() == error.code)?;
    let (rule, message): (Rule, _) = (error.rule.parse().unwrap_or(Rule::Api), &error.message);
    let may_pass = is_true(&status.conditions, ConditionType::Reconciling);
    Some(if may_pass { rule.waits(code, message) } else { rule.blocks(code, message) })
}

fn condition(status: &PublicationClusterStatus, kind: ConditionType) -> Option<&Condition> {
    status.conditions.iter().find(|c| c.type_ == kind.as_str())
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn the_conditions_say_whether_the_error_may_pass() {
        let read = |kind: &str| {
            let condition = json!({
                "type": kind, "status": "True", "reason": "UnsupportedTopology", "message": "",
                "lastTransitionTime": "1970-01-01T00:00:00Z",
            });
            let error = json!({"code": "UNSUPPORTED_TOPOLOGY", "rule": "B-1", "message": "2 shards"});
            finding(&serde_json::from_value(json!({"error": error, "conditions": [condition]})).unwrap())
        };
        assert_eq!(read("Stalled"), Some(Rule::B1.blocks(ErrorCode::UnsupportedTopology, "2 shards")));
        assert_eq!(read("Reconciling"), Some(Rule::B1.waits(ErrorCode::UnsupportedTopology, "2 shards")));
    }
}
