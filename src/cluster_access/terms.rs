//! From the options of a spec to what the protocol asks for.

use crate::api::{
    AccessRule, COPIED_FROM_ANNOTATION, ClusterPublication, PartitionId, PublicationCluster, PublicationRisk,
    StaleCandidates, TargetWrites,
};
use kube::ResourceExt;
use publication_protocol::admission::Terms;
use publication_protocol::admission::partitions::PartitionTerms;
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::finding::Finding;
use publication_protocol::types::rule::Rule;

/// What the object and its cluster ask for beyond the intent. `entries` are the entries of `spec.access` that admit the
/// object, in their order.
pub(crate) fn terms(
    object: &ClusterPublication,
    cluster: &PublicationCluster,
    entries: &[&AccessRule],
) -> Result<Terms, Finding> {
    if let Some(invalid) = check(object).into_iter().next() {
        return Err(invalid);
    }
    let mut terms = Terms::default();
    terms.allow_empty_shards = object.spec.rows.allow_empty_shards;
    terms.unreplicated_targets = cluster.spec.accept.unreplicated_targets;
    terms.automatic_repair = cluster.repairs_automatically();
    terms.refuses_stale = cluster.spec.stale_candidates != Some(StaleCandidates::Allow);
    terms.refuses_writes = cluster.spec.target_writes != Some(TargetWrites::Allow);
    terms.discards_writes = object.spec.discard_writes;
    terms.accepts_stale_views = object.spec.accept.contains(&PublicationRisk::StaleViews);
    terms.accepts_overlapping_loads = object.spec.accept.contains(&PublicationRisk::OverlappingLoads);
    terms.invocation.clone_from(&object.spec.invocation_id);
    terms.distribute_by = object.spec.distribute_by.as_ref().map(|by| by.table.clone());
    terms.copied_from = object.annotations().get(COPIED_FROM_ANNOTATION).cloned();
    terms.retention = super::retention::asked(object, entries);
    if terms.discards_writes || !terms.refuses_writes {
        terms.retention = terms.retention.hiding_rows();
    }
    terms.checks = super::checks::terms(object, entries)?;
    terms.rollups = super::rollups::terms(object, cluster, entries, terms.checks.approval);
    terms.references.declared = super::references::declared(object)?;
    terms.partitions = partitions(object);
    terms.checks.partitions.clone_from(&terms.partitions.list);
    if let Some(rebuild) = &object.spec.rebuild {
        terms.for_rebuild(rebuild.uid.clone());
    }
    Ok(terms)
}

/// What the options of a manifest can have wrong by themselves. `plan` asks no API server, so this repeats the CRD's rules.
pub(crate) fn check(object: &ClusterPublication) -> Vec<Finding> {
    let mut findings = super::retention::check(object);
    if object.spec.distribute_by.as_ref().is_some_and(|by| !by.is_valid()) {
        let message = "distributeBy.table: must have 1 to 200 characters and no control characters";
        findings.push(Rule::Api.blocks(ErrorCode::SpecInvalid, message));
    }
    // The cluster's name and the table names are checked elsewhere.
    findings
        .extend(super::names(object, "cluster").iter().flat_map(|names| partitions(object).faults(names)));
    findings.extend(super::checks::list(&object.spec.checks).err());
    findings.extend(super::references::declared(object).err());
    findings
}

fn partitions(object: &ClusterPublication) -> PartitionTerms {
    let ids = |list: &[PartitionId]| list.iter().map(|id| id.0.clone()).collect();
    let mut terms = PartitionTerms::default();
    (terms.list, terms.may_be_empty) = (ids(&object.spec.partitions), ids(&object.spec.empty_partitions));
    terms
}
