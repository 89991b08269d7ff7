//! Under `membership: Follow`, binds the control table and the unfinished operations to the replicas of today. Under any
//! `membership`, brings the tables of new servers up to date.

use super::Context;
use super::observe::Replicas;
use super::resolve::Resolved;
use crate::clickhouse::ddl::local::create_replica;
use crate::clickhouse::{Authority, DistributedDdl, ReplicaCatalog, ReplicaProcesses, records};
use crate::cluster_access::credentials::deadlines;
use crate::cluster_access::names;
use crate::environment::{System, now};
use crate::kubernetes::events::{self, event};
use crate::telemetry::metered::{Cas, Metered};
use kube::runtime::events::{EventType, Recorder, Reporter};
use kube::runtime::reflector::ObjectRef;
use kube::{Resource, ResourceExt};
use publication_protocol::driver::bootstrap::Progress;
use publication_protocol::driver::ports::Catalog;
use publication_protocol::driver::verdict::follow::{
    follow_cluster, follow_record, follow_target, noted_arrivals,
};
use publication_protocol::driver::verdict::{Outcome, Ports, RecordName};
use publication_protocol::observation::inventory::Replica;
use publication_protocol::observation::unread::read_failure;
use publication_protocol::placement::new_server::candidate_copies;
use publication_protocol::placement::{CopiesAsk, keeps_pins};
use publication_protocol::sql::parse::TableName;
use publication_protocol::types::cause::FindingCause;
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::finding::Finding;
use publication_protocol::types::identity::{Names, RootId};
use publication_protocol::types::rule::Rule;
use publication_protocol::verdict::follow::{Followed, is_behind};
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
    let has_changed =
        finding.as_ref().is_some_and(|finding| finding.cause == Some(FindingCause::ReplicasChanged));
    let goes_on = finding.is_none() || (has_changed && cluster.object.follows_membership());
    let Some(root) = progress.root.filter(|_| goes_on && !ctx.shared.stop.is_set()) else {
        return Following { finding, warning: None };
    };
    let connection = || Arc::clone(&replicas.connection);
    let ports = Ports {
        control: &Metered::new(Authority::new(connection()), &ctx.shared.metrics),
        catalog: &ReplicaCatalog::new(connection()),
        ddl: &DistributedDdl::new(connection(), Arc::new(now)),
        processes: &ReplicaProcesses::new(connection()),
        environment: &System,
    };
    let follower = Follower { cluster, replicas, root, ctx, ports };
    if has_changed {
        // Publications see the new server's tables as soon as the binding is written.
        ctx.shared.has_new_server.set(&cluster.uid, true);
    }
    match follower.bind(has_changed).await {
        Ok(_) if has_changed => Following { finding: Some(follower.announce().await), warning: None },
        Ok(followed) => {
            ctx.shared.has_new_server.set(&cluster.uid, follower.has_new_server(&followed));
            let (records, candidates) =
                (follower.records(&followed).await, follower.candidates(&followed).await);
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
    ports: Ports<'a, Metered<'a, Authority>, ReplicaCatalog, DistributedDdl, ReplicaProcesses, System>,
}

impl Follower<'_> {
    fn halt(&self) -> Finding {
        self.ctx.shared.halt();
        Rule::C4.blocks(ErrorCode::InternalInvariant, "the operator has halted after a failed safety check")
    }

    async fn bind(&self, has_changed: bool) -> Result<Followed, Finding> {
        if !self.cluster.object.follows_membership() {
            return noted_arrivals(self.root, self.ports.control).await;
        }
        let Replicas { connection, inventory, .. } = self.replicas;
        let placed = if has_changed { records::placed(connection).await? } else { Vec::new() };
        let kept = placed.iter().try_for_each(|record| keeps_pins(record, inventory));
        kept.map_err(|pinned| Finding { code: ErrorCode::IncompleteInventory, ..pinned })?;
        self.counted(follow_cluster(self.root, inventory, self.ports.control, &System).await)
    }

    /// Returns what the status shows until the next reconcile has found the new binding.
    async fn announce(&self) -> Finding {
        let inventory = &self.replicas.inventory;
        let (replicas, shards) = (inventory.replicas.len(), inventory.shards().len());
        let note = format!("the control table is now bound to {replicas} replica(s) in {shards} shard(s)");
        tracing::info!(inventory = %inventory.digest(), "{note}");
        let event = event(EventType::Normal, "MembershipChanged", "Rebind", &note);
        let recorder = Recorder::new(self.ctx.shared.client.clone(), Reporter::from("publication-operator"));
        events::record(&recorder, &self.cluster.object.object_ref(&()), event).await;
        self.ctx.count_failures(&self.cluster.uid, false);
        Rule::X2.waits(ErrorCode::IncompleteInventory, note)
    }

    /// Looks at the records once for each inventory, and again while one needs something.
    async fn records(&self, followed: &Followed) -> Result<(), Finding> {
        let (Replicas { connection, inventory, .. }, uid) = (self.replicas, &self.cluster.uid);
        if self.ctx.remembered.get(uid).followed == Some(inventory.digest()) {
            return Ok(());
        }
        let (follows, has_new) = (self.cluster.object.follows_membership(), self.has_new_server(followed));
        if !follows && !has_new {
            self.ctx.remembered.update(uid, |remembered| remembered.followed = None);
            return Ok(());
        }
        let listed = records::list(connection).await?;
        let keys = listed.iter().filter(|(_, row)| row.open || has_new).map(|(key, _)| key.as_str());
        let (mut behind, mut unseen) = (Vec::new(), Vec::new());
        records::read(connection, &Vec::from_iter(keys), |stored| {
            let (names, known) = (&stored.record.payload.names, &stored.record.payload.inventory);
            if follows && is_behind(&stored.record, inventory) {
                behind.push(self.record_name(names));
            }
            if has_new
                && (known != inventory
                    || stored.record.is_move()
                    || !stored.record.payload.verdicts.is_empty())
            {
                unseen.push(self.record_name(names));
            }
        })
        .await?;
        let mut all = Ok(());
        for name in behind {
            all = all.and(self.about(&name, self.record(&name).await.map(|()| true)));
        }
        for name in self.diverged(&unseen).await? {
            all = all.and(self.about(name, self.counted(follow_target(name, followed, &self.ports).await)));
        }
        all.map(|()| self.ctx.remembered.update(uid, |it| it.followed = Some(inventory.digest())))
    }

    fn has_new_server(&self, followed: &Followed) -> bool {
        let is_new = |replica: &Replica| followed.joined_ms(&replica.server_uuid, now()).is_some();
        !self.cluster.object.spec.suspend && self.replicas.inventory.replicas.iter().any(is_new)
    }

    fn record_name(&self, Names { cluster, database, target, .. }: &Names) -> RecordName {
        let (cluster, database, target) = (cluster.clone(), database.clone(), target.clone());
        let declared_internal_replication = self.cluster.object.spec.declare.internal_replication;
        RecordName { root: self.root, cluster, database, target, declared_internal_replication }
    }

    /// Names the target in a finding. If something was `done`, wakes whatever has waited for it.
    fn about(
        &self,
        RecordName { database, target, .. }: &RecordName,
        done: Result<bool, Finding>,
    ) -> Result<(), Finding> {
        let named = |why: Finding| {
            let is_denied = why.cause == Some(FindingCause::MissingGrant);
            let remedy = if is_denied { "; run what `publication-operator grants` prints there" } else { "" };
            Finding { message: format!("{database}.{target}: {}{remedy}", why.message), ..why }
        };
        if !done.map_err(named)? {
            return Ok(());
        }
        let unfinished = self.cluster.publications.iter().filter(|it| !it.is_finished());
        unfinished.filter(|it| it.spec.target == *target).for_each(|it| self.ctx.shared.wake.publication(it));
        let cluster = ObjectRef::from_obj(self.cluster.object);
        self.ctx.shared.agenda.look_after(cluster, (database.clone(), target.clone()), 0);
        Ok(())
    }

    /// The targets that are not one table on the replicas of each shard, from one read of each server.
    async fn diverged<'n>(&self, names: &'n [RecordName]) -> Result<Vec<&'n RecordName>, Finding> {
        if names.is_empty() {
            return Ok(Vec::new());
        }
        let asked = Vec::from_iter(names.iter().map(|it| (it.database.as_str(), it.target.as_str())));
        let found = records::targets(&self.replicas.connection, &asked).await?;
        let differs = |name: &&RecordName| {
            let key = (name.database.clone(), name.target.clone());
            let path = |replica: &Replica| {
                let (_, tables) = found.iter().find(|(server, _)| *server == replica.server_uuid)?;
                Some(&tables.get(&key)?.identity()?.zookeeper_path)
            };
            let pairs = self.replicas.inventory.replicas.windows(2);
            pairs.filter(|two| two[0].shard == two[1].shard).any(|two| path(&two[0]) != path(&two[1]))
        };
        Ok(names.iter().filter(differs).collect())
    }

    async fn record(&self, name: &RecordName) -> Result<(), Finding> {
        let object = self.cluster.object;
        let outcome = follow_record(name, &self.replicas.inventory, deadlines(object), &self.ports).await;
        self.ports
            .control
            .judge(|_| if matches!(outcome, Outcome::Applied(_)) { Cas::Verified } else { Cas::Unknown });
        match outcome {
            Outcome::Applied(stored) if !stored.record.is_move() => {
                let (namespace, name) = (object.namespace().unwrap_or_default(), object.name_any());
                self.ctx.shared.receipts.keep_of_stored((&namespace, &name), &stored).await;
                Ok(())
            }
            Outcome::Refused(why) | Outcome::Waiting(why, _) => Err(why),
            Outcome::Halted => Err(self.halt()),
            _ => Ok(()),
        }
    }

    fn counted<T>(&self, done: Result<T, Option<Finding>>) -> Result<T, Finding> {
        let is_lost = matches!(&done, Err(Some(why)) if why.code == ErrorCode::CasOutcomeUnknown);
        self.ports.control.judge(|_| if is_lost { Cas::Unknown } else { Cas::Verified });
        done.map_err(|finding| finding.unwrap_or_else(|| self.halt()))
    }

    /// gives new servers the candidates that were refused.
    async fn candidates(&self, followed: &Followed) -> Result<(), Finding> {
        let (Replicas { connection, inventory, .. }, spec) = (self.replicas, &self.cluster.object.spec);
        if !self.has_new_server(followed) {
            return Ok(());
        }
        let (is_new, mut all) = (|server: &_| followed.joined_ms(server, now()).is_some(), Ok(()));
        for waiting in self.cluster.publications.iter().filter(|it| it.has_invalid_candidate()) {
            let Ok(names) = names(waiting, &spec.cluster_name) else { continue };
            let target = TableName { database: names.database.clone(), table: names.target.clone() };
            let found =
                self.ports.catalog.copies(&CopiesAsk::beginning_with(&spec.cluster_name, &target)).await;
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
