//! The binary as a plugin of the real kubectl, against a real API server. Nothing here needs a ClickHouse member.

use std::ffi::OsString;
use std::path::PathBuf;
use std::process::{Output, Stdio};

use publication_e2e::kubernetes::{ControlPlane, GROUP, Kind};
use publication_e2e::manifests::{CLUSTER_OBJECT, PLATFORM, Publication, namespace};
use publication_e2e::paths;
use publication_e2e::workdir::WorkDir;
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::process::Command;

const SPACE: &str = "shop";
const NAME: &str = "orders-1";
/// Runs a command on a pseudo-terminal and ends as it does.
const TERMINAL: &str = "import os, pty, sys\nsys.exit(os.waitstatus_to_exitcode(pty.spawn(sys.argv[1:])))";

struct Bed {
    work: WorkDir,
    control_plane: ControlPlane,
}

impl Bed {
    /// Our kinds, one publication, and the binary on PATH under the names by which kubectl looks for it.
    async fn new() -> Self {
        let work = WorkDir::new("plugin").unwrap();
        let control_plane = ControlPlane::start(work.path()).await.unwrap();
        let crds = paths::root().join("crds").display().to_string();
        control_plane.kubectl(["apply", "--server-side", "-k", &crds]).await.unwrap();
        let kinds = [
            "clusterpublications",
            "publicationapprovals",
            "publicationclusters",
            "publicationsets",
            "publicationverdicts",
            "tableplacements",
            "tablerebuilds",
        ];
        for name in kinds.map(|kind| format!("crd/{kind}.{GROUP}")) {
            control_plane
                .kubectl(["wait", "--for=condition=Established", &name, "--timeout=60s"])
                .await
                .unwrap();
        }
        control_plane.apply_yaml(&namespace(SPACE).to_string()).await.unwrap();
        let publication = Publication::new(SPACE, NAME, "shop", "orders", 5).manifest();
        control_plane.create(Kind::Publication, SPACE, publication).await.unwrap();
        let bin = work.subdir("bin").unwrap();
        for name in ["kubectl-publication", "kubectl_complete-publication"] {
            std::os::unix::fs::symlink(paths::operator().unwrap(), bin.join(name)).unwrap();
        }
        Self { work, control_plane }
    }

    /// Where kubectl finds itself and its plugin.
    fn path(&self) -> OsString {
        let kubectl = paths::tool("kubectl").unwrap();
        let inherited = std::env::var_os("PATH").unwrap_or_default();
        let folders = [self.work.join("bin"), kubectl.parent().unwrap().to_owned()];
        std::env::join_paths(folders.into_iter().chain(std::env::split_paths(&inherited))).unwrap()
    }

    fn kubeconfig(&self) -> String {
        self.control_plane.kubeconfig().display().to_string()
    }

    /// As typed into a shell whose KUBECONFIG is the admin's.
    fn command(&self, program: &str, args: &[&str]) -> Command {
        let mut command = Command::new(program);
        command.args(args).env("PATH", self.path()).env("HOME", self.work.path()).env_remove("NO_COLOR");
        command
            .env("KUBECONFIG", self.kubeconfig())
            .env("TERM", "xterm")
            .stdin(Stdio::null())
            .kill_on_drop(true);
        command
    }

    async fn kubectl(&self, args: &[&str]) -> Output {
        self.command("kubectl", args).output().await.unwrap()
    }

    async fn plugin(&self, args: &[&str]) -> Output {
        self.kubectl(&[&["publication"], args].concat()).await
    }

    async fn observed(&self, status: &Value) {
        let patch = json!({ "status": status }).to_string();
        let args = [
            "patch",
            "cpub",
            NAME,
            "-n",
            SPACE,
            "--subresource=status",
            "--type=merge",
            &format!("--patch={patch}"),
        ];
        self.control_plane.kubectl(args).await.unwrap();
    }
}

fn text(output: &Output) -> String {
    format!("{}{}", String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr))
}

fn replica(number: u32, state: &str, statement: &str) -> Value {
    json!({"replica": number, "host": format!("ch-{number}.ch"), "port": 9000, "state": state, "statement": statement})
}

fn running() -> Value {
    json!({"phase": "InProgress", "classification": "PartialInProgress", "replicasCommitted": "1/2",
        "replicas": [replica(1, "Committed", "TerminalSuccess"), replica(2, "Pending", "InProgress")]})
}

fn succeeded() -> Value {
    json!({"phase": "Completed", "classification": "Completed", "outcome": "Succeeded", "replicasCommitted": "2/2",
        "replicas": [replica(1, "Cleaned", "TerminalSuccess"), replica(2, "Cleaned", "TerminalSuccess")]})
}

#[tokio::test(flavor = "multi_thread")]
async fn kubectl_runs_it_and_completes_its_words() {
    let bed = Bed::new().await;
    runs(&bed).await;
    completes(&bed).await;
}

/// Its exit code is ours.
async fn runs(bed: &Bed) {
    let listed = text(&bed.kubectl(&["plugin", "list"]).await);
    assert!(listed.contains("bin/kubectl-publication\n") && !listed.contains("warning"), "{listed}");

    bed.observed(&running()).await;
    let status = bed.plugin(&["status", NAME, "-n", SPACE]).await;
    let shown = text(&status);
    assert_eq!(status.status.code(), Some(0), "{shown}");
    for part in [
        "shop/orders-1: shop.orders__pub_1 becomes shop.orders",
        "ch-2.ch:9000 (replica 2)  Pending",
        "(1/2 published)",
    ] {
        assert!(shown.contains(part), "{part:?} in {shown}");
    }
    // What docs/reference/output.md shows.
    let page = std::fs::read_to_string(paths::root().join("docs/reference/output.md")).unwrap();
    let is_shown = |typed: &str, shown: &str| {
        assert!(page.contains(&format!("$ kubectl publication {typed}\n{shown}```\n")), "{shown}");
    };
    is_shown(&format!("status {NAME} -n {SPACE}"), &shown);
    // Options of kubectl, without KUBECONFIG, before and behind the command.
    let file = bed.kubeconfig();
    let options = ["--kubeconfig", &file, "--context", "e2e", "-n", SPACE];
    for args in
        [[&["publication"][..], &options, &["status", NAME]], [&["publication", "status"], &[NAME], &options]]
    {
        let output = bed.command("kubectl", &args.concat()).env_remove("KUBECONFIG").output().await.unwrap();
        assert_eq!(text(&output), shown);
    }

    let manifest = Publication::new(SPACE, NAME, "shop", "orders", 5).manifest().to_string();
    let manifest = bed.work.write("publication.json", manifest).unwrap().display().to_string();
    is_shown("plan -f publication.json", &text(&bed.plugin(&["plan", "-f", &manifest]).await));
    let cluster = ["--cluster", CLUSTER_OBJECT, "-n", PLATFORM];
    let slot = [&cluster[..], &["--database", "shop", "--target", "orders"]].concat();
    let decide = [&["adjudicate"][..], &slot, &["--decision", "NotApplied", "--reason", "a test"]].concat();
    let cases: [(&[&str], i32, &str); 12] = [
        (
            &["status", "nobody", "-n", SPACE],
            3,
            "there is no ClusterPublication shop/nobody, and no such PublicationSet or published table. Use -n to choose the namespace",
        ),
        (&["status", NAME, "--context", "other"], 3, "other"),
        (&["plan", "-f", &manifest], 1, "REFERENCE_NOT_FOUND"),
        (&[&["doctor"][..], &cluster].concat(), 1, "REFERENCE_NOT_FOUND"),
        (&[&["inspect"][..], &slot].concat(), 3, "REFERENCE_NOT_FOUND"),
        (&decide, 3, "REFERENCE_NOT_FOUND"),
        (&["receipt", NAME, "-n", SPACE], 3, "has no status.operationId yet"),
        (&["verify-receipt", &manifest], 1, "REFUSED"),
        (&["explain", "PARTIAL_TERMINAL"], 0, "\nkubectl publication status NAME -n NAMESPACE\n"),
        (&["crds"], 0, "kind: CustomResourceDefinition"),
        (&["completion", "bash"], 0, "kubectl-publication"),
        (&["statsu"], 64, "Usage: kubectl publication"),
    ];
    for (args, code, said) in cases {
        let output = bed.plugin(args).await;
        let shown = text(&output);
        assert_eq!(output.status.code(), Some(code), "{args:?}: {shown}");
        assert!(shown.contains(said), "{args:?}: {shown}");
    }
}

/// kubectl's own completion asks for ours.
async fn completes(bed: &Bed) {
    for (words, wanted) in [
        (&["publication", ""][..], "verify-receipt"),
        (&["publication", "status", "--w"], "--watch"),
        (&["publication", "plan", "-o", ""], "yaml"),
        (&["publication", "--con"], "--context"),
    ] {
        let output = bed.kubectl(&[&["__complete"], words].concat()).await;
        let shown = text(&output);
        let offers: Vec<&str> =
            shown.lines().map(|line| line.split('\t').next().unwrap_or_default()).collect();
        assert!(offers.contains(&wanted), "{words:?}: {shown}");
        assert!(!offers.contains(&"run"), "{shown}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_watch_ends_with_the_publication_and_only_terminals_get_colour() {
    let bed = Bed::new().await;
    watches(&bed).await;
    colours(&bed).await;
}

/// A line for each change, and the exit code says how it ended.
async fn watches(bed: &Bed) {
    let ends = [
        (succeeded(), 0, "Succeeded"),
        (json!({"outcome": "Failed", "error": {"code": "SUPERSEDED", "message": "newer"}}), 1, "Failed"),
    ];
    for (end, code, outcome) in ends {
        bed.observed(&json!({"outcome": null, "error": null, "phase": "Prepared", "replicas": null})).await;
        let args = ["publication", "status", NAME, "-n", SPACE, "--watch"];
        let mut child = bed.command("kubectl", &args).stdout(Stdio::piped()).spawn().unwrap();
        let mut lines = BufReader::new(child.stdout.take().unwrap()).lines();
        let mut shown = Vec::new();
        let (mut steps, mut waited) = (vec![("InProgress", end), ("Prepared", running())], "Prepared");
        while let Some(line) = lines.next_line().await.unwrap() {
            let reached = line.contains(waited) && line.contains(" s ");
            shown.push(line);
            if reached && let Some((_, next)) = steps.pop() {
                bed.observed(&next).await;
                waited = steps.last().map_or("nothing more", |(phase, _)| phase);
            }
        }
        let all = shown.join("\n");
        assert_eq!(child.wait().await.unwrap().code(), Some(code), "{all}");
        for part in ["AFTER", "replica 1 Committed TerminalSuccess, replica 2 Pending InProgress", outcome] {
            assert!(all.contains(part), "{part:?} in\n{all}");
        }
        assert!(!all.contains('\x1b'), "{all:?}");
    }
}

fn python() -> PathBuf {
    paths::existing(paths::root().join(".tools/venv-26/bin/python"), "tools/setup servers").unwrap()
}

async fn colours(bed: &Bed) {
    bed.observed(&running()).await;
    let python = python().display().to_string();
    let typed = |args: &[&str]| {
        bed.command(
            &python,
            &[&["-c", TERMINAL, "kubectl", "publication", "status", NAME, "-n", SPACE], args].concat(),
        )
    };
    let coloured = typed(&[]).output().await.unwrap();
    let shown = text(&coloured);
    assert!(
        shown.contains("\x1b[32mCommitted\x1b[0m") && shown.contains("\x1b[33mPending\x1b[0m"),
        "{shown:?}"
    );
    for (name, value) in [("NO_COLOR", "1"), ("TERM", "dumb")] {
        let output = typed(&[]).env(name, value).output().await.unwrap();
        let plain = text(&output);
        assert!(!plain.contains('\x1b') && plain.contains("Committed"), "{name}: {plain:?}");
    }
    bed.observed(&succeeded()).await;
    let moving = typed(&["--watch"]).output().await.unwrap();
    let shown = text(&moving);
    assert_eq!(moving.status.code(), Some(0), "{shown:?}");
    assert!(shown.contains("\x1b[H") && shown.contains("\x1b[32mSucceeded\x1b[0m"), "{shown:?}");
    let json = typed(&["-o", "json"]).output().await.unwrap();
    assert!(!text(&json).contains('\x1b'), "{}", text(&json));
}
