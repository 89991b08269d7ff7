//! Views whose table no backfill can reproduce.

use super::rollups::{DAILY, LATEST, SOURCE, page_views};
use crate::rebuild::trial::{Table, Trial, is_selected, play_all, stops_with};
use crate::stage::Stage;
use publication_e2e::Result;
use serde_json::json;

const ROWS: &str = "SELECT date AS day, site, 1 AS views FROM {table}_raw";

struct Refusal {
    table: Table<'static>,
    source: Table<'static>,
    statements: Vec<String>,
    kept: &'static [&'static str],
    words: &'static str,
}

fn view(query: &str, words: &'static str) -> Refusal {
    let statements = vec![format!("CREATE MATERIALIZED VIEW {{table}}_view TO {{table}} AS {query}")];
    Refusal { table: DAILY.table, source: SOURCE, statements, kept: &[], words }
}

fn grouped(columns: &str, rest: &str, words: &'static str) -> Refusal {
    view(&format!("SELECT date AS day, site, {columns} FROM {{table}}_raw GROUP BY ALL {rest}"), words)
}

fn all() -> Vec<(&'static str, Refusal)> {
    let through = [
        "CREATE TABLE {table}_all AS {table} ENGINE = Buffer({db}, the_forwarded_table, 1, 1, 1, 9, 9, 999, 999)"
            .to_owned(),
        format!("CREATE MATERIALIZED VIEW {{table}}_view TO {{table}}_all AS {ROWS}"),
    ];
    let elsewhere = [
        "CREATE DATABASE {db}_other".to_owned(),
        format!("CREATE MATERIALIZED VIEW {{db}}_other.view TO {{table}} AS {ROWS}"),
    ];
    let stamped = Table {
        columns: "day Date, site UInt32, views UInt64, added DateTime DEFAULT now()",
        keys: "ORDER BY (day, site, added)",
        ..DAILY.table
    };
    let zoned = Table {
        columns: "at DateTime('Asia/Tokyo'), site UInt32, day Date DEFAULT toDate(at)",
        ..DAILY.table
    };
    let mut hidden = view(ROWS, "row policy");
    hidden.statements.push("CREATE ROW POLICY half ON {table}_raw USING id % 2 TO rebuilder".to_owned());
    let latest = Table { engine: "ReplacingMergeTree", ..SOURCE };
    let mut mirrors =
        Refusal { table: latest, source: latest, ..view("SELECT * FROM {table}_raw", "another view") };
    mirrors.statements.push(mirrors.statements[0].replace("_view", "_second"));
    let pages =
        Table { columns: "site UInt32, at DateTime('UTC')", engine: "MergeTree", keys: "ORDER BY site" };
    let mut thinned =
        Refusal { table: pages, ..view("SELECT DISTINCT site, at FROM {table}_raw", "has lost rows") };
    thinned.statements.push(format!("INSERT INTO {{table}}_raw {}", page_views(100, 100)));
    thinned.statements.push("ALTER TABLE {table}_raw DELETE WHERE id % 2 = 0".to_owned());
    let mut of_each_kind =
        Refusal { statements: thinned.statements.clone(), words: "refused for 3 reasons", ..thinned };
    of_each_kind.statements.extend([
        "CREATE ROW POLICY some ON {table}_raw USING id % 3 TO rebuilder".to_owned(),
        through[0].replace("forwarded", "of_each_kind"),
        "CREATE MATERIALIZED VIEW {table}_buffered TO {table}_all AS SELECT site, at FROM {table}_raw"
            .to_owned(),
    ]);
    let delayed =
        Table { columns: "at DateTime('UTC'), site UInt32, delay Int64 DEFAULT now() - at", ..pages };
    vec![
        ("no_view", Refusal { statements: Vec::new(), ..view("", "no materialized view") }),
        (
            "null_source",
            Refusal { source: Table { engine: "Null", keys: "", ..SOURCE }, ..view(ROWS, "is a Null table") },
        ),
        (
            "merging_source",
            Refusal {
                source: Table { engine: "ReplacingMergeTree", ..SOURCE },
                ..view(ROWS, "does not keep")
            },
        ),
        ("forwarded", Refusal { statements: through.into(), ..view("", "write to the local table") }),
        ("elsewhere", Refusal { statements: elsewhere.into(), ..view("", "has no access") }),
        ("two_mirrors", mirrors),
        ("thinned_groups", thinned),
        ("of_each_kind", of_each_kind),
        ("delayed", Refusal { table: delayed, ..view("SELECT at, site FROM {table}_raw", "now()") }),
        (
            "keys_of_sums",
            Refusal {
                table: pages,
                source: Table { engine: "SummingMergeTree(bytes)", ..SOURCE },
                ..view("SELECT DISTINCT site, at FROM {table}_raw", "does not keep")
            },
        ),
        (
            "all_kept",
            Refusal { table: LATEST.table, kept: &["all"], ..view(LATEST.queries[0], "recompute none") },
        ),
        ("hidden", hidden),
        ("zoned", Refusal { table: zoned, ..view("SELECT at, site FROM {table}_raw", "another time zone") }),
        (
            "kept_by_a_minimum",
            Refusal {
                kept: &["202601"],
                ..view("SELECT min(date) AS day, site FROM {table}_raw GROUP BY site", "reads an aggregate")
            },
        ),
        (
            "all_at_once",
            Refusal {
                source: Table { engine: "ReplacingMergeTree", ..SOURCE },
                ..grouped("uniq(visitor) AS views, sum(rand()) AS traffic", "", "refused for 3 reasons")
            },
        ),
        (
            "with_the_trial",
            grouped(
                "uniq(visitor) AS views, sum(length(_partition_id)) AS traffic",
                "",
                "refused for 2 reasons",
            ),
        ),
        ("unknown_partition", Refusal { kept: &["2026-01"], ..view(ROWS, "has no partition 2026-01") }),
        ("twice", view(&format!("{ROWS} WHERE id IN (SELECT max(id) FROM {{table}}_raw)"), "twice")),
        (
            "own_rows",
            view(&format!("{ROWS} WHERE site NOT IN (SELECT site FROM {{table}})"), "reads the target"),
        ),
        ("time", view(&format!("{ROWS} WHERE date > today() - 7"), "today()")),
        ("stamped", Refusal { table: stamped, ..view(ROWS, "now()") }),
        ("limit", view(&format!("SELECT * FROM ({ROWS} LIMIT 1 BY site)"), "LIMIT")),
        ("window", view("SELECT date AS day, site, count() OVER () AS views FROM {table}_raw", "window")),
        ("having", grouped("count() AS views", "HAVING views > 1", "HAVING")),
        ("distinct", grouped("count(DISTINCT visitor) AS views", "", "column views")),
        ("ratio", grouped("count() AS views, intDiv(sum(bytes), views) AS traffic", "", "column traffic")),
        ("summed_key", grouped("count() AS views, bytes AS traffic", "", "column traffic")),
        (
            "inner_groups",
            view(
                "SELECT site, count() AS views FROM (SELECT DISTINCT site, visitor FROM {table}_raw) GROUP BY site",
                "subquery",
            ),
        ),
        (
            "replaced_sums",
            Refusal {
                table: Table { engine: "ReplacingMergeTree", ..DAILY.table },
                ..grouped("count() AS views", "", "column views")
            },
        ),
    ]
}

// proves: Y-12
pub async fn at_the_start(s: &mut Stage) -> Result<()> {
    s.allow_rebuilds(|_| {}).await?;
    let inputs =
        all().into_iter().filter(|(name, _)| is_selected(name)).map(|(name, it)| (name.to_owned(), it));
    play_all(s, inputs, async |trial, refusal| {
        trial.create_rollup(refusal.table, refusal.source).await?;
        trial.sql(&format!("INSERT INTO {{table}}_raw {}", page_views(0, 100))).await?;
        for statement in &refusal.statements {
            trial.sql(statement).await?;
        }
        let before = trial.definitions(&trial.target).await?;
        trial.start_with_only(json!({"backfill": {"keepPartitions": refusal.kept}})).await?;
        stops_with(&trial.outcome().await?, "Blocked", refusal.words)?;
        trial.ends_as(&before).await
    })
    .await
}

// proves: Y-12
pub async fn during_the_copy(s: &mut Stage) -> Result<()> {
    s.allow_rebuilds(|_| {}).await?;
    let query = LATEST.queries[0];
    let insert = |table: &str, path: &str| {
        format!("INSERT INTO {{table}}_{table} (visitor, at, path) VALUES (1, '2026-03-01', '{path}')")
    };
    let swap = ["CREATE TABLE {table}_next AS {table}_raw", "EXCHANGE TABLES {table}_raw AND {table}_next"];
    let inputs = [
        (
            "modified",
            vec![format!("ALTER TABLE {{table}}_view0 MODIFY QUERY {query} WHERE site > 0")],
            "changed during",
        ),
        (
            "added",
            vec![format!("CREATE MATERIALIZED VIEW {{table}}_more TO {{table}} AS {query}")],
            "changed during",
        ),
        ("dropped", vec!["DROP VIEW {table}_view0".to_owned()], "changed during"),
        ("swapped", swap.map(str::to_owned).into(), "changed during"),
        ("tied", vec![insert("raw", "/a"), insert("raw", "/b")], "same key and version"),
    ];
    let inputs = inputs.into_iter().filter(|(name, ..)| is_selected(name));
    let inputs = inputs.map(|(name, statements, words)| (name.to_owned(), (statements, words)));
    play_all(s, inputs, async |trial, (statements, words)| fails(trial, &statements, words).await).await
}

async fn fails(trial: &Trial<'_>, statements: &[String], words: &str) -> Result<()> {
    trial.create_rollup(LATEST.table, SOURCE).await?;
    trial.sql(&format!("INSERT INTO {{table}}_raw {}", page_views(0, 100))).await?;
    trial.create_views("", LATEST.queries).await?;
    let before = trial.definitions(&trial.target).await?;
    trial.start(json!({"backfill": {}})).await?;
    trial.caught_up().await?;
    for statement in statements {
        trial.sql(statement).await?;
    }
    stops_with(&trial.switch().await?, "Failed", words)?;
    trial.ends_as(&before).await
}
