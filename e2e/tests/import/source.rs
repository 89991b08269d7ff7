//! The clusters that a database comes from.

use crate::bed::SOON;
use publication_e2e::cluster::{ClickHouseCluster, ClusterSpec, Lane, OTHER_CLUSTER};
use publication_e2e::error::Context;
use publication_e2e::keeper_server::KeeperServer;
use publication_e2e::leash::{Launch, Leashed};
use publication_e2e::poll::{Seen, eventually};
use publication_e2e::proxy::FaultProxy;
use publication_e2e::workdir::WorkDir;
use publication_e2e::{Result, paths, ports};
use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair};
use serde::Deserialize;

/// Every server has this for `GraphiteMergeTree('rollup')`. It keeps the last version of each minute.
pub const GRAPHITE: &str = "<rollup><version_column_name>Version</version_column_name><default><function>max</function>\
                            <retention><age>0</age><precision>60</precision></retention></default></rollup>";

#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
pub enum Origin {
    /// A 24.8 server without Keeper.
    #[default]
    Server,
    /// Two replicas of 25.8.
    Replicas,
    /// Two shards of two replicas of 25.8.
    Shards,
    /// The in-process engine 26.12, without Keeper.
    Engine,
}

impl Origin {
    pub fn lane(self) -> Lane {
        match self {
            Self::Server => Lane::V24_8,
            Self::Replicas | Self::Shards => Lane::V25_8,
            Self::Engine => Lane::Engine26_12,
        }
    }
}

/// The fields are dropped from the top, so the directory goes last.
pub struct Source {
    /// It is in front of the first server's HTTP port.
    pub proxy: FaultProxy,
    pub cluster: ClickHouseCluster,
    /// The first server also has this port, and a native one with TLS.
    pub https_port: u16,
    _zookeeper: Option<KeeperServer>,
    work: WorkDir,
}

impl Source {
    pub async fn start(origin: Origin, certificates: &Certificates) -> Result<Self> {
        let work = WorkDir::new("import-source")?;
        let (mut spec, zookeeper) = match origin {
            Origin::Server | Origin::Engine => (ClusterSpec::alone(work.path())?, None),
            Origin::Replicas | Origin::Shards => {
                let shards: &[usize] = if origin == Origin::Shards { &[2, 2] } else { &[2] };
                let zookeeper = KeeperServer::start(&work.subdir("keeper")?).await?;
                (ClusterSpec::sharded(shards, zookeeper.address(), work.path())?, Some(zookeeper))
            }
        };
        spec.publisher = false;
        if origin == Origin::Engine {
            // Its native port tells its true UUID, and its HTTP port must agree.
            spec.members[0].server_uuid = uuid::Uuid::nil();
        }
        let one_cluster = format!(r#"<remote_servers><{OTHER_CLUSTER} remove="1"/></remote_servers>"#);
        for member in &spec.members {
            member.add_file(
                "config.d/source.xml",
                &format!("<clickhouse>{one_cluster}{GRAPHITE}</clickhouse>"),
            )?;
        }
        let https_port = ports::free()?;
        let tls = format!(
            "<clickhouse><https_port>{https_port}</https_port><tcp_port_secure>{}</tcp_port_secure><openSSL><server>
                <certificateFile>{}</certificateFile><privateKeyFile>{}</privateKeyFile><verificationMode>none</verificationMode>
            </server></openSSL></clickhouse>",
            ports::free()?,
            work.write("server.pem", &certificates.server)?.display(),
            work.write("server.key", &certificates.server_key)?.display(),
        );
        spec.members[0].add_file("config.d/tls.xml", &tls)?;
        let cluster = ClickHouseCluster::start_spec(spec, origin.lane()).await?;
        let proxy = FaultProxy::start(0, cluster.member(0)?.http()).await?;
        Ok(Self { proxy, cluster, https_port, _zookeeper: zookeeper, work })
    }

    /// Starts `tools/older_source.py` before the first server, and gives its URL.
    pub async fn as_older(&self) -> Result<(Leashed, String)> {
        let python = paths::existing(paths::root().join(".tools/venv-23.6/bin/python"), "tools/setup older")?;
        let address = ports::loopback(ports::free()?);
        let process = Launch::new("older source", python, self.work.join("older.log"))
            .arg(paths::root().join("tools/older_source.py"))
            .args([address.port(), self.cluster.member(0)?.http().port()].map(|port| port.to_string()))
            .start()
            .await?;
        let listens =
            || async { Ok(Seen::when(tokio::net::TcpStream::connect(address).await.is_ok(), "no")) };
        eventually(SOON, "the older source listens", listens).await?;
        Ok((process, format!("http://{address}")))
    }
}

/// A private CA and the certificate of a source, as PEM.
pub struct Certificates {
    pub ca: String,
    server: String,
    server_key: String,
}

impl Certificates {
    pub fn new() -> Result<Self> {
        let ca_key = KeyPair::generate().context("the CA's key")?;
        let mut ca = CertificateParams::default();
        ca.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        ca.distinguished_name.push(DnType::CommonName, "the sources' CA");
        let ca_pem = ca.self_signed(&ca_key).context("the CA's certificate")?.pem();
        let key = KeyPair::generate().context("the server's key")?;
        let mut server = CertificateParams::new(["127.0.0.1".to_owned()]).context("the server's names")?;
        server.distinguished_name.push(DnType::CommonName, "127.0.0.1");
        let signed = server.signed_by(&key, &Issuer::new(ca, ca_key)).context("the server's certificate")?;
        Ok(Self { ca: ca_pem, server: signed.pem(), server_key: key.serialize_pem() })
    }
}
