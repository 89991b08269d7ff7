//! From what was read to the report. Pure; the rules are judged by the code that the operator runs.

use super::report::{ReplicaView, Report, Verdict};
use super::selftest::Done;
use super::{cluster, servers};
use crate::api::PublicationCluster;
use crate::clickhouse::catalog::checkup::Checkup;
use crate::clickhouse::catalog::probe::{EndpointProbe, ServerProbe};
use crate::cluster_access::examination::replica_of;
use crate::presentation::note::{CHECK_KUBECONFIG, Level, Named, Note, grouped};
use publication_protocol::authority::read::AuthorityRead;
use publication_protocol::observation::queue::QueueRow;
use publication_protocol::observation::replicas::ReplicasAnswer;
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::finding::{Finding, Severity};

/// What was read.
#[derive(Debug, Default)]
pub struct Seen {
    /// Namespace and name of the PublicationCluster.
    pub cluster: String,
    pub object: Option<PublicationCluster>,
    /// What kept more from being read.
    pub notes: Vec<Note>,
    /// Every endpoint; none = there was no way to ask.
    pub probes: Vec<EndpointProbe>,
    /// Replicas through the cluster.
    pub through: Option<ReplicasAnswer>,
    /// The control table's binding row, at every replica.
    pub binding: Option<AuthorityRead>,
    /// Rows of the queue's entries that create a control table; none as well where they could not be read, which `checkup` tells.
    pub entries: Vec<QueueRow>,
    /// Rights and queue.
    pub checkup: Option<Checkup>,
    /// None = it was not asked for.
    pub self_test: Option<Done>,
}

impl Seen {
    pub(super) fn servers(&self) -> Vec<ServerProbe> {
        self.probes.iter().filter_map(|probe| probe.answer.clone().ok()).collect()
    }

    /// B-2: a partial answer is no evidence of what holds for all.
    pub(super) fn is_whole(&self) -> bool {
        !self.probes.is_empty() && self.probes.iter().all(|probe| probe.answer.is_ok())
    }
}

/// Puts everything together.
pub fn report(seen: &Seen) -> Report {
    let mut told = Told { checks: seen.notes.clone(), unchecked: Vec::new() };
    if let Some(object) = &seen.object {
        cluster::judge(object, &mut told);
        servers::judge(seen, object, &mut told);
    }
    told.checks.extend(seen.self_test.iter().flat_map(|done| done.checks.clone()));
    let replicas = replicas(seen);
    let known: Vec<Named> = replicas.iter().map(known).collect();
    let checks = grouped(told.checks, &known);
    let spec = seen.object.as_ref().map(|object| &object.spec);
    Report {
        verdict: Verdict::of(&checks),
        cluster: seen.cluster.clone(),
        cluster_name: spec.map(|spec| spec.cluster_name.clone()),
        control_database: spec.map(|spec| spec.control_database.clone()),
        replicas,
        checks,
        unchecked: told.unchecked,
        self_test: seen.self_test.as_ref().map(|done| done.steps.clone()),
    }
}

/// What the checks have said so far.
pub(super) struct Told {
    pub(super) checks: Vec<Note>,
    pub(super) unchecked: Vec<&'static str>,
}

impl Told {
    /// Findings, or that all is well.
    pub(super) fn judged(
        &mut self,
        check: &'static str,
        rule: &'static str,
        findings: impl IntoIterator<Item = Finding>,
        well: impl FnOnce() -> String,
    ) {
        let before = self.checks.len();
        self.checks.extend(findings.into_iter().map(|finding| named(check, &finding, false)));
        // A warning is a finding beside what is well.
        if self.checks[before..].iter().all(|check| check.level == Level::Warn) {
            self.checks.push(plain(Level::Ok, check, rule, well(), None));
        }
    }
}

/// A finding under the name of its check. `own`: what the caller may not read, the operator may.
pub(super) fn named(check: &'static str, finding: &Finding, own: bool) -> Note {
    let unread = own && (finding.severity == Severity::Wait || finding.code == ErrorCode::ReferenceDenied);
    Note { check: Some(check), ..Note::of(finding, unread) }
}

/// What has no public code.
pub(super) fn plain(
    level: Level,
    check: &'static str,
    rule: &'static str,
    message: String,
    remedy: Option<&str>,
) -> Note {
    Note { check: Some(check), remedy: remedy.map(str::to_owned), ..Note::plain(level, rule, message) }
}

pub(super) fn unreadable(what: &str, why: &str) -> Note {
    plain(Level::Unknown, "object", "api", format!("cannot read {what}: {why}"), Some(CHECK_KUBECONFIG))
}

fn replicas(seen: &Seen) -> Vec<ReplicaView> {
    let place = |probe: &EndpointProbe| {
        let own = probe.answer.as_ref().ok()?.view.iter().find(|row| row.is_local)?;
        Some((own.shard, own.replica))
    };
    let mut probes: Vec<&EndpointProbe> = seen.probes.iter().collect();
    probes.sort_by_key(|probe| (probe.answer.is_err(), place(probe), &probe.label));
    probes.into_iter().map(replica).collect()
}

fn replica(probe: &EndpointProbe) -> ReplicaView {
    let Ok(server) = &probe.answer else {
        return ReplicaView {
            replica: probe.label.clone(),
            endpoint: probe.label.clone(),
            server: None,
            version: None,
            control_database: None,
            control_table: None,
        };
    };
    let root =
        |root: Option<&str>| root.and_then(|r| r.rsplit('/').next()).unwrap_or("unreadable").to_owned();
    let control_table = match server.control_tables.as_slice() {
        [] => "none".to_owned(),
        [control_table] => root(control_table.keeper_root.as_deref()),
        several => format!("{} of them", several.len()),
    };
    ReplicaView {
        replica: replica_of(server),
        endpoint: probe.label.clone(),
        server: Some(server.server_uuid.to_string()),
        version: Some(server.version.clone()),
        control_database: Some(server.control_database_engine.clone().unwrap_or_else(|| "none".to_owned())),
        control_table: Some(control_table),
    }
}

fn known(replica: &ReplicaView) -> Named {
    let others = replica.server.iter().chain([&replica.endpoint]).cloned().collect();
    Named { name: replica.replica.clone(), others }
}
