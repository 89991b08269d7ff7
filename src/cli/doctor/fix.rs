//! `doctor --print-fix`, the SQL that gives each server the user, databases and tables that it lacks. It runs nothing.

use crate::cli::grants;
use crate::cli::init::create_user;
use crate::cli::inspect::{At, Cluster, Failure};
use crate::cli::output::wrapped;
use crate::clickhouse::catalog::survey::Surveyor;
use crate::clickhouse::{Connection, MemberCatalog, records, sql};
use crate::cluster_access::credentials::login_as_caller;
use publication_protocol::admission::{read_failure, read_failures};
use publication_protocol::finding::Finding;
use publication_protocol::identity::ServerUuid;
use publication_protocol::placement::CopiesAsk;
use publication_protocol::ports::{Catalog, ReadFailure};
use publication_protocol::quoting::identifier;
use publication_protocol::sqltext::TableName;
use publication_protocol::unstable::lacking;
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
                let grants = grants::report(String::new(), cluster, user).statements;
                grants.iter().for_each(|grant| script.add(label, &grant.sql));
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
    if script.text.is_empty() {
        script.note("Every server has the operator's user, and the same databases and MergeTree tables.");
    }
    Ok(script.text)
}

async fn add_tables(
    script: &mut Script,
    connection: &Arc<Connection>,
    missing: Vec<TableName>,
) -> Result<(), Finding> {
    let placed = if missing.is_empty() { Vec::new() } else { records::placed(connection).await? };
    let is_placed = |name: &TableName| {
        placed.iter().map(|(record, _)| &record.payload.names).any(|placed| {
            let rest = name.table.strip_prefix(&placed.target).filter(|_| name.database == placed.database);
            rest.is_some_and(|rest| rest.is_empty() || rest.starts_with("__"))
        })
    };
    for name in missing.iter().filter(|name| !is_placed(name)) {
        let ask = CopiesAsk::beginning_with(connection.cluster(), name);
        let found = MemberCatalog::new(Arc::clone(connection)).copies(&ask).await;
        read_failures(&found.failures).map_or(Ok(()), Err)?;
        let labels: BTreeMap<ServerUuid, String> =
            connection.servers().into_iter().map(|(label, server)| (server, label)).collect();
        let label = |server: &ServerUuid| labels.get(server).map_or("", String::as_str);
        for (to, remedy) in lacking(name, &found) {
            match remedy {
                Ok(all) => (all.iter().filter_map(|(at, it)| Some((at, sql::local::statement(it)?))))
                    .for_each(|(at, statement)| script.add(label(at), statement.text())),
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
