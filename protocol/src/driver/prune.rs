//! Judges a leftover candidate, and takes the target's record for the move that drops it.
//!
//! The record that is written is that of an expiry, so the upkeep sends the statements, also after a restart.

use super::cas;
use super::examination::held_by;
use super::intent::Intent;
use super::moves::PlannedMove;
use super::ports::{Catalog, ControlTable, Environment};
use super::record_read::read_record;
use super::verdict::{RecordName, agreed_row};
use crate::admission::inventory;
use crate::admission::leftover::{Leftover, Mention, kept};
use crate::admission::preflight::{Subject, leftover as preflight};
use crate::authority::control_table::{behind_the_fence, bound_to};
use crate::authority::{Now, Write};
use crate::observation::database::{DatabaseAsk, LogEntries, is_replicated};
use crate::observation::generation::GenerationIdentity;
use crate::observation::inventory::{Inventory, Replica};
use crate::observation::replicas::{ReplicasAsk, Scope};
use crate::record::{Destination, Keeping, Owner, Retained, StoredRecord};
use crate::types::canonical::{Canonical, Digest};
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::{Names, Random, RootId, ServerUuid};
use crate::types::limits::{Deadlines, RETAINED_MAX};
use crate::types::phase::Phase;
use crate::types::rule::Rule;
use crate::verdict::follow::{Followed, MEMBERSHIP_KEY};

/// The pruning of one cluster's candidates.
#[derive(Debug)]
pub struct Pruner<'a, C, K, E> {
    /// KeeperMap.
    pub control: &'a C,
    /// Facts about replicas.
    pub catalog: &'a K,
    /// Time and randomness.
    pub environment: &'a E,
    /// Root of the control table.
    pub root: RootId,
    /// Counts only where the catalog lacks the column (B-1).
    pub declared_internal_replication: bool,
    /// Whom the record names while the move holds it: the PublicationCluster.
    pub owner: Owner,
    /// Limits how long statements are waited for (M).
    pub deadlines: Deadlines,
    /// A table that has changed more recently is kept.
    pub min_age_seconds: u64,
}

/// A table that may be dropped, for as long as the record has the version that was judged.
#[derive(Debug)]
pub struct Prunable {
    over: Option<StoredRecord>,
    write: Write,
    server: ServerUuid,
}

impl Prunable {
    /// The id of the move.
    pub fn operation(&self) -> Digest {
        self.write.record.operation
    }
}

impl<C: ControlTable, K: Catalog, E: Environment> Pruner<'_, C, K, E> {
    /// Only reads. `mentions` are those of the table's database.
    pub async fn examine(&self, table: &Leftover, mentions: &[Mention]) -> Result<Prunable, Finding> {
        table.check_unwanted(mentions, self.min_age_seconds)?;
        self.check_no_target(&table.names).await?;
        self.plan(table, None).await
    }

    /// The same for a table with a retired name, which new servers may have brought along.
    pub async fn examine_retired(&self, table: &Leftover) -> Result<Prunable, Finding> {
        let read = self.control.read_all(MEMBERSHIP_KEY).await;
        self.plan(table, Some(&Followed::of(agreed_row(self.root, &read)?))).await
    }

    /// A retired table comes with the history of the cluster's servers, and a candidate without.
    async fn plan(&self, table: &Leftover, followed: Option<&Followed>) -> Result<Prunable, Finding> {
        let names = &table.names;
        // The record is read before the tables, so the CAS fails if any operation has touched them since.
        let intent = self.intent(names, &names.target);
        let read = read_record(&intent, &self.control.read_all(&intent.key().to_string()).await, 0)?;
        read.missing.map_or(Ok(()), Err)?;
        let over = read.stored;
        if let Some(held) = over.as_ref().filter(|stored| !stored.record.phase.is_final()) {
            return Err(held_by(held));
        }
        if over.as_ref().is_some_and(|stored| stored.record.generations().len() > RETAINED_MAX) {
            return Err(Rule::R5.waits(ErrorCode::AuthorityConflict, "a retained table must expire first"));
        }
        behind_the_fence(&read.control_tables)?;

        let mut answer = self.catalog.replicas(&ask(names)).await;
        let cluster = inventory(&names.cluster, self.declared_internal_replication, &answer)?;
        bound_to(&cluster, &read.control_tables)?;
        let database = if is_replicated(&answer) {
            let read = self.catalog.database(&DatabaseAsk::new(&names.database, LogEntries::NONE)).await;
            let admitted = read.admit(&format!("database: {}", names.database), &cluster);
            Some(admitted.map_err(|all| all.into_iter().next().unwrap_or_else(super::intent::invariant))?)
        } else {
            None
        };
        let identities = table.identities(&cluster, &answer)?;
        match (&over, followed) {
            (None, None) => {}
            (Some(stored), None) => table.check_unrecorded(&identities, stored, &self.owner.kube_uid)?,
            (None, Some(_)) => return Err(kept("its target has no Keeper record")),
            (Some(stored), Some(followed)) => {
                let is_new =
                    |it: &Replica| followed.joined_ms(&it.server_uuid, self.environment.now()).is_some();
                table.check_brought_along(
                    &identities,
                    &Vec::from_iter(cluster.replicas.iter().map(is_new)),
                    stored,
                )?;
            }
        }
        let (Some(any), Some(subject)) = (
            identities.iter().flatten().next().cloned(),
            Subject::seen(names, self.declared_internal_replication, &answer),
        ) else {
            return Err(super::intent::invariant());
        };
        let facts = self.catalog.preflight(&preflight::ask(names, &any.zookeeper_path)).await;
        preflight::check(names, &subject, &facts)?;
        table.check_idle(&cluster, &self.catalog.activity().await)?;

        if let Some(placement) = over.as_ref().and_then(|stored| stored.record.extension.placement.as_ref()) {
            placement.others_in(&cluster).lend_target(&names.target, &mut answer);
        }
        let (now, random) = (self.environment.now(), self.environment.random());
        let last = over.clone().unwrap_or_else(|| without_history(&intent, &cluster, &any, &random));
        let generation = Retained {
            operation: Canonical::new("leftover/v1").bytes(any.digest().bytes()).digest(),
            name: names.candidate.clone(),
            until_ms: now.wall_ms,
            identities,
            partitions: Vec::new(),
            placed: false,
            rebuilt: false,
            rows_moved: false,
            keeping: Keeping::default(),
        };
        let planned = PlannedMove { over: last, generation, to: Destination::Dropped, leftover: true };
        let write = planned.record(&intent, (cluster, database), &answer, (now, &random))?;
        Ok(Prunable { over, write: write.into(), server: read.server })
    }

    /// Takes the record. From then on the upkeep drops the table, so the caller must wake it whatever the result is.
    pub async fn take(&self, Prunable { over, write, server }: &Prunable) -> Result<(), Option<Finding>> {
        let written = cas::write(self.control, server, over.as_ref(), write.clone(), self.environment.now());
        written.await.map(drop).map_err(cas::reason_to_wait)
    }

    /// True once the move has ended, and false if another operation took the record in its place. None says to ask again.
    pub async fn has_dropped(&self, prunable: &Prunable) -> Option<bool> {
        let (names, operation) = (&prunable.write.record.payload.names, prunable.operation());
        let intent = self.intent(names, &names.target);
        let read = read_record(&intent, &self.control.read_all(&intent.key().to_string()).await, 0);
        let StoredRecord { record, version } = read.ok()?.stored?;
        if record.operation == operation {
            return record.phase.is_final().then_some(true);
        }
        let is_newer = Some(version) > prunable.over.as_ref().map(|stored| stored.version);
        is_newer.then(|| record.payload.recent.iter().any(|recent| recent.operation == operation))
    }

    /// A target's name may contain `__part_`, so such a table can be live under a record of its own.
    async fn check_no_target(&self, names: &Names) -> Result<(), Finding> {
        if !names.is_partial() {
            return Ok(());
        }
        let intent = self.intent(names, &names.candidate);
        let read = read_record(&intent, &self.control.read_all(&intent.key().to_string()).await, 0)?;
        if read.stored.is_some() {
            Err(kept("it is a target itself"))
        } else {
            read.missing.map_or(Ok(()), Err)
        }
    }

    fn intent(&self, names: &Names, target: &str) -> Intent {
        let stored = RecordName {
            root: self.root,
            cluster: names.cluster.clone(),
            database: names.database.clone(),
            target: target.to_owned(),
            declared_internal_replication: self.declared_internal_replication,
        };
        stored.intent(self.owner.clone(), self.deadlines)
    }
}

fn ask(names: &Names) -> ReplicasAsk {
    ReplicasAsk {
        scope: Scope::Each,
        cluster: names.cluster.clone(),
        database: names.database.clone(),
        names: vec![names.target.clone(), names.candidate.clone()],
        health_of: Some(names.target.clone()),
        count_of: None,
    }
}

/// What a move starts from if the target has no record: an ended move, of which later operations inherit nothing.
fn without_history(
    intent: &Intent,
    inventory: &Inventory,
    table: &GenerationIdentity,
    random: &Random,
) -> StoredRecord {
    let intent = intent.for_move(intent.operation, intent.names.retired(random));
    let never = Now { boot_ms: 0, wall_ms: 0 };
    let mut record = intent.first_record(None, inventory.clone(), table.clone(), never, random);
    record.phase = Phase::Completed;
    StoredRecord { record, version: 0 }
}
