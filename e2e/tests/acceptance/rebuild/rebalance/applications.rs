//! A whole application goes from one shard to two and back, while it writes. The judge is a twin database on one server that gets the
//! same inserts.

use super::database::doctor;
use crate::commands::cli::text;
use crate::rebuild::bed::USER;
use crate::stage::{SOON, Stage, expect};
use publication_e2e::error::Context;
use publication_e2e::poll::{Seen, eventually};
use publication_e2e::{Result, paths};
use serde_json::json;
use std::cell::Cell;
use std::process::Stdio;
use std::time::Duration;
use tokio::io::{AsyncBufReadExt, BufReader};

const OPTIONS: [&str; 7] =
    ["--yes", "--accept", "MixedReads,RepeatedInserts,Deduplication", "--retain", "1s", "--max-pause", "60s"];
/// The Distributed table queues the rows of every shard, and sends them again until they are taken.
const QUEUED: [(&str, &str); 2] = [("prefer_localhost_replica", "0"), ("insert_deduplicate", "0")];
const PACE: Duration = Duration::from_secs(3);

struct Application {
    traffic: String,
    /// Each table that clients insert into, with its sharding key.
    keys: Vec<(String, String)>,
    turns: Cell<u64>,
}

// proves: Y-14, X-3
pub async fn there_and_back(s: &mut Stage, name: &str) -> Result<()> {
    s.allow_rebuilds(|cluster| {
        cluster["spec"]["accept"]["dependents"] = json!(["MaterializedView", "Dictionary"]);
    })
    .await?;
    for option in ["--rebalance", "--rollups"] {
        s.grant_besides(option).await?;
    }
    s.weigh(&[1, 0]).await?;
    let application = Application::install(s, name).await?;
    application.write(s).await?;
    application.compare(s).await?;
    set_up_the_second_server(s).await?;

    s.weigh(&[1, 1]).await?;
    application
        .writing(s, async {
            kill_during_the_second_table(s).await?;
            rebalance(s).await
        })
        .await?;
    application.compare(s).await?;
    for (table, key) in &application.keys {
        let misplaced = format!("SELECT countIf({key} % 2 != _shard_num - 1) FROM {{db}}.{table}_all");
        expect(
            &format!("the rows of {table} on the wrong shard"),
            &s.on_first(&misplaced).await?.as_str(),
            &"0",
        )?;
    }

    s.weigh(&[1, 0]).await?;
    application
        .writing(s, async {
            let plan = text(
                &s.database_command(&[&OPTIONS[..], &["--dry-run"]].concat())
                    .output()
                    .await
                    .context("the plan")?,
            );
            for line in plan.lines().filter(|line| line.contains("--to-table")) {
                let view =
                    line.split([' ', '.']).skip_while(|word| *word != s.database).nth(1).context(line)?;
                s.rebuild_command(
                    &[&["rebalance", view, "--to-table", &format!("{view}_data")], &OPTIONS[1..5]].concat(),
                    0,
                    &[],
                )
                .await?;
            }
            rebalance(s).await
        })
        .await?;
    eventually(SOON, "the second shard can be removed", || async {
        let said = doctor(s, &[]).await?;
        Ok(Seen::when(said.contains("shard 2 can be removed"), said))
    })
    .await?;
    let stored =
        "SELECT name FROM system.tables WHERE database = currentDatabase() AND engine LIKE '%MergeTree'";
    let second = s.env.cluster.member(1)?.client();
    for table in second.sql_with(stored, &[("database", &s.database)]).await?.lines() {
        second.sql(&format!("TRUNCATE TABLE {}.`{table}`", s.database)).await?;
    }
    application.compare(s).await?;
    s.weigh(&[]).await
}

/// The server loses all but its configuration, and gets what one run of `doctor --print-fix` prints.
async fn set_up_the_second_server(s: &Stage) -> Result<()> {
    let second = s.env.cluster.member(1)?.client();
    second
        .sql_with(&format!("DROP DATABASE {} SYNC", s.database), &[("check_table_dependencies", "0")])
        .await?;
    second.sql(&format!("DROP USER publisher, {USER}")).await?;
    let script = doctor(s, &["--print-fix"]).await?;
    expect(&script, &(script.matches("-- On ").count(), script.contains(&twin(s))), &(1, true))?;
    for statement in script.lines().filter(|line| !line.starts_with("--")) {
        second.sql(statement).await?;
    }
    let again = doctor(s, &["--print-fix"]).await?;
    expect(&again, &again.starts_with("-- Every server has"), &true)?;
    s.env.wait_cluster_ready(SOON * 2).await.map(drop)
}

async fn rebalance(s: &Stage) -> Result<()> {
    let output = s.database_command(&OPTIONS).output().await.context("rebalance")?;
    expect(&text(&output), &output.status.code(), &Some(0))
}

async fn kill_during_the_second_table(s: &Stage) -> Result<()> {
    let mut command = s.database_command(&OPTIONS);
    let mut child = command.stdout(Stdio::null()).stderr(Stdio::piped()).spawn().context("rebalance")?;
    let (mut lines, mut said) = (BufReader::new(child.stderr.take().unwrap()).lines(), String::new());
    while said.split_once("NEEDS").is_none_or(|(_, run)| run.matches("Each row of").count() < 2) {
        said += &(lines.next_line().await.context("its output")?.context(said.clone())? + "\n");
    }
    child.kill().await.context("the kill")
}

impl Application {
    async fn install(s: &Stage, name: &str) -> Result<Self> {
        let folder = paths::root().join("e2e/applications").join(name);
        let [schema, traffic] =
            ["schema.sql", "traffic.sql"].map(|file| std::fs::read_to_string(folder.join(file)).unwrap());
        s.on_first("CREATE DATABASE {db}_twin").await?;
        run(s, &s.database, &schema.replace("$on", "ON CLUSTER main").replace("$R", "Replicated"), &[])
            .await?;
        run(s, &twin(s), &schema.replace("$on", "").replace("$R", ""), &[]).await?;
        let mut keys = Vec::new();
        for table in traffic.lines().filter_map(|line| line.strip_prefix("INSERT INTO ")?.split(' ').next()) {
            let key = format!(
                "SELECT sorting_key FROM system.tables WHERE database = '{{db}}' AND name = '{table}'"
            );
            let key = format!("cityHash64({})", s.on_first(&key).await?);
            let engine = format!("AS {{db}}.{table} ENGINE = Distributed(main, {{db}}, {table}, {key})");
            s.create("TABLE", &format!("{table}_all"), &engine).await?;
            keys.push((table.to_owned(), key));
        }
        Ok(Self { traffic, keys, turns: Cell::new(0) })
    }

    async fn write(&self, s: &Stage) -> Result<()> {
        self.turns.update(|turns| turns + 1);
        let traffic = self.traffic.replace("$turn", &self.turns.get().to_string());
        let distributed = |text: String, (table, _): &(String, String)| {
            text.replace(&format!("INSERT INTO {table} "), &format!("INSERT INTO {table}_all "))
        };
        run(s, &s.database, &self.keys.iter().fold(traffic.clone(), distributed), &QUEUED).await?;
        run(s, &twin(s), &traffic, &[]).await
    }

    async fn writing(&self, s: &Stage, work: impl Future<Output = Result<()>>) -> Result<()> {
        let is_done = Cell::new(false);
        let writer = async {
            while !is_done.get() {
                self.write(s).await?;
                tokio::time::sleep(PACE).await;
            }
            Ok(())
        };
        let work = async { work.await.map(|()| is_done.set(true)) };
        futures::try_join!(writer, work).map(drop)
    }

    /// Gathers each table's rows from all shards in a table like the twin's, and compares both once they are merged.
    async fn compare(&self, s: &Stage) -> Result<()> {
        for (table, _) in &self.keys {
            s.on_first(&format!("SYSTEM FLUSH DISTRIBUTED {{db}}.{table}_all")).await?;
        }
        let tables = "SELECT if(v.name = '', t.name, v.name), t.name, t.engine FROM system.tables AS t \
            LEFT JOIN system.tables AS v ON t.name = concat('.inner_id.', toString(v.uuid)) \
            WHERE t.database = '{db}_twin' AND t.engine LIKE '%MergeTree' AND t.name != 'gathered'";
        for line in s.on_first(tables).await?.lines() {
            let [name, storage, engine] = <[&str; 3]>::try_from(Vec::from_iter(line.split('\t'))).unwrap();
            s.on_first(&format!("CREATE OR REPLACE TABLE {{db}}_twin.gathered AS {{db}}_twin.`{storage}`"))
                .await?;
            s.on_first(&format!(
                "INSERT INTO {{db}}_twin.gathered SELECT * FROM cluster(main, {{db}}.{name})"
            ))
            .await?;
            let states = "SELECT name FROM system.columns \
                WHERE database = '{db}_twin' AND table = 'gathered' AND type LIKE 'AggregateFunction%'";
            let states = s.on_first(states).await?;
            let finished = String::from_iter(
                states.lines().map(|it| format!(" REPLACE (finalizeAggregation({it}) AS {it})")),
            );
            let merged = if engine == "MergeTree" { "" } else { "FINAL" };
            let read = |table: &str| {
                format!(
                    "SELECT count(), sum(cityHash64(toString(tuple(*)))) FROM (SELECT *{finished} FROM {{db}}_twin.`{table}` {merged})"
                )
            };
            expect(name, &s.on_first(&read("gathered")).await?, &s.on_first(&read(storage)).await?)?;
        }
        Ok(())
    }
}

fn twin(s: &Stage) -> String {
    format!("{}_twin", s.database)
}

async fn run(s: &Stage, database: &str, statements: &str, settings: &[(&str, &str)]) -> Result<()> {
    let settings = [settings, &[("database", database)]].concat();
    for statement in statements.replace("$db", database).trim().split(";\n") {
        s.env.cluster.member(0)?.client().sql_with(statement, &settings).await?;
    }
    Ok(())
}
