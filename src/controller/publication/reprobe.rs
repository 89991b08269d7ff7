//! A publication that sees its cluster otherwise than the cluster's status says has it examined again.

use super::Context;
use super::status::stuck;
use crate::api::{ClusterPublication, ConditionType};
use crate::kubernetes::conditions::is_true;
use kube::ResourceExt;
use publication_protocol::driver::bootstrap::is_keeper_outage;
use publication_protocol::driver::diagnose::StuckCause;
use publication_protocol::driver::{Conclusion, Report};
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::finding::{Finding, Severity};
use publication_protocol::types::rule::Rule;

/// B-5: the cluster's status says of its replicas and its control table what the last probe saw. A pass that saw otherwise has it
/// probed again, once for each change of mind; one that saw the control table missing on a replica each time, for a probe fills it (B-6).
pub(crate) fn probe_cluster(object: &ClusterPublication, ctx: &Context, conclusion: &Conclusion) {
    use ErrorCode::{
        AccessDenied, AuthorityConflict, AuthorityLost, CapabilityMissing, CredentialsInvalid,
        EndpointUnavailable, IncompleteInventory, ReferenceNotFound, UnsupportedTopology,
    };
    let of_cluster = |f: &&Finding| match f.code {
        AuthorityLost | EndpointUnavailable | AccessDenied | CredentialsInvalid | ReferenceNotFound => true,
        UnsupportedTopology | IncompleteInventory | CapabilityMissing => true,
        AuthorityConflict => f.is_about(Rule::B5),
        _ => is_missing(f),
    };
    let shown = object.status.as_ref().and_then(|s| s.error.as_ref()).map(|e| e.code.as_str());
    let is_news = |finding: &Finding| is_missing(finding) || shown != Some(finding.code.as_str());
    let report = &conclusion.report;
    if report.findings.iter().find(of_cluster).is_some_and(is_news)
        || is_to_be_followed(object, ctx, conclusion)
        || has_unreported_outage(object, ctx, report)
    {
        ctx.shared.wake.cluster(object.cluster_ref());
    }
}

/// the cluster's controller may be able to remove what the pass has met, and does not retry by itself.
fn is_to_be_followed(object: &ClusterPublication, ctx: &Context, conclusion: &Conclusion) -> bool {
    let Some(cluster) = ctx.shared.caches.clusters.get(&object.cluster_ref()) else { return false };
    let is_ready = cluster.status.as_ref().is_some_and(|it| is_true(&it.conditions, ConditionType::Ready));
    let first = conclusion.report.findings.first();
    let lacks_table = first.is_some_and(|it| it.code == ErrorCode::CandidateInvalid && it.is_about(Rule::B7));
    let has_new_server = ctx.shared.has_new_server.get(&cluster.uid().unwrap_or_default());
    (cluster.follows_membership() || has_new_server)
        && is_ready
        && (conclusion.sees_change_of_cluster() || lacks_table)
}

/// The pass ran into a Keeper outage, and the PublicationCluster still says Ready.
fn has_unreported_outage(object: &ClusterPublication, ctx: &Context, report: &Report) -> bool {
    let outage = report.findings.iter().any(is_keeper_outage)
        || stuck::cause(report) == Some(StuckCause::KeeperUnreachable.as_str());
    let Some(cluster) = ctx.shared.caches.clusters.get(&object.cluster_ref()) else { return false };
    outage && cluster.status.as_ref().is_some_and(|status| is_true(&status.conditions, ConditionType::Ready))
}

/// B-6: a replica came back without the control table.
fn is_missing(finding: &Finding) -> bool {
    finding.is_about(Rule::B5)
        && (finding.code, finding.severity) == (ErrorCode::AuthorityUnavailable, Severity::Block)
}
