//! The image, built by `make image`, in containers of a Docker engine: `tools/test image`, or under `tools/engine`. Its operator has
//! what a pod of the chart has: a ServiceAccount's files, the cluster's DNS, no root, no capability, no writable file system.

#![allow(clippy::unwrap_used, clippy::panic)] // helpers of tests are tests as well

use std::io::ErrorKind;
use std::net::SocketAddr;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use publication_e2e::ddl::count_kind;
use publication_e2e::manifests::{PLATFORM, Publication};
use publication_e2e::operator::OperatorLaunch;
use publication_e2e::paths;
use publication_e2e::{Environment, Options};
use serde_json::Value;
use tokio::net::UdpSocket;
use tokio::process::Command;
use tokio::sync::{Mutex, MutexGuard};

const SOON: Duration = Duration::from_secs(60);
const NOBODY: &str = "65532";
/// As the chart's securityContext has it.
const RESTRICTED: [&str; 5] =
    ["--rm", "--network=host", "--read-only", "--cap-drop=ALL", "--security-opt=no-new-privileges"];
const ACCOUNT: &str = "/var/run/secrets/kubernetes.io/serviceaccount";
const DOMAIN: &str = "clickhouse.svc.cluster.local";

const TAG: &str = "publication-operator:e2e";

/// The image under [`TAG`], for one test at a time. It is removed afterwards: the engine may be the user's own.
struct Image {
    _turn: MutexGuard<'static, ()>,
}

impl Image {
    async fn build() -> Self {
        static TURNS: Mutex<()> = Mutex::const_new(());
        let image = Self { _turn: TURNS.lock().await };
        let engine = docker(&["version"]).await;
        assert!(engine.is_ok(), "no Docker engine: run 'tools/test image'. {engine:?}");
        let mut make = Command::new("make");
        make.args(["image", &format!("IMAGE={TAG}")]).current_dir(paths::root());
        // With what cargo says of this package, some others would be built anew.
        for (name, _) in std::env::vars_os() {
            if ["CARGO_PKG_", "CARGO_MANIFEST_"].iter().any(|of| name.to_string_lossy().starts_with(of)) {
                make.env_remove(name);
            }
        }
        paths::output(&mut make, None).await.unwrap();
        image
    }
}

impl Drop for Image {
    fn drop(&mut self) {
        let _ = std::process::Command::new("docker").args(["image", "rm", "--force", TAG]).output();
    }
}

async fn docker(args: &[&str]) -> publication_e2e::Result<String> {
    paths::output(Command::new("docker").args(args), None).await
}

#[tokio::test]
async fn it_holds_this_version_and_runs_as_nobody() {
    let _image = Image::build().await;
    let run =
        async |args: &[&str]| docker(&[&["run"], &RESTRICTED[..], &[TAG], args].concat()).await.unwrap();
    assert_eq!(
        run(&["--version"]).await.trim(),
        format!("publication-operator {}", env!("CARGO_PKG_VERSION"))
    );
    let printed = run(&["crds"]).await;
    for name in [
        "clusterpublications",
        "publicationapprovals",
        "publicationclusters",
        "publicationplans",
        "publicationprunes",
        "publicationsets",
        "publicationverdicts",
        "tableplacements",
        "tablerebuilds",
    ] {
        let file = std::fs::read_to_string(paths::root().join(format!("crds/{name}.yaml"))).unwrap();
        let text = file.splitn(3, '\n').last().unwrap();
        assert!(printed.contains(text), "crds/{name}.yaml in {printed}");
    }
    let user = docker(&["image", "inspect", "--format", "{{.Config.User}}", TAG]).await.unwrap();
    assert_eq!(user.trim(), format!("{NOBODY}:{NOBODY}"));
}

/// TLS, names from files and from DNS, threads, signals: an empty image has nothing of its own for them.
#[tokio::test(flavor = "multi_thread")]
async fn a_whole_publication_from_inside() {
    let _image = Image::build().await;
    let options = Options { name: "image".to_owned(), ..Options::default() };
    let mut environment = Environment::start(options).await.unwrap();
    let dns = cluster_dns().await;
    let mut launch = OperatorLaunch::new("operator-0", environment.operator_kubeconfig.clone());
    launch.program = Some(container(&environment, &dns));
    environment.launch_operator(launch).await.unwrap();
    let status = process_status(environment.operators[0].address());
    for line in [
        format!("Uid:\t{NOBODY}\t{NOBODY}\t{NOBODY}\t{NOBODY}"),
        format!("Gid:\t{NOBODY}\t{NOBODY}\t{NOBODY}\t{NOBODY}"),
        "CapPrm:\t0000000000000000".to_owned(),
        "CapBnd:\t0000000000000000".to_owned(),
        "NoNewPrivs:\t1".to_owned(),
    ] {
        assert!(status.lines().any(|found| found == line), "{line:?} in {status}");
    }

    environment.namespace(PLATFORM).await.unwrap();
    environment.apply_secret(environment.cluster.publisher_password()).await.unwrap();
    let mut cluster = environment.publication_cluster();
    // The first by /etc/hosts, as with hostAliases, the second by DNS.
    for (member, name) in ["ch-0", "ch-1.ch"].iter().enumerate() {
        let endpoint = &mut cluster["spec"]["members"][member]["endpoint"];
        *endpoint = Value::from(endpoint.as_str().unwrap().replace("127.0.0.1", name));
    }
    environment.apply(&cluster).await.unwrap();
    environment.namespace("shop").await.unwrap();
    environment.cluster.table_with_rows("shop", "orders", 3, 0).await.unwrap();
    environment.cluster.table_with_rows("shop", "orders__pub_1", 5, 100).await.unwrap();
    environment.publish(&Publication::new("shop", "one", "shop", "orders", 5)).await.unwrap();
    environment.wait_outcome("shop", "one", "Succeeded", SOON).await.unwrap();
    assert_eq!(environment.cluster.counts("shop", "orders").await.unwrap(), [5, 5]);
    let entries = environment.ddl_entries().await.unwrap();
    for (kind, count) in [("EXCHANGE", 1), ("RENAME", 1), ("DROP", 0)] {
        assert_eq!(count_kind(&entries, kind, None), count, "{kind} in {entries:?}");
    }
    // It is PID 1 there, which no signal ends by default.
    assert_eq!(environment.operators[0].terminate(SOON).await.unwrap(), 0);
}

/// A program that takes the operator's arguments and runs it in a container.
fn container(environment: &Environment, dns: &str) -> PathBuf {
    let account = environment.work.subdir("serviceaccount").unwrap();
    let text = std::fs::read_to_string(&environment.operator_kubeconfig).unwrap();
    let kubeconfig: Value = serde_json::from_str(&text).unwrap();
    let cluster = &kubeconfig["clusters"][0]["cluster"];
    let ca = cluster["certificate-authority-data"].as_str().unwrap();
    let ca = base64::Engine::decode(&base64::engine::general_purpose::STANDARD, ca).unwrap();
    let token = kubeconfig["users"][0]["user"]["token"].as_str().unwrap();
    readable(&account, "ca.crt", &ca);
    readable(&account, "token", token.as_bytes());
    readable(&account, "namespace", environment.installed.namespace.as_bytes());
    let server = cluster["server"].as_str().unwrap();
    let (host, port) = server.trim_start_matches("https://").split_once(':').unwrap();
    let script = format!(
        "#!/bin/sh\nexec docker run {restricted} --volume='{account}:{ACCOUNT}:ro' \
         --env=KUBERNETES_SERVICE_HOST={host} --env=KUBERNETES_SERVICE_PORT={port} --env=POD_NAMESPACE --env=RUST_LOG \
         --add-host=ch-0:127.0.0.1 --dns={dns} --dns-search=shop.{DOMAIN} --dns-search={DOMAIN} --dns-option=ndots:5 \
         {TAG} \"$@\"\n",
        restricted = RESTRICTED.join(" "),
        account = account.display(),
    );
    let program = environment.work.write("operator-in-container", script).unwrap();
    std::fs::set_permissions(&program, PermissionsExt::from_mode(0o755)).unwrap();
    program
}

fn readable(dir: &Path, name: &str, text: &[u8]) {
    let file = dir.join(name);
    std::fs::write(&file, text).unwrap();
    std::fs::set_permissions(file, PermissionsExt::from_mode(0o444)).unwrap();
}

/// What the kernel says of the operator that listens there.
fn process_status(listen: SocketAddr) -> String {
    let command = format!("/publication-operator\0run\0--listen\0{listen}\0");
    let processes = std::fs::read_dir("/proc").unwrap().flatten();
    let ours = processes.map(|entry| entry.path()).find(|path| {
        std::fs::read(path.join("cmdline")).is_ok_and(|found| found.starts_with(command.as_bytes()))
    });
    std::fs::read_to_string(ours.unwrap().join("status")).unwrap()
}

/// Answers as a cluster's DNS does for two services; its address, on the port that resolvers ask.
async fn cluster_dns() -> String {
    let mut free = 1..=254;
    let socket = loop {
        let address = format!("127.0.53.{}:53", free.next().unwrap());
        match UdpSocket::bind(&address).await {
            Ok(socket) => break socket,
            Err(error) if error.kind() == ErrorKind::AddrInUse => {}
            Err(error) => panic!("DNS on {address}: {error}; run it as root"),
        }
    };
    let address = socket.local_addr().unwrap().ip().to_string();
    tokio::spawn(async move {
        let mut question = [0; 512];
        while let Ok((length, from)) = socket.recv_from(&mut question).await {
            let _ = socket.send_to(&answer(&question[..length]), from).await;
        }
    });
    address
}

/// RFC 1035, 4.1: 127.0.0.1 for `ch-1.ch` in the cluster's domain, no such name for all else.
fn answer(query: &[u8]) -> Vec<u8> {
    const HEADER: usize = 12;
    let mut name = Vec::new();
    let mut at = HEADER;
    while query[at] != 0 {
        let end = at + 1 + usize::from(query[at]);
        name.push(String::from_utf8_lossy(&query[at + 1..end]).into_owned());
        at = end;
    }
    let question = &query[HEADER..at + 5];
    let known = name.join(".") == format!("ch-1.ch.{DOMAIN}");
    let address = known && question.ends_with(&[0, 1, 0, 1]);
    let code = if known { 0 } else { 3 };
    let mut answer =
        [&query[..2], &[0x81, 0x80 | code, 0, 1, 0, u8::from(address), 0, 0, 0, 0], question].concat();
    if address {
        answer.extend([0xc0, 12, 0, 1, 0, 1, 0, 0, 0, 5, 0, 4, 127, 0, 0, 1]);
    }
    answer
}
