//! docs/getting-started/quickstart.md, followed from top to bottom: the chart by helm, the operator as a process with the chart's
//! ServiceAccount, and every block of the page that is not marked `not run`. The examples of the guides continue from there.

#![allow(clippy::unwrap_used)] // helpers of tests are tests as well

mod manual;

use manual::Example;
use publication_e2e::cluster::{ClickHouseCluster, ClusterSpec, Lane, query};
use publication_e2e::ddl::count_kind;
use publication_e2e::kubernetes::{ControlPlane, Installed};
use publication_e2e::operator::{Operator, OperatorLaunch};
use publication_e2e::proxy::{FaultProxy, Tls};
use publication_e2e::workdir::WorkDir;
use publication_e2e::zookeeper::ZooKeeper;
use publication_e2e::{Error, paths};
use tokio::process::Command;

const NOT_RUN: &str = "<!-- not run: ";
const CLEAR_LINE: &str = "\r\x1b[K";
const ALARMS: [&str; 4] = ["warn", "is unfinished", "restart", "did not check"];

/// Language and text of each block that a reader runs here, in order.
fn blocks(page: &str) -> Vec<(String, String)> {
    let (mut found, mut skipped) = (Vec::new(), false);
    let mut lines = page.lines();
    while let Some(line) = lines.next() {
        let Some(language) = line.strip_prefix("```") else {
            skipped = line.starts_with(NOT_RUN);
            continue;
        };
        let text: Vec<&str> = lines.by_ref().take_while(|line| *line != "```").collect();
        if !skipped {
            found.push((language.to_owned(), text.join("\n")));
        }
    }
    found
}

struct Reader {
    // Dropped in this order.
    operator: Option<Operator>,
    proxies: Vec<FaultProxy>,
    cluster: ClickHouseCluster,
    zookeeper: ZooKeeper,
    control_plane: ControlPlane,
    work: WorkDir,
    /// The `export` lines so far, which last in a reader's shell.
    exports: String,
}

impl Reader {
    /// What the page takes for granted: both clusters, `ca.crt` and the chart at hand.
    async fn new(lane: Lane, shards: &[usize]) -> Self {
        let work = WorkDir::new("quickstart").unwrap();
        let zookeeper = ZooKeeper::start(&work.subdir("zookeeper").unwrap()).await.unwrap();
        let mut spec = ClusterSpec::sharded(shards, zookeeper.address(), work.path()).unwrap();
        // The page creates the operator's user.
        spec.publisher = false;
        let members = ClickHouseCluster::start_spec(spec, lane);
        let kubernetes = work.subdir("kubernetes").unwrap();
        let (cluster, control_plane) = tokio::try_join!(members, ControlPlane::start(&kubernetes)).unwrap();
        let tls = Tls::new(false).unwrap();
        let mut proxies = Vec::new();
        for member in &cluster.members {
            proxies.push(FaultProxy::start_tls(member.index, member.http(), &tls).await.unwrap());
        }
        work.write("ca.crt", &tls.ca).unwrap();
        std::os::unix::fs::symlink(paths::root().join("charts"), work.join("charts")).unwrap();
        Self { operator: None, proxies, cluster, zookeeper, control_plane, work, exports: String::new() }
    }

    /// Gives the exit code and the output.
    async fn run(&mut self, text: &str) -> (Option<i32>, String) {
        // TLS ends at the proxies, whose ports no server knows.
        let (first, second) = (self.proxies[0].url(), self.proxies[1].url());
        let text = text.replace("--url", &format!("--member {second} --url"));
        // Nobody is here to answer a question, and a busy machine needs a longer pause.
        let mut text = text.replace(" --apply", " --apply --yes");
        for task in ["operator rebuild", "operator backfill", "operator rebalance"] {
            text = text.replace(task, &format!("{task} --yes --max-pause 60s"));
        }
        let text = text.replace("https://ch-0.ch:8443", &first);
        let script = format!("exec 2>&1\n{}{text}", self.exports);
        self.exports
            .extend(text.lines().filter(|line| line.starts_with("export ")).flat_map(|line| [line, "\n"]));
        let folders = [paths::operator().unwrap(), paths::tool("kubectl").unwrap()];
        let folders = folders.iter().map(|program| program.parent().unwrap().to_owned());
        let inherited = std::env::var_os("PATH").unwrap_or_default();
        let path = std::env::join_paths(folders.chain(std::env::split_paths(&inherited))).unwrap();
        // What never ends fails: the page waits for outcomes.
        let mut command = Command::new("timeout");
        command
            .args(["--kill-after=5", "300", "sh", "-euc", &script])
            .current_dir(self.work.path())
            .env("PATH", path);
        command.env("KUBECONFIG", self.control_plane.kubeconfig()).env("HOME", self.work.path());
        let (user, password) = self.cluster.member(0).unwrap().login();
        command.envs([("CLICKHOUSE_USER", user), ("CLICKHOUSE_PASSWORD", password)]);
        let output = command.kill_on_drop(true).output().await.unwrap();
        let said = String::from_utf8_lossy(&output.stdout).into_owned();
        println!("{said}");
        (output.status.code(), said)
    }

    /// A terminal gets another output than a pipe. This gives what stays on its screen.
    async fn run_in_a_terminal(&mut self, command: &str) -> (Option<i32>, String) {
        let quoted = command.replace('\'', r"'\''");
        let script = format!(
            "SHELL=/bin/sh TERM=xterm NO_COLOR=1 script -qec 'stty cols 200 rows 50; {quoted}' /dev/null </dev/null"
        );
        let (code, drawn) = self.run(&script).await;
        let lines = Vec::from_iter(drawn.lines().filter_map(|line| line.rsplit(CLEAR_LINE).next()));
        (code, lines.join("\n"))
    }

    /// Expects a success without a warning.
    async fn shell(&mut self, text: &str) {
        let (code, said) = self.run(text).await;
        assert_eq!(code, Some(0));
        let said = said.to_lowercase();
        // This one is true here, and not for a reader.
        let said = said.replace("warning: a pod cannot reach clickhouse on this machine's loopback", "");
        assert!(!ALARMS.iter().any(|word| said.contains(word)), "a newcomer is alarmed");
        if text.starts_with("helm install") {
            self.start_operator().await;
        }
    }

    async fn follow_the_quickstart(&mut self) {
        let path = paths::root().join("docs/getting-started/quickstart.md");
        let mut page = std::fs::read_to_string(path).unwrap();
        if self.cluster.shards().len() > 1 {
            // Step 4 tells a reader with shards to add this.
            page = page.replace("--order-by id", "--order-by id --sharding-key id");
        }
        for (language, text) in blocks(&page) {
            println!("{text}\n");
            assert_eq!(language, "sh");
            self.shell(&text).await;
        }
    }

    /// Runs the examples of one guide, and lists what went otherwise than it says.
    async fn follow_a_guide(&mut self, examples: &[Example]) -> Vec<String> {
        let (mut surprises, mut answer) = (Vec::new(), String::new());
        for example in examples {
            match example.language.as_str() {
                "sql" => {
                    for statement in example.text.split(";\n") {
                        match self.cluster.sql(0, statement.trim().trim_end_matches(';')).await {
                            Ok(rows) => answer = rows,
                            Err(error) => surprises.push(format!("{statement}\nfailed: {error}")),
                        }
                    }
                    println!("{}\n{answer}", example.text);
                }
                "text" => {
                    if !manual::shows(&example.text, &answer) {
                        surprises.push(format!("a query gave\n{answer}\ninstead of\n{}", example.text));
                    }
                }
                language => {
                    assert_eq!(language, "console");
                    let (command, shown) = example.command_and_output();
                    println!("$ {command}");
                    let (code, said) = self.run_in_a_terminal(&command).await;
                    if code != Some(example.exit_code) || !manual::shows(&shown, &said) {
                        surprises.push(format!("{command}\nexited with {code:?} and said\n{said}"));
                    }
                }
            }
        }
        surprises
    }

    /// What a node would do.
    async fn start_operator(&mut self) {
        let [release, namespace] = ["publication-operator", "publication-system"].map(str::to_owned);
        let installed = Installed { service_account: release.clone(), release, namespace };
        let kubeconfig = self.control_plane.operator_kubeconfig(&installed).await.unwrap();
        let launch = OperatorLaunch::new("operator", kubeconfig).env("POD_NAMESPACE", installed.namespace);
        self.operator = Some(launch.start(self.work.path()).await.unwrap());
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_platform_team_gets_from_helm_install_to_a_publication() {
    follow_the_page(Lane::V25_8).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_same_steps_work_on_24_8() {
    follow_the_page(Lane::V24_8).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_guides_work_after_the_quickstart_on_one_shard() {
    follow_the_guides(&[2]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_guides_work_after_the_quickstart_on_two_shards() {
    follow_the_guides(&[1, 1]).await;
}

async fn follow_the_guides(shards: &[usize]) {
    let mut reader = Reader::new(Lane::V25_8, shards).await;
    reader.follow_the_quickstart().await;
    let (mut seen, mut surprises) = (0, Vec::new());
    for guide in manual::guides() {
        let mut examples = manual::examples(&std::fs::read_to_string(&guide).unwrap());
        examples.retain(|example| example.needs_shards == (shards.len() > 1));
        seen += examples.len();
        let found = reader.follow_a_guide(&examples).await;
        surprises.extend(found.iter().map(|surprise| format!("{}: {surprise}", guide.display())));
    }
    assert!(seen > 0, "no guide has an example for these shards");
    assert!(surprises.is_empty(), "{}", surprises.join("\n\n"));
}

async fn follow_the_page(lane: Lane) {
    let mut reader = Reader::new(lane, &[2]).await;
    reader.follow_the_quickstart().await;
    assert_eq!(reader.cluster.counts("shop", "orders").await.unwrap(), [1200, 1200]);
    let tables = reader.cluster.sql(0, "SHOW TABLES FROM shop").await.unwrap();
    let tables: Vec<&str> = tables.lines().collect();
    assert_eq!((tables.len(), tables[0]), (3, "orders"), "the new table and the retained ones");
    let mut retained = Vec::new();
    for table in &tables[1..] {
        retained.push(reader.cluster.counts("shop", table).await.unwrap());
    }
    retained.sort();
    assert_eq!(retained, [[1000, 1000], [1200, 1200]]);
    let key = "SELECT sorting_key FROM system.tables WHERE database = 'shop' AND name = 'orders'";
    assert_eq!(reader.cluster.sql(1, key).await.unwrap().trim(), "day, id");
    let entries = reader.zookeeper.keeper().ddl_entries().await.unwrap();
    assert_eq!(count_kind(&entries, "EXCHANGE", None), 2);

    let nightly =
        reader.control_plane.kubectl(["get", "cronjobs", "-n", "shop", "-o", "jsonpath={..schedule}"]).await;
    assert_eq!(nightly.unwrap(), "0 4 * * *");

    // `init` has given the grants for partitions.
    let day = "publication-operator publish -n shop --cluster platform/analytics --database shop --target orders \
               --query \"SELECT 5000 AS id, toDate('2026-12-01') AS day, 1 AS amount\" --partitions-from-data --retain 1d";
    reader.shell(day).await;
    assert_eq!(reader.cluster.counts("shop", "orders").await.unwrap(), [1201, 1201]);
    reader.shell("publication-operator tables -n shop | grep ' 1201 '").await;
    reader.shell("publication-operator rollback orders -n shop").await;

    let server = reader.cluster.member(1).unwrap().http();
    let read = "get secret ch-publisher -n platform -o go-template={{.data.password|base64decode}}";
    let password = reader.control_plane.kubectl(read.split(' ')).await.unwrap();
    let refused = query(1, server, ("publisher", &password), "TRUNCATE TABLE shop.orders", &[]).await;
    assert!(
        matches!(refused, Err(Error::Sql { code: Some(497), .. })),
        "the grants are enforced: {refused:?}"
    );
}
