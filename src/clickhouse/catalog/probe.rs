//! B-4, B-5, B-6: what the probe of a PublicationCluster looks at. Facts only; what they mean is decided elsewhere.

use crate::clickhouse::rows::{
    ClusterViewRow, ColumnTypeRow, DatabaseRow, DefinitionRow, ServerRow, SettingRow,
};
use crate::clickhouse::sql;
use crate::clickhouse::transport::Endpoint;
use crate::clickhouse::transport::ask::From;
use crate::clickhouse::transport::connection::Connection;
use futures::future::join_all;
use futures::try_join;
use publication_protocol::observation::failure::ReadFailure;
use publication_protocol::observation::inventory::ClusterRow;
use publication_protocol::types::identity::ServerUuid;

pub use crate::clickhouse::control_table::ControlTableDefinition;

/// What one endpoint gave.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EndpointProbe {
    /// Host and port.
    pub label: String,
    /// Its server, or why there is no answer.
    pub answer: Result<ServerProbe, ReadFailure>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ServerProbe {
    /// `serverUUID()`.
    pub server_uuid: ServerUuid,
    /// `hostName()`.
    pub host_name: String,
    /// `tcpPort()`.
    pub tcp_port: u16,
    pub version: String,
    pub uptime_s: u64,
    /// Its own `system.clusters`.
    pub view: Vec<ClusterRow>,
    /// Engine of the control database; none = no such database, or no right to see it.
    pub control_database_engine: Option<String>,
    /// Every control table, over all databases.
    pub control_tables: Vec<ControlTableDefinition>,
    /// `distributed_ddl_entry_format_version` of this user's sessions; none = no such setting.
    pub ddl_entry_format_version: Option<u64>,
    /// Type of the column `settings` of `system.distributed_ddl_queue`; none = no such column, or no right to see it.
    pub ddl_queue_settings: Option<String>,
}

const ENTRY_FORMAT: &str = "distributed_ddl_entry_format_version";

/// Looks at every endpoint's server.
pub async fn probe(connection: &Connection) -> Vec<EndpointProbe> {
    let endpoints = connection.endpoints();
    let answers = join_all(endpoints.iter().map(|endpoint| probe_one(connection, endpoint))).await;
    let labels = endpoints.iter().map(|endpoint| endpoint.label().to_owned());
    labels.zip(answers).map(|(label, answer)| EndpointProbe { label, answer }).collect()
}

async fn probe_one(connection: &Connection, endpoint: &Endpoint) -> Result<ServerProbe, ReadFailure> {
    let (server_uuid, servers) = connection.read::<ServerRow>(endpoint, &sql::server().here()).await?;
    let server = servers.into_iter().next().ok_or(ReadFailure::Malformed)?;
    let from = From::Server(endpoint, &server_uuid);
    let (view, database) =
        (sql::cluster_rows(connection.cluster()), sql::database_engine(connection.control_database()));
    let (control_tables, settings) = (sql::control_tables(), sql::settings(&[ENTRY_FORMAT]));
    let queue = sql::system_column_type("distributed_ddl_queue", "settings");
    let (view, databases, control_tables, settings, queue) = try_join!(
        from.rows::<ClusterViewRow>(connection, &view),
        from.rows::<DatabaseRow>(connection, &database),
        from.rows::<DefinitionRow>(connection, &control_tables),
        from.rows::<SettingRow>(connection, &settings),
        from.rows::<ColumnTypeRow>(connection, &queue),
    )?;
    let mut view: Vec<ClusterRow> = view.iter().map(super::replicas::cluster_row).collect();
    connection.accept(&mut view);
    Ok(ServerProbe {
        server_uuid,
        host_name: server.host_name,
        tcp_port: server.tcp_port,
        version: server.version,
        uptime_s: server.uptime_s,
        view,
        control_database_engine: databases.into_iter().next().map(|row| row.engine),
        control_tables: control_tables
            .iter()
            .map(|row| ControlTableDefinition::read(&row.database, &row.create_table_query))
            .collect(),
        ddl_entry_format_version: settings.iter().find_map(|row| row.value.parse().ok()),
        ddl_queue_settings: queue.into_iter().next().map(|row| row.kind),
    })
}
