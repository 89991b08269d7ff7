//! Servers configured as the common installers configure them. The installers do not run here: their clusters, macros, users
//! and ports are written out again, and a user's snippet is put where each of them would put it.

use std::path::Path;

use serde_json::Value;

use super::config::put;
use super::{ClickHouseCluster, ClusterSpec, Lane, MemberSpec};
use crate::error::{Context, Error, Result};
use crate::ports;

/// The user `default` and its password.
pub const ADMIN: (&str, &str) = ("default", "admin's password");

/// Each server has its own address and all have one HTTP port, like pods. ClickHouse takes these four for local addresses.
const HOSTS: [&str; 4] = ["127.0.1.1", "127.1.0.1", "127.1.1.1", "127.1.1.0"];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Installer {
    /// Operator 0.25 with a password for `default`: no cluster secret, and generated clusters beside the user's.
    Altinity,
    /// A cluster secret, users in Keeper, composable protocols, and a Replicated database with the cluster's name.
    Official,
    /// No `internal_replication`, and the administrator's login at each replica.
    Bitnami,
}

/// A running cluster without `keeper_map_path_prefix`, the operator's user or a control database.
#[derive(Debug)]
pub struct Installation {
    pub installer: Installer,
    pub cluster: ClickHouseCluster,
    http_port: u16,
}

impl Installation {
    /// `shards` has the number of replicas of each shard, four in all at most.
    pub async fn start(
        installer: Installer,
        shards: &[usize],
        keeper: String,
        dir: &Path,
        lane: Lane,
    ) -> Result<Self> {
        let mut spec = ClusterSpec::sharded(shards, keeper, dir)?;
        spec.keeper_map_prefix.clear();
        spec.publisher = false;
        spec.cluster = if installer == Installer::Altinity { "main" } else { "default" }.to_owned();
        let places = shards
            .iter()
            .enumerate()
            .flat_map(|(shard, size)| (0..*size).map(move |replica| (shard, replica)));
        for (at, (member, (shard, replica))) in spec.members.iter_mut().zip(places).enumerate() {
            member.host = (*HOSTS.get(at).context("an address for each server")?).to_owned();
            (member.shard, member.replica) = match installer {
                Installer::Altinity => (shard.to_string(), format!("chi-db-main-{shard}-{replica}")),
                Installer::Official => (shard.to_string(), replica.to_string()),
                Installer::Bitnami => {
                    (format!("shard{shard}"), format!("db-clickhouse-shard{shard}-{replica}"))
                }
            };
        }
        let http_port = ports::free()?;
        for (at, member) in spec.members.iter().enumerate() {
            put(
                &member.dir.join("config.d/installer.xml"),
                &document(&installer.server(&spec, at, http_port)),
            )?;
            put(&member.dir.join("users.d/00-installer.xml"), &document(&installer.users()))?;
        }
        let cluster = ClickHouseCluster::start_spec(spec, lane).await?;
        if installer == Installer::Official {
            let engine = "Replicated('/clickhouse/databases/default', '{shard}', '{replica}')";
            let create = format!("CREATE DATABASE default UUID '{}' ENGINE = {engine}", uuid::Uuid::new_v4());
            for member in &cluster.members {
                member.sql_with("DROP DATABASE default SYNC", &[("database", "system")]).await?;
                member.sql_with(&create, &[("database", "system")]).await?;
            }
        }
        Ok(Self { installer, cluster, http_port })
    }

    /// As a pod's URL.
    pub fn url(&self, member: usize) -> Result<String> {
        Ok(format!("http://{}:{}", self.cluster.member(member)?.spec.host, self.http_port))
    }

    /// Writes the files that the installer makes of this part of its manifest or values. The server is not reloaded.
    pub fn add(&self, member: usize, snippet: &str) -> Result<()> {
        let values: Value = serde_yaml::from_str(snippet).context("the snippet")?;
        let places: &[(&str, &str)] = match self.installer {
            Installer::Altinity => &[
                ("/spec/configuration/settings", "config.d/settings.xml"),
                ("/clickhouse/extraConfig", "config.d/extra.xml"),
            ],
            Installer::Official => &[
                ("/spec/settings/extraConfig", "config.d/99-extra.xml"),
                ("/spec/settings/extraUsersConfig", "users.d/99-extra.xml"),
            ],
            Installer::Bitnami => &[
                ("/configdFiles/keeper-map.xml", "config.d/keeper-map.xml"),
                ("/extraOverrides", "config.d/extra.xml"),
            ],
        };
        let found = places.iter().find_map(|(place, file)| Some((values.pointer(place)?, file)));
        let (value, file) = found.ok_or_else(|| Error::other("the installer does not read", snippet))?;
        let text = value.as_str().map_or_else(|| document(&xml(value)), str::to_owned);
        put(&self.cluster.member(member)?.spec.dir.join(file), &text)
    }
}

fn document(elements: &str) -> String {
    format!("<clickhouse>{elements}</clickhouse>")
}

/// YAML settings as XML, because the test servers are built without a YAML parser.
fn xml(value: &Value) -> String {
    match value {
        Value::Object(fields) => fields
            .iter()
            .map(|(name, value)| format!("<{name}>{}</{name}>", xml(value)))
            .collect::<Vec<_>>()
            .concat(),
        Value::Array(items) => items.iter().map(xml).collect(),
        Value::String(text) => text.clone(),
        other => other.to_string(),
    }
}

/// The shards of a cluster, with these elements in each shard and in each replica.
fn shards<'a>(shards: impl Iterator<Item = &'a [MemberSpec]>, of_shard: &str, of_replica: &str) -> String {
    let replica = |m: &MemberSpec| {
        format!("<replica><host>{}</host><port>{}</port>{of_replica}</replica>", m.host, m.tcp_port)
    };
    let shard = |members: &[MemberSpec]| {
        format!("<shard>{of_shard}{}</shard>", members.iter().map(replica).collect::<String>())
    };
    shards.map(shard).collect()
}

impl Installer {
    fn server(self, spec: &ClusterSpec, at: usize, http_port: u16) -> String {
        const ON: &str = "<internal_replication>true</internal_replication>";
        let MemberSpec { host, shard, replica, tcp_port, http_port: own_port, dir, .. } = &spec.members[at];
        let layout = || spec.members.chunk_by(|a, b| a.shard == b.shard);
        let usual_port = format!("<http_port>{http_port}</http_port>");
        let (clusters, macros, more) = match self {
            Self::Altinity => {
                let own = shards(layout(), ON, "");
                let replicated = shards(std::iter::once(spec.members.as_slice()), ON, "");
                let sharded = shards(spec.members.chunks(1), "", "");
                (
                    format!(
                        "<main>{own}</main><all-clusters>{own}</all-clusters><all-replicated>{replicated}</all-replicated>
                        <all-sharded>{sharded}</all-sharded>
                        <default><shard><replica><host>localhost</host><port>{tcp_port}</port></replica></shard></default>"
                    ),
                    format!("<installation>db</installation><cluster>main</cluster><all-sharded-shard>{at}</all-sharded-shard>"),
                    format!("{usual_port}<distributed_ddl><path>/clickhouse/db/task_queue/ddl</path></distributed_ddl>"),
                )
            }
            Self::Official => (
                format!("<default><secret>test</secret>{}</default>", shards(layout(), ON, "")),
                "<cluster>default</cluster>".to_owned(),
                format!(
                    r#"<http_port remove="1"/><distributed_ddl><profile>default</profile></distributed_ddl>
                    <user_directories replace="1">
                        <users_xml><path>{}/users.xml</path></users_xml>
                        <replicated><zookeeper_path>/clickhouse/access</zookeeper_path></replicated>
                    </user_directories>"#,
                    dir.display()
                ),
            ),
            Self::Bitnami => {
                let login = format!("<user>{}</user><password>{}</password>", ADMIN.0, ADMIN.1);
                let clusters = format!("<default>{}</default>", shards(layout(), "", &login));
                (
                    clusters,
                    "<layer>db-clickhouse</layer>".to_owned(),
                    format!(r#"{usual_port}<query_log remove="1"/>"#),
                )
            }
        };
        let protocol = match self {
            Self::Official => format!("<http><type>http</type><port>{http_port}</port></http>"),
            _ => String::new(),
        };
        format!(
            r#"<listen_host>{host}</listen_host><interserver_http_host>{host}</interserver_http_host>
            <protocols>{protocol}<harness><type>http</type><host>127.0.0.1</host><port>{own_port}</port></harness></protocols>
            <remote_servers replace="1">{clusters}</remote_servers>
            <macros replace="1">{macros}<shard>{shard}</shard><replica>{replica}</replica></macros>{more}"#
        )
    }

    fn users(self) -> String {
        let rights = match self {
            Self::Official => "<grants><query>GRANT ALL ON *.*</query></grants>",
            Self::Altinity | Self::Bitnami => "<access_management>1</access_management>",
        };
        let profile = match self {
            Self::Altinity => {
                "<prefer_localhost_replica>0</prefer_localhost_replica><load_balancing>nearest_hostname</load_balancing>"
            }
            Self::Official | Self::Bitnami => "",
        };
        format!(
            "<profiles><default>{profile}</default></profiles><users><default><password>{}</password>{rights}</default></users>",
            ADMIN.1
        )
    }
}
