//! A table with every kind of writer, and what a rebuild must leave of it.

use crate::commands::cli::{run, text};
use crate::stage::{SOON, SPACE, Stage, expect};
use publication_e2e::error::Context;
use publication_e2e::kubernetes::Kind;
use publication_e2e::manifests::{CLUSTER_OBJECT, PLATFORM};
use publication_e2e::operator::OperatorLaunch;
use publication_e2e::poll::{Seen, eventually};
use publication_e2e::writers::{EVENTS, FIRST_ID, Writer, Writers, events};
use publication_e2e::{Result, paths};
use serde_json::{Value, json};
use std::process::{Output, Stdio};
use std::time::Duration;
use tokio::process::Command;
use uuid::Uuid;

pub const USER: &str = "rebuilder";
const PLACE: [&str; 4] = ["-n", SPACE, "--cluster", "platform/analytics"];
pub const ROWS: u64 = 20_000;
pub const OLD: &str = "PARTITION BY toYYYYMM(at) ORDER BY id";
pub const NEW: &str = "PARTITION BY user_id % 2 ORDER BY (user_id, at)";
pub const LONG: Duration = Duration::from_secs(240);

/// A server that is down does not answer, and one that starts has read-only tables.
pub const SERVER_DOWN: &[Option<i32>] = &[None, Some(242)];

const ASYNCHRONOUS: &[(&str, &str)] = &[("async_insert", "1"), ("wait_for_async_insert", "1")];
pub const QUEUED: &[(&str, &str)] = &[("prefer_localhost_replica", "0")];
/// The test servers refuse an asynchronous insert that deduplicates in views.
const RESENT: &[(&str, &str)] =
    &[QUEUED[0], ("deduplicate_blocks_in_dependent_materialized_views", "1"), ("async_insert", "0")];

impl Stage {
    /// Gives the present database a `rebuildUser`, with the grants that `grants` prints.
    pub async fn allow_rebuilds(&mut self, change: impl FnOnce(&mut Value)) -> Result<()> {
        let cluster = &self.env.cluster;
        cluster
            .sql_everywhere(&format!("CREATE USER IF NOT EXISTS {USER} IDENTIFIED BY 'for-rebuilds'"))
            .await?;
        let secret = json!({
            "apiVersion": "v1", "kind": "Secret", "metadata": {"name": USER, "namespace": PLATFORM},
            "stringData": {"username": USER, "password": "for-rebuilds"},
        });
        self.env.apply(&secret).await?;
        let database = self.database.clone();
        self.platform(|cluster| {
            cluster["spec"]["access"][0]["rebuildUser"] = json!({"secretRef": {"name": USER}});
            // 24.8 has no grants on a prefix.
            cluster["spec"]["access"][0]["databases"] = json!([{"name": database}]);
            cluster["spec"]["accept"]["dependents"] = json!(["MaterializedView"]);
            change(cluster);
        })
        .await?;
        self.grant_rebuilds().await
    }

    /// Replaces a shipped operator with the debug build until the end of the case.
    pub async fn use_test_build(&mut self) -> Result<()> {
        let program = paths::debug_operator()?;
        if program == paths::operator()? || self.env.operators.len() > 1 {
            return Ok(());
        }
        self.env.operator(0)?.terminate(SOON).await?;
        let launch = OperatorLaunch::new("test-build", self.env.operator_kubeconfig.clone());
        self.env.launch_operator(OperatorLaunch { program: Some(program), ..launch }).await.map(drop)
    }

    /// Runs what `grants` prints for rebuilds in the present database.
    pub async fn grant_rebuilds(&self) -> Result<()> {
        self.grant_besides("--output=table").await
    }

    /// The same with this option of `grants`.
    pub async fn grant_besides(&self, option: &str) -> Result<()> {
        let args = ["grants", "--cluster", CLUSTER_OBJECT, "-n", PLATFORM, option];
        let printed = text(&run(self.env.control_plane.kubeconfig(), &args, "").await?);
        let is_needed =
            |line: &&str| [&self.database, USER, "SummingMergeTree"].iter().any(|word| line.contains(word));
        for grant in printed.lines().filter(|line| line.starts_with("GRANT")).filter(is_needed) {
            self.env.cluster.sql_everywhere(grant).await?;
        }
        Ok(())
    }

    /// Runs `rebuild --yes` as the administrator, and expects this exit code and all these words.
    pub async fn rebuild_command(&self, args: &[&str], code: i32, words: &[&str]) -> Result<()> {
        let output =
            self.run_rebuild(&[args, &["--yes", "--max-pause", "60s", "--timeout", "4m"]].concat()).await?;
        let said = text(&output);
        expect(
            &said,
            &(output.status.code(), words.iter().find(|it| !said.contains(**it))),
            &(Some(code), None),
        )
    }

    /// The command is `rebuild`, unless the first word names another.
    pub async fn run_rebuild(&self, args: &[&str]) -> Result<Output> {
        let is_plain = !matches!(args, ["backfill" | "rebalance", ..]);
        let mut command = self.command_with_login();
        command
            .args(is_plain.then_some("rebuild"))
            .args(args)
            .args(["--database", &self.database])
            .args(PLACE);
        command.output().await.context("rebuild")
    }

    /// `rebalance` of the whole present database.
    pub fn database_command(&self, options: &[&str]) -> Command {
        let mut command = self.command_with_login();
        command.args(["rebalance", &self.database]).args(options).args(PLACE);
        command
    }

    fn command_with_login(&self) -> Command {
        let server = self.env.cluster.member(0).unwrap();
        let (user, password) = server.login();
        let mut command = Command::new(paths::operator().unwrap());
        command.env("KUBECONFIG", self.env.control_plane.kubeconfig());
        command.env("CLICKHOUSE_URL", format!("http://{}", server.http()));
        command.env("CLICKHOUSE_USER", user).env("CLICKHOUSE_PASSWORD", password);
        command.stdin(Stdio::null()).kill_on_drop(true);
        command
    }

    /// SQL on the first member, with `{db}` for the present database.
    pub async fn on_first(&self, statement: &str) -> Result<String> {
        Ok(self.env.cluster.sql(0, &statement.replace("{db}", &self.database)).await?.trim().to_owned())
    }

    /// A table of the MergeTree family on every member, replicated unless there is one server. `engine` is like `Replacing(v)`.
    pub async fn merge_tree(&self, table: &str, columns: &str, engine: &str, keys: &str) -> Result<()> {
        let (family, arguments) = engine.split_once('(').unwrap_or((engine, ")"));
        let engine = match (self.env.cluster.members.len(), arguments) {
            (1, _) => format!("{family}MergeTree({arguments}"),
            (_, ")") => {
                format!("Replicated{family}MergeTree('/clickhouse/tables/{{uuid}}/{{shard}}', '{{replica}}')")
            }
            _ => format!(
                "Replicated{family}MergeTree('/clickhouse/tables/{{uuid}}/{{shard}}', '{{replica}}', {arguments}"
            ),
        };
        self.env
            .cluster
            .create_table(&self.database, table, &format!("({columns}) ENGINE = {engine} {keys}"))
            .await
    }

    pub async fn create(&self, what: &str, name: &str, rest: &str) -> Result<()> {
        let on = self.env.cluster.on_cluster(&self.database).await?;
        self.on_first(&format!("CREATE {what} {{db}}.{name} {on} {rest}")).await.map(drop)
    }

    /// `events` with [`ROWS`] rows in each shard, and an empty candidate with other keys.
    pub async fn events(&self) -> Result<()> {
        self.merge_tree("events", EVENTS, "", OLD).await?;
        self.merge_tree("events__pub_new", EVENTS, "", NEW).await?;
        for shard in self.env.cluster.shards() {
            self.env
                .cluster
                .sql(shard[0], &format!("INSERT INTO {}.events {}", self.database, events(ROWS)))
                .await?;
        }
        Ok(())
    }

    /// The tables around `events`. A view copies the id of each later row to `seen`.
    pub async fn inlets(&self) -> Result<()> {
        self.merge_tree("seen", "id UInt64", "", "ORDER BY id").await?;
        self.merge_tree("stored", EVENTS, "", "ORDER BY id").await?;
        self.create("MATERIALIZED VIEW", "reader", "TO {db}.seen AS SELECT id FROM {db}.events").await?;
        self.create("TABLE", "nothing", &format!("({EVENTS}) ENGINE = Null")).await?;
        for source in ["stored", "nothing"] {
            let select = format!("TO {{db}}.events AS SELECT id, user_id, at FROM {{db}}.{source}");
            self.create("MATERIALIZED VIEW", &format!("from_{source}"), &select).await?;
        }
        let spread = "ENGINE = Distributed('main', '{db}', 'events', id) SETTINGS background_insert_max_sleep_time_ms = 1000";
        self.create("TABLE", "spread", &format!("({EVENTS}) {spread}")).await?;
        let buffer = "ENGINE = Buffer('{db}', 'events', 1, 1, 1, 1000000, 1000000, 10000000, 10000000)";
        self.create("TABLE", "buffered", &format!("({EVENTS}) {buffer}")).await
    }

    /// On every member: a direct and an asynchronous writer, and one into each of these tables.
    pub async fn writers(&self, through: &[&str]) -> Result<Writers> {
        self.start_writers(through, QUEUED).await
    }

    /// A killed server loses what its Buffer table holds. A Distributed queue sends an unanswered insert again, which by default
    /// only the table deduplicates, and not its views.
    pub async fn writers_that_survive_a_server(&self) -> Result<Writers> {
        let mut writers = self.start_writers(&["spread", "stored", "nothing"], RESENT).await?;
        writers.expected_errors = SERVER_DOWN;
        Ok(writers)
    }

    async fn start_writers(&self, through: &[&str], queued: &'static [(&str, &str)]) -> Result<Writers> {
        let mut ways = vec![("events", &[][..]), ("events", ASYNCHRONOUS)];
        ways.extend(through.iter().map(|table| (*table, if *table == "spread" { queued } else { &[][..] })));
        let on_each = self.env.cluster.members.iter().flat_map(|member| {
            let writer = |&(table, settings): &(&str, _)| Writer {
                client: member.client(),
                table: format!("{}.{table}", self.database),
                settings,
            };
            Vec::from_iter(ways.iter().map(writer))
        });
        let all: Vec<Writer> = on_each.collect();
        // Together they insert a little more than one row a second, which replicas on a busy machine can still fetch.
        let (count, pace) = (all.len(), Duration::from_millis(800 * all.len() as u64));
        let writers = Writers::start(all, pace);
        writers.acknowledged(count).await?;
        Ok(writers)
    }

    /// Creates the TableRebuild `name` of `events`, with these further fields.
    pub async fn rebuild_as(&self, name: &str, more: Value) -> Result<()> {
        self.env.apply(&self.rebuild_manifest(name, &more)).await
    }

    pub fn rebuild_manifest(&self, name: &str, more: &Value) -> Value {
        let mut object = json!({
            "apiVersion": "clickhouse.dpone.dev/v1alpha1", "kind": "TableRebuild", "metadata": {"name": name, "namespace": SPACE},
            "spec": {
                "clusterRef": {"name": CLUSTER_OBJECT, "namespace": PLATFORM}, "database": self.database,
                "target": "events", "candidate": "events__pub_new", "maxPauseSeconds": 60,
            },
        });
        object["spec"].as_object_mut().unwrap().extend(more.as_object().cloned().unwrap_or_default());
        object["spec"].as_object_mut().unwrap().retain(|_, value| !value.is_null());
        object
    }

    pub async fn rebuild(&self, more: Value) -> Result<()> {
        self.rebuild_as(&self.database, more).await
    }

    pub async fn change_rebuild(&self, spec: Value) -> Result<()> {
        self.env
            .control_plane
            .merge_patch(Kind::Rebuild, SPACE, &self.database, &json!({ "spec": spec }))
            .await
    }

    /// Starts the next pass of this TableRebuild now. One that is blocked, or waits for its cutover, rests for five seconds.
    pub async fn wake_rebuild(&self, name: &str) -> Result<()> {
        let patch = json!({"metadata": {"annotations": {"clickhouse.dpone.dev/requestedAt": Uuid::new_v4().to_string()}}});
        self.env.control_plane.merge_patch(Kind::Rebuild, SPACE, name, &patch).await
    }

    /// The status, once it is of the present spec and passes the test or is final.
    pub async fn rebuild_status(
        &self,
        name: &str,
        what: &str,
        test: impl Fn(&Value) -> bool + Sync,
    ) -> Result<Value> {
        let found = |object: &Value| {
            let status = &object["status"];
            let is_current = status["observedGeneration"] == object["metadata"]["generation"];
            (is_current && (test(status) || status["phase"] == "Completed")).then(|| status.clone())
        };
        let status = self.env.wait_for(Kind::Rebuild, SPACE, name, LONG, what, found).await?;
        expect(&format!("{what}: {status}"), &test(&status), &true)?;
        Ok(status)
    }

    pub async fn rebuild_is(&self, field: &str, value: &str) -> Result<Value> {
        self.rebuild_status(&self.database, &format!("{field} {value}"), |status| status[field] == value)
            .await
    }

    /// The rebuild has this outcome, and its message has these words.
    pub async fn rebuild_says(&self, outcome: &str, words: &str) -> Result<Value> {
        let says = |status: &Value| status["conditions"].to_string().contains(words);
        self.rebuild_status(&self.database, words, |status| {
            status["outcome"].as_str().unwrap_or_default() == outcome && says(status)
        })
        .await
    }

    pub async fn cancel_rebuild(&self) -> Result<()> {
        self.env.control_plane.delete(Kind::Rebuild, SPACE, &self.database).await?;
        self.env.control_plane.wait_gone(Kind::Rebuild, SPACE, &self.database, LONG).await
    }

    /// The query gives this on every member, once replication has caught up.
    pub async fn everywhere_gives(&self, query: &str, wanted: &str) -> Result<()> {
        for member in 0..self.env.cluster.members.len() {
            self.member_gives(member, query, wanted).await?;
        }
        Ok(())
    }

    pub async fn member_gives(&self, member: usize, query: &str, wanted: &str) -> Result<()> {
        eventually(SOON, &format!("{query} gives {wanted} on member {member}"), || async {
            let found = self.env.cluster.sql(member, &query.replace("{db}", &self.database)).await?;
            Ok(Seen::when(found.trim() == wanted, found))
        })
        .await
    }

    /// No table is paused, or has any other setting of a rebuild.
    pub async fn unmarked(&self) -> Result<()> {
        let marked =
            r"SELECT name FROM system.tables WHERE database = '{db}' AND match(engine_full, '= \'[01]\'')";
        self.everywhere_gives(marked, "").await
    }

    /// Every writer gets in. `events` then has this sorting key, the first rows that pass the filter, and each acknowledged row once.
    pub async fn has_every_row(&self, writers: Writers, (key, filter): (&str, &str)) -> Result<()> {
        writers.all_get_in().await?;
        let written = writers.stop().await?;
        self.everywhere_gives(
            "SELECT sorting_key FROM system.tables WHERE database = '{db}' AND name = 'events'",
            key,
        )
        .await?;
        let sum = "SELECT count(), sum(cityHash64(id, user_id, at))";
        let first = format!(
            "SELECT CAST(1, 'UInt64') AS id, toUInt32(1) AS user_id, now() AS at WHERE 0 UNION ALL {}",
            events(ROWS)
        );
        let wanted = self
            .on_first(&format!(
                "{sum} FROM (SELECT id, toUInt32(user_id) AS user_id, at FROM ({first})) WHERE {filter}"
            ))
            .await?;
        self.everywhere_gives(&format!("{sum} FROM {{db}}.events WHERE id < {FIRST_ID}"), &wanted).await?;
        written.exactly_once(&self.env.cluster, &format!("{}.events", self.database)).await?;
        if self.on_first("EXISTS {db}.seen").await? == "1" {
            written.exactly_once(&self.env.cluster, &format!("{}.seen", self.database)).await?;
        }
        self.unmarked().await
    }
}
