//! under `membership: Follow`, binds the control table and the unfinished operations to the replicas of today.

use super::Context;
use super::observe::Replicas;
use super::resolve::Resolved;
use crate::clickhouse::ddl::local::create_replica;
use crate::clickhouse::{Authority, DistributedDdl, MemberCatalog, MemberProcesses, records};
use crate::cluster_access::credentials::deadlines;
use crate::cluster_access::names;
use crate::environment::{System, now};
use crate::telemetry::metered::{Cas, Metered};
use kube::runtime::events::{Event, EventType, Recorder, Reporter};
use kube::runtime::reflector::ObjectRef;
use kube::{Resource, ResourceExt};
use publication_protocol::adjudicate::{Outcome, Ports, SlotName};
use publication_protocol::admission::read_failure;
use publication_protocol::code::ErrorCode;
use publication_protocol::driver::bootstrap::Progress;
use publication_protocol::finding::Finding;
use publication_protocol::identity::RootId;
use publication_protocol::placement::{CopiesAsk, keeps_pins};
use publication_protocol::ports::Catalog;
use publication_protocol::remedies::REBOUND;
use publication_protocol::rule::Rule;
use publication_protocol::sqltext::TableName;
use publication_protocol::unstable::{Followed, candidate_copies, follow_cluster, follow_record, is_behind};
use std::sync::Arc;

/// What is left after one pass.
#[derive(Debug, Default)]
pub(super) struct Following {
    /// Why the cluster is not ready.
    pub(super) finding: Option<Finding>,
    /// What holds up single operations.
    pub(super) warning: Option<Finding>,
}

/// Goes on where the bootstrap has ended, if that found nothing or only other servers.
pub(super) async fn after_bootstrap(
    cluster: &Resolved<'_>,
    replicas: &Replicas,
    (progress, finding): (&Progress, Option<Finding>),
    ctx: &Context,
) -> Following {
    let has_changed = finding.as_ref().is_some_and(|finding| finding.remedy == Some(REBOUND));
    let follows = cluster.object.follows_membership() && !ctx.shared.stop.is_set();
    let Some(root) = progress.root.filter(|_| follows && (has_changed || finding.is_none())) else {
        return Following { finding, warning: None };
    };
    let follower = Follower { cluster, replicas, root, ctx };
    match follower.bind(has_changed).await {
        Ok(_) if has_changed => Following { finding: Some(follower.announce().await), warning: None },
        Ok(followed) => {
            let (records, candidates) = (follower.records().await, follower.candidates(&followed).await);
            Following { finding: None, warning: records.and(candidates).err() }
        }
        Err(finding) if has_changed => Following { finding: Some(finding), warning: None },
        Err(finding) => Following { finding: None, warning: Some(finding) },
    }
}

struct Follower<'a> {
    cluster: &'a Resolved<'a>,
    replicas: &'a Replicas,
    root: RootId,
    ctx: &'a Context,
}

impl Follower<'_> {
    fn control(&self) -> Metered<'_, Authority> {
        Metered::new(Authority::new(Arc::clone(&self.replicas.connection)), &self.ctx.shared.metrics)
    }

    fn halt(&self) -> Finding {
        self.ctx.shared.halt();
        Rule::C4.blocks(ErrorCode::InternalInvariant, "the operator has halted after a failed safety check")
    }

    async fn bind(&self, has_changed: bool) -> Result<Followed, Finding> {
        let Replicas { connection, inventory, .. } = self.replicas;
        let placed = if has_changed { records::placed(connection).await? } else { Vec::new() };
        let kept = placed.iter().try_for_each(|(record, extension)| keeps_pins(record, extension, inventory));
        kept.map_err(|pinned| Finding { code: ErrorCode::IncompleteInventory, ..pinned })?;
        let control = self.control();
        let followed = follow_cluster(self.root, inventory, &control, &System).await;
        control.judge(|_| if followed.is_ok() { Cas::Verified } else { Cas::Unknown });
        followed.map_err(|finding| finding.unwrap_or_else(|| self.halt()))
    }

    /// Returns what the status shows until the next reconcile has found the new binding.
    async fn announce(&self) -> Finding {
        let inventory = &self.replicas.inventory;
        let (replicas, shards) = (inventory.members.len(), inventory.shards().len());
        let note = format!("the control table is now bound to {replicas} replica(s) in {shards} shard(s)");
        tracing::info!(inventory = %inventory.digest(), "{note}");
        let (reason, action) = ("MembershipChanged".to_owned(), "Rebind".to_owned());
        let event =
            Event { type_: EventType::Normal, reason, note: Some(note.clone()), action, secondary: None };
        let recorder = Recorder::new(self.ctx.shared.client.clone(), Reporter::from("publication-operator"));
        if let Err(error) = recorder.publish(&event, &self.cluster.object.object_ref(&())).await {
            tracing::debug!(%error, "the operator could not create an event");
        }
        self.ctx.count_failures(&self.cluster.uid, false);
        Rule::X2.waits(ErrorCode::IncompleteInventory, note)
    }

    /// Lists the records once for each inventory, and again while one is behind.
    async fn records(&self) -> Result<(), Finding> {
        let (Replicas { connection, inventory, .. }, uid) = (self.replicas, &self.cluster.uid);
        if self.ctx.remembered.get(uid).followed == Some(inventory.digest()) {
            return Ok(());
        }
        let listed = records::list(connection).await?;
        let open: Vec<&str> =
            listed.iter().filter(|(_, row)| row.open).map(|(key, _)| key.as_str()).collect();
        let mut behind = Vec::new();
        records::read(connection, &open, |slot, extension| {
            if is_behind(&slot.record, &extension, inventory) {
                behind.push(slot.record.payload.names);
            }
        })
        .await?;
        let mut all = Ok(());
        for names in behind {
            all = all.and(self.record(names.database, names.target).await);
        }
        all.map(|()| self.ctx.remembered.update(uid, |it| it.followed = Some(inventory.digest())))
    }

    async fn record(&self, database: String, target: String) -> Result<(), Finding> {
        let (object, shared, connection) = (self.cluster.object, &self.ctx.shared, &self.replicas.connection);
        let ports = Ports {
            control: &self.control(),
            catalog: &MemberCatalog::new(Arc::clone(connection)),
            ddl: &DistributedDdl::new(Arc::clone(connection), Arc::new(now)),
            processes: &MemberProcesses::new(Arc::clone(connection)),
            environment: &System,
        };
        let (cluster, declared_internal_replication) =
            (object.spec.cluster_name.clone(), object.spec.declare.internal_replication);
        let name = SlotName { root: self.root, cluster, database, target, declared_internal_replication };
        let (outcome, extension) =
            follow_record(&name, &self.replicas.inventory, deadlines(object), &ports).await;
        ports
            .control
            .judge(|_| if matches!(outcome, Outcome::Applied(_)) { Cas::Verified } else { Cas::Unknown });
        let SlotName { database, target, .. } = name;
        match outcome {
            Outcome::Applied(slot) if !slot.record.is_move() => {
                let (namespace, name) = (object.namespace().unwrap_or_default(), object.name_any());
                shared.receipts.keep_of_slot((&namespace, &name), &slot, &extension).await;
            }
            Outcome::Refused(why) | Outcome::Waiting(why, _) => {
                return Err(Finding { message: format!("{database}.{target}: {}", why.message), ..why });
            }
            Outcome::Halted => return Err(self.halt()),
            _ => {}
        }
        let unfinished = self.cluster.publications.iter().filter(|it| !it.is_finished());
        unfinished.filter(|it| it.spec.target == target).for_each(|it| shared.wake.publication(it));
        shared.agenda.look_after(ObjectRef::from_obj(object), (database, target), 0);
        Ok(())
    }

    /// gives new servers the candidates that were refused.
    async fn candidates(&self, followed: &Followed) -> Result<(), Finding> {
        let (Replicas { connection, inventory, .. }, spec) = (self.replicas, &self.cluster.object.spec);
        let is_new = |server: &_| followed.is_new(server, now());
        if spec.suspend || !inventory.members.iter().any(|member| is_new(&member.server_uuid)) {
            return Ok(());
        }
        let (catalog, mut all) = (MemberCatalog::new(Arc::clone(connection)), Ok(()));
        for waiting in self.cluster.publications.iter().filter(|it| it.has_invalid_candidate()) {
            let Ok(names) = names(waiting, &spec.cluster_name) else { continue };
            let target = TableName { database: names.database.clone(), table: names.target.clone() };
            let found = catalog.copies(&CopiesAsk::beginning_with(&spec.cluster_name, &target)).await;
            for (server, create) in candidate_copies(&names, &found, is_new) {
                let (database, candidate) = (&names.database, &names.candidate);
                let what =
                    format!("CREATE TABLE {database}.{candidate} on {}", inventory.name_of_server(&server));
                let created = create_replica(connection, &server, &create).await;
                let created = created.map(|()| self.ctx.shared.wake.publication(waiting));
                all = all.and(created.map_err(|why| read_failure(&what, why)));
            }
        }
        all
    }
}
