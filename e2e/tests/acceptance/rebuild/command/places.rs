//! The command, and each command that it or the operator prints, acts on the cluster and the table that were meant.

use crate::commands::cli::text;
use crate::rebuild::bed::ROWS;
use crate::stage::{SOON, SPACE, Stage, expect};
use publication_e2e::Result;
use publication_e2e::error::Context;
use publication_e2e::kubernetes::Kind;
use publication_e2e::manifests::{CLUSTER_OBJECT, PLATFORM};
use publication_e2e::poll::{Seen, eventually};
use publication_e2e::writers::EVENTS;
use serde_json::{Value, json};

const SORTING_KEY: &str = "SELECT sorting_key FROM system.tables WHERE database = '{db}' AND name = 'events'";

/// The first command in the text that has these words.
pub fn printed(text: &str, words: &str) -> Result<String> {
    let starts = text.match_indices("publication-operator ").map(|(at, _)| &text[at..]);
    let mut commands = starts.filter_map(|rest| rest.split(['`', '\n']).next());
    commands
        .find(|it| it.contains(words))
        .map(str::to_owned)
        .context(format!("a command with {words} in {text}"))
}

pub async fn context(s: &mut Stage) -> Result<()> {
    s.allow_rebuilds(|_| {}).await?;
    s.events().await?;
    let own = std::fs::read_to_string(s.env.control_plane.kubeconfig()).context("the kubeconfig")?;
    let mut config: Value = serde_json::from_str(&own).context("the kubeconfig")?;
    config["contexts"][0]["name"] = json!("staging");
    config["current-context"] = json!("production");
    let file = s.env.work.write("two contexts", config.to_string())?.display().to_string();
    // Neither the environment nor the file's current context leads to an API server.
    let server = s.env.cluster.member(0)?;
    let (user, password) = server.login();
    let environment = format!(
        "KUBECONFIG=/nonexistent CLICKHOUSE_URL=http://{} CLICKHOUSE_USER='{user}' CLICKHOUSE_PASSWORD='{password}'",
        server.http()
    );
    let run = async |command: &str, code: i32| {
        let said = s
            .shell(&format!("{environment} {command} --timeout 4m 2>&1 && echo 'exit 0' || echo \"exit $?\""))
            .await?;
        expect(&said, &said.trim_end().ends_with(&format!("exit {code}")), &true).map(|()| said)
    };
    let start = format!(
        "publication-operator --context staging rebuild {}.events --kubeconfig '{file}' -n {SPACE} --cluster {PLATFORM}/{CLUSTER_OBJECT}",
        s.database
    );
    let said = run(&format!("{start} --order-by at --max-pause 1m --manual --yes"), 2).await?;
    let said = run(&printed(&said, "--switch")?, 0).await?;
    s.everywhere_gives(SORTING_KEY, "at").await?;
    let undo = printed(&said, "--undo")?;
    expect(&undo, &undo.contains(&format!("--cluster {PLATFORM}/{CLUSTER_OBJECT}")), &true)?;
    run(&format!("{undo} --max-pause 1m --yes"), 0).await?;
    s.everywhere_gives(SORTING_KEY, "id").await?;
    s.everywhere_gives("SELECT count() FROM {db}.events", &ROWS.to_string()).await
}

/// Two databases have a Distributed table of the same name over the target, with different sharding keys.
pub async fn distributed_twins(s: &mut Stage) -> Result<()> {
    s.allow_rebuilds(|_| {}).await?;
    s.grant_besides("--rebalance").await?;
    s.merge_tree("events", EVENTS, "", "ORDER BY id").await?;
    s.on_first("INSERT INTO {db}.events (id) SELECT number FROM numbers(100)").await?;
    let spread =
        |key: &str| format!("({EVENTS}) ENGINE = Distributed('main', '{}', 'events', {key})", s.database);
    s.create("TABLE", "spread", &spread("id")).await?;
    // This name sorts before that of the target's database.
    let twin = "CREATE TABLE default.spread ON CLUSTER main";
    s.on_first(&format!("{twin} {}", spread("id + 1"))).await?;
    let output =
        s.run_rebuild(&["rebalance", "spread", "--accept", "MixedReads", "--max-pause", "1m", "--yes"]).await;
    s.on_first("DROP TABLE default.spread ON CLUSTER main").await?;
    let output = output?;
    expect(&text(&output), &output.status.code(), &Some(0))?;
    let misplaced = "SELECT count(), countIf(id % 2 + 1 != toUInt8(getMacro('shard'))) FROM {db}.events";
    s.everywhere_gives(misplaced, "50\t0").await
}

pub async fn cluster_gone(s: &mut Stage) -> Result<()> {
    s.allow_rebuilds(|_| {}).await?;
    s.events().await?;
    s.rebuild(json!({"cutover": "Manual"})).await?;
    s.rebuild_is("phase", "CaughtUp").await?;
    s.env.control_plane.delete(Kind::Cluster, PLATFORM, CLUSTER_OBJECT).await?;
    s.env.control_plane.wait_gone(Kind::Cluster, PLATFORM, CLUSTER_OBJECT, SOON).await?;
    s.cancel_rebuild().await?;

    let events = format!(
        "kubectl -n {SPACE} get events --field-selector reason=SettingsLeft,involvedObject.name={} -o 'jsonpath={{.items[*].message}}'",
        s.database
    );
    let note = eventually(SOON, "the event", || async {
        let note = s.shell(&events).await?;
        Ok(if note.trim().is_empty() { Seen::not_yet("no event") } else { Seen::Done(note) })
    })
    .await?;
    let mark = "enable_block_number_column = '1'";
    let definition = s.on_first("SHOW CREATE TABLE {db}.events FORMAT TSVRaw").await?;
    expect(&format!("{note}\n{definition}"), &[note.contains(mark), definition.contains(mark)], &[true; 2])?;

    s.allow_rebuilds(|_| {}).await?;
    s.env.wait_cluster_ready(SOON).await?;
    s.shell(&printed(&note, "--lift")?).await?;
    s.unmarked().await
}
