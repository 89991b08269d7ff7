//! P-6: the database's replicas must be exactly the cluster's, and each must follow the log.

use super::{DatabaseAnswer, DatabaseLog, DatabaseReplica, LocalDatabase, Location, ReplicatedDatabase};
use crate::observation::failure::ReadFailure;
use crate::observation::inventory::{Inventory, Replica};
use crate::observation::unread::{read_failure, read_failures};
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::ServerUuid;
use crate::types::rule::Rule;

const SAME_DATABASE: &str = "On that replica, create the database with ENGINE = Replicated and the Keeper path that the other \
    replicas use, and with a shard and replica name of its own.";
const LOCATION: &str = "Keep the database in the default Keeper, and define every macro of its engine in that server's \
    configuration.";
const REGISTRATION: &str = "Check that the server's macros have not changed. If Keeper has lost the replica, drop the database on \
    that server and create it again; it then fetches its tables.";
const STRANGER: &str = "Add that server to the cluster and to spec.members, or drop the database there. If the server is gone, run \
    SYSTEM DROP DATABASE REPLICA '<shard>|<replica>' FROM DATABASE <database>.";
const RECOVERY: &str = "No action is needed while it starts or recovers. If this lasts, search that server's log for \
    DatabaseReplicated, and check its connection to Keeper.";
const ZOOKEEPER_GRANT: &str = "On every replica, run GRANT SELECT ON system.zookeeper and GRANT SELECT ON system.macros for the \
    operator's user. The statements of `publication-operator grants` include both.";

/// How one replica of the cluster relates to the log that was read.
#[derive(Debug, Clone, Copy)]
pub(super) enum Standing<'a> {
    /// It applies the log's entries in order.
    Following(&'a DatabaseReplica),
    /// It is starting, or rebuilding its tables from Keeper. Meanwhile any of them may be under a temporary name.
    Recovering(&'a DatabaseReplica),
    /// It did not answer.
    Silent,
    /// Its database is not the one that was read.
    Elsewhere(&'a LocalDatabase),
    /// Keeper does not have it as the replica that it takes itself for.
    Unregistered(&'a Location),
}

impl DatabaseAnswer {
    pub(super) fn standing<'a>(&'a self, log: &'a DatabaseLog, server: &ServerUuid) -> Standing<'a> {
        let Some((_, local)) = self.replicas.iter().find(|(answered, _)| answered == server) else {
            return Standing::Silent;
        };
        let Some(location) = local.location().filter(|location| location.keeper_path == log.keeper_path)
        else {
            return Standing::Elsewhere(local);
        };
        let is_its = |replica: &&DatabaseReplica| {
            replica.name == location.replica && replica.host_id.rsplit(':').next() == Some(&location.uuid)
        };
        match log.replicas.iter().find(is_its) {
            Some(replica) if replica.active.as_deref() == Some(server.as_str()) => {
                Standing::Following(replica)
            }
            Some(replica) => Standing::Recovering(replica),
            None => Standing::Unregistered(location),
        }
    }

    /// The database, if statements may be sent to it now. `subject` begins each message, as in `database: shop`.
    pub fn admit(&self, subject: &str, inventory: &Inventory) -> Result<ReplicatedDatabase, Vec<Finding>> {
        if let Some(finding) = read_failures(&self.failures) {
            return Err(vec![if self.failures.iter().any(|(_, why)| *why == ReadFailure::AccessDenied) {
                finding.remedied(ZOOKEEPER_GRANT)
            } else {
                finding
            }]);
        }
        let log = self.log.as_ref().map_err(|failure| vec![unreadable(subject, *failure)])?;
        let mut findings = self.differences(subject, inventory);
        findings.extend(self.recovering(subject, inventory));
        let silent = inventory
            .replicas
            .iter()
            .filter(|replica| matches!(self.standing(log, &replica.server_uuid), Standing::Silent));
        findings.extend(silent.map(|replica| {
            let message = format!("{subject} could not be read on {}", inventory.name_of(replica));
            Rule::B2.waits(ErrorCode::EndpointUnavailable, message)
        }));
        if findings.is_empty() {
            Ok(ReplicatedDatabase { keeper_path: log.keeper_path.clone() })
        } else {
            Err(findings)
        }
    }

    /// Every way in which the database's replicas are not the inventory. What could not be read is no difference.
    pub(crate) fn differences(&self, subject: &str, inventory: &Inventory) -> Vec<Finding> {
        let Ok(log) = &self.log else { return Vec::new() };
        let path = &log.keeper_path;
        let block = |what: String, remedy| {
            Rule::P6.blocks(ErrorCode::UnsupportedTopology, format!("{subject} {what}")).remedied(remedy)
        };
        let (mut findings, mut own) = (Vec::new(), Vec::new());
        for server in &inventory.replicas {
            let on = inventory.name_of(server);
            match self.standing(log, &server.server_uuid) {
                Standing::Following(replica) | Standing::Recovering(replica) => own.push(&replica.name),
                Standing::Silent => {}
                Standing::Elsewhere(LocalDatabase::Replicated(other)) => findings.push(block(
                    format!("has the Keeper path {} on {on}, not {path}", other.keeper_path),
                    SAME_DATABASE,
                )),
                Standing::Elsewhere(LocalDatabase::Unlocated) => findings.push(block(
                    format!("has an unknown macro or an auxiliary Keeper in its engine on {on}"),
                    LOCATION,
                )),
                Standing::Elsewhere(LocalDatabase::Other) => {
                    findings.push(block(format!("is not a Replicated database on {on}"), SAME_DATABASE));
                }
                Standing::Unregistered(location) => findings.push(block(
                    format!(
                        "is {} on {on}, but {path} in Keeper has no such replica of that server",
                        shown(&location.replica)
                    ),
                    REGISTRATION,
                )),
            }
        }
        // Until every replica is matched, its replica would look like a stranger's.
        if own.len() == inventory.replicas.len() {
            findings.extend(log.replicas.iter().filter(|replica| !own.contains(&&replica.name)).map(
                |replica| {
                    let host =
                        replica.host_id.rsplit_once(':').map_or(replica.host_id.as_str(), |(host, _)| host);
                    let what = format!(
                        "also has {} at {host}, which is not in cluster {}",
                        shown(&replica.name),
                        inventory.cluster
                    );
                    block(what, STRANGER)
                },
            ));
        }
        findings
    }

    /// Whether every endpoint answered and a replica is still missing, so that waiting will not bring it back.
    pub(crate) fn has_other_servers(&self, inventory: &Inventory) -> bool {
        let answered =
            |replica: &Replica| self.replicas.iter().any(|(server, _)| *server == replica.server_uuid);
        self.failures.is_empty() && !self.replicas.is_empty() && !inventory.replicas.iter().all(answered)
    }

    /// One finding for each replica that is recovering.
    pub(crate) fn recovering(&self, subject: &str, inventory: &Inventory) -> Vec<Finding> {
        let Ok(log) = &self.log else { return Vec::new() };
        let recovers =
            |replica: &&Replica| matches!(self.standing(log, &replica.server_uuid), Standing::Recovering(_));
        let finding = |replica: &Replica| {
            let message = format!("{subject} is starting or recovering on {}", inventory.name_of(replica));
            Rule::P6.waits(ErrorCode::EndpointUnavailable, message).remedied(RECOVERY)
        };
        inventory.replicas.iter().filter(recovers).map(finding).collect()
    }

    /// Whether this server's tables may be in the middle of a recovery, and so prove nothing.
    pub(crate) fn may_be_recovering(&self, server: &ServerUuid) -> bool {
        let standing = self.log.as_ref().map(|log| self.standing(log, server));
        matches!(standing, Ok(Standing::Recovering(_) | Standing::Silent))
    }
}

fn unreadable(subject: &str, failure: ReadFailure) -> Finding {
    let cause = read_failure("system.zookeeper", failure);
    let message = format!(
        "{subject} is Replicated, and no statement is sent while its log cannot be read; {}",
        cause.message
    );
    let finding = Rule::N7.waits(cause.code, message).retelling(&cause);
    if failure == ReadFailure::AccessDenied { finding.remedied(ZOOKEEPER_GRANT) } else { finding }
}

/// `replica 'r1' of shard '01'`.
fn shown(name: &str) -> String {
    let (shard, replica) = name.split_once('|').unwrap_or(("", name));
    format!("replica '{replica}' of shard '{shard}'")
}
