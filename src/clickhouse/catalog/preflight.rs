//! B-4, B-7, B-9: what every member is asked before a slot is taken, each at its own endpoint, because rights and
//! settings are those of the user there. Rows only: the protocol judges.

use super::MemberCatalog;
use super::merged::is_worth_splitting;
use super::prefixes;
use crate::clickhouse::ddl::evidence::EvidenceReader;
use crate::clickhouse::nested::{Nested, rows};
use crate::clickhouse::rows::{
    Attributed, CatalogsRow, ColumnRow, ConfiguredRow, DefinitionRow, GrantRow, LimitRow, PathRow, PolicyRow,
    Read, ReplicaSetRow, UseRow,
};
use crate::clickhouse::sql::{self, Inner};
use crate::clickhouse::transport::Endpoint;
use crate::clickhouse::transport::ask::From;
use crate::clickhouse::transport::connection::Connection;
use clickhouse::{Row, RowOwned, RowRead};
use futures::future::join_all;
use futures::join;
use publication_protocol::facade::FACADE_TABLE;
use publication_protocol::identity::ServerUuid;
use publication_protocol::ports::ReadFailure;
use publication_protocol::preflight::rights::Right;
use publication_protocol::preflight::{
    ConfiguredDictionary, Definition, FailedRead, Grant, Limits, MemberFacts, Policy, PreflightAnswer,
    PreflightAsk, ReplicaSet, TableUse,
};
use publication_protocol::sqltext::TableName;
use serde::Deserialize;

/// What reads take: the catalogs; beside that, some have a right of their own.
pub(in crate::clickhouse) const SELECT_SYSTEM: &[Right] = &[Right::ReadSystem];
pub(in crate::clickhouse) const SHOW_GRANTS: &[Right] = &[Right::ShowUsers, Right::ShowRoles];
const SHOW_POLICIES: &[Right] = &[Right::ShowRowPolicies];
const DEFINITIONS: &[Right] = &[Right::ReadSystem, Right::ShowRowPolicies];
const SHOW_DICTIONARIES: &[Right] = &[Right::ShowDictionaries];

/// ClickHouse's own default, for a server that does not show the setting.
const DROP_BYTES_MAX_DEFAULT: u64 = 50_000_000_000;

impl MemberCatalog {
    /// [`publication_protocol::ports::Catalog::preflight`].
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
        let facade =
            TableName { database: connection.control_database().to_owned(), table: FACADE_TABLE.to_owned() };
        let mut answer =
            PreflightAnswer { members: Vec::new(), failures: Vec::new(), facade, backlog: Vec::new() };
        for look in looks {
            match look {
                Ok(facts) => answer.members.push(facts),
                Err(failures) => answer.failures.extend(failures),
            }
        }
        match backlog {
            Ok(entries) => answer.backlog = entries,
            Err((endpoint, failure)) => {
                answer.failures.push(FailedRead { endpoint, failure, needs: SELECT_SYSTEM });
            }
        }
        answer
    }
}

/// One server's reads. All are made even if one is refused: every missing right is named at once (K19).
struct Look<'a> {
    connection: &'a Connection,
    endpoint: &'a Endpoint,
    server: ServerUuid,
}

impl Look<'_> {
    async fn rows<T>(&self, needs: &'static [Right], inner: Inner) -> Result<Vec<T>, FailedRead>
    where
        T: RowOwned + RowRead + Read + Attributed,
    {
        let rows = From::Server(self.endpoint, &self.server).rows(self.connection, &inner).await;
        rows.map_err(|failure| failed(self.endpoint, failure, needs))
    }

    /// Newer servers know grants on prefixes; the column that tells is not there on older ones.
    async fn grants(&self, ask: &PreflightAsk) -> Result<Vec<GrantRow>, FailedRead> {
        let column = sql::system_column("grants", "is_wildcard");
        let wildcards = !self.rows::<ColumnRow>(SELECT_SYSTEM, column).await?.is_empty();
        let names = [ask.target.as_str(), ask.candidate.as_str()];
        self.rows(SHOW_GRANTS, sql::grants(&ask.database, &names, wildcards)).await
    }
}

pub(in crate::clickhouse) fn failed(
    endpoint: &Endpoint,
    failure: ReadFailure,
    needs: &'static [Right],
) -> FailedRead {
    FailedRead { endpoint: endpoint.label().to_owned(), failure, needs }
}

/// [`sql::whole_preflight`]
#[derive(Row, Deserialize)]
struct PreflightRow {
    server: String,
    version: String,
    definitions: Vec<Nested<DefinitionRow>>,
    configured: Vec<Nested<ConfiguredRow>>,
    policies: Vec<Nested<PolicyRow>>,
    granted: Vec<Nested<GrantRow>>,
    catalogs: Vec<Nested<CatalogsRow>>,
}

impl Read for PreflightRow {
    const OF: &'static str = "the system tables";
}

impl Attributed for PreflightRow {
    fn server(&self) -> &str {
        &self.server
    }
}

/// What one server answered.
struct Rows {
    server: ServerUuid,
    server_version: String,
    definitions: Vec<DefinitionRow>,
    configured: Vec<ConfiguredRow>,
    policies: Vec<PolicyRow>,
    grants: Vec<GrantRow>,
    catalogs: Vec<CatalogsRow>,
}

async fn at_once(
    connection: &Connection,
    endpoint: &Endpoint,
    ask: &PreflightAsk,
) -> Result<Rows, ReadFailure> {
    let (server, found) =
        connection.read::<PreflightRow>(endpoint, &sql::whole_preflight(ask).here()).await?;
    let [row] = <[_; 1]>::try_from(found).map_err(|_| ReadFailure::Malformed)?;
    Ok(Rows {
        server,
        server_version: row.version,
        definitions: rows(row.definitions),
        configured: rows(row.configured),
        policies: rows(row.policies),
        grants: rows(row.granted),
        catalogs: rows(row.catalogs),
    })
}

async fn one_by_one(
    connection: &Connection,
    endpoint: &Endpoint,
    ask: &PreflightAsk,
) -> Result<Rows, Vec<FailedRead>> {
    let (server, server_version) =
        connection.identify(endpoint).await.map_err(|f| vec![failed(endpoint, f, SELECT_SYSTEM)])?;
    let look = Look { connection, endpoint, server };
    let (database, names) = (ask.database.as_str(), [ask.target.as_str(), ask.candidate.as_str()]);
    let (definitions, configured, policies, grants, catalogs) = join!(
        look.rows::<DefinitionRow>(DEFINITIONS, sql::definitions_with_tables(ask)),
        look.rows::<ConfiguredRow>(SHOW_DICTIONARIES, sql::configured_dictionaries()),
        look.rows::<PolicyRow>(SHOW_POLICIES, sql::row_policies(database, &names)),
        look.grants(ask),
        look.rows::<CatalogsRow>(SELECT_SYSTEM, sql::catalogs(ask)),
    );
    let mut failures = Vec::new();
    let (definitions, configured, policies, grants, catalogs) = (
        kept(definitions, &mut failures),
        kept(configured, &mut failures),
        kept(policies, &mut failures),
        kept(grants, &mut failures),
        kept(catalogs, &mut failures),
    );
    if !failures.is_empty() {
        return Err(failures);
    }
    Ok(Rows { server: look.server, server_version, definitions, configured, policies, grants, catalogs })
}

async fn one(
    connection: &Connection,
    endpoint: &Endpoint,
    ask: &PreflightAsk,
) -> Result<MemberFacts, Vec<FailedRead>> {
    let Rows { server, server_version, definitions, configured, policies, grants, catalogs } =
        match at_once(connection, endpoint, ask).await {
            Ok(rows) => rows,
            Err(failure) if is_worth_splitting(failure) => one_by_one(connection, endpoint, ask).await?,
            Err(failure) => return Err(vec![failed(endpoint, failure, SELECT_SYSTEM)]),
        };
    let [catalogs] = <[_; 1]>::try_from(catalogs)
        .map_err(|_| vec![failed(endpoint, ReadFailure::Malformed, SELECT_SYSTEM)])?;
    let paths: Vec<PathRow> = catalogs.paths.into_iter().map(PathRow::from).collect();
    let limits: Vec<LimitRow> = catalogs.limits.into_iter().map(LimitRow::from).collect();
    let mut grants: Vec<Grant> = grants.into_iter().map(grant).collect();
    let matters = |grant: &Grant| prefixes::matters(grant, ask, connection.control_database());
    let marked = prefixes::mark(connection, endpoint, &mut grants, matters).await;
    marked.map_err(|failure| vec![failed(endpoint, failure, SHOW_GRANTS)])?;
    Ok(MemberFacts {
        server_uuid: server,
        server_version,
        definitions: definitions.into_iter().map(definition).collect(),
        configured: configured
            .into_iter()
            .map(|row| ConfiguredDictionary { name: row.name, source: row.source })
            .collect(),
        tables: catalogs.uses.into_iter().map(UseRow::from).map(table_use).collect(),
        policies: policies
            .into_iter()
            .map(|row| Policy { name: row.short_name, table: row.table, effect: row.effect })
            .collect(),
        grants,
        same_path: paths.iter().filter(|row| row.same == 1).map(path_owner).collect(),
        below_target: paths.iter().filter(|row| row.below == 1).map(path_owner).collect(),
        replicas: catalogs
            .replica_sets
            .into_iter()
            .map(ReplicaSetRow::from)
            .map(|row| ReplicaSet {
                table: row.table,
                own: row.replica_name,
                total: row.total_replicas,
                names: row.replicas,
            })
            .collect(),
        limits: judged_limits(&limits),
    })
}

fn kept<T>(rows: Result<Vec<T>, FailedRead>, failures: &mut Vec<FailedRead>) -> Vec<T> {
    rows.unwrap_or_else(|failure| {
        failures.push(failure);
        Vec::new()
    })
}

fn path_owner(row: &PathRow) -> TableName {
    TableName { database: row.database.clone(), table: row.table.clone() }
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
