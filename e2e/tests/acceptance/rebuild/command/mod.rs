//! `rebuild`, as an author runs it while clients insert.

mod definitions;
mod places;

use crate::case::{Case, case};
use crate::publish::desk::{Desk, PASSWORD, candidates, ends};
use crate::shapes::{ONE_SERVER, TWO_BY_ONE, TWO_BY_TWO};
use crate::stage::{SOON, Stage, expect};
use publication_e2e::error::Context;
use publication_e2e::manifests::PLATFORM;
use publication_e2e::poll::{Seen, eventually};
use publication_e2e::proxy::{Fault, Rule, StatementKind};
use publication_e2e::writers::{EVENTS, FIRST_ID, Writer, Writers, events};
use publication_e2e::{Result, paths};
use serde_json::json;
use std::path::PathBuf;
use std::process::Stdio;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::process::{Child, Command};

pub const CASES: &[Case] = &[
    case("rebuild_command_there_and_back", 2, |s| Box::pin(there_and_back(s))),
    case("rebuild_command_cancels_and_lifts", TWO_BY_TWO, |s| Box::pin(cancels_and_lifts(s))),
    case("rebuild_command_with_a_shorter_ttl", ONE_SERVER, |s| Box::pin(definitions::shorter_ttl(s))),
    case("rebuild_command_makes_a_table_replicated", TWO_BY_ONE, |s| Box::pin(definitions::replication(s))),
    case("rebuild_command_has_a_remedy_for_separate_copies", 2, |s| {
        Box::pin(definitions::separate_copies(s))
    }),
    case("rebuild_command_keeps_a_ttl_that_reads_a_dictionary", 2, |s| {
        Box::pin(definitions::dictionary_ttl(s))
    }),
    case("rebuild_command_prints_commands_for_the_same_context", 2, |s| Box::pin(places::context(s))),
    case("rebuild_command_obeys_the_database_of_a_distributed_table", TWO_BY_ONE, |s| {
        Box::pin(places::distributed_twins(s))
    }),
    case("rebuild_command_removes_the_settings_that_an_event_names", 2, |s| {
        Box::pin(places::cluster_gone(s))
    }),
];

const ROWS: u64 = 5_000;
const KEYS: &str = "PARTITION BY toYYYYMM(at) PRIMARY KEY id ORDER BY (id, at) TTL at + INTERVAL 50 YEAR COMMENT 'it''s live'";

/// An author with the chart's role and the grants of the guide, and the table `events`.
struct Author {
    space: String,
    kubeconfig: PathBuf,
}

impl Author {
    async fn new(s: &mut Stage) -> Result<(Self, Writers)> {
        let (desk, database) = (Desk::new(s).await?, s.database.clone());
        desk.may_view_the_platform(s).await?;
        let (plane, space) = (&s.env.control_plane, desk.space);
        let rights = ["--verb=create,delete,get,list,watch,patch", "--resource=tablerebuilds"];
        plane.kubectl(["create", "role", "rebuilds", "-n", &space].into_iter().chain(rights)).await?;
        let account = format!("--serviceaccount={space}:author");
        plane
            .kubectl(["create", "rolebinding", "rebuilds", "-n", &space, "--role=rebuilds", &account])
            .await?;
        let kubeconfig =
            plane.kubeconfig_for_token(&space, &plane.service_account_token(&space, "author").await?)?;

        s.env.cluster.sql_everywhere("CREATE USER IF NOT EXISTS copier IDENTIFIED BY 'copies'").await?;
        s.env.cluster.sql_everywhere("GRANT TABLE ENGINE ON ReplicatedReplacingMergeTree TO author").await?;
        let secret = json!({
            "apiVersion": "v1", "kind": "Secret", "metadata": {"name": "copier", "namespace": PLATFORM},
            "stringData": {"username": "copier", "password": "copies"},
        });
        s.env.apply(&secret).await?;
        s.platform(|cluster| {
            cluster["spec"]["access"][0]["rebuildUser"] = json!({"secretRef": {"name": "copier"}});
            cluster["spec"]["access"][0]["databases"] = json!([{"name": database}]);
        })
        .await?;
        s.grant_rebuilds().await?;

        let cluster = &s.env.cluster;
        let columns =
            format!("{EVENTS}, `it's` String DEFAULT 'x', INDEX by_user user_id TYPE minmax GRANULARITY 1");
        let path = if s.replicated {
            String::new()
        } else {
            format!("('/fixed/{{shard}}/{database}', '{{replica}}')")
        };
        cluster
            .create_table(
                &database,
                "events",
                &format!("({columns}) ENGINE = ReplicatedMergeTree{path} {KEYS}"),
            )
            .await?;
        let table = format!("{database}.events");
        for shard in cluster.shards() {
            cluster.sql(shard[0], &format!("INSERT INTO {table} (id, user_id, at) {}", events(ROWS))).await?;
        }
        let each = cluster.members.iter().map(|it| Writer {
            client: it.client(),
            table: table.clone(),
            settings: &[],
        });
        let writers = Writers::start(each.collect(), Duration::from_secs(1));
        writers.acknowledged(2).await?;
        Ok((Self { space, kubeconfig }, writers))
    }

    fn start(&self, s: &Stage, mut command: Command, args: &[&str]) -> Result<Child> {
        command.args(args).args(["-n", &self.space]).env("KUBECONFIG", &self.kubeconfig);
        command.env("CLICKHOUSE_URL", format!("http://{}", s.env.cluster.member(0)?.http()));
        command.env("CLICKHOUSE_USER", "author").env("CLICKHOUSE_PASSWORD", PASSWORD);
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        command.kill_on_drop(true).spawn().context("start the command")
    }

    /// Expects this exit code and these words.
    async fn run(&self, s: &Stage, args: &[&str], code: i32, words: &str) -> Result<String> {
        ends(self.start(s, Command::new(paths::operator()?), args)?, code, words).await
    }

    async fn rebuild(&self, s: &Stage, args: &[&str], code: i32, words: &str) -> Result<String> {
        let wait = if args.contains(&"--no-wait") { &[][..] } else { &["--timeout", "3m"] };
        self.run(s, &[&["rebuild", "events"], wait, args].concat(), code, words).await
    }

    /// Runs `rebuild` on a terminal, and types this at the question.
    async fn answers(&self, s: &Stage, args: &[&str], typed: &str, code: i32, words: &str) -> Result<()> {
        let mut python = Command::new("python3");
        python.args([
            "-c",
            "import os, pty, sys; sys.exit(os.waitstatus_to_exitcode(pty.spawn(sys.argv[1:])))",
        ]);
        python.arg(paths::operator()?).arg("rebuild");
        let (mut child, mut seen) = (self.start(s, python, args)?, Vec::new());
        while !seen.ends_with(b"start the rebuild: ") {
            let byte = child.stdout.as_mut().unwrap().read_u8().await;
            seen.push(byte.context(format!("the question after {}", String::from_utf8_lossy(&seen)))?);
        }
        let mut keyboard = child.stdin.take().unwrap();
        keyboard.write_all(typed.as_bytes()).await.context("the answer")?;
        ends(child, code, words).await.map(drop)
    }

    async fn has_left_nothing(&self, s: &Stage) -> Result<()> {
        expect("candidates", &candidates(s).await?.concat(), &Vec::new())?;
        let objects =
            s.env.control_plane.kubectl(["get", "trebuild", "-n", &self.space, "-o", "name"]).await?;
        expect("objects", &objects.trim(), &"")
    }
}

async fn definitions(s: &Stage) -> Result<Vec<String>> {
    let mut all = Vec::new();
    for member in &s.env.cluster.members {
        all.push(member.sql(&format!("SHOW CREATE TABLE {}.events FORMAT TSVRaw", s.database)).await?);
    }
    Ok(all)
}

async fn has_every_row(s: &Stage, writers: Writers) -> Result<()> {
    let table = format!("{}.events", s.database);
    writers.all_get_in().await?;
    writers.stop().await?.exactly_once(&s.env.cluster, &table).await?;
    for member in &s.env.cluster.members {
        let first =
            member.sql(&format!("SELECT count(), uniqExact(id) FROM {table} WHERE id < {FIRST_ID}")).await?;
        expect("the first rows", &first.trim(), &format!("{ROWS}\t{ROWS}").as_str())?;
    }
    Ok(())
}

// proves: Y-10
async fn there_and_back(s: &mut Stage) -> Result<()> {
    let (author, writers) = Author::new(s).await?;
    let before = definitions(s).await?;
    let cluster = ["--cluster", "platform/analytics", "--database", &s.database];
    let bad: [(&[&str], &str); 6] = [
        (&["--order-by", "id) TTL (at"], "brackets or quotes do not match"),
        (&["--order-by", "id,at"], "has this definition already"),
        (&["--drop-column", "none"], "has no column `none`"),
        (&["--undo"], "Pass the old definition"),
        (&["--engine", "ReplacingMergeTree(at)"], "Pass --yes"),
        (
            &["--engine", "ReplacingMergeTree(at)", "--partition-by", "user_id % 2"],
            "merge only within a partition",
        ),
    ];
    let swapped = "CREATE TABLE t (user_id UInt32, id UInt64, at DateTime, `it's` String) ENGINE = MergeTree ORDER BY at";
    let swapped = s.env.work.write("swapped.sql", swapped)?.display().to_string();
    let order: (&[&str], _) =
        (&["--definition", &swapped, "--accept", "ChangedColumns"], "another order: user_id, id, at");
    for (args, words) in bad.into_iter().chain([order]) {
        author.rebuild(s, &[&cluster, args].concat(), 1, words).await?;
    }
    let nested = "id UInt8, links Nested(at DateTime, name String)";
    s.merge_tree("spans", nested, "", "ORDER BY id").await?;
    let file = format!("CREATE TABLE t ({nested}, kind UInt8) ENGINE = MergeTree ORDER BY id");
    let file = s.env.work.write("nested.sql", file)?.display().to_string();
    author
        .run(s, &[&["rebuild", "spans", "--definition", &file], &cluster[..]].concat(), 1, "Pass --yes")
        .await?;
    author.has_left_nothing(s).await?;

    let change =
        ["--order-by", "(user_id, at)", "--drop-column", "it's", "--unique", "id", "--manual", "--yes"];
    author.rebuild(s, &[&cluster[..], &change].concat(), 2, "--switch").await?;
    author.rebuild(s, &["--order-by", "at"], 1, "already").await?;
    let numbered = before.iter().map(|it| it.replace("= 8192", "= 8192, enable_block_number_column = '1'"));
    expect("definitions before the switch", &definitions(s).await?, &numbered.collect())?;
    author.rebuild(s, &["--switch", "--max-pause", "1m"], 0, "Inserts were paused for").await?;
    for new in definitions(s).await? {
        let found = ["ORDER BY (user_id, at)", "INDEX by_user", "TTL at", "s live", "PRIMARY KEY", "`it"]
            .map(|it| new.contains(it));
        expect(&new, &found, &[true, true, true, true, false, false])?;
    }

    writers.acknowledged(2).await?;
    author.run(s, &["rollback", "events"], 1, "inserted since: about").await?;
    for command in [&["status", "events"][..], &["history", "events"], &["tables"]] {
        let said = author.run(s, command, 0, "events").await?;
        expect(&said, &said.contains(&(1_u64 << 53).to_string()), &false)?;
    }
    author.rebuild(s, &["--undo", "--max-pause", "1m", "--yes"], 0, "come back with defaults only").await?;
    let fresh = before
        .iter()
        .map(|it| it.replace(&format!("}}/{}", s.database), &format!("}}/{}_{{uuid}}", s.database)));
    expect("definitions after the undo", &definitions(s).await?, &fresh.collect())?;
    has_every_row(s, writers).await
}

// proves: Y-7
async fn cancels_and_lifts(s: &mut Stage) -> Result<()> {
    s.replicated_database().await?;
    let (author, writers) = Author::new(s).await?;
    let database = s.database.clone();
    let spread = format!("({EVENTS}) ENGINE = Distributed('main', '{database}', 'events', id)");
    s.env.cluster.create_table(&database, "events_all", &spread).await?;
    let place = ["--cluster", "platform/analytics", "--database", &database];
    let asked = [&place[..], &["events_all", "--partition-by", "tuple()"]].concat();
    author.answers(s, &asked, "\x03", 3, "interrupted").await?;
    author.has_left_nothing(s).await?;
    author.answers(s, &[&asked[..], &["--manual", "--no-wait"]].concat(), "yes\n", 0, "To follow").await?;
    author.rebuild(s, &[], 2, "--switch").await?;
    author.rebuild(s, &["--suspend", "--max-bytes-per-second", "3Gi"], 0, "Changed").await?;
    author.rebuild(s, &[], 2, "--resume").await?;
    author.rebuild(s, &["--cancel"], 0, "Dropped").await?;
    author.has_left_nothing(s).await?;

    let new = format!("({EVENTS}, `it's` String) engine = ReplicatedMergeTree order by at");
    s.env.cluster.create_table(&database, "events__pub_planned", &new).await?;
    let manifest = |more: &str| {
        let spec = format!(
            "clusterRef: {{name: analytics, namespace: platform}}, database: {database}, target: events, candidate: events__pub_planned"
        );
        let text = format!(
            "{{apiVersion: clickhouse.dpone.dev/v1alpha1, kind: TableRebuild, metadata: {{name: planned}}, spec: {{{spec}{more}}}}}"
        );
        s.env.work.write("rebuild.yaml", text).map(|path| path.display().to_string())
    };
    author.run(s, &["plan", "-f", &manifest("")?], 0, "rows to copy").await?;
    author.run(s, &["plan", "-f", &manifest(", dropColumns: [id]")?], 1, "dropColumns").await?;

    // The operator dies with its EXCHANGE sent, and the old table still paused.
    let exchange =
        s.env.rule(Rule::new(Fault::HoldAnswer).kind(StatementKind::Exchange).containing(&database))?;
    let file =
        s.env.work.write("new.sql", format!("-- by time\ncreate table any {new};\n"))?.display().to_string();
    let change = ["--definition", &file, "--max-pause", "1m", "--yes", "--no-wait"];
    author.rebuild(s, &[&place[..], &change].concat(), 0, "+ ORDER BY at").await?;
    exchange.reached(1, SOON * 3).await.map_err(|error| s.env.explain(&error))?;
    s.env.operator(0)?.kill9().await?;
    s.env.clear_faults().await?;
    let platform =
        Author { space: author.space.clone(), kubeconfig: s.env.control_plane.kubeconfig().to_owned() };
    platform.rebuild(s, &["--lift"], 0, "It has its new definition").await?;
    has_every_row(s, writers).await?;

    // An ALTER that arrives after the end.
    s.env
        .cluster
        .sql(0, &format!("ALTER TABLE {database}.events MODIFY SETTING max_parts_in_total = '0'"))
        .await?;
    platform.rebuild(s, &["--lift"], 0, "takes inserts on every replica").await?;
    eventually(SOON, "no pause is left", || async {
        let all = definitions(s).await?;
        Ok(Seen::when(
            all.iter().all(|it| it.contains("ORDER BY at") && !it.contains("max_parts")),
            all.concat(),
        ))
    })
    .await?;
    s.env.operator(0)?.restart().await?;
    author.rebuild(s, &[], 0, "The old table is retained").await?;
    author.rebuild(s, &["--cancel"], 1, "switched already").await.map(drop)
}
