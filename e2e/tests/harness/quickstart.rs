//! docs/getting-started/quickstart.md, followed from top to bottom: the chart by helm, the operator as a process with the chart's
//! ServiceAccount, and every block of the page that is not marked `not run`. The examples of the guides continue from there.

use crate::manual::output::shows;
use crate::manual::{Block, Page};
use publication_e2e::cluster::{ClickHouseCluster, ClusterSpec, Lane, query};
use publication_e2e::ddl::count_kind;
use publication_e2e::error::Context;
use publication_e2e::keeper_server::KeeperServer;
use publication_e2e::kubernetes::{ControlPlane, Installed};
use publication_e2e::operator::{Operator, OperatorLaunch};
use publication_e2e::poll::{Seen, eventually};
use publication_e2e::proxy::{FaultProxy, Tls};
use publication_e2e::workdir::WorkDir;
use publication_e2e::{Error, Result, paths};
use std::time::Duration;
use tokio::process::Command;

/// The reader's ClickHouse login. Its name appears in the outputs.
const LOGIN: (&str, &str) = ("admin", "secret");
const SOON: Duration = Duration::from_secs(60);
const CLEAR_LINE: &str = "\r\x1b[K";
const CLEAR_SCREEN: &str = "\x1b[H\x1b[J";
const ALARMS: [&str; 4] = ["warn", "is unfinished", "restart", "did not check"];

struct Reader {
    // Dropped in this order.
    operator: Option<Operator>,
    proxies: Vec<FaultProxy>,
    cluster: ClickHouseCluster,
    zookeeper: KeeperServer,
    control_plane: ControlPlane,
    work: WorkDir,
    /// The `export` lines so far, which last in a reader's shell.
    exports: String,
}

impl Reader {
    /// What the page takes for granted: both clusters, a login, `ca.crt` and the files of a clone.
    async fn new(lane: Lane, shards: &[usize]) -> Self {
        let work = WorkDir::new("quickstart").unwrap();
        let zookeeper = KeeperServer::start(&work.subdir("keeper").unwrap()).await.unwrap();
        let mut spec = ClusterSpec::sharded(shards, zookeeper.address(), work.path()).unwrap();
        // The page creates the operator's user.
        spec.publisher = false;
        let members = ClickHouseCluster::start_spec(spec, lane);
        let kubernetes = work.subdir("kubernetes").unwrap();
        let (cluster, control_plane) = tokio::try_join!(members, ControlPlane::start(&kubernetes)).unwrap();
        let (user, password) = LOGIN;
        cluster.sql_everywhere(&format!("CREATE USER {user} IDENTIFIED BY '{password}'")).await.unwrap();
        let rights = format!("GRANT CURRENT GRANTS ON *.* TO {user} WITH GRANT OPTION");
        cluster.sql_everywhere(&rights).await.unwrap();
        let tls = Tls::new(false).unwrap();
        let mut proxies = Vec::new();
        for member in &cluster.members {
            proxies.push(FaultProxy::start_tls(member.index, member.http(), &tls).await.unwrap());
        }
        work.write("ca.crt", &tls.ca).unwrap();
        for folder in ["charts", "examples"] {
            std::os::unix::fs::symlink(paths::root().join(folder), work.join(folder)).unwrap();
        }
        Self { operator: None, proxies, cluster, zookeeper, control_plane, work, exports: String::new() }
    }

    /// Fits the commands of a page to these servers.
    fn adapted(&self, text: &str) -> String {
        let plain = self.cluster.member(0).unwrap().http();
        let mut text = text
            // TLS ends at the proxies, whose ports no server knows.
            .replace("--url", &format!("--member {} --url", self.proxies[1].url()))
            .replace("https://ch-0.ch:8443", &self.proxies[0].url())
            .replace("http://ch-0.ch:8123", &format!("http://{plain}"))
            // dbt connects to the server itself.
            .replace("host: ch-0.ch", &format!("host: {}", plain.ip()))
            .replace("port: 8443", &format!("port: {}", plain.port()))
            .replace("secure: true", "secure: false")
            // Nobody is here to answer a question.
            .replace(" --apply", " --apply --yes")
            .replace("operator certify", "operator certify --yes")
            .replace("operator reclaim", "operator reclaim --yes");
        // A busy machine needs a longer pause.
        for task in ["operator rebuild", "operator backfill", "operator rebalance", "operator replicate"] {
            text = text.replace(task, &format!("{task} --yes --max-pause 60s"));
        }
        text
    }

    /// Runs commands in a terminal, which gets another output than a pipe. Gives the exit code and what stays on the screen.
    async fn run(&mut self, text: &str) -> (Option<i32>, String) {
        println!("$ {text}");
        let text = self.adapted(text);
        self.work.write("typed.sh", format!("stty cols 200 rows 50\n{}{text}\n", self.exports)).unwrap();
        self.exports
            .extend(text.lines().filter(|line| line.starts_with("export ")).flat_map(|line| [line, "\n"]));
        let dbt = paths::root().join(".tools/venv-recipes/bin/dbt");
        let programs = [paths::operator().unwrap(), paths::tool("kubectl").unwrap(), dbt];
        let folders = programs.iter().map(|program| program.parent().unwrap().to_owned());
        let inherited = std::env::var_os("PATH").unwrap_or_default();
        let path = std::env::join_paths(folders.chain(std::env::split_paths(&inherited))).unwrap();
        // What never ends fails: the page waits for outcomes.
        let mut command = Command::new("timeout");
        command.args(["--kill-after=5", "300", "script", "-qec", "sh -eu typed.sh", "/dev/null"]);
        command.current_dir(self.work.path()).env("PATH", path).stdin(std::process::Stdio::null());
        command.env("KUBECONFIG", self.control_plane.kubeconfig()).env("HOME", self.work.path());
        command.envs([("SHELL", "/bin/sh"), ("TERM", "xterm"), ("NO_COLOR", "1")]);
        command.envs([("DBT_USE_COLORS", "false"), ("DO_NOT_TRACK", "1")]);
        command.envs([("CLICKHOUSE_USER", LOGIN.0), ("CLICKHOUSE_PASSWORD", LOGIN.1)]);
        let output = command.kill_on_drop(true).output().await.unwrap();
        let drawn = String::from_utf8_lossy(&output.stdout);
        let drawn = drawn.rsplit(CLEAR_SCREEN).next().unwrap();
        let said = Vec::from_iter(drawn.lines().filter_map(|line| line.rsplit(CLEAR_LINE).next())).join("\n");
        println!("{said}");
        (output.status.code(), said)
    }

    /// Expects a success without a warning, and gives the output.
    async fn shell(&mut self, text: &str) -> String {
        let (code, said) = self.run(text).await;
        assert_eq!(code, Some(0));
        // This one is true here, and not for a reader.
        let loopback = "warning: a pod cannot reach clickhouse on this machine's loopback";
        let rest = said.to_lowercase().replace(loopback, "");
        assert!(!ALARMS.iter().any(|word| rest.contains(word)), "a newcomer is alarmed");
        if text.starts_with("helm install") {
            self.start_operator().await;
        }
        said
    }

    /// Gives the answer to the last statement.
    async fn sql(&self, script: &str) -> Result<String> {
        let (server, mut answer) = (self.cluster.member(0)?.http(), String::new());
        for statement in script.trim_end_matches(';').split(";\n") {
            let asked = query(0, server, LOGIN, statement.trim(), &[]);
            answer = tokio::time::timeout(SOON, asked).await.context("no answer")??;
        }
        Ok(answer)
    }

    /// Repeats a query until it gives these rows.
    async fn await_rows(&self, select: &str, shown: &str) -> Result<String> {
        eventually(SOON, "the rows of the page", || async {
            let rows = self.sql(select).await?;
            Ok(if shows(shown, &rows) { Seen::Done(rows) } else { Seen::NotYet(rows) })
        })
        .await
    }

    /// Lists the outputs that differ from the page, which shows those of one shard.
    async fn follow_the_quickstart(&mut self, page: &mut Page) -> Vec<String> {
        let has_shards = self.cluster.shards().len() > 1;
        let (mut surprises, mut said) = (Vec::new(), String::new());
        for step in page.steps() {
            match step.language.as_str() {
                // The manifest of step 3 is for one shard.
                _ if has_shards && step.text.contains("rates") => {}
                "text" if has_shards => {}
                "sql" => said = self.sql(&step.text).await.unwrap(),
                "text" => surprises.extend(compare(page, &step, &step.text, &said)),
                language => {
                    assert_eq!(language, "sh");
                    // Step 4 tells a reader with shards to add the sharding key.
                    let keys = if has_shards { "--order-by id --sharding-key id" } else { "--order-by id" };
                    said = self.shell(&step.text.replace("--order-by id", keys)).await;
                }
            }
        }
        surprises
    }

    /// Lists what went otherwise than the guide says. It stops at a block that fails, because the next ones need it.
    async fn follow_a_guide(&mut self, page: &mut Page, examples: &[Block]) -> Vec<String> {
        let (mut surprises, mut said, mut previous) = (Vec::new(), String::new(), "");
        for block in examples {
            let (result, shown) = match block.language.as_str() {
                "sql" => (self.sql(&block.text).await, None),
                "sh" => (self.run_expecting(&block.text, block.exit_code).await, None),
                "text" if block.is_awaited => (self.await_rows(previous, &block.text).await, None),
                "text" => (Ok(said), Some(block.text.clone())),
                language => {
                    assert_eq!(language, "console");
                    let (command, shown) = block.command_and_output();
                    (self.run_expecting(&command, block.exit_code).await, Some(shown))
                }
            };
            said = match result {
                Ok(said) => said,
                Err(error) => {
                    surprises.push(format!("{}:\n{}\nfailed: {error}", page.name, block.text));
                    break;
                }
            };
            surprises.extend(shown.and_then(|shown| compare(page, block, &shown, &said)));
            previous = &block.text;
        }
        surprises
    }

    async fn run_expecting(&mut self, text: &str, exit_code: i32) -> Result<String> {
        match self.run(text).await {
            (code, said) if code == Some(exit_code) => Ok(said),
            (code, said) => Err(Error::other(format!("exit code {code:?}"), said)),
        }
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

/// Describes the difference. If there is none, the page takes the figures of this run.
fn compare(page: &mut Page, block: &Block, shown: &str, said: &str) -> Option<String> {
    if !shows(shown, said) {
        return Some(format!("{} shows\n{shown}\nbut the output is\n{said}", page.name));
    }
    page.refresh(block, said);
    None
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
    let has_shards = shards.len() > 1;
    let mut reader = Reader::new(Lane::V25_8, shards).await;
    let mut quickstart = Page::quickstart();
    let mut surprises = reader.follow_the_quickstart(&mut quickstart).await;
    if !has_shards {
        quickstart.save_if_asked();
    }
    for mut guide in Page::selected_guides() {
        let mut examples = guide.examples();
        examples.retain(|example| example.needs_shards == has_shards);
        if !examples.is_empty() {
            println!("\n# {}", guide.name);
            surprises.extend(reader.follow_a_guide(&mut guide, &examples).await);
            guide.save_if_asked();
        }
    }
    assert!(surprises.is_empty(), "{}", surprises.join("\n\n"));
}

async fn follow_the_page(lane: Lane) {
    let mut reader = Reader::new(lane, &[2]).await;
    let surprises = reader.follow_the_quickstart(&mut Page::quickstart()).await;
    assert!(surprises.is_empty(), "{}", surprises.join("\n\n"));
    assert_eq!(reader.cluster.counts("shop", "orders").await.unwrap(), [1200, 1200]);
    for replica in 0..2 {
        let rates = reader.cluster.sql(replica, "SELECT * FROM shop.rates ORDER BY currency").await.unwrap();
        assert_eq!(rates.trim(), "CHF\t107\nGBP\t115\nUSD\t86");
    }
    the_page_shows_the_cluster_that_init_created(&reader).await;
    let tables = eventually(SOON, "only the new table and the last old one are left", || async {
        let tables = reader.cluster.rows(0, "SHOW TABLES FROM shop NOT LIKE 'rates'").await?.concat();
        Ok(if tables.len() == 2 { Seen::Done(tables) } else { Seen::not_yet(tables.join(", ")) })
    });
    let tables: Vec<String> = tables.await.unwrap();
    assert_eq!(tables[0], "orders");
    assert_eq!(reader.cluster.counts("shop", &tables[1]).await.unwrap(), [1200, 1200]);
    let key = "SELECT sorting_key FROM system.tables WHERE database = 'shop' AND name = 'orders'";
    assert_eq!(reader.cluster.sql(1, key).await.unwrap().trim(), "day, id");
    let entries = reader.zookeeper.keeper().ddl_entries().await.unwrap();
    assert_eq!(count_kind(&entries, "EXCHANGE", None), 3);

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

/// The servers' addresses are left out, because those of the test are proxies.
async fn the_page_shows_the_cluster_that_init_created(reader: &Reader) {
    let shown = Page::quickstart().block_with("kind: PublicationCluster").text;
    let file = reader.work.write("shown.yaml", shown.replace("name: analytics", "name: shown")).unwrap();
    let with_defaults = ["create", "--dry-run=server", "-f", file.to_str().unwrap()];
    let created = ["get", "pubc/analytics", "-n", "platform"];
    let mut specs = Vec::new();
    for command in [with_defaults, created] {
        let spec = reader.control_plane.kubectl(command.into_iter().chain(["-o=jsonpath={.spec}"])).await;
        let mut spec: serde_json::Map<_, _> = serde_json::from_str(&spec.unwrap()).unwrap();
        spec.retain(|field, _| field != "discovery" && field != "members");
        specs.push(spec);
    }
    assert_eq!(specs[0], specs[1]);
}
