//! `rebuild --lift` ends a pause, and `--abandon` the whole rebuild. Both follow the operator's own rules, from the Keeper record
//! alone (Y-7).

use super::follow::POLL_MS;
use super::subject::Subject;
use crate::api::TableRebuild;
use crate::cli::exit::NOT_FINISHED;
use crate::cli::failure::{Failure, Stop};
use crate::cli::inspect::Cluster;
use crate::cli::output::{note, tell};
use crate::cli::target::Table;
use crate::clickhouse::rebuild::Servers;
use crate::clickhouse::{Authority, DistributedDdl};
use crate::cluster_access::credentials::deadlines;
use crate::cluster_access::rebuild::{from_record, stored};
use crate::environment::{System, now};
use crate::presentation::text::screen;
use crate::wait::Wait;
use k8s_openapi::api::core::v1::Namespace;
use kube::{Api, ResourceExt};
use publication_protocol::driver::End;
use publication_protocol::driver::ports::Owners;
use publication_protocol::driver::publisher::Ports;
use publication_protocol::driver::rebuild::port::Tables;
use publication_protocol::driver::rebuild::{Memory, Report, Wish, pass};
use publication_protocol::driver::upkeep::{self, Remembered, Upkeep};
use publication_protocol::driver::verdict::RecordName;
use publication_protocol::observation::rebuild::SnapshotRequest;
use publication_protocol::record::Owner;
use publication_protocol::record::rebuild::{Ending, Rebuild, Stage, rebuild_key};
use publication_protocol::sql::marks::Mark;
use publication_protocol::types::finding::Finding;
use publication_protocol::types::identity::{CANDIDATE_INFIX, Names, RootId};
use serde_json::json;
use std::sync::Arc;
use std::time::Duration;

const PATIENCE: Duration = Duration::from_secs(300);

pub(super) async fn lift(subject: &Subject<'_>) -> Result<u8, Stop> {
    // The record of a view without TO is that of its new table.
    let table = &subject.latest.as_ref().map_or_else(|| subject.table.clone(), Table::of_rebuild);
    let reference = table.cluster_ref();
    let cluster =
        Cluster::connect(subject.kube.client().clone(), reference.namespace_or(""), &reference.name).await?;
    let name = cluster.record_name(&table.database, &table.target)?;
    // The key does not depend on the candidate.
    let names = Names::of_either(
        &name.cluster,
        &name.database,
        &name.target,
        &format!("{}{CANDIDATE_INFIX}0", name.target),
    );
    let key = rebuild_key(name.root, &names.map_err(|why| Stop::Refused(why.to_string()))?);
    let unread = |why: Finding| Stop::Unknown(why.message);
    let row = stored(&Authority::new(Arc::clone(&cluster.connection)), &key).await.map_err(unread)?;
    let row = row.ok_or_else(|| {
        Stop::Refused(format!("{} has never been rebuilt on {}", table.name(), table.cluster))
    })?;
    let record = Rebuild::decode(&row).map_err(unread)?;
    let whereabouts = Whereabouts::of(subject, &record.owner).await;
    let wish = whereabouts.wish(subject, &record)?;
    let (servers, request) =
        (Servers::new(Arc::clone(&cluster.connection)), from_record(&record, name.root, wish));
    let (mut memory, mut remembered) = (Memory::default(), Remembered::default());
    let (mut wait, mut said) = (Wait::every_ms(POLL_MS), String::new());
    loop {
        let report = pass(&servers, &request, &mut memory).await;
        let stage = memory.view.record.as_ref().map(|record| record.stage);
        let why = match report {
            Report::Halted => return Err(halted()),
            Report::Again(_, Some(why)) => {
                finish(&cluster, &name, &record, &mut remembered).await?.unwrap_or(why).message
            }
            Report::Again(..) if stage.is_some_and(|it| it.may_pause() || it == Stage::Ended) => {
                "watching for an ALTER that arrives late".to_owned()
            }
            _ => break,
        };
        if why != said {
            note(&format!("  {why}"));
            said = why;
        }
        if wait.times_out(subject.args.timeout.unwrap_or(PATIENCE)).await {
            note(
                "Inserts may still be paused on some replica. Remove the cause above, and run the command again.",
            );
            return Ok(NOT_FINISHED);
        }
    }
    let ask = SnapshotRequest::without_parts(&record.names, Vec::new());
    let snapshot = servers.snapshot(&ask).await;
    if let Some((endpoint, _)) = snapshot.failures.first() {
        return Err(Stop::Unknown(format!(
            "{endpoint} does not answer, so it may still refuse inserts. Run the command again"
        )));
    }
    for server in &snapshot.servers {
        if server.named(&ask.target).is_some_and(|it| it.has(Mark::Pause)) {
            return Err(Stop::Unknown(format!(
                "{} is paused on {}. If an operator runs, it ends the pause. Otherwise add --cancel instead, and then lift again",
                table.name(),
                server.label
            )));
        }
    }
    let failure = memory.view.record.as_ref().and_then(Rebuild::failure);
    let ending = memory.view.record.and_then(|record| record.ending);
    let state = match &ending {
        Some(Ending::Switched { old_table, .. }) => {
            format!("It has its new definition, and the old table is {old_table}.")
        }
        Some(_) => "Its rebuild has ended.".to_owned(),
        None if whereabouts == Whereabouts::Elsewhere => format!(
            "Its rebuild belongs to another Kubernetes cluster, and still holds the table. If that cluster is lost, run `{} --abandon`.",
            subject.command()
        ),
        None => "Its rebuild continues when an operator runs.".to_owned(),
    };
    if let Some(why) = failure {
        note(&format!("warning: {}", why.message));
    }
    let document =
        json!({"database": table.database, "target": table.target, "paused": false, "ending": ending});
    tell(&document, subject.args.output, |_| {
        screen(&format!("{} takes inserts on every replica. {state}", table.name()))
    })?;
    Ok(0)
}

/// What this Kubernetes cluster shows of the object that the record names.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Whereabouts {
    Here,
    /// It is certainly gone, or being deleted.
    CalledOff,
    /// It is not in this Kubernetes cluster, and may be in another.
    Elsewhere,
    Unknown,
}

impl Whereabouts {
    async fn of(subject: &Subject<'_>, owner: &Owner) -> Self {
        let api = Api::<TableRebuild>::namespaced(subject.kube.client().clone(), &owner.namespace);
        let Ok(found) = api.get_opt(&owner.name).await else { return Self::Unknown };
        match found.filter(|object| object.uid().as_ref() == Some(&owner.uid)) {
            Some(object) if object.metadata.deletion_timestamp.is_none() => Self::Here,
            Some(_) => Self::CalledOff,
            None => {
                let namespaces = Api::<Namespace>::all(subject.kube.client().clone());
                match namespaces.get_metadata("kube-system").await {
                    Ok(system) if system.uid().as_ref() == Some(&owner.kube_uid) => Self::CalledOff,
                    _ => Self::Elsewhere,
                }
            }
        }
    }

    fn wish(self, subject: &Subject<'_>, record: &Rebuild) -> Result<Wish, Stop> {
        let Owner { namespace, name, .. } = &record.owner;
        match (self, subject.args.abandon && record.stage != Stage::Ended) {
            (Self::CalledOff, _) | (Self::Elsewhere, true) => Ok(Wish::Cancel),
            (_, false) => Ok(Wish::Lift),
            (Self::Here, true) => Err(Stop::Refused(format!(
                "TableRebuild {namespace}/{name} exists in this Kubernetes cluster, so nothing was changed. To end it, use --cancel"
            ))),
            (Self::Unknown, true) => Err(Stop::Unknown(format!(
                "cannot read TableRebuild {namespace}/{name}, so nothing was changed. Check your rights in that namespace"
            ))),
        }
    }
}

/// One pass over the rebuild's publication, if that holds the target's record. Gives what it waits for.
async fn finish(
    cluster: &Cluster,
    stored: &RecordName,
    rebuild: &Rebuild,
    remembered: &mut Remembered,
) -> Result<Option<Finding>, Stop> {
    let owners = Unattended(rebuild);
    let held = cluster.record(stored).await.ok().map(|stored| stored.record);
    if held.is_none_or(|record| record.phase.is_final() || !owners.has(&record.payload.owner)) {
        return Ok(None);
    }
    let ports = Ports {
        control: &Authority::new(Arc::clone(&cluster.connection)),
        catalog: &cluster.catalog(),
        ddl: &DistributedDdl::new(Arc::clone(&cluster.connection), Arc::new(now)),
        owners: &owners,
        environment: &System,
    };
    let owner = Owner {
        kube_uid: rebuild.owner.kube_uid.clone(),
        namespace: cluster.namespace(),
        name: cluster.object.name_any(),
        uid: cluster.object.uid().unwrap_or_default(),
        created_ms: 0,
    };
    let (stored, deadlines, upkeep) = (stored.clone(), deadlines(&cluster.object), Upkeep::new(Vec::new()));
    let request = upkeep::Request { stored, owner, deadlines, retry: false, upkeep };
    let report = upkeep::pass(request, remembered, &ports, || false).await.report;
    if report.end == End::Halted { Err(halted()) } else { Ok(report.findings.into_iter().next()) }
}

fn halted() -> Stop {
    Failure::from("a write may have been sent twice (C-4), so nothing more was sent. Check for a proxy that repeats requests").into()
}

/// No operator works on the rebuild's publication, so it is carried on like one whose object is gone.
struct Unattended<'a>(&'a Rebuild);

impl Unattended<'_> {
    fn has(&self, owner: &Owner) -> bool {
        owner.namespace == self.0.owner.namespace && owner.name == self.0.publication
    }
}

impl Owners for Unattended<'_> {
    async fn witness(&self, _: RootId, _: u64) -> bool {
        false
    }

    async fn owner_gone(&self, owner: &Owner) -> Option<bool> {
        Some(self.has(owner))
    }
}
