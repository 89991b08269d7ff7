//! Receipts in their ConfigMaps.

use super::records::records;
use super::stored;
use k8s_openapi::api::core::v1::ConfigMap;
use kube::ResourceExt;
use publication_operator::receipts::{DOCUMENT_KEY, document, list_name, listed, name};
use publication_protocol::receipt::{account, verify};
use std::collections::BTreeSet;

#[test]
fn every_receipt_is_found_verifies_and_matches_its_record() {
    let maps = stored("configmaps").into_iter().map(|map| serde_json::from_value::<ConfigMap>(map).unwrap());
    let (lists, receipts): (Vec<_>, Vec<_>) = maps.partition(|map| map.name_any() == list_name("analytics"));
    let records = records();
    for map in &receipts {
        let receipt = document(map).unwrap_or_else(|| panic!("{} does not open", map.name_any()));
        assert_eq!(receipt.to_json(), map.data.as_ref().unwrap()[DOCUMENT_KEY]);
        assert_eq!(verify(&receipt), [], "{}", map.name_any());
        assert_eq!(name(&receipt.account.operation), map.name_any());
        let of = (receipt.account.operation, receipt.record_version);
        let current =
            records.iter().find(|current| (current.record.operation, current.version) == of).unwrap();
        assert_eq!(account(&current.record), receipt.account);
    }
    let names: BTreeSet<String> = receipts.iter().map(ResourceExt::name_any).collect();
    assert_eq!(BTreeSet::from_iter(listed(lists.last())), names);
    assert_eq!(names.len(), 10);
}
