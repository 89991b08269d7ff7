//! what the other controllers ask of the upkeep, and what it tells the PublicationCluster's status.

use super::per_object::PerObject;
use crate::api::{ConditionType, PublicationCluster, Reason, repair_blocked};
use crate::environment::now;
use crate::kubernetes::conditions::Conditions;
use kube::runtime::reflector::ObjectRef;
use parking_lot::Mutex;
use publication_protocol::types::finding::Finding;
use tokio::sync::{Notify, watch};

/// A status has room for 16 conditions.
const BLOCKED_REPAIRS_MAX: usize = 5;

/// A table by database and name.
pub(crate) type Target = (String, String);

/// A request to read one target's record.
#[derive(Debug)]
pub(crate) struct Look {
    pub(crate) cluster: ObjectRef<PublicationCluster>,
    pub(crate) target: Target,
    /// No later than this, by the wall clock.
    pub(crate) by_ms: u64,
    /// G-4: a verdict allows one retry of a failed DROP.
    pub(crate) retry: bool,
    /// The target may retain a table, so whatever stops the upkeep blocks an expiry.
    pub(crate) retains: bool,
}

/// What one condition should say.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) enum Says {
    /// This process has not looked yet, so the condition stays as it is.
    #[default]
    AsBefore,
    Nothing,
    /// True, false or unknown, with the reason and the message.
    This(Option<bool>, Reason, String),
}

/// The conditions of one cluster that come from the upkeep.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Told {
    pub(crate) expiry: Says,
    pub(crate) drift: Says,
    pub(crate) repair: Says,
    pub(crate) blocked_repairs: Vec<(Target, Finding)>,
}

impl Told {
    pub(crate) fn each(&self) -> [(ConditionType, &Says); 3] {
        [
            (ConditionType::ExpiryBlocked, &self.expiry),
            (ConditionType::Drifted, &self.drift),
            (ConditionType::RepairBlocked, &self.repair),
        ]
    }

    pub(crate) fn show(&self, conditions: &mut Conditions<'_>) {
        for ((database, table), why) in self.blocked_repairs.iter().take(BLOCKED_REPAIRS_MAX) {
            conditions.raise(&repair_blocked(database, table), why);
        }
        for (kind, says) in self.each() {
            match says {
                Says::AsBefore => conditions.keep(kind),
                Says::Nothing => {}
                Says::This(Some(is), reason, message) => conditions.set(kind, *is, *reason, message),
                Says::This(None, reason, message) => conditions.unknown(kind, *reason, message),
            }
        }
    }
}

#[derive(Debug, Default)]
pub(crate) struct Agenda {
    looks: Mutex<Vec<Look>>,
    /// Starts the upkeep's next round now.
    pub(crate) wake: Notify,
    /// By the cluster's UID.
    pub(crate) told: PerObject<Told>,
    /// What is wrong with a cluster's request tables, by the cluster's UID.
    pub(crate) request_trouble: PerObject<Option<Finding>>,
    /// Signals that the cache has a new version of an object that was requested from SQL.
    pub(crate) request_changed: watch::Sender<()>,
}

impl Agenda {
    pub(crate) fn look_at(
        &self,
        cluster: ObjectRef<PublicationCluster>,
        target: Target,
        within_ms: u64,
        retry: bool,
    ) {
        self.add(Look { cluster, target, by_ms: now().wall_ms + within_ms, retry, retains: true });
    }

    /// the same for a target that retains nothing, but has a repair or a fenced name.
    pub(crate) fn look_after(&self, cluster: ObjectRef<PublicationCluster>, target: Target, within_ms: u64) {
        self.add(Look { cluster, target, by_ms: now().wall_ms + within_ms, retry: false, retains: false });
    }

    fn add(&self, look: Look) {
        self.looks.lock().push(look);
        self.wake.notify_one();
    }

    pub(crate) fn take_looks(&self) -> Vec<Look> {
        std::mem::take(&mut *self.looks.lock())
    }
}
