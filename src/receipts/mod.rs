//! Stores audit receipts in Kubernetes. Each has a ConfigMap, and one more ConfigMap lists them,
//! so that nobody has to list ConfigMaps.

pub(crate) mod store;

use crate::api::GROUP;
use k8s_openapi::api::core::v1::ConfigMap;
use kube::ResourceExt;
use publication_protocol::receipt::Document;
use publication_protocol::types::canonical::{Canonical, Digest};
use serde_json::{Value, json};

/// Where the document is in its ConfigMap.
pub const DOCUMENT_KEY: &str = "receipt.json";
/// Where the names are in the list, oldest first, one a line.
pub(crate) const LIST_KEY: &str = "receipts";
const PREFIX: &str = "publication-receipt";
/// Who lowers the limit by thousands has them go over the next publications: none waits for all of it.
const DROPPED_MAX: usize = 20;

/// On every receipt, with the value `receipt`: for those who may list ConfigMaps.
pub fn label() -> String {
    format!("{GROUP}/kind")
}

/// Namespace and name of the publication that a receipt is of.
pub(crate) fn publication_annotation() -> String {
    format!("{GROUP}/publication")
}

/// Name of the ConfigMap of an operation's receipt.
pub fn name(operation: &Digest) -> String {
    format!("{PREFIX}-{}", &operation.to_string()[..24])
}

/// Name of the list of a PublicationCluster's receipts; its own name may be as long as a name can be.
pub fn list_name(cluster: &str) -> String {
    let digest = Canonical::new("receipt-list/v1").text(cluster).digest();
    format!("{PREFIX}s-{}", digest.short())
}

/// The ConfigMap to apply.
pub(crate) fn config_map(document: &Document) -> Value {
    let owner = &document.account.owner;
    json!({
        "apiVersion": "v1",
        "kind": "ConfigMap",
        "metadata": {
            "name": name(&document.account.operation),
            "labels": {label(): "receipt"},
            "annotations": {
                publication_annotation(): format!("{}/{}", owner.namespace, owner.name),
                format!("{GROUP}/publication-cluster"): document.publication_cluster,
                format!("{GROUP}/operation"): document.account.operation,
            },
        },
        "data": {DOCUMENT_KEY: document.to_json()},
    })
}

/// The receipt in a ConfigMap; none = there is none that can be read.
pub fn document(found: &ConfigMap) -> Option<Document> {
    Document::parse(found.data.as_ref()?.get(DOCUMENT_KEY)?).ok()
}

/// Names in a list. What is no receipt's name is not ours, and is never removed.
pub fn listed(found: Option<&ConfigMap>) -> Vec<String> {
    let text = found.and_then(|list| list.data.as_ref()?.get(LIST_KEY));
    let own = |line: &&str| line.strip_prefix(PREFIX).is_some_and(|rest| rest.starts_with('-'));
    text.into_iter().flat_map(|text| text.lines()).filter(own).map(str::to_owned).collect()
}

/// The list to apply, over the version that it was read at.
pub fn list(cluster: &str, names: &[String], over: Option<&ConfigMap>) -> Value {
    let mut list = json!({
        "apiVersion": "v1",
        "kind": "ConfigMap",
        "metadata": {
            "name": list_name(cluster),
            "labels": {label(): "receipts"},
            "annotations": {format!("{GROUP}/publication-cluster"): cluster},
        },
        "data": {LIST_KEY: names.join("\n")},
    });
    if let Some(version) = over.and_then(ResourceExt::resource_version) {
        list["metadata"]["resourceVersion"] = version.into();
    }
    list
}

/// What the list becomes, and what is over the limit.
pub fn with(mut names: Vec<String>, new: &str, max: usize) -> (Vec<String>, Vec<String>) {
    // What was written last goes last: a stalled operation's receipt is not the oldest one.
    names.retain(|name| name != new);
    names.push(new.to_owned());
    let surplus = names.len().saturating_sub(max).min(DROPPED_MAX);
    let dropped = names.drain(..surplus).collect();
    (names, dropped)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_ones_are_kept() {
        let names = |list: &[&str]| list.iter().map(|n| (*n).to_owned()).collect::<Vec<_>>();
        assert_eq!(with(vec![], "a", 2), (names(&["a"]), vec![]));
        assert_eq!(with(names(&["a", "b"]), "c", 2), (names(&["b", "c"]), names(&["a"])));
        assert_eq!(with(names(&["a", "b"]), "a", 2), (names(&["b", "a"]), vec![]));
        // The platform lowered the limit.
        assert_eq!(with(names(&["a", "b", "c"]), "d", 1), (names(&["d"]), names(&["a", "b", "c"])));
        assert_eq!(with(names(&["a"; 9_000]), "d", 1).1.len(), DROPPED_MAX);
    }

    #[test]
    fn names_are_names_of_config_maps() {
        let operation = Digest::of_bytes(b"x");
        for name in [name(&operation), list_name(&"c".repeat(253))] {
            assert!(
                name.len() <= 63
                    && name.bytes().all(|b| b.is_ascii_lowercase() || b.is_ascii_digit() || b == b'-')
            );
        }
        assert_ne!(list_name("a"), list_name("b"));
    }

    /// What the API server lets the operator write is what it writes.
    #[test]
    fn names_are_those_that_the_charts_policy_lets_through() {
        let policy = include_str!("../../charts/publication-operator/templates/receiptspolicy.yaml");
        assert!(policy.contains(&format!("request.name.matches(\"^{PREFIX}s?-[0-9a-f]+$\")")), "{policy}");
        for name in [name(&Digest::of_bytes(b"x")), list_name("analytics")] {
            let rest = name.strip_prefix(PREFIX).unwrap();
            let digest = rest.strip_prefix("s-").or_else(|| rest.strip_prefix('-')).unwrap();
            assert!(
                !digest.is_empty() && digest.bytes().all(|b| matches!(b, b'0'..=b'9' | b'a'..=b'f')),
                "{name}"
            );
        }
    }

    #[test]
    fn a_list_is_read_as_it_was_written() {
        let names = vec![name(&Digest::of_bytes(b"a")), name(&Digest::of_bytes(b"b"))];
        let read = |names: &[String]| {
            let found: ConfigMap = serde_json::from_value(list("analytics", names, None)).unwrap();
            listed(Some(&found))
        };
        assert_eq!(read(&names), names);
        assert_eq!(read(&["kube-root-ca.crt".into(), list_name("a"), names[0].clone()]), names[..1]);
        assert_eq!(listed(None), Vec::<String>::new());
    }
}
