//! What a pass knows before its first call.

use super::StartTime;
use crate::authority::control_table::ControlTableFact;
use crate::driver::intent::Intent;
use crate::observation::inventory::Inventory;
use crate::types::finding::Finding;
use crate::types::identity::{RootId, ServerUuid};
use std::collections::{BTreeMap, BTreeSet};

/// How far earlier passes got. The status stores it, so it survives a restart.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Default)]
pub enum Stage {
    /// The control table has never been complete. A missing table may be created.
    #[default]
    Creating,
    /// The control table was on every replica and bound. From now on a missing table is a loss (B-6).
    Bound,
    /// In addition, a statement has passed through the DDL queue unchanged (B-4).
    Proven,
}

/// A PublicationCluster whose replicas have all answered a probe.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Task {
    /// `spec.controlDatabase`.
    pub control_database: String,
    /// `spec.acceptAuthorityLoss`.
    pub accept_loss: String,
    /// `metadata.generation`.
    pub generation: Option<i64>,
    /// `status.facadeRoot`.
    pub root: Option<RootId>,
    /// What the status says about earlier passes.
    pub stage: Stage,
    /// The roots that this cluster's publications show in their status (C-14).
    pub published_under: BTreeSet<RootId>,
    /// An unfinished publication has dispatched a statement, or is about to.
    pub in_use: bool,
    /// The replicas.
    pub inventory: Inventory,
    /// The control tables that each replica showed.
    pub tables: Vec<(ServerUuid, ControlTableFact)>,
    /// When each replica started.
    pub started: BTreeMap<ServerUuid, StartTime>,
}

impl Task {
    /// B-6: the status or a publication says that the root has been in use. Publications under another root do not count:
    /// the platform accepted the loss of that root.
    pub(super) fn root_was_used(&self) -> bool {
        self.stage != Stage::Creating
            || self.published_under.iter().any(|used| self.root.is_none_or(|root| root == *used))
    }

    pub(super) fn replica_name(&self, server: &ServerUuid) -> String {
        self.inventory.name_of_server(server)
    }
}

/// A publication of this cluster that shows a root and a record version in its status (C-14).
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Publication {
    /// `metadata.uid`.
    pub uid: String,
    /// `namespace/name`.
    pub name: String,
    /// The root in its status.
    pub root: RootId,
    /// It has succeeded or failed, and holds no record.
    pub finished: bool,
    /// Its operation under that root.
    pub intent: Result<Intent, Finding>,
}
