//! Objects of every kind, with their status.

use super::{
    BACKFILLS, FEATURES, FIRST, GUARDS, IMPORTS, LEDGERS, REBUILDS, TAILS, UNIONS, assert_keeps, stored_by,
    text,
};
use publication_operator::api::{
    ClusterPublication, PublicationApproval, PublicationCluster, PublicationSet, PublicationVerdict,
    TablePlacement,
};
use serde::{Serialize, de::DeserializeOwned};

fn round_trip<T: DeserializeOwned + Serialize>(release: &str, file: &str) {
    for object in stored_by(release, file) {
        let typed: T = serde_json::from_value(object.clone()).unwrap_or_else(|e| panic!("{e}: {object}"));
        assert_keeps(text(&object["metadata"]["name"]), &object, &serde_json::to_value(typed).unwrap());
    }
}

#[test]
fn the_types_keep_every_field() {
    round_trip::<ClusterPublication>(FIRST, "clusterpublications");
    round_trip::<PublicationCluster>(FIRST, "publicationclusters");
    round_trip::<PublicationVerdict>(FIRST, "publicationverdicts");
    round_trip::<ClusterPublication>(FEATURES, "clusterpublications");
    round_trip::<PublicationCluster>(FEATURES, "publicationclusters");
    round_trip::<PublicationVerdict>(FEATURES, "publicationverdicts");
    round_trip::<PublicationSet>(FEATURES, "publicationsets");
    round_trip::<PublicationApproval>(FEATURES, "publicationapprovals");
    round_trip::<TablePlacement>(FEATURES, "tableplacements");
    round_trip::<ClusterPublication>(REBUILDS, "clusterpublications");
    round_trip::<PublicationCluster>(REBUILDS, "publicationclusters");
    round_trip::<ClusterPublication>(BACKFILLS, "clusterpublications");
    round_trip::<PublicationCluster>(BACKFILLS, "publicationclusters");
    round_trip::<ClusterPublication>(LEDGERS, "clusterpublications");
    round_trip::<PublicationCluster>(LEDGERS, "publicationclusters");
    round_trip::<ClusterPublication>(TAILS, "clusterpublications");
    round_trip::<PublicationCluster>(TAILS, "publicationclusters");
    round_trip::<ClusterPublication>(UNIONS, "clusterpublications");
    round_trip::<PublicationCluster>(UNIONS, "publicationclusters");
    round_trip::<PublicationVerdict>(UNIONS, "publicationverdicts");
    round_trip::<PublicationSet>(UNIONS, "publicationsets");
    round_trip::<PublicationApproval>(UNIONS, "publicationapprovals");
    round_trip::<TablePlacement>(UNIONS, "tableplacements");
    for release in [IMPORTS, GUARDS] {
        round_trip::<ClusterPublication>(release, "clusterpublications");
        round_trip::<PublicationCluster>(release, "publicationclusters");
        round_trip::<PublicationSet>(release, "publicationsets");
        round_trip::<PublicationApproval>(release, "publicationapprovals");
    }
}
