//! What a PublicationVerdict asks for, from its own fields. What is wrong with them never gets better.

use crate::api::{self, PublicationVerdict};
use publication_protocol::driver::verdict::decision;
use publication_protocol::record::Direction;
use publication_protocol::types::canonical::Digest;
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::finding::Finding;
use publication_protocol::types::rule::Rule;
use publication_protocol::verdict::Decision;

/// What a verdict asks for.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Asked {
    /// J: a released decision on the operation that holds a record.
    StoredRecord(Named, Decision),
    /// J-4 without a record.
    Binding {
        inventory: Digest,
        evidence: Digest,
    },
    Repair(Named, Direction),
    Finalize(Named),
    Excuse(Named),
}

/// The operation that a verdict is about, and the evidence that the person saw.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Named {
    pub(super) database: String,
    pub(super) target: String,
    pub(super) operation: Digest,
    pub(super) evidence: Digest,
}

pub(super) fn asked(object: &PublicationVerdict) -> Result<Asked, Finding> {
    let spec = &object.spec;
    let evidence = digest(&spec.evidence_digest, "evidenceDigest")?;
    let inventory =
        spec.inventory_digest.as_deref().map(|text| digest(text, "inventoryDigest")).transpose()?;
    let named = || match (spec.database.clone(), spec.target.clone(), &spec.operation_id) {
        (Some(database), Some(target), Some(operation)) => {
            Ok(Named { database, target, operation: digest(operation, "operationId")?, evidence })
        }
        _ => Err(invalid("database, target and operationId identify the Keeper record; set all three")),
    };
    let misplaced = || {
        invalid(
            "NameCleared needs name, and Rebound needs inventoryDigest; no other decision takes these fields",
        )
    };
    let plain = || if spec.name.is_none() && inventory.is_none() { named() } else { Err(misplaced()) };
    match spec.decision {
        api::Decision::Finish => Ok(Asked::Repair(plain()?, Direction::Finish)),
        api::Decision::Revert => Ok(Asked::Repair(plain()?, Direction::Revert)),
        api::Decision::PlacementFinalized => Ok(Asked::Finalize(plain()?)),
        api::Decision::AllowUnreachable => Ok(Asked::Excuse(plain()?)),
        word => match decision(word.into(), spec.name.as_deref(), inventory).ok_or_else(misplaced)? {
            Decision::Rebound(inventory)
                if [&spec.database, &spec.target, &spec.operation_id] == [&None; 3] =>
            {
                Ok(Asked::Binding { inventory, evidence })
            }
            decision => Ok(Asked::StoredRecord(named()?, decision)),
        },
    }
}

fn digest(text: &str, field: &str) -> Result<Digest, Finding> {
    Digest::try_from(text.to_owned())
        .map_err(|_| invalid(&format!("{field} must be 64 lower-case hex digits")))
}

fn invalid(message: &str) -> Finding {
    Rule::J1.blocks(ErrorCode::SpecInvalid, message)
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;
    use serde_json::{Value, json};

    pub(in crate::controller::verdict) fn verdict(change: &Value) -> PublicationVerdict {
        let mut spec = json!({
            "clusterRef": {"name": "analytics"}, "database": "shop", "target": "orders",
            "operationId": "a".repeat(64), "decision": "NotApplied", "evidenceDigest": "b".repeat(64), "reason": "r",
        });
        for (field, value) in change.as_object().into_iter().flatten() {
            spec[field] = value.clone();
        }
        let object = json!({
            "apiVersion": "clickhouse.dpone.dev/v1alpha1", "kind": "PublicationVerdict",
            "metadata": {"name": "v", "namespace": "platform", "uid": "u"}, "spec": spec,
        });
        serde_json::from_value(object).unwrap()
    }

    /// Everything that can refuse a verdict before its record is read is in its own fields.
    // proves: J-1
    #[test]
    fn only_its_own_fields_refuse_a_verdict() {
        assert!(matches!(asked(&verdict(&json!({}))), Ok(Asked::StoredRecord(..))));
        assert!(matches!(asked(&verdict(&json!({"decision": "Revert"}))), Ok(Asked::Repair(..))));
        for (change, word) in [
            (json!({"evidenceDigest": "x"}), "evidenceDigest"),
            (json!({"operationId": "x"}), "operationId"),
            (json!({"target": null}), "all three"),
            (json!({"name": "orders__pub_1"}), "NameCleared"),
            (json!({"decision": "Rebound"}), "Rebound"),
            (json!({"decision": "Finish", "name": "orders__pub_1"}), "NameCleared"),
            (json!({"decision": "Finish", "operationId": null}), "all three"),
        ] {
            let finding = asked(&verdict(&change)).unwrap_err();
            assert!(finding.code == ErrorCode::SpecInvalid && finding.message.contains(word), "{finding:?}");
        }
        let binding = json!({
            "database": null, "target": null, "operationId": null, "decision": "Rebound",
            "inventoryDigest": "c".repeat(64),
        });
        assert!(matches!(asked(&verdict(&binding)), Ok(Asked::Binding { .. })));
    }
}
