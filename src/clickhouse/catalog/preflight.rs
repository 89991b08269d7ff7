//! B-4, B-7, B-9: what every replica is asked before a record is taken, each at its own endpoint, because rights and
//! settings are those of the user there. Rows only: the protocol judges.

use super::ReplicaCatalog;
use super::prefixes;
use crate::clickhouse::ddl::evidence::EvidenceReader;
use crate::clickhouse::rows::{
    ConfiguredRow, DefinitionRow, GrantRow, LimitRow, PolicyRow, ReplicaSetRow, UseRow,
};
use crate::clickhouse::sql;
use crate::clickhouse::stack::Stack;
use crate::clickhouse::transport::Endpoint;
use crate::clickhouse::transport::connection::Connection;
use futures::future::join_all;
use futures::join;
use publication_protocol::admission::preflight::hidden::FILTERED_SYSTEM_TABLE;
use publication_protocol::admission::preflight::rights::Right;
use publication_protocol::admission::preflight::server_settings::{
    SERVER_SETTING, SESSION_ZONE, TIME_ZONE, of_profiles,
};
use publication_protocol::admission::preflight::{
    ConfiguredDictionary, Definition, FailedRead, Grant, Limits, Policy, PreflightAnswer, PreflightAsk,
    ReplicaFacts, ReplicaSet, TableUse,
};
use publication_protocol::authority::control_table::CONTROL_TABLE_NAME;
use publication_protocol::observation::failure::ReadFailure;
use publication_protocol::sql::engine::EngineName;
use publication_protocol::sql::parse::TableName;
use publication_protocol::types::identity::RETIRED_INFIX;
use std::collections::BTreeSet;

/// What reads take: the catalogs; beside that, some have a right of their own.
pub(in crate::clickhouse) const SELECT_SYSTEM: &[Right] = &[Right::ReadSystem];
pub(in crate::clickhouse) const SHOW_GRANTS: &[Right] = &[Right::ShowUsers, Right::ShowRoles];
const SHOW_POLICIES: &[Right] = &[Right::ShowRowPolicies];
const SHOW_DICTIONARIES: &[Right] = &[Right::ShowDictionaries];

/// ClickHouse's own default, for a server that does not show the setting.
const DROP_BYTES_MAX_DEFAULT: u64 = 50_000_000_000;

impl ReplicaCatalog {
    /// [`publication_protocol::driver::ports::Catalog::preflight`].
    pub(in crate::clickhouse) async fn read_preflight(&self, ask: &PreflightAsk) -> PreflightAnswer {
        let connection = self.connection();
        let looks = join_all(connection.endpoints().iter().map(|endpoint| one(connection, endpoint, ask)));
        let backlog = async {
            if ask.backlog {
                EvidenceReader::new(connection).backlog(&ask.cluster).await
            } else {
                Ok(Vec::new())
            }
        };
        let (looks, backlog) = join!(looks, backlog);
        let control_table = TableName {
            database: connection.control_database().to_owned(),
            table: CONTROL_TABLE_NAME.to_owned(),
        };
        let mut answer = PreflightAnswer {
            replicas: Vec::new(),
            failures: Vec::new(),
            control_table,
            backlog: Vec::new(),
        };
        let mut seen = Vec::new();
        for look in looks {
            match look {
                Ok(look) => seen.push(look),
                Err(failures) => answer.failures.extend(failures),
            }
        }
        answer.replicas = with_shared_paths(seen, ask);
        match backlog {
            Ok(entries) => answer.backlog = entries,
            Err((endpoint, failure)) => {
                answer.failures.push(FailedRead { endpoint, failure, needs: SELECT_SYSTEM });
            }
        }
        answer
    }
}

pub(in crate::clickhouse) fn failed(
    endpoint: &Endpoint,
    failure: ReadFailure,
    needs: &'static [Right],
) -> FailedRead {
    FailedRead { endpoint: endpoint.label().to_owned(), failure, needs }
}

/// What one server has answered.
struct Look {
    facts: ReplicaFacts,
    /// Each replicated table, with its Keeper path.
    paths: Vec<(TableName, String)>,
}

async fn one(
    connection: &Connection,
    endpoint: &Endpoint,
    ask: &PreflightAsk,
) -> Result<Look, Vec<FailedRead>> {
    let look = || async {
        let stack = read(connection, endpoint, ask).await?;
        facts(stack, ask).map_err(|failure| vec![failed(endpoint, failure, SELECT_SYSTEM)])
    };
    let mut found = look().await?;
    // A table that is dropped during the read has an empty definition too, and is gone from the next one.
    if found.facts.definitions.iter().any(|it| it.create_query.is_empty()) {
        found = look().await?;
    }
    let matters = |grant: &Grant| prefixes::matters(grant, ask, connection.control_database());
    let marked = prefixes::mark(connection, endpoint, &mut found.facts.grants, matters).await;
    marked.map_err(|failure| vec![failed(endpoint, failure, SHOW_GRANTS)])?;
    Ok(found)
}

/// Finds the tables under a Keeper path of the candidate, and below one of the target. Each shard has its own paths (P-1).
fn with_shared_paths(looks: Vec<Look>, ask: &PreflightAsk) -> Vec<ReplicaFacts> {
    let paths_of = |name: &str| {
        let all = looks.iter().flat_map(|it| &it.paths);
        let own = all.filter(|(it, _)| it.database == ask.database && it.table == name);
        BTreeSet::from_iter(own.map(|(_, path)| path.clone()))
    };
    let (mut new, mut old) = (paths_of(&ask.candidate), paths_of(&ask.target));
    new.insert(ask.zookeeper_path.clone());
    old.extend(ask.replaced_path.clone());
    let old = Vec::from_iter(old.iter().map(|path| format!("{}/", path.trim_end_matches('/'))));
    let each = looks.into_iter().map(|Look { facts, paths }| {
        let at = |wanted: &dyn Fn(&String) -> bool| {
            paths.iter().filter(|(_, path)| wanted(path)).map(|(table, _)| table.clone()).collect()
        };
        let below_target = at(&|path| old.iter().any(|old| path.starts_with(old)));
        ReplicaFacts { same_path: at(&|path| new.contains(path)), below_target, ..facts }
    });
    each.collect()
}

/// The reads share one request. If the server refuses that, each is made alone, so every missing right is named at once.
async fn read(
    connection: &Connection,
    endpoint: &Endpoint,
    ask: &PreflightAsk,
) -> Result<Stack, Vec<FailedRead>> {
    let (database, names) = (ask.database.as_str(), [ask.target.as_str(), ask.candidate.as_str()]);
    let (needs, reads): (Vec<_>, Vec<_>) = [
        ((SELECT_SYSTEM, "system.tables"), sql::definitions(&ask.target, &ask.rollups)),
        ((SELECT_SYSTEM, "system.tables"), sql::uses_and_definitions(database, &names)),
        ((SELECT_SYSTEM, "system.replicas"), sql::all_paths()),
        ((SELECT_SYSTEM, "system.replicas"), sql::replica_sets(database, &names)),
        ((SELECT_SYSTEM, "system.settings"), sql::session_limits()),
        ((SELECT_SYSTEM, "system.server_settings"), sql::server_limits()),
        ((SHOW_DICTIONARIES, "system.dictionaries"), sql::configured_dictionaries()),
        ((SHOW_POLICIES, "system.row_policies"), sql::policies_and_filters(database, &names)),
        ((SHOW_GRANTS, "system.grants"), sql::grants_in(database)),
        ((SHOW_POLICIES, "system.row_policies"), sql::filtered_system_tables()),
    ]
    .into_iter()
    .unzip();
    let each = join_all(reads.chunks(1).map(|read| Stack::read(connection, endpoint, read))).await;
    let (mut stacks, mut failures) = (Vec::new(), Vec::new());
    for (found, (needs, of)) in each.into_iter().zip(needs) {
        match found {
            Ok(stack) => stacks.push(stack),
            Err(ReadFailure::NotText(_)) => failures.push(failed(endpoint, ReadFailure::NotText(of), needs)),
            Err(failure) => failures.push(failed(endpoint, failure, needs)),
        }
    }
    failures.dedup();
    stacks.into_iter().reduce(Stack::then).filter(|_| failures.is_empty()).ok_or(failures)
}

/// Takes the rows in the order of [`read`].
fn facts(mut stack: Stack, ask: &PreflightAsk) -> Result<Look, ReadFailure> {
    let mut definitions: Vec<DefinitionRow> = stack.rows()?;
    let (uses, own): (Vec<UseRow>, Vec<DefinitionRow>) = stack.rows()?.into_iter().unzip();
    let paths: Vec<(String, String, String)> = stack.rows()?;
    let replica_sets: Vec<ReplicaSetRow> = stack.rows()?;
    let limits: Vec<LimitRow> = [stack.rows()?, stack.rows()?].concat();
    let configured: Vec<ConfiguredRow> = stack.rows()?;
    let policies: Vec<(PolicyRow, DefinitionRow)> = stack.rows()?;
    let grants: Vec<GrantRow> = stack.rows()?;
    let filtered = stack.rows()?.into_iter().map(|(table,)| Definition {
        name: TableName { database: "system".to_owned(), table },
        engine: FILTERED_SYSTEM_TABLE.to_owned(),
        create_query: String::new(),
    });
    let is_compared = |row: &&LimitRow| of_profiles().chain([SESSION_ZONE]).any(|name| name == row.name);
    let settings = limits.iter().filter(is_compared).map(|row| {
        // This read has only the zone in effect, which is the server's unless a profile sets another.
        let table = if row.name == SESSION_ZONE { TIME_ZONE.to_owned() } else { row.name.clone() };
        Definition {
            name: TableName { database: String::new(), table },
            engine: SERVER_SETTING.to_owned(),
            create_query: row.value.clone(),
        }
    });

    definitions.extend(own.into_iter().filter(|row| row.engine.is_merge_tree()));
    definitions.extend(
        policies.iter().filter(|(row, _)| row.table != ask.candidate).map(|(_, filter)| filter.clone()),
    );
    let facts = ReplicaFacts {
        server_uuid: stack.server,
        server_version: stack.version,
        definitions: definitions.into_iter().map(definition).chain(filtered).chain(settings).collect(),
        configured: configured
            .into_iter()
            .map(|row| ConfiguredDictionary { name: row.name, source: row.source })
            .collect(),
        tables: uses.into_iter().map(table_use).collect(),
        policies: policies
            .into_iter()
            .map(|(row, _)| Policy { name: row.short_name, table: row.table, effect: row.effect })
            .collect(),
        grants: grants.into_iter().map(grant).filter(|grant| concerns(grant, ask)).collect(),
        same_path: Vec::new(),
        below_target: Vec::new(),
        replicas: replica_sets
            .into_iter()
            .map(|row| ReplicaSet {
                table: row.table,
                own: row.replica_name,
                total: row.total_replicas,
                names: row.replicas,
            })
            .collect(),
        limits: judged_limits(&limits),
    };
    let paths = paths.into_iter().map(|(database, table, path)| (TableName { database, table }, path));
    Ok(Look { facts, paths: paths.collect() })
}

/// Of other people's grants, only those on columns of the two tables count, and the revokes that can reach a retired table.
fn concerns(grant: &Grant, ask: &PreflightAsk) -> bool {
    let is_on_a_column =
        |table: &String| grant.column.is_some() && [&ask.target, &ask.candidate].contains(&table);
    let may_hide_retired =
        |table: &String| grant.revoked && format!("{}{RETIRED_INFIX}", ask.target).starts_with(table);
    grant.own || grant.table.as_ref().is_some_and(|table| is_on_a_column(table) || may_hide_retired(table))
}

pub(super) fn definition(row: DefinitionRow) -> Definition {
    let name = TableName { database: row.database, table: row.name };
    Definition { name, engine: row.engine, create_query: row.create_table_query }
}

fn table_use(row: UseRow) -> TableUse {
    let dependents = row.dependent_databases.into_iter().zip(row.dependent_tables);
    TableUse {
        name: row.name,
        bytes: row.bytes,
        has_detached_parts: row.detached != 0,
        loading_dependents: dependents.map(|(database, table)| TableName { database, table }).collect(),
    }
}

pub(in crate::clickhouse) fn grant(row: GrantRow) -> Grant {
    Grant {
        grantee: row.grantee,
        own: row.own != 0,
        access: row.access,
        database: row.on_database,
        table: row.on_table,
        column: row.on_column,
        revoked: row.is_partial_revoke != 0,
        wildcard: row.wildcard != 0,
    }
}

/// The user's own value of the drop limit goes with a statement to every host, and there it counts before the host's.
fn judged_limits(rows: &[LimitRow]) -> Limits {
    let of = |of_server: bool, name: &str, changed_only: bool| {
        let row = rows
            .iter()
            .find(|r| (r.of_server != 0) == of_server && r.name == name && (!changed_only || r.changed != 0));
        row.and_then(|row| row.value.parse::<u64>().ok())
    };
    let drop_limit = "max_table_size_to_drop";
    Limits {
        drop_bytes_max: of(false, drop_limit, true)
            .or_else(|| of(true, drop_limit, false))
            .unwrap_or(DROP_BYTES_MAX_DEFAULT),
        // What is not shown is taken to be on.
        checks_loading: of(false, "check_table_dependencies", false) != Some(0),
        checks_references: of(false, "check_referential_table_dependencies", false) != Some(0),
        entry_format: of(false, "distributed_ddl_entry_format_version", false),
    }
}
