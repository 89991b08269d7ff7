//! `doctor --print-fix`, the SQL that gives each server the user, databases, tables and views that it lacks. It runs nothing.

use super::views;
use crate::api::PublicationCluster;
use crate::cli::failure::Failure;
use crate::cli::grants;
use crate::cli::inspect::{At, Cluster};
use crate::cli::password::create_user;
use crate::clickhouse::catalog::survey::Surveyor;
use crate::clickhouse::{Connection, ReplicaCatalog, records, sql};
use crate::cluster_access::credentials::login_as_caller;
use crate::presentation::text::wrapped;
use publication_protocol::driver::ports::Catalog;
use publication_protocol::observation::failure::ReadFailure;
use publication_protocol::observation::unread::{read_failure, read_failures};
use publication_protocol::placement::CopiesAsk;
use publication_protocol::placement::new_server::lacking;
use publication_protocol::record::Record;
use publication_protocol::sql::parse::TableName;
use publication_protocol::sql::quoting::identifier;
use publication_protocol::types::finding::Finding;
use publication_protocol::types::identity::{CANDIDATE_INFIX, PARTITION_INFIX, ServerUuid};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

const WIDTH: usize = 110;

/// Statements under the name of the server that must run them.
#[derive(Default)]
struct Script {
    text: String,
    server: String,
}

impl Script {
    fn note(&mut self, words: &str) {
        self.text += &wrapped("-- ", words, WIDTH);
    }

    fn add(&mut self, server: &str, statement: &str) {
        if self.server != server {
            server.clone_into(&mut self.server);
            self.note(&format!("On {server}:"));
        }
        self.text += &format!("{statement};\n");
    }
}

/// The databases of one server with their engines, and their tables.
struct Contents<'a> {
    label: &'a str,
    databases: BTreeMap<String, String>,
    tables: BTreeSet<(String, String)>,
}

pub(super) async fn script(at: &At) -> Result<String, Failure> {
    let cluster = Cluster::open(at).await?;
    Ok(of_cluster(&cluster).await.map_err(|why| format!("{}: {}", why.code, why.message))?)
}

async fn of_cluster(Cluster { client, object: cluster, connection }: &Cluster) -> Result<String, Finding> {
    let (mut script, mut servers) = (Script::default(), Vec::new());
    for endpoint in connection.endpoints() {
        let label = endpoint.label();
        match (Surveyor { connection, endpoint }).contents().await {
            Ok((databases, tables)) => servers.push(Contents { label, databases, tables }),
            Err(ReadFailure::Credentials) => {
                let (user, password) = login_as_caller(client, cluster).await?;
                script.add(label, &create_user(&user, "", Some(&password)));
                grants_of(connection, cluster, user).await.iter().for_each(|grant| script.add(label, grant));
            }
            Err(failure) => return Err(read_failure(label, failure)),
        }
    }
    if !script.text.is_empty() {
        script.note("Then run this command again, to see which tables that server lacks.");
        return Ok(script.text);
    }
    let is_published = |database: &str| {
        cluster.spec.access.iter().flat_map(|rule| &rule.databases).any(|pattern| pattern.matches(database))
    };
    let all: BTreeMap<&String, &String> = servers.iter().flat_map(|server| &server.databases).collect();
    let wanted =
        all.iter().filter(|(name, _)| is_published(name) || ***name == cluster.spec.control_database);
    for server in &servers {
        for (name, engine) in wanted.clone().filter(|(name, _)| !server.databases.contains_key(**name)) {
            script.add(server.label, &format!("CREATE DATABASE {} ENGINE = {engine}", identifier(name)));
        }
    }
    // A Replicated database creates its own tables.
    let is_atomic = |database: &String| all.get(database).is_some_and(|engine| engine.starts_with("Atomic"));
    let tables: BTreeSet<_> = servers.iter().flat_map(|server| &server.tables).collect();
    let missing = tables.into_iter().filter(|table| {
        is_published(&table.0) && is_atomic(&table.0) && servers.iter().any(|it| !it.tables.contains(table))
    });
    let missing = missing.cloned().map(|(database, table)| TableName { database, table });
    add_tables(&mut script, connection, missing.collect()).await?;
    for (server, objects) in views::lacking(connection, cluster).await? {
        for object in objects {
            match views::objection(&object) {
                Some(why) => {
                    script.note(&format!("{} is missing on {server}: {why}.", sql::table(&object.name)));
                }
                None => script.add(server, &object.create_query),
            }
        }
    }
    if script.text.is_empty() {
        script.note(
            "Every server has the operator's user, and the same databases, tables, views and dictionaries.",
        );
    }
    Ok(script.text)
}

/// The user's grants on another server, which include those of optional features. A role may be missing on the new one.
async fn grants_of(connection: &Connection, cluster: &PublicationCluster, user: String) -> Vec<String> {
    for endpoint in connection.endpoints() {
        let shown = (Surveyor { connection, endpoint }).grants(&user).await.unwrap_or_default();
        if !shown.is_empty() && shown.iter().all(|grant| grant.contains(" ON ")) {
            return shown;
        }
    }
    let following = grants::for_following(&user);
    let usual = grants::report(String::new(), cluster, user).statements;
    usual.into_iter().chain(following).map(|grant| grant.sql).collect()
}

/// Whether this is the target of one of these records, or a table beside it.
pub(super) fn is_placed(placed: &[Record], name: &TableName) -> bool {
    placed.iter().map(|record| &record.payload.names).any(|placed| {
        let rest = name.table.strip_prefix(&placed.target).filter(|_| name.database == placed.database);
        rest.is_some_and(|rest| rest.is_empty() || rest.starts_with("__"))
    })
}

async fn add_tables(
    script: &mut Script,
    connection: &Arc<Connection>,
    missing: Vec<TableName>,
) -> Result<(), Finding> {
    let placed = if missing.is_empty() { Vec::new() } else { records::placed(connection).await? };
    for name in missing.iter().filter(|name| !is_placed(&placed, name)) {
        // The target's other tables too: a server that missed a swap has this one under another name.
        let target = name.table.split("__").next().unwrap_or_default().to_owned();
        let ask =
            CopiesAsk::beginning_with(connection.cluster(), &TableName { table: target, ..name.clone() });
        let found = ReplicaCatalog::new(Arc::clone(connection)).copies(&ask).await;
        read_failures(&found.failures).map_or(Ok(()), Err)?;
        let labels: BTreeMap<ServerUuid, String> =
            connection.servers().into_iter().map(|(label, server)| (server, label)).collect();
        let label = |server: &ServerUuid| labels.get(server).map_or("", String::as_str);
        let copies = found.replicas.iter().filter_map(|its| its.tables.get(&name.table)?.fact.identity());
        let copies = Vec::from_iter(copies);
        let holders =
            |table: &str| Vec::from_iter(found.replicas.iter().filter(|its| its.tables.contains_key(table)));
        let mut targets =
            [CANDIDATE_INFIX, PARTITION_INFIX].into_iter().filter_map(|infix| name.table.split_once(infix));
        let is_candidate = targets.any(|(target, _)| !holders(target).is_empty());
        for (to, remedy) in lacking(name, &found) {
            // Replication fills a candidate within its shard. On a new shard it would look like a finished load.
            if is_candidate && holders(&name.table).iter().all(|its| its.shard() != to.shard()) {
                continue;
            }
            let mut own = to.tables.values().filter_map(|it| it.fact.identity());
            let remedy = match remedy {
                _ if own.any(|own| copies.iter().any(|it| it.uuid == own.uuid)) => {
                    Err("it has another name there")
                }
                Err(_) if !copies.iter().any(|it| it.is_replicated()) => {
                    Err("it is not replicated; publish a replicated candidate in its place")
                }
                other => other,
            };
            match remedy {
                Ok(all) => all.iter().for_each(|(at, statement)| {
                    script.add(label(at), sql::local::statement(statement).text());
                }),
                Err(why) => {
                    script.note(&format!(
                        "{} cannot be added on {}: {why}.",
                        sql::table(name),
                        label(&to.server_uuid)
                    ));
                }
            }
        }
    }
    Ok(())
}
