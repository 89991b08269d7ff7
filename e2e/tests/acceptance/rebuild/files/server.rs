//! The ClickHouse server that all case files share, with its Keeper and the operator's control table.

use crate::stage::expect;
use publication_e2e::Result;
use publication_e2e::cluster::{CLUSTER, ClickHouseCluster, Lane, PUBLISHER};
use publication_e2e::error::Context;
use publication_e2e::keeper_server::KeeperServer;
use publication_e2e::manifests::CONTROL_DATABASE;
use publication_e2e::workdir::WorkDir;
use publication_operator::clickhouse::catalog::probe::probe;
use publication_operator::clickhouse::{
    Authority, BootstrapOutcome, Connection, ConnectionSpec, DistributedDdl, Endpoint, Timeouts, TlsMaterial,
};
use publication_protocol::authority::control_table::ControlTableBinding;
use publication_protocol::authority::{Mutation, Now};
use publication_protocol::driver::ports::ControlTable;
use publication_protocol::observation::inventory::{Inventory, ReplicaView};
use publication_protocol::types::canonical::Digest;
use publication_protocol::types::identity::{Action, CorrelationToken, Random, RootId};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

const SEND_DEADLINE: Duration = Duration::from_secs(180);

/// The fields are dropped from the top, so the directory goes last.
pub struct Server {
    pub cluster: ClickHouseCluster,
    pub zookeeper: KeeperServer,
    pub root: RootId,
    _work: WorkDir,
}

impl Server {
    pub async fn start(lane: Lane) -> Result<Self> {
        let work = WorkDir::new("rebuilds")?;
        let zookeeper = KeeperServer::start(&work.subdir("keeper")?).await?;
        let cluster = ClickHouseCluster::start(1, lane, zookeeper.address(), work.path()).await?;
        cluster.create_database(CONTROL_DATABASE).await?;
        let root = create_control_table(&cluster).await?;
        Ok(Self { cluster, zookeeper, root, _work: work })
    }
}

/// Creates the table and binds it to the server, as the controller of a PublicationCluster does.
async fn create_control_table(cluster: &ClickHouseCluster) -> Result<RootId> {
    let spec =
        login(&format!("http://{}", cluster.member(0)?.http()), PUBLISHER, cluster.publisher_password())?;
    let connection = Arc::new(Connection::new(spec).context("connect")?);
    let server = probe(&connection).await.remove(0).answer.ok().context("probe the server")?;
    let random = Random(rand::random());
    let root = RootId::draw(&random);
    let token = CorrelationToken::draw(Digest::of_bytes(b"control table"), Action::Bootstrap, 0, &random);
    // The CREATE has no permit that could expire, so it never reads this clock.
    let ddl = DistributedDdl::new(Arc::clone(&connection), Arc::new(|| Now { wall_ms: 0, boot_ms: 0 }));
    let created = ddl.bootstrap(&server.server_uuid, root, &token).await;
    expect("the CREATE of the control table", &created, &BootstrapOutcome::Answered(None))?;

    let view = ReplicaView { server_uuid: server.server_uuid.clone(), rows: server.view };
    let inventory = Inventory::agree(CLUSTER, &[view], false).ok().context("the members of the cluster")?;
    let binding = Mutation::Insert(ControlTableBinding::of(&inventory).encode());
    Authority::new(connection).mutate(&server.server_uuid, &binding).await;
    Ok(root)
}

pub fn login(url: &str, user: &str, password: &str) -> Result<ConnectionSpec> {
    Ok(ConnectionSpec {
        endpoints: vec![Endpoint::parse(url).context(url)?],
        user: user.to_owned(),
        password: password.to_owned(),
        tls: TlsMaterial::default(),
        timeouts: Timeouts::with_send_deadline(SEND_DEADLINE),
        cluster: CLUSTER.to_owned(),
        control_database: CONTROL_DATABASE.to_owned(),
        known_servers: BTreeMap::new(),
    })
}
