//! Objects of every kind, with their status.

use super::{
    BACKFILLS, FEATURES, FIRST, IMPORTS, LEDGERS, REBUILDS, TAILS, UNIONS, assert_keeps, stored_by, text,
};
use publication_operator::api::{
    ClusterPublication, Extended, ExtendedCluster, ExtendedPublication, ExtendedSet, PublicationApproval,
    PublicationCluster, PublicationVerdict, TablePlacement,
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
    round_trip::<ExtendedPublication>(FEATURES, "clusterpublications");
    round_trip::<ExtendedCluster>(FEATURES, "publicationclusters");
    round_trip::<Extended<PublicationVerdict>>(FEATURES, "publicationverdicts");
    round_trip::<ExtendedSet>(FEATURES, "publicationsets");
    round_trip::<PublicationApproval>(FEATURES, "publicationapprovals");
    round_trip::<TablePlacement>(FEATURES, "tableplacements");
    round_trip::<ExtendedPublication>(REBUILDS, "clusterpublications");
    round_trip::<ExtendedCluster>(REBUILDS, "publicationclusters");
    round_trip::<ExtendedPublication>(BACKFILLS, "clusterpublications");
    round_trip::<ExtendedCluster>(BACKFILLS, "publicationclusters");
    round_trip::<ExtendedPublication>(LEDGERS, "clusterpublications");
    round_trip::<ExtendedCluster>(LEDGERS, "publicationclusters");
    round_trip::<ExtendedPublication>(TAILS, "clusterpublications");
    round_trip::<ExtendedCluster>(TAILS, "publicationclusters");
    round_trip::<ExtendedPublication>(UNIONS, "clusterpublications");
    round_trip::<ExtendedCluster>(UNIONS, "publicationclusters");
    round_trip::<Extended<PublicationVerdict>>(UNIONS, "publicationverdicts");
    round_trip::<ExtendedSet>(UNIONS, "publicationsets");
    round_trip::<PublicationApproval>(UNIONS, "publicationapprovals");
    round_trip::<TablePlacement>(UNIONS, "tableplacements");
    round_trip::<ExtendedPublication>(IMPORTS, "clusterpublications");
    round_trip::<ExtendedCluster>(IMPORTS, "publicationclusters");
    round_trip::<ExtendedSet>(IMPORTS, "publicationsets");
    round_trip::<PublicationApproval>(IMPORTS, "publicationapprovals");
}
