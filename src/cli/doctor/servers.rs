//! What the servers show: B-1 to B-6, rights, queue.

use super::judge::{Seen, Told, named, plain};
use crate::api::PublicationCluster;
use crate::clickhouse::catalog::checkup::Checkup;
use crate::clickhouse::catalog::probe::ServerProbe;
use crate::cluster_access::examination::{
    Capability, among_replicas, control_is_replicated, control_table_facts, inventory_of,
    missing_capabilities, replica_of,
};
use crate::cluster_access::scopes;
use crate::cluster_access::status::stage;
use crate::presentation::label::Label;
use crate::presentation::note::{Level, Note};
use publication_protocol::admission::preflight::rights::Grantee;
use publication_protocol::admission::preflight::{self, FailedRead, versions};
use publication_protocol::authority::control_table::{
    Bootstraps, CONTROL_TABLE_NAME, ControlTableBinding, ControlTableDecision, ControlTableMemory,
    bootstraps, decide,
};
use publication_protocol::authority::read::AuthorityRead;
use publication_protocol::driver::bootstrap::Stage;
use publication_protocol::driver::loss::accepted;
use publication_protocol::observation::failure::ReadFailure;
use publication_protocol::observation::inventory::Inventory;
use publication_protocol::observation::unread::read_failure;
use publication_protocol::sql::parse::TableName;
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::finding::{Finding, Severity};
use publication_protocol::types::identity::{RootId, ServerUuid};
use publication_protocol::types::rule::Rule;
use std::collections::BTreeSet;

const CONNECTIONS: &str = Label::ReplicaConnections.into_str();
const CONTROL_TABLE: &str = Label::ControlTable.into_str();

pub(super) fn judge(seen: &Seen, object: &PublicationCluster, told: &mut Told) {
    const ALL: [&str; 10] = [
        "endpoints",
        "topology",
        CONNECTIONS,
        "control database",
        "servers",
        "versions",
        CONTROL_TABLE,
        "binding",
        "grants",
        "DDL queue",
    ];
    if seen.probes.is_empty() {
        told.unchecked.extend(ALL);
        return;
    }
    told.checks.push(plain(
        Level::Ok,
        "credentials",
        "api",
        "the Secret and the CA bundle, if any, are valid".into(),
        None,
    ));
    let servers = seen.servers();
    endpoints(seen, &servers, told);
    if servers.is_empty() {
        told.unchecked.extend(&ALL[1..]);
        return;
    }
    let inventory = topology(seen, object, &servers, told);
    alone(object, &servers, told);
    control_table(seen, object, &servers, inventory.as_ref(), told);
    binding(seen, inventory.as_ref(), told);
    match &seen.checkup {
        Some(checkup) => {
            grants(checkup, object, &servers, told);
            queue(checkup, inventory.as_ref(), told);
        }
        None => told.unchecked.extend(["grants", "DDL queue"]),
    }
}

/// One replica that is silent while another answers holds every publication up; if none answers, it may be the way
/// from here.
fn endpoints(seen: &Seen, servers: &[ServerProbe], told: &mut Told) {
    let failed =
        seen.probes.iter().filter_map(|p| p.answer.as_ref().err().map(|failure| (&p.label, *failure)));
    let before = told.checks.len();
    for (label, failure) in failed {
        let mut check = named("endpoints", &read_failure(label, failure), false);
        if check.level == Level::Wait {
            check.level = if servers.is_empty() { Level::Unknown } else { Level::Block };
        }
        told.checks.push(check);
    }
    if told.checks.len() == before {
        let evidence = match seen.probes.len() {
            1 => "the endpoint responds".to_owned(),
            several => format!("{several} endpoints respond, each from a different server"),
        };
        told.checks.push(plain(Level::Ok, "endpoints", "B-2", evidence, None));
    }
}

fn topology(
    seen: &Seen,
    object: &PublicationCluster,
    servers: &[ServerProbe],
    told: &mut Told,
) -> Option<Inventory> {
    if !seen.is_whole() {
        told.unchecked.extend(["topology", CONNECTIONS]);
        return None;
    }
    let inventory = inventory_of(object, servers);
    told.judged("topology", "B-1", inventory.clone().err(), || {
        inventory.as_ref().map(shape).unwrap_or_default()
    });
    let direct = inventory.ok()?;
    match &seen.through {
        Some(through) => {
            told.judged(CONNECTIONS, "B-2", among_replicas(object, &direct, through).err(), || {
                "the replicas reach each other, and are the servers behind the endpoints".to_owned()
            });
        }
        None => told.unchecked.push(CONNECTIONS),
    }
    Some(direct)
}

fn shape(inventory: &Inventory) -> String {
    match (inventory.shards().len(), inventory.replicas.len()) {
        (_, 1) => "the cluster is one server".to_owned(),
        (1, replicas) => format!("every replica reports one shard with the same {replicas} replicas"),
        (shards, replicas) => {
            format!("every replica reports the same {shards} shards with {replicas} replicas in all")
        }
    }
}

/// What each server shows of itself, whoever else answers.
fn alone(object: &PublicationCluster, servers: &[ServerProbe], told: &mut Told) {
    let database = &object.spec.control_database;
    let missing = missing_capabilities(object, servers);
    let (of_database, of_servers): (Vec<_>, Vec<_>) =
        missing.iter().partition(|(capability, _)| *capability == Capability::ControlDatabase);
    let engine = if control_is_replicated(servers) { "Replicated" } else { "Atomic" };
    let same_engine = format!("{database} is {engine} on every replica that responds");
    let able = "DDL queue entries carry their settings, and every version is tested or accepted".to_owned();
    for (check, rule, missing, passed) in
        [("control database", "B-3", of_database, same_engine), ("servers", "B-4", of_servers, able)]
    {
        if missing.is_empty() {
            told.checks.push(plain(Level::Ok, check, rule, passed, None));
        }
        told.checks.extend(missing.into_iter().map(|(capability, finding)| Note {
            remedy: Some(match finding.remedy {
                Some(own) if finding.severity == Severity::Warn => own.to_owned(),
                _ => remedy(*capability, database),
            }),
            ..named(check, finding, false)
        }));
    }
    let each: Vec<(String, &str)> = servers.iter().map(|s| (replica_of(s), s.version.as_str())).collect();
    let mixed = versions::mixed(each.iter().map(|(replica, version)| (replica.as_str(), *version)));
    match mixed {
        Some(finding) => {
            let mut check = named("versions", &finding, false);
            check.remedy =
                Some("Finish the ClickHouse upgrade. Different versions can print the same table definition differently (J-5).".to_owned());
            told.checks.push(check);
        }
        None => {
            let evidence =
                servers.first().map(|s| format!("{} on every replica", s.version)).unwrap_or_default();
            told.checks.push(plain(Level::Ok, "versions", "B-4", evidence, None));
        }
    }
}

/// More than the code's page can say.
fn remedy(missing: Capability, database: &str) -> String {
    match missing {
        Capability::ControlDatabase => format!(
            "Run CREATE DATABASE {database} ENGINE = Atomic on every replica, and grant the user access to it."
        ),
        Capability::EntryFormat => {
            "Set distributed_ddl_entry_format_version to 2 or higher for the operator's user on that replica."
                .to_owned()
        }
        Capability::QueueSettings => {
            "Grant the user SELECT on system.distributed_ddl_queue, and run a supported version (24.8 or newer)."
                .to_owned()
        }
        Capability::Version => {
            "Run a supported version (24.8 or newer), or add this version to spec.accept.untestedVersions."
                .to_owned()
        }
    }
}

fn control_table(
    seen: &Seen,
    object: &PublicationCluster,
    servers: &[ServerProbe],
    inventory: Option<&Inventory>,
    told: &mut Told,
) {
    if !seen.is_whole() {
        return told.unchecked.push(CONTROL_TABLE);
    }
    let status = object.status.clone().unwrap_or_default();
    let root = status.control_table_root.clone().and_then(|root| RootId::try_from(root).ok());
    let memory = ControlTableMemory { root, was_ready: stage(&status) != Stage::Creating };
    let database = &object.spec.control_database;
    let facts = control_table_facts(database, servers);
    let wait = |message: String| Some(Rule::B6.waits(ErrorCode::AuthorityUnavailable, message));
    let (finding, root) = match decide(database, &facts, memory) {
        // As the operator has it: a new object waits until the statement came through (B-4).
        ControlTableDecision::Ready(root) => match inventory.map(|of| bootstraps(root, &seen.entries, of)) {
            Some(Bootstraps::Open(replicas)) if stage(&status) != Stage::Proven => (
                wait(format!(
                    "the CREATE TABLE of the control table has not finished on {}",
                    replicas.join(", ")
                )),
                None,
            ),
            _ => (None, Some(root)),
        },
        ControlTableDecision::Blocked(finding) => (Some(finding), None),
        ControlTableDecision::Lost => {
            let lost = BTreeSet::from_iter(root);
            let accepted = accepted(&object.spec.accept_authority_loss, &lost);
            let message = "the control table is lost and spec.acceptAuthorityLoss accepts the loss. The conditions of the PublicationCluster show what the operator is waiting for";
            (accepted.err().or_else(|| wait(message.to_owned())), None)
        }
        ControlTableDecision::Draw => (
            wait(
                "the control table does not exist yet. The operator will choose a Keeper root and create it"
                    .to_owned(),
            ),
            None,
        ),
        ControlTableDecision::Create(root) => {
            let without =
                facts.iter().filter(|fact| fact.tables.is_empty()).map(|fact| fact.replica.as_str());
            let without = without.collect::<Vec<_>>().join(", ");
            let missing = format!("the control table is missing on {without}");
            let earlier = inventory.map(|inventory| bootstraps(root, &seen.entries, inventory));
            let finding = match earlier {
                Some(Bootstraps::Failed(finding)) => Some(finding),
                Some(Bootstraps::Open(replicas)) => {
                    wait(format!("{missing}. Its CREATE TABLE has not finished on {}", replicas.join(", ")))
                }
                _ => wait(format!("{missing}. The operator will create it there with Keeper root {root}")),
            };
            (finding, None)
        }
    };
    if let Some(finding) = finding.as_ref().filter(|finding| finding.severity == Severity::Wait) {
        let mut check = named(CONTROL_TABLE, finding, false);
        let remedy = "Wait for the operator. If nothing changes, check the conditions of the PublicationCluster and the operator's log.";
        check.remedy = Some(remedy.to_owned());
        return told.checks.push(check);
    }
    told.judged(CONTROL_TABLE, "B-5", finding, || {
        let root = root.map(|root| root.to_string()).unwrap_or_default();
        format!("{database}.{CONTROL_TABLE_NAME} is the same on every replica, Keeper root {root}")
    });
}

fn binding(seen: &Seen, inventory: Option<&Inventory>, told: &mut Told) {
    let (Some(read), Some(inventory)) = (&seen.binding, inventory) else {
        return told.unchecked.push("binding");
    };
    let missing = read.failures.iter().any(|(_, failure)| *failure == ReadFailure::NoTable);
    if missing {
        // Said of the control table already.
        told.unchecked.push("binding");
        return;
    }
    let failures = read.failures.iter().map(|(endpoint, failure)| read_failure(endpoint, *failure));
    let findings: Vec<Finding> = failures.chain(bound(read, inventory)).collect();
    told.judged("binding", "B-5", findings, || {
        format!("every replica reads the same binding to cluster {} and these servers", inventory.cluster)
    });
}

fn bound(read: &AuthorityRead, inventory: &Inventory) -> Vec<Finding> {
    let newest = read.rows.iter().filter_map(|(_, row)| row.as_ref()).max_by_key(|row| row.version);
    let Some(newest) = newest else {
        let message = "the control table has no binding row yet. The operator will write it".to_owned();
        return vec![Rule::B5.waits(ErrorCode::AuthorityUnavailable, message)];
    };
    let stale = read.rows.iter().filter(|(_, row)| row.as_ref().map(|r| r.version) != Some(newest.version));
    let stale: Vec<String> = stale.map(|(server, _)| inventory.name_of_server(server)).collect();
    let stale = (!stale.is_empty()).then(|| {
        let message =
            format!("an older version of the control table's binding row was read on {}", stale.join(", "));
        Rule::C13.waits(ErrorCode::AuthorityUnavailable, message)
    });
    ControlTableBinding::of(inventory).matches(&newest.row).err().into_iter().chain(stale).collect()
}

fn grants(checkup: &Checkup, object: &PublicationCluster, servers: &[ServerProbe], told: &mut Told) {
    let replica = |server: &ServerUuid| {
        let found = servers.iter().find(|probe| probe.server_uuid == *server);
        found.map_or_else(|| server.to_string(), replica_of)
    };
    let control_table =
        TableName { database: object.spec.control_database.clone(), table: CONTROL_TABLE_NAME.to_owned() };
    let databases = scopes(object);
    let to = Grantee { user: None, databases: &databases, control_table: &control_table };
    let findings = checkup.grants.iter().flat_map(|answer| match answer {
        Ok((server, grants)) => {
            preflight::cluster_rights(&to, !control_is_replicated(servers), grants, &replica(server))
        }
        Err(failed) => unread(failed, &to).into_iter().collect(),
    });
    told.judged("grants", "B-4", findings.collect::<Vec<_>>(), || {
        "the user has the required grants on every replica that responds".to_owned()
    });
}

/// An endpoint that does not answer is said once, by its own check.
fn unread(failed: &FailedRead, to: &Grantee<'_>) -> Option<Finding> {
    (failed.failure == ReadFailure::AccessDenied)
        .then(|| preflight::refusal(&failed.endpoint, failed.needs, to))
}

fn queue(checkup: &Checkup, inventory: Option<&Inventory>, told: &mut Told) {
    let Some(inventory) = inventory else { return told.unchecked.push("DDL queue") };
    match &checkup.backlog {
        Ok(entries) => {
            let found = preflight::backlog(inventory, entries);
            if found.is_empty() {
                let evidence = "no replica has an unfinished entry".to_owned();
                told.checks.push(plain(Level::Ok, "DDL queue", "D-2", evidence, None));
            }
            told.checks
                .extend(found.iter().map(|older| Note { check: Some("DDL queue"), ..Note::older(older) }));
        }
        Err(failed) => {
            let mut check = named("DDL queue", &read_failure(&failed.endpoint, failed.failure), false);
            check.level = if check.level == Level::Wait { Level::Unknown } else { check.level };
            told.checks.push(check);
        }
    }
}
