//! Reads for `doctor`, with the caller's rights: the object, its Secret, then what an examination reads of the replicas.

use super::judge::{Seen, named, plain, unreadable};
use super::{databases, definitions, evidence, requests, selftest, settings, tables, workload};
use crate::api::PublicationCluster;
use crate::cli::inspect::At;
use crate::cli::remote_plan::{Unanswered, ping};
use crate::clickhouse::catalog::checkup::checkup;
use crate::clickhouse::catalog::probe::probe;
use crate::clickhouse::{Authority, Connection, DistributedDdl, ReplicaCatalog};
use crate::cluster_access::credentials::connect_as_caller;
use crate::cluster_access::examination::{
    capabilities, control_is_replicated, inventory_of, reach, replica_of,
};
use crate::cluster_access::no_cluster;
use crate::environment::now;
use crate::presentation::note::{Level, Note};
use crate::presentation::text::causes;
use kube::{Api, Client};
use publication_protocol::admission::activity::{ActivityAnswer, ddl_forbidden};
use publication_protocol::authority::control_table::BINDING_KEY;
use publication_protocol::driver::ports::{Catalog, ControlTable};
use publication_protocol::observation::unread::read_failure;
use std::sync::Arc;

/// Everything that is there to be read; a finding ends only what depends on it.
pub(super) async fn gather(at: &At, self_test: bool) -> Seen {
    let config = at.access.config().await;
    let own = config.as_ref().map(|config| config.default_namespace.clone()).unwrap_or_default();
    let namespace = at.home().unwrap_or(own);
    let mut seen = Seen { cluster: format!("{namespace}/{}", at.name()), ..Seen::default() };
    let client = match config.and_then(|config| Ok(Client::try_from(config)?)) {
        Ok(client) => client,
        Err(why) => {
            seen.notes.push(unreadable("the Kubernetes API", &why.to_string()));
            return seen;
        }
    };
    let api: Api<PublicationCluster> = Api::namespaced(client.clone(), &namespace);
    match api.get_opt(at.name()).await {
        Ok(Some(object)) => {
            seen.object = Some(object.clone());
            seen.notes.push(operator(&client, &namespace).await);
            seen.notes.extend(settings::internal_replication(&object));
            match connect_as_caller(&client, &object).await {
                Ok(connection) => {
                    let connection = Arc::new(connection);
                    replicas(&connection, &object, &mut seen).await;
                    let requests = requests::checks(&client, &connection, &object, &seen).await;
                    seen.notes.extend(requests);
                    seen.notes.extend(workload::checks(&client, &connection, &object).await);
                    if self_test {
                        seen.self_test = Some(tried(&connection, &object, &seen).await);
                    }
                }
                Err(finding) => seen.notes.push(named("credentials", &finding, true)),
            }
        }
        Ok(None) => seen.notes.push(named("object", &no_cluster(&namespace, at.name()), false)),
        Err(kube::Error::Api(status)) => {
            seen.notes.push(unreadable("the PublicationCluster", &status.message));
        }
        Err(error) => seen.notes.push(unreadable("the PublicationCluster", &causes(&error))),
    }
    seen
}

/// The status of a PublicationCluster stays Ready after its operator has stopped, so this asks the operator itself.
async fn operator(client: &Client, namespace: &str) -> Note {
    let (level, message, remedy) = match ping(client, namespace).await {
        Ok(()) => (Level::Ok, "the operator answers".to_owned(), None),
        Err(Unanswered::NoOperator(_)) => (
            Level::Wait,
            "the operator does not answer, so nothing is published or rebuilt".to_owned(),
            Some(
                "Check that its pods run and are ready, and that it watches this namespace. Their log says why one is not.",
            ),
        ),
        Err(Unanswered::Other(why)) => (
            Level::Warn,
            format!("cannot tell whether the operator runs: {why}"),
            Some(
                "To ask it, you need the right to create, get and delete PublicationPlans in this namespace.",
            ),
        ),
    };
    plain(level, "operator", "api", message, remedy)
}

/// Only on a cluster whose replicas are known: a statement of ours goes to all of them or to nobody.
async fn tried(connection: &Arc<Connection>, object: &PublicationCluster, seen: &Seen) -> selftest::Done {
    let servers = seen.servers();
    let agreed = seen.is_whole().then(|| inventory_of(object, &servers).ok()).flatten();
    let Some(inventory) = agreed.filter(|_| capabilities(object, &servers).is_empty()) else {
        let evidence =
            "the self-test did not run. Fix the topology, control database and version findings first"
                .to_owned();
        let check = plain(Level::Warn, "self-test", "B-4", evidence, None);
        return selftest::Done { steps: Vec::new(), checks: vec![check] };
    };
    selftest::run(connection, ddl(connection, object, seen), &inventory).await
}

fn ddl(connection: &Arc<Connection>, object: &PublicationCluster, seen: &Seen) -> DistributedDdl {
    let servers = seen.servers();
    let replicas = inventory_of(object, &servers).ok().filter(|_| control_is_replicated(&servers));
    DistributedDdl::new(Arc::clone(connection), Arc::new(now)).with_control_replicas(replicas)
}

async fn replicas(connection: &Arc<Connection>, object: &PublicationCluster, seen: &mut Seen) {
    seen.probes = probe(connection).await;
    if seen.probes.iter().all(|probe| probe.answer.is_err()) {
        return;
    }
    seen.through = Some(ReplicaCatalog::new(Arc::clone(connection)).replicas(&reach(object)).await);
    seen.binding = Some(Authority::new(Arc::clone(connection)).read_all(BINDING_KEY).await);
    seen.entries = ddl(connection, object, seen).bootstraps().await.unwrap_or_default();
    if let Ok(inventory) = inventory_of(object, &seen.servers()) {
        seen.notes.extend(
            databases::checks(&ReplicaCatalog::new(Arc::clone(connection)), object, &inventory).await,
        );
        seen.notes.extend(tables::checks(connection, object, &inventory).await);
        seen.notes.extend(super::views::checks(connection, object).await);
        seen.notes.extend(super::marks::checks(connection, object).await);
        seen.notes.extend(super::copies::check(connection, object, &inventory).await);
        seen.notes.extend(super::shards::checks(connection).await);
    }
    seen.notes.extend(settings::keeper_map(connection, seen).await);
    seen.notes.extend(settings::differences(connection, seen).await);
    seen.checkup = Some(checkup(connection).await);
    seen.notes.extend(definitions::check(connection).await);
    seen.notes.extend(super::logs::check(connection, object).await);
    seen.notes.extend(evidence::source(connection).await);
    let activity = ReplicaCatalog::new(Arc::clone(connection)).activity().await;
    seen.notes.extend(profile(seen, &activity));
}

/// B-4: what every admission would refuse of the user's session. An endpoint that does not answer has its own check.
fn profile(seen: &Seen, activity: &ActivityAnswer) -> Vec<Note> {
    let notes = seen.probes.iter().filter_map(|probe| {
        let server = probe.answer.as_ref().ok()?;
        if let Some((label, failure)) = activity.failures.iter().find(|(label, _)| *label == probe.label) {
            return Some(named("profile", &read_failure(label, *failure), true));
        }
        let its = activity.replicas.iter().find(|its| its.server_uuid == server.server_uuid)?;
        Some(named("profile", &ddl_forbidden(&replica_of(server), &its.settings)?, false))
    });
    notes.collect()
}
