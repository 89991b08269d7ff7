//! `doctor --print-fix`, the SQL that gives each server the users, databases, tables, views and other objects that it lacks. It runs nothing.

use super::{globals, users, views};
use crate::cli::failure::Failure;
use crate::cli::inspect::{At, Cluster};
use crate::clickhouse::catalog::survey::Surveyor;
use crate::clickhouse::{Connection, ReplicaCatalog, records, sql};
use crate::presentation::text::wrapped;
use publication_protocol::admission::preflight::Definition;
use publication_protocol::driver::ports::Catalog;
use publication_protocol::observation::failure::ReadFailure;
use publication_protocol::observation::unread::{read_failure, read_failures};
use publication_protocol::placement::CopiesAsk;
use publication_protocol::placement::new_server::{for_new_shard, lacking};
use publication_protocol::record::Record;
use publication_protocol::sql::engine::EngineName;
use publication_protocol::sql::parse::TableName;
use publication_protocol::sql::quoting::{identifier, literal};
use publication_protocol::sql::table::class::EngineClass;
use publication_protocol::types::finding::Finding;
use publication_protocol::types::identity::{CANDIDATE_INFIX, PARTITION_INFIX, ServerUuid};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

const WIDTH: usize = 110;
const KINDS: [&str; 9] = [
    "DATABASE",
    "TABLE",
    "VIEW",
    "MATERIALIZED VIEW",
    "DICTIONARY",
    "FUNCTION",
    "RESOURCE",
    "WORKLOAD",
    "ROW POLICY",
];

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

    fn cannot_add(&mut self, table: &TableName, server: &str, why: &str) {
        self.note(&format!("{} cannot be added on {server}: {why}.", sql::table(table)));
    }

    fn add_objects(&mut self, objects: &[(&str, &Definition)]) {
        for (server, object) in objects {
            match views::objection(object) {
                Some(why) => {
                    self.note(&format!("{} is missing on {server}: {why}.", sql::table(&object.name)));
                }
                None => {
                    self.add(server, &object.create_query);
                    if keeps_rows(object) {
                        self.note("That table starts empty. If queries or views look rows up in it, load it before the server gets inserts.");
                    }
                }
            }
        }
    }

    fn add(&mut self, server: &str, statement: &str) {
        if self.server != server {
            server.clone_into(&mut self.server);
            self.note(&format!("On {server}:"));
        }
        // A server that cannot be read may have the object already.
        let repeatable = KINDS.iter().find_map(|kind| {
            Some(format!(
                "CREATE {kind} IF NOT EXISTS{}",
                statement.strip_prefix("CREATE ")?.strip_prefix(kind)?
            ))
        });
        self.text += &format!("{};\n", repeatable.as_deref().unwrap_or(statement));
    }
}

fn keeps_rows(object: &Definition) -> bool {
    EngineClass::KEEPING_ROWS.contains(&EngineClass::of(&object.engine))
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
    let (mut script, mut servers, mut unread) = (Script::default(), Vec::new(), Vec::new());
    for endpoint in connection.endpoints() {
        let label = endpoint.label();
        let (databases, tables) = match (Surveyor { connection, endpoint }).contents().await {
            Err(ReadFailure::Credentials) => {
                unread.push(label);
                Default::default()
            }
            read => read.map_err(|failure| read_failure(label, failure))?,
        };
        servers.push(Contents { label, databases, tables });
    }
    for (server, statement) in users::lacking(client, cluster, connection).await? {
        script.add(&server, &statement);
    }
    if !unread.is_empty() {
        let Some(taken) = shard_macros(connection, &unread).await? else {
            script.note("Then run this command again, to see which tables that server lacks.");
            return Ok(script.text);
        };
        // With the macro of another shard, its tables would become replicas of that shard's.
        let guard = format!(
            "SELECT throwIf(count() = 0, 'give this server a macro named shard that no other shard has') FROM system.macros \
             WHERE macro = 'shard' AND substitution NOT IN ({})",
            Vec::from_iter(taken.iter().map(|it| literal(it))).join(", ")
        );
        unread.iter().filter(|_| !taken.is_empty()).for_each(|server| script.add(server, &guard));
    }
    let (policies, globals): (Vec<_>, Vec<_>) =
        globals::lacking(connection).await?.into_iter().partition(|(_, object)| object.is_policy());
    globals.iter().for_each(|(server, object)| script.add(server, &object.create));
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
    let lacking = views::lacking(connection, cluster).await?;
    let objects = lacking.iter().flat_map(|its| its.objects.iter().map(|object| (its.server, object)));
    // A column's default needs its dictionary or its Join table, whereas a dictionary reads its source only when it is used.
    let (lookups, others): (Vec<_>, Vec<_>) =
        objects.partition(|(_, object)| object.engine.is_dictionary() || keeps_rows(object));
    script.add_objects(&lookups);
    add_tables(&mut script, connection, missing.collect(), &unread).await?;
    script.add_objects(&others);
    if !policies.is_empty() {
        script.note("If these row policies name your own users or roles, create those first.");
    }
    policies.iter().for_each(|(server, policy)| script.add(server, &policy.create));
    for its in lacking.iter().filter(|its| !its.left_out.is_empty()) {
        script.note(&format!(
            "These read a queue or use a table that only some servers have, so create them yourself if {} needs them: {}.",
            its.server,
            views::listed(&Vec::from_iter(&its.left_out))
        ));
    }
    if script.text.is_empty() {
        script.note("Every server has the operator's users, all functions, workloads and row policies, and all tables, views and dictionaries of the databases in spec.access.");
    }
    let is_lacking = |name: &&String| servers.iter().any(|it| !it.databases.contains_key(*name));
    let has_tables =
        |name: &&String| servers.iter().flat_map(|it| &it.tables).any(|(database, _)| database == *name);
    let left_out =
        all.keys().copied().filter(|name| !is_published(name) && *name != "system" && has_tables(name));
    let left_out = Vec::from_iter(left_out.filter(is_lacking).map(String::as_str));
    if !left_out.is_empty() {
        script.note(&format!(
            "These databases are not in spec.access, so create them yourself where they are missing: {}.",
            left_out.join(", ")
        ));
    }
    Ok(script.text)
}

/// Gives the values of the macro `shard` on the other servers, if the `unread` ones are all on new shards. What a new replica of
/// an old shard needs depends on its own name, and on what Keeper remembers of that.
async fn shard_macros(connection: &Connection, unread: &[&str]) -> Result<Option<BTreeSet<String>>, Finding> {
    let (mut members, mut shards, mut taken) = (Vec::new(), BTreeSet::new(), BTreeSet::new());
    for endpoint in connection.endpoints().iter().filter(|it| !unread.contains(&it.label())) {
        let (server, failed) =
            (Surveyor { connection, endpoint }, |failure| read_failure(endpoint.label(), failure));
        members = server.cluster().await.map_err(failed)?;
        shards.extend(members.iter().filter(|it| it.is_local).map(|it| it.shard));
        taken.extend(server.marks().await.map_err(failed)?.macros.remove("shard"));
    }
    Ok((members.iter().filter(|it| !shards.contains(&it.shard)).count() == unread.len()).then_some(taken))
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
    unread: &[&str],
) -> Result<(), Finding> {
    let placed = if missing.is_empty() { Vec::new() } else { records::placed(connection).await? };
    for name in missing.iter().filter(|name| !is_placed(&placed, name)) {
        // The target's other tables too: a server that missed a swap has this one under another name.
        let target = name.table.split("__").next().unwrap_or_default().to_owned();
        let ask =
            CopiesAsk::beginning_with(connection.cluster(), &TableName { table: target, ..name.clone() });
        let mut found = ReplicaCatalog::new(Arc::clone(connection)).copies(&ask).await;
        found.failures.retain(|(server, _)| !unread.contains(&server.as_str()));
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
        for server in unread.iter().filter(|_| !is_candidate) {
            match for_new_shard(name, &found) {
                Ok(create) => script.add(server, sql::local::statement(&create).text()),
                Err(why) => script.cannot_add(name, server, why),
            }
        }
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
                Err(why) => script.cannot_add(name, label(&to.server_uuid), why),
            }
        }
    }
    Ok(())
}
