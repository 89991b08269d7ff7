//! A real control plane: etcd, kube-apiserver and of the controller-manager what namespaces, garbage, CronJobs and aggregated
//! roles need.

mod access;
mod audit;
mod chart;
mod objects;
mod pki;
mod rights;

use std::path::{Path, PathBuf};
use std::time::Duration;

use kube::Client;
use kube::config::{KubeConfigOptions, Kubeconfig};
use tokio::process::Command;

pub use audit::ApiCall;
pub use chart::{ChartInstall, Installed, chart, chart_as};
pub use objects::{GROUP, Kind};
use pki::Pki;
use rights::Rights;
pub use rights::{begin_run, end_whole_run};

use crate::error::{Context, Error, Result};
use crate::leash::{Launch, Leashed};
use crate::paths;
use crate::poll::{Seen, eventually};
use crate::ports;

const READY_WITHIN: Duration = Duration::from_secs(60);
/// Go programs collect their garbage a third as often: the tests are short of cores, not of memory.
const GOGC: &str = "300";
const ETCD_DATA: &str = "etcd";
const ETCD_SNAPSHOT: &str = "etcd-snapshot";
const ADMIN: &str = "e2e-admin";
const CONTROLLERS: &str =
    "namespace-controller,garbage-collector-controller,clusterrole-aggregation-controller,cronjob-controller";

#[derive(Debug)]
pub struct ControlPlane {
    /// None when it is somebody else's.
    own: Option<Own>,
    dir: PathBuf,
    server: String,
    kubeconfig: PathBuf,
    client: KubeClient,
    /// The program in `.tools/bin` that installs charts: `helm`, which is Helm 4, or `helm3`.
    pub helm: &'static str,
}

#[derive(Debug)]
struct Own {
    rights: Rights,
    // Ended in this order: clients of a server end before it.
    _manager: Leashed,
    apiserver: Leashed,
    etcd: Leashed,
    port: u16,
    token: String,
    etcd_url: String,
    pki: Pki,
    audit_log: PathBuf,
}

/// `kube::Client` without its missing Debug.
#[derive(Clone)]
struct KubeClient(Client);

impl std::fmt::Debug for KubeClient {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("KubeClient")
    }
}

impl ControlPlane {
    /// `dir` holds certificates, data, logs and kubeconfigs.
    pub async fn start(dir: &Path) -> Result<Self> {
        // All programs first: what is missing is said before anything is started.
        let etcd = paths::tool("etcd")?;
        let apiserver = paths::tool("kube-apiserver")?;
        let manager = paths::tool("kube-controller-manager")?;
        std::fs::create_dir_all(dir).context(format!("create {}", dir.display()))?;
        let pki = Pki::create(&dir.join("pki"))?;

        let etcd_url = format!("http://127.0.0.1:{}", ports::free()?);
        let mut etcd = start_etcd(etcd, dir, &etcd_url).await?;

        let port = ports::free()?;
        let server = format!("https://127.0.0.1:{port}");
        let token = uuid::Uuid::new_v4().to_string();
        let audit_log = dir.join("audit.log");
        let mut apiserver = start_apiserver(apiserver, dir, &pki, port, &token, &etcd_url).await?;

        let text = access::kubeconfig_text(&server, &pki.ca_pem, ADMIN, &token);
        let kubeconfig = access::write_private(&dir.join("admin.kubeconfig"), &text)?;
        let client = Client::try_from(config_of(&text).await?).context("Kubernetes client")?;
        ready(&client, &mut etcd, &mut apiserver).await?;

        let manager = Launch::new("kube-controller-manager", manager, dir.join("controller-manager.log"))
            .arg(format!("--kubeconfig={}", kubeconfig.display()))
            .arg(format!("--controllers={CONTROLLERS}"))
            .args(["--leader-elect=false", "--secure-port=0"])
            .grace(Duration::from_secs(1))
            .start()
            .await?;
        let own = Some(Own {
            rights: Rights::new(audit_log.clone()),
            _manager: manager,
            apiserver,
            etcd,
            port,
            token,
            etcd_url,
            pki,
            audit_log,
        });
        Ok(Self { own, dir: dir.to_owned(), server, kubeconfig, client: KubeClient(client), helm: "helm" })
    }

    /// One that runs already; `dir` is for what kubectl and helm keep.
    pub async fn elsewhere(kubeconfig: &Path, dir: &Path) -> Result<Self> {
        let text = std::fs::read_to_string(kubeconfig).context(kubeconfig.display().to_string())?;
        let config = config_of(&text).await?;
        let server = config.cluster_url.to_string();
        let client = KubeClient(Client::try_from(config).context("Kubernetes client")?);
        Ok(Self {
            own: None,
            dir: dir.to_owned(),
            server,
            kubeconfig: kubeconfig.to_owned(),
            client,
            helm: "helm",
        })
    }

    fn own(&self) -> Result<&Own> {
        self.own.as_ref().ok_or_else(|| Error::other("the API server", "it is not ours"))
    }

    pub async fn kill_api_server(&mut self) -> Result<()> {
        self.own.as_mut().context("an API server of our own")?.apiserver.kill9().await
    }

    /// Starts a killed API server again, on the same port and with the same data.
    pub async fn restart_api_server(&mut self) -> Result<()> {
        self.note_restart()?;
        let own = self.own.as_mut().context("an API server of our own")?;
        let program = paths::tool("kube-apiserver")?;
        own.apiserver =
            start_apiserver(program, &self.dir, &own.pki, own.port, &own.token, &own.etcd_url).await?;
        ready(&self.client.0, &mut own.etcd, &mut own.apiserver).await
    }

    /// Copies the data of etcd, which stands still meanwhile.
    pub async fn snapshot_etcd(&mut self) -> Result<()> {
        let own = self.own.as_mut().context("an etcd of our own")?;
        own.etcd.stop().await?;
        let mut copy = Command::new("cp");
        paths::output(copy.arg("-a").arg(self.dir.join(ETCD_DATA)).arg(self.dir.join(ETCD_SNAPSHOT)), None)
            .await?;
        own.etcd.cont()
    }

    /// Stops the API server and etcd, and starts both again with the data of the snapshot and its resource versions.
    pub async fn restore_etcd(&mut self) -> Result<()> {
        self.kill_api_server().await?;
        let own = self.own.as_mut().context("an etcd of our own")?;
        own.etcd.kill9().await?;
        let data = self.dir.join(ETCD_DATA);
        std::fs::remove_dir_all(&data).context("remove the data of etcd")?;
        std::fs::rename(self.dir.join(ETCD_SNAPSHOT), data).context("restore the snapshot")?;
        own.etcd = start_etcd(paths::tool("etcd")?, &self.dir, &own.etcd_url).await?;
        self.restart_api_server().await
    }

    pub fn is_ours(&self) -> bool {
        self.own.is_some()
    }

    /// As cluster admin.
    pub fn client(&self) -> Client {
        self.client.0.clone()
    }

    pub fn server(&self) -> &str {
        &self.server
    }

    /// The admin's.
    pub fn kubeconfig(&self) -> &Path {
        &self.kubeconfig
    }

    /// Calls on our kinds, events, leases and Secrets so far, by whoever made them, and all of ServiceAccounts.
    pub fn api_calls(&self) -> Result<Vec<ApiCall>> {
        audit::read(&self.own()?.audit_log)
    }
}

async fn ready(client: &Client, etcd: &mut Leashed, apiserver: &mut Leashed) -> Result<()> {
    eventually(READY_WITHIN, "the API server is ready", || {
        let running = etcd.check_running().and_then(|()| apiserver.check_running());
        async move {
            running?;
            let request = http::Request::get("/readyz").body(Vec::new()).context("readyz")?;
            let text = client.request_text(request).await.context("readyz")?;
            Ok(Seen::when(text == "ok", text))
        }
    })
    .await
}

async fn config_of(kubeconfig: &str) -> Result<kube::Config> {
    let parsed = Kubeconfig::from_yaml(kubeconfig).context("kubeconfig")?;
    kube::Config::from_custom_kubeconfig(parsed, &KubeConfigOptions::default()).await.context("kubeconfig")
}

async fn start_etcd(program: PathBuf, dir: &Path, url: &str) -> Result<Leashed> {
    let peer = format!("http://127.0.0.1:{}", ports::free()?);
    Launch::new("etcd", program, dir.join("etcd.log"))
        .arg(format!("--data-dir={}", dir.join(ETCD_DATA).display()))
        .arg(format!("--listen-client-urls={url}"))
        .arg(format!("--advertise-client-urls={url}"))
        .arg(format!("--listen-peer-urls={peer}"))
        .arg(format!("--initial-advertise-peer-urls={peer}"))
        .arg(format!("--initial-cluster=default={peer}"))
        // A crash of the machine may lose the data; nobody will look for it.
        .args(["--unsafe-no-fsync", "--log-level=warn"])
        .env("GOGC", GOGC)
        .grace(Duration::from_secs(1))
        .start()
        .await
}

async fn start_apiserver(
    program: PathBuf,
    dir: &Path,
    pki: &Pki,
    port: u16,
    token: &str,
    etcd_url: &str,
) -> Result<Leashed> {
    let tokens = dir.join("tokens.csv");
    access::write_private(&tokens, &format!("{token},{ADMIN},{ADMIN},\"system:masters\"\n"))?;
    let policy = dir.join("audit-policy.yaml");
    std::fs::write(&policy, audit::POLICY).context("write the audit policy")?;
    let etcd_version = paths::output(Command::new(paths::tool("etcd")?).arg("--version"), None).await?;
    // conda-forge has only this etcd. It cannot send a list as a stream, and with the feature on, most watches would fail.
    let gates = etcd_version.contains("Version: 3.4.").then_some("--feature-gates=WatchList=false");
    Launch::new("kube-apiserver", program, dir.join("apiserver.log"))
        .args(gates)
        .arg(format!("--etcd-servers={etcd_url}"))
        .args(["--bind-address=127.0.0.1", "--advertise-address=127.0.0.1"])
        .arg("--endpoint-reconciler-type=none")
        .arg(format!("--secure-port={port}"))
        .arg(format!("--tls-cert-file={}", pki.serving_cert.display()))
        .arg(format!("--tls-private-key-file={}", pki.serving_key.display()))
        .arg(format!("--cert-dir={}", dir.join("apiserver").display()))
        .arg("--service-account-issuer=https://publication-e2e.invalid")
        .arg(format!("--service-account-key-file={}", pki.account_public.display()))
        .arg(format!("--service-account-signing-key-file={}", pki.account_key.display()))
        .arg("--authorization-mode=RBAC")
        .arg(format!("--token-auth-file={}", tokens.display()))
        .arg("--service-cluster-ip-range=10.0.0.0/24")
        .arg("--disable-admission-plugins=ServiceAccount")
        .arg(format!("--audit-policy-file={}", policy.display()))
        .arg(format!("--audit-log-path={}", dir.join("audit.log").display()))
        // Blocking: a call is in the log before its answer is out, so counting needs no wait.
        .arg("--audit-log-mode=blocking")
        // In megabytes: a second file would be read by nobody.
        .arg("--audit-log-maxsize=100000")
        .env("GOGC", GOGC)
        .grace(Duration::from_secs(1))
        .start()
        .await
}
