//! The decisions that were added after release 0.1.0, whose [`Decision`] other programs match exhaustively.

use super::verdict::{Decision, PublicationVerdict, PublicationVerdictSpec};
use crate::api::{Extended, Extensible};
use kube::KubeSchema;
use schemars::JsonSchema;
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::Value;
use std::borrow::Cow;

/// A PublicationVerdict with any decision.
pub type ExtendedVerdict = Extended<PublicationVerdict>;

/// Further values of `spec.decision`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema, strum::IntoStaticStr)]
#[non_exhaustive]
pub enum AddedDecision {
    /// Repair an interrupted swap, so that every replica serves the new table (Q-1).
    Finish,
    /// Repair an interrupted swap, so that every replica serves the old table (Q-1).
    Revert,
    /// Give up the former holders of a placed table that do not respond (V-2).
    PlacementFinalized,
    /// Let a rollback start without the replicas that do not respond (X-4).
    AllowUnreachable,
}

/// What a PublicationVerdict's `spec` has beyond the released struct.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct VerdictAdditions {
    /// If this is set, the released struct's `decision` is only a stand-in.
    #[serde(default, skip_serializing_if = "Option::is_none", deserialize_with = "if_added")]
    pub decision: Option<AddedDecision>,
}

/// Any other word is for the released struct to read, or to refuse.
fn if_added<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<AddedDecision>, D::Error> {
    Ok(AddedDecision::deserialize(Value::deserialize(deserializer)?).ok())
}

impl Decision {
    /// What the released struct holds beside an added decision. It is never written, and would end no operation.
    pub(crate) const STAND_IN: Self = Self::Rebaselined;
}

impl Extensible for PublicationVerdict {
    type Additions = VerdictAdditions;

    fn no_additions() -> &'static VerdictAdditions {
        &VerdictAdditions { decision: None }
    }

    fn as_released(json: &Value) -> Cow<'_, Value> {
        let mut json = Cow::Borrowed(json);
        if AddedDecision::deserialize(&json["spec"]["decision"]).is_ok() {
            json.to_mut()["spec"]["decision"] = <&str>::from(Decision::STAND_IN).into();
        }
        json
    }
}

impl ExtendedVerdict {
    /// A new verdict, which the API server names. `added` replaces the decision of the spec.
    pub(crate) fn deciding(spec: PublicationVerdictSpec, added: impl Into<Option<AddedDecision>>) -> Self {
        let mut verdict = PublicationVerdict::new("", spec);
        verdict.metadata.name = None;
        verdict.metadata.generate_name = Some("verdict-".to_owned());
        Self::new(verdict, VerdictAdditions { decision: added.into() })
    }

    /// The decision, which is an error if the released enum lacks it. `spec.decision` would hide that.
    #[allow(clippy::disallowed_fields, reason = "the one place that knows of the stand-in")]
    pub(crate) fn decision(&self) -> Result<Decision, AddedDecision> {
        self.additions().decision.map_or(Ok(self.spec.decision), Err)
    }

    /// The decision as the manifest has it.
    pub fn decision_name(&self) -> &'static str {
        self.decision().map_or_else(Into::into, Into::into)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::api::Decode;
    use serde_json::json;

    fn verdict(decision: &str) -> Value {
        json!({
            "apiVersion": "clickhouse.dpone.dev/v1alpha1", "kind": "PublicationVerdict", "metadata": {"name": "v"},
            "spec": {"clusterRef": {"name": "analytics"}, "decision": decision, "evidenceDigest": "e", "reason": "r"},
        })
    }

    #[test]
    fn every_decision_is_read_and_written_as_it_is() {
        for word in ["Committed", "Rebaselined", "Finish", "Revert"] {
            let object = ExtendedVerdict::decode(&verdict(word)).unwrap();
            assert_eq!(object.decision_name(), word);
            assert_eq!(serde_json::to_value(object).unwrap(), verdict(word));
        }
        let unknown = ExtendedVerdict::decode(&verdict("Guess")).unwrap_err();
        assert_eq!(unknown.path().to_string(), "spec.decision");
    }
}
