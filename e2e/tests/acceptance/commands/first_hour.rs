//! What a new user tries first says what happened to the rows, and what to do next.

use super::cli::{run, text};
use super::spellings::User;
use crate::case::{Case, case};
use crate::publish::desk::{Desk, candidates, ends, rows};
use crate::shapes::ONE_SERVER;
use crate::stage::{SOON, SPACE, Stage, expect};
use publication_e2e::Result;
use publication_e2e::cluster::{COLUMNS, SHARDED};
use publication_e2e::error::Context;
use publication_e2e::manifests::{self, PLATFORM, Publication};
use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt, BufReader};

pub const CASES: &[Case] = &[
    case("first_hour_dry_runs_and_the_summary", 2, |s| Box::pin(dry_runs(s))),
    case("first_hour_dry_runs_of_partitions_and_sets", 2, |s| Box::pin(dry_runs_of_parts(s))),
    case("first_hour_new_table_from_a_file", ONE_SERVER, |s| Box::pin(new_table(s))),
    case("first_hour_without_an_operator", 2, |s| Box::pin(without_an_operator(s))),
    case("first_hour_idle_candidate_is_blocked", 2, |s| Box::pin(idle_candidate(s))),
    case("first_hour_errors_name_the_option", ONE_SERVER, |s| Box::pin(errors(s))),
];

/// Expects each of the first words in the text, and none of the second.
fn has(said: &str, wanted: &[&str], unwanted: &[&str]) -> Result<()> {
    let line = Vec::from_iter(said.split_whitespace()).join(" ");
    let mut all = wanted.iter().map(|it| (it, true)).chain(unwanted.iter().map(|it| (it, false)));
    all.try_for_each(|(words, is_wanted)| {
        expect(&format!("{words:?} in\n{said}"), &line.contains(words), &is_wanted)
    })
}

async fn dry_runs(s: &mut Stage) -> Result<()> {
    s.env.cluster.table_with_rows(&s.database, "orders", 3, 0).await?;
    let (desk, query) = (Desk::new(s).await?, rows(5));
    let counts = async || s.env.cluster.counts(&s.database, "orders").await;
    let said = desk.run(s, &["--query", &query, "--unique", "id", "--dry-run"], 0, "would publish").await?;
    has(&said, &["3 -> 5 (+2)", "3 of the present rows", "unique Passed"], &["dry-run"])?;
    let said = desk.run(s, &["--query", &query, "--unique", "value", "--dry-run"], 1, "would refuse").await?;
    has(&said, &["CHECK_FAILED"], &["(R-1)"])?;
    let left = (counts().await?, candidates(s).await?.concat(), desk.objects(s).await?.len());
    expect("rows, candidates and objects", &left, &(vec![3, 3], vec![], 0))?;

    let said = desk.run(s, &["--query", &query, "--unique", "id"], 0, "Succeeded").await?;
    has(&said, &["3 -> 5 (+2)", "unique Passed", "To undo it:"], &["Conditions", "TerminalSuccess", "\x1b"])?;

    // The namespace has published this table, so its name is enough.
    let author = async |line: &str, code| {
        ends(desk.start_printed(s, &format!("x {line} -n {}", desk.space))?, code, "").await
    };
    has(&author("rollback orders --dry-run", 0).await?, &["5 -> 3 (-2)", "5 of the present rows"], &[])?;
    s.env.cluster.table_with_rows(&s.database, "orders__pub_1", 7, 0).await?;
    let said = author("publish orders --candidate orders__pub_1 --rows 7 --dry-run -o json", 0).await?;
    let report: Value =
        serde_json::Deserializer::from_str(&said).into_iter().next().context("JSON")?.context("JSON")?;
    let table = &report["tables"][0];
    expect(
        &said,
        &json!([report["verdict"], table["change"]["rows"], table["replacedRows"]]),
        &json!(["admissible", 7, 5]),
    )?;
    has(
        &author("publish orders --candidate orders__pub_1 --rows 8 --dry-run", 2).await?,
        &["7 counted"],
        &[],
    )?;
    has(&author("publish items --query SELECT(1)id", 64).await?, &["DATABASE.TABLE"], &[])?;
    expect("rows and objects", &(counts().await?, desk.objects(s).await?.len()), &(vec![5, 5], 1))
}

async fn dry_runs_of_parts(s: &mut Stage) -> Result<()> {
    crate::partitions::grant(s).await?;
    let (cluster, name) = (&s.env.cluster, &s.database);
    let layout = format!("({COLUMNS}) ENGINE = {SHARDED} PARTITION BY intDiv(id, 10) ORDER BY id");
    cluster.create_table(name, "orders", &layout).await?;
    s.on_first("INSERT INTO {db}.orders SELECT number, 'old' FROM numbers(25)").await?;
    cluster.sql(1, &format!("SYSTEM SYNC REPLICA {name}.orders")).await?;
    let desk = Desk::new(s).await?;
    let args = ["--query", &rows(4), "--partitions-from-data", "--dry-run"];
    has(&desk.run(s, &args, 0, "would publish").await?, &["25 -> 19 (-6)", "10 of the present rows"], &[])?;
    has(&desk.run(s, &args[..3], 0, "Succeeded").await?, &["25 -> 19 (-6)"], &[])?;

    let mut tables = Vec::new();
    for target in ["left", "right"] {
        let candidate = format!("{target}__pub_1");
        cluster.table_with_rows(name, target, 3, 0).await?;
        cluster.table_with_rows(name, &candidate, 5, 100).await?;
        tables.push(Publication { candidate, ..Publication::new(SPACE, "", name, target, 5) });
    }
    s.env.apply(&manifests::set(name, &tables)).await?;
    crate::sets::kind::ended(s, name, "Succeeded").await?;
    let said = s.shell(&format!("publication-operator rollback set/{name} -n {SPACE} --dry-run")).await?;
    has(&said, &[".left: rows 5 -> 3", ".right: rows 5 -> 3", "would publish"], &[])?;
    expect("rows", &cluster.counts(name, "left").await?, &vec![5, 5])
}

async fn new_table(s: &mut Stage) -> Result<()> {
    let user = User::administrator(s).await?;
    let csv = "id,zip,price,day,at,ok,size\n1,10115,19.90,2026-01-02,2026-03-29 02:30:00,true,\n\
               2,\"007\",5.00,2026-12-31,2026-12-31T23:59:59Z,false,3\n";
    let lines = r#"{"id": 1, "zip": "10115", "price": 19.90, "day": "2026-01-02", "at": "2026-03-29 02:30:00", "ok": true, "size": null}
                   {"zip":"007","id":2,"price":5.00,"day":"2026-12-31","at":"2026-12-31T23:59:59Z","ok":false,"size":3}"#;
    let german = csv.replace(',', ";").replace('.', ",");
    let tabs = csv.replace(',', "\t").replace('"', "");
    for (table, content, options) in
        [("a", csv, ""), ("b", lines, ""), ("c", &german, " --decimal-mark comma"), ("d", &tabs, "")]
    {
        let file = s.env.work.write(&format!("{}-{table}", s.database), content)?;
        let publish = format!("publish {{db}}.{table} --file {}{options}", file.display());
        user.run(&publish, 1, &format!("{{db}}.{table} does not exist")).await?;
        user.run(&format!("{publish} --order-by id"), 0, "2 in a new table").await?;
        let types = format!(
            "SELECT type FROM system.columns WHERE database = '{{db}}' AND table = '{table}' ORDER BY position FORMAT TSVRaw"
        );
        s.everywhere_gives(
            &types,
            "Int64\nString\nDecimal(18, 4)\nDate\nDateTime('UTC')\nBool\nNullable(Int64)",
        )
        .await?;
        let stored = "1\t10115\t19.9\t2026-01-02\t2026-03-29 02:30:00\ttrue\t\\N\n2\t007\t5\t2026-12-31\t2026-12-31 23:59:59\tfalse\t3";
        s.everywhere_gives(&format!("SELECT * FROM {{db}}.{table} ORDER BY id"), stored).await?;
    }
    let file = s.env.work.write(&format!("{}-headless", s.database), "1,a\n2,b\n")?;
    user.run(&format!("publish {{db}}.e --file {} --order-by tuple()", file.display()), 1, "is not a header")
        .await
        .map(drop)
}

async fn without_an_operator(s: &mut Stage) -> Result<()> {
    s.spoilt = true;
    s.tables(true, 5).await?;
    let desk = Desk::new(s).await?;
    s.env.operator(0)?.kill9().await?;
    let doctor = run(s.env.control_plane.kubeconfig(), &["doctor", "-n", PLATFORM], "").await?;
    expect(&text(&doctor), &doctor.status.code(), &Some(2))?;
    has(&text(&doctor), &["the operator does not answer"], &["Healthy", "Passed checks"])?;
    has(&desk.run(s, &["--query", &rows(7)], 3, "Check that it runs").await?, &[], &["Loading"])?;
    expect("candidates", &candidates(s).await?, &vec![vec!["orders__pub_1".to_owned()]; 2])?;

    // A loaded candidate costs nothing more, so its publication waits for the operator.
    let mut waiting = desk.start(s, &["--candidate", "orders__pub_1", "--rows", "5"])?;
    let mut output = BufReader::new(waiting.stdout.take().context("its output")?).lines();
    let first = output.next_line().await.context("a line")?.unwrap_or_default();
    has(&first, &["The operator has not seen the publication"], &[])?;
    let pid = waiting.id().and_then(|id| Pid::from_raw(id.cast_signed())).context("a pid")?;
    kill_process(pid, Signal::INT).context("Ctrl-C")?;
    ends(waiting, 3, "continues without this command").await.map(drop)
}

// proves: B-8
async fn idle_candidate(s: &mut Stage) -> Result<()> {
    s.tables(true, 20).await?;
    let publication = s.publication(21);
    s.env.apply(&publication.manifest()).await?;
    s.env.wait_outcome(SPACE, &publication.name, "Blocked", SOON * 3).await?;
    s.blocked("ROW_COUNT_MISMATCH").await?;
    let status = s.shell(&format!("publication-operator status {} -n {SPACE}", publication.name)).await?;
    expect(&status, &status.matches(&format!("20 counted on {}", s.member_name(0))).count(), &1)?;
    has(
        &s.shell(&format!("publication-operator tables -n {SPACE}")).await?,
        &["Blocked (ROW_COUNT_MISMATCH)"],
        &[],
    )?;
    s.env.cluster.load_rows(&s.database, "orders__pub_1", 1, 500).await?;
    s.env.wait_outcome(SPACE, &publication.name, "Succeeded", SOON * 2).await?;
    s.published(21).await
}

async fn errors(s: &mut Stage) -> Result<()> {
    s.allow_rebuilds(|_| {}).await?;
    let user = User::administrator(s).await?;
    s.merge_tree("events", "id UInt64", "", "ORDER BY id").await?;
    let remedy = "pass --accept LostHistory. More: publication-operator explain LostHistory";
    user.run("rebuild {db}.events --where id>1 -y", 1, remedy).await?;
    let remedy = "--cluster: PublicationCluster {db}/main does not exist. Name a Kubernetes object";
    user.run("publish {db}.events --query SELECT(1)id --cluster main", 1, remedy).await?;

    let mut publication = s.publication(1);
    (publication.target, publication.candidate) =
        (format!("{}.events", s.database), format!("{}.events__pub_1", s.database));
    s.env.apply(&publication.manifest()).await?;
    let error = s.blocked("CANDIDATE_INVALID").await?["status"]["error"].to_string();
    has(&error, &["spec.target begins with the database", "without the database"], &[])
}
