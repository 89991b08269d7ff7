//! A cluster that the operator discovers and follows, and an installer that sets up its new servers.

use serde_json::{Value, json};
use tokio::process::Command;

use crate::error::{Context, Result};
use crate::manifests::{CLUSTER_OBJECT, PLATFORM};
use crate::poll::{Seen, eventually};
use crate::relay::Relay;
use crate::{Environment, paths, ports};

const WITHIN: std::time::Duration = std::time::Duration::from_secs(90);

/// Test servers share a host, so each gets a loopback address for its shard and replica number.
#[derive(Debug)]
pub struct Discovered {
    /// The spec fields that make the operator use these addresses.
    pub spec: Value,
    /// By member.
    addresses: Vec<(String, Relay)>,
}

impl Discovered {
    pub async fn start(env: &Environment) -> Result<Self> {
        let (port, mut addresses) = (ports::free()?, Vec::new());
        for (shard, members) in (1..).zip(env.cluster.shards()) {
            for (replica, member) in (1..).zip(members) {
                let address: std::net::SocketAddr = ([127, 1, shard, replica], port).into();
                let relay = Relay::start_at(address, env.proxy(member)?.address().to_string()).await?;
                addresses.push((address.to_string(), relay));
            }
        }
        let member_url = format!("http://127.1.{{shard}}.{{replica}}:{port}");
        let discovery = json!({"endpoint": env.proxy(0)?.url(), "memberUrl": member_url});
        let spec =
            json!({"members": null, "discovery": discovery, "membership": "Follow", "recovery": "Automatic"});
        Ok(Self { spec, addresses })
    }

    /// How the operator names a member's endpoint.
    pub fn address(&self, member: usize) -> &str {
        &self.addresses[member].0
    }

    /// Runs what `doctor --print-fix` prints until that is nothing, except statements about the tables in `but`.
    pub async fn install(&self, env: &Environment, but: &[&str]) -> Result<()> {
        eventually(WITHIN, "doctor has nothing to fix", || async {
            let mut doctor = Command::new(paths::operator()?);
            doctor.args(["doctor", "--print-fix", "--cluster", CLUSTER_OBJECT, "-n", PLATFORM]);
            let printed =
                paths::output(doctor.env("KUBECONFIG", env.control_plane.kubeconfig()), None).await?;
            let (mut member, mut is_done) = (0, !printed.contains("cannot be added"));
            for line in printed.lines().filter(|line| !but.iter().any(|name| line.contains(name))) {
                if let Some(address) = line.strip_prefix("-- On ").and_then(|rest| rest.strip_suffix(':')) {
                    member = self.addresses.iter().position(|(it, _)| it == address).context(address)?;
                } else if !line.starts_with("--") {
                    env.cluster.sql(member, line).await?;
                    is_done = false;
                }
            }
            Ok(Seen::when(is_done, printed))
        })
        .await
    }
}
