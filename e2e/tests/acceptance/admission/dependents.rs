//! B-9, N-3, N-5, N-9, G-3: what a publication does to the things that depend on its target, and what drop limits stop.

use crate::case::{Case, case};
use crate::commands::cli::{run, text as printed};
use crate::looks::{CANDIDATE, TARGET, text};
use crate::sets::kind::ended;
use crate::stage::{SOON, SPACE, Stage, expect};
use publication_e2e::Result;
use publication_e2e::cluster::{COLUMNS, PUBLISHER, SHARDED};
use publication_e2e::error::Context;
use publication_e2e::kubernetes::Kind;
use publication_e2e::manifests::{self, CLUSTER_OBJECT, PLATFORM, Publication, condition};
use publication_e2e::poll::{Seen, eventually};
use publication_e2e::proxy::{Fault, Rule};
use serde_json::{Value, json};

pub const CASES: &[Case] = &[
    case("dependents_that_would_break_are_refused", 2, |s| Box::pin(would_break(s))).by_default(),
    case("dependents_merge_pattern_matches_the_retained_table", 2, |s| Box::pin(merge_pattern(s))),
    case("dependents_dictionaries_follow_publications_and_rollbacks", 2, |s| Box::pin(dictionaries(s)))
        .dropping(),
    case("dependents_row_policy_and_the_retained_table", 2, |s| Box::pin(row_policy(s))),
    case("dependents_view_of_a_table_that_is_being_written", 2, |s| Box::pin(racing_inserts(s))),
    case("drop_limit_stops_only_the_drop_of_a_table", 2, |s| Box::pin(table_limit(s))).dropping(),
    case("drop_limit_stops_only_the_drop_of_a_partition", 2, |s| Box::pin(partition_limit(s))),
];

/// Runs statements on every member. `@` stands for the case's database.
async fn sql(s: &Stage, statements: &[&str]) -> Result<()> {
    for statement in statements {
        s.env.cluster.sql_everywhere(&statement.replace('@', &s.database)).await?;
    }
    Ok(())
}

/// Every member gives this answer.
async fn gives(s: &Stage, query: &str, wanted: &str) -> Result<()> {
    for member in &s.env.cluster.members {
        expect(query, &member.sql(&query.replace('@', &s.database)).await?.trim(), &wanted)?;
    }
    Ok(())
}

fn says(said: &str, words: &str) -> Result<()> {
    let said = said.split_whitespace().collect::<Vec<_>>().join(" ");
    expect(&format!("{words:?} in {said}"), &said.contains(words), &true)
}

async fn command(s: &Stage, args: &[&str], stdin: &str, code: i32) -> Result<String> {
    let output = run(s.env.control_plane.kubeconfig(), args, stdin).await?;
    expect(&format!("exit code of {args:?}:\n{}", printed(&output)), &output.status.code(), &Some(code))?;
    Ok(printed(&output))
}

async fn roll_back(s: &Stage, what: &str) -> Result<String> {
    command(s, &["rollback", what, "-n", SPACE, "--timeout", "60s"], "", 0).await
}

async fn accept_everything(s: &mut Stage) -> Result<()> {
    let kinds = json!(["View", "MaterializedView", "Dictionary", "RowPolicy"]);
    s.platform(|cluster| cluster["spec"]["accept"] = json!({"dependents": kinds})).await
}

fn kept(publication: Publication) -> Publication {
    publication.with(json!({"retain": {"seconds": 3600}}))
}

fn despite_views(publication: Publication) -> Publication {
    publication.with(json!({"accept": ["StaleViews"]}))
}

/// A further publication of the target.
fn another(s: &Stage, candidate: &str, rows: u64) -> Publication {
    let name = format!("{}-{}", s.database, candidate.replace('_', "-"));
    Publication::new(SPACE, &name, &s.database, TARGET, rows).candidate(candidate)
}

async fn succeeds(s: &Stage, publication: &Publication) -> Result<Value> {
    s.env.publish(publication).await?;
    s.env.wait_outcome(SPACE, &publication.name, "Succeeded", SOON).await
}

fn warnings(object: &Value) -> &str {
    condition(object, "Admitted").map_or("", |admitted| text(&admitted["message"]))
}

/// The statement that a warning tells a person to run.
fn advised(object: &Value) -> Result<&str> {
    let (_, rest) = warnings(object).split_once("; run ").context(warnings(object).to_owned())?;
    Ok(rest.split(" (on ").next().unwrap_or_default())
}

async fn partitioned(s: &Stage, table: &str, rows: u64, start: u64) -> Result<()> {
    let definition = format!("({COLUMNS}) ENGINE = {SHARDED} PARTITION BY intDiv(id, 1000) ORDER BY id");
    s.env.cluster.create_table(&s.database, table, &definition).await?;
    s.env.cluster.load_rows(&s.database, table, rows, start).await
}

// proves: B-9, N-5, P-4
async fn would_break(s: &mut Stage) -> Result<()> {
    s.tables(true, 5).await?;
    accept_everything(s).await?;
    let rename = format!(
        "ALTER TABLE {}.{CANDIDATE} RENAME COLUMN value TO label SETTINGS alter_sync = 2",
        s.database
    );
    s.env.cluster.sql(0, &rename).await?;
    let dictionary = "PRIMARY KEY id SOURCE(CLICKHOUSE(TABLE 'orders')) LAYOUT(HASHED()) LIFETIME(0)";
    sql(
        s,
        &[
            "CREATE TABLE @.inbox (id UInt64, value String) ENGINE = Null",
            "CREATE TABLE @.sink (id UInt64, value String) ENGINE = Memory",
            "CREATE MATERIALIZED VIEW @.reads TO @.sink AS SELECT id, value FROM @.orders",
            "CREATE MATERIALIZED VIEW @.writes TO @.orders AS SELECT * FROM @.inbox",
            "CREATE VIEW @.star AS SELECT * FROM @.orders",
            &format!("CREATE DICTIONARY @.lookup (id UInt64, value String) {dictionary}"),
            "CREATE TABLE @.buffered AS @.orders ENGINE = Buffer(@, orders, 1, 10, 100, 1, 100, 1, 1000)",
            "CREATE TABLE @.spread AS @.orders ENGINE = Distributed(main, @, orders)",
            "CREATE TABLE @.merged AS @.orders ENGINE = Merge(@, '^orders$')",
            "CREATE ROW POLICY tenant ON @.orders USING value != 'hush' TO NONE",
            // These do not use the column.
            "CREATE MATERIALIZED VIEW @.ok_reads TO @.sink AS SELECT id FROM @.orders",
            "CREATE MATERIALIZED VIEW @.ok_writes TO @.orders AS SELECT id FROM @.inbox",
            "CREATE VIEW @.ok_view AS WITH source AS (SELECT * FROM @.orders) SELECT id FROM source",
            &format!("CREATE DICTIONARY @.ok_lookup (id UInt64) {dictionary}"),
        ],
    )
    .await?;
    let publication = despite_views(s.publication(5));
    let said = command(s, &["plan", "-f", "-"], &publication.manifest().to_string(), 1).await?;
    let broken = [
        "reads reads",
        "writes writes to",
        "star reads",
        "lookup reads",
        "buffered writes to",
        "spread reads",
        "merged reads",
    ];
    for dependent in
        broken.map(|how| format!("{}.{how}", s.database)).into_iter().chain(["tenant filters".into()])
    {
        says(
            &said,
            &format!("{dependent} orders and would break (the candidate drops or changes column value)"),
        )?;
    }
    expect("the filter's value is shown", &said.contains("hush"), &false)?;
    s.env.publish(&publication).await?;
    s.status("Blocked", |o| {
        o["status"]["outcome"] == "Blocked" && o["status"]["error"]["code"] == "DEPENDENTS_PRESENT"
    })
    .await?;
    gives(s, "SELECT count() FROM @.star", "3").await?;

    sql(s, &["DROP DICTIONARY @.lookup", "DROP ROW POLICY tenant ON @.orders"]).await?;
    for name in ["reads", "writes", "star", "buffered", "spread", "merged"] {
        sql(s, &[&format!("DROP TABLE @.{name}")]).await?;
    }
    s.poke().await?;
    s.env.wait_outcome(SPACE, &s.name(), "Succeeded", SOON).await?;
    gives(s, "SELECT count(), sum(dictHas('@.ok_lookup', id)) FROM @.ok_view", "5\t5").await?;
    let through = format!("INSERT INTO {0}.inbox VALUES (7, 'x')", s.database);
    s.env.cluster.sql(0, &through).await?;
    expect(
        "rows behind the views",
        &s.env.cluster.sql(0, &format!("SELECT id FROM {}.sink", s.database)).await?.trim(),
        &"7",
    )?;

    // A server refuses to create this view over a replicated table, but not before that table exists.
    let refreshing = "CREATE MATERIALIZED VIEW @.refreshing REFRESH EVERY 1 YEAR TO @.items (id UInt64) EMPTY \
                      AS SELECT 1 AS id";
    sql(s, &["CREATE TABLE @.items (id UInt64) ENGINE = MergeTree ORDER BY id"]).await?;
    let allowed = [("allow_experimental_refreshable_materialized_view", "1")];
    s.env.cluster.member(0)?.sql_with(&refreshing.replace('@', &s.database), &allowed).await?;
    sql(s, &["DROP TABLE @.items SYNC"]).await?;
    s.env.cluster.table_with_rows(&s.database, "items__pub_1", 5, 0).await?;
    let items = Publication::new(SPACE, "items", &s.database, "items", 5).manifest().to_string();
    says(&command(s, &["plan", "-f", "-"], &items, 1).await?, "refreshing overwrites items at each refresh")
}

// proves: B-9
async fn merge_pattern(s: &mut Stage) -> Result<()> {
    s.tables(true, 5).await?;
    s.env.cluster.table_with_rows(&s.database, "orders_2025", 20, 0).await?;
    accept_everything(s).await?;
    sql(s, &["CREATE TABLE @.every AS @.orders ENGINE = Merge(@, '^ord')"]).await?;
    s.env.publish(&kept(s.publication(5))).await?;
    let refused = async |what: &str| {
        let object = s.status(what, |o| text(&o["status"]["error"]["message"]).contains(what)).await?;
        let safe = text(&object["status"]["error"]["message"]).split('\'').nth(1).map(str::to_owned);
        safe.context("a pattern")
    };
    let safe = refused("every also reads orders__retired_*").await?;
    sql(
        s,
        &[
            "CREATE VIEW @.called AS SELECT id FROM merge(REGEXP('^@$'), '^ord.*')",
            &format!("CREATE OR REPLACE TABLE @.every AS @.orders ENGINE = Merge(@, '{safe}')"),
        ],
    )
    .await?;
    s.poke().await?;
    let safe = refused("called also reads").await?;
    sql(s, &[&format!("CREATE OR REPLACE VIEW @.called AS SELECT id FROM merge(@, '{safe}')")]).await?;
    s.poke().await?;
    s.env.wait_outcome(SPACE, &s.name(), "Succeeded", SOON).await?;
    gives(s, "SELECT (SELECT count() FROM @.every), (SELECT count() FROM @.called)", "25\t25").await
}

// proves: N-9
async fn dictionaries(s: &mut Stage) -> Result<()> {
    for (table, rows) in [(TARGET, 3), (CANDIDATE, 4), ("orders__pub_2", 5), ("orders__part_3", 6)] {
        partitioned(s, table, rows, rows * 100).await?;
    }
    accept_everything(s).await?;
    let dictionary = |name: &str, source: &str| {
        format!(
            "CREATE DICTIONARY @.{name} (id UInt64, value String) PRIMARY KEY id SOURCE(CLICKHOUSE({source})) LAYOUT(HASHED()) LIFETIME(3600)"
        )
    };
    sql(
        s,
        &[
            "CREATE VIEW @.seen AS SELECT id, value, toDateTime(0) AS at FROM @.orders",
            &dictionary("direct", "TABLE 'orders'"),
            &dictionary("`by.view`", "DB '@' TABLE 'seen' UPDATE_FIELD at"),
            &dictionary("chained", "QUERY 'SELECT id, value FROM @.direct'"),
        ],
    )
    .await?;
    let have = async |s: &Stage, rows: u64| {
        let counts = "SELECT (SELECT count() FROM @.direct), (SELECT count() FROM @.`by.view`), (SELECT count() FROM @.chained)";
        gives(s, counts, &format!("{rows}\t{rows}\t{rows}")).await
    };
    have(s, 3).await?;

    // A user of an earlier release has no grant.
    s.env.publish(&s.publication(4)).await?;
    let object = s.blocked("DEPENDENTS_PRESENT").await?;
    have(s, 3).await?;
    let said = condition(&object, "Ready").map_or("", |ready| text(&ready["message"]));
    says(said, &format!("run SYSTEM RELOAD DICTIONARY `{}`.`direct`", s.database))?;
    let grants = command(s, &["grants", "--cluster", CLUSTER_OBJECT, "-n", PLATFORM], "", 0).await?;
    sql(s, &[grants.lines().find(|line| line.starts_with("GRANT SYSTEM RELOAD")).context(grants.clone())?])
        .await?;
    s.nudged_until("Succeeded", SOON, |object| object["status"]["outcome"] == "Succeeded").await?;
    have(s, 4).await?;

    // The operator dies after the swap, before any dictionary is reloaded.
    let held = s.env.rule(Rule::new(Fault::HoldAnswer).containing("NOT_LOADED").lasting())?;
    let second = kept(another(s, "orders__pub_2", 5)).overlapping();
    s.env.publish(&second).await?;
    held.reached(2, SOON).await?;
    s.env.operator(0)?.process().kill9().await?;
    held.release();
    held.remove();
    have(s, 4).await?;
    s.one_operator().await?;
    let object = s.env.wait_outcome(SPACE, &second.name, "Succeeded", SOON).await?;
    expect(warnings(&object), &warnings(&object).contains("RELOAD"), &false)?;
    have(s, 5).await?;
    let target = format!("{}.{TARGET}", s.database);
    roll_back(s, &target).await?;
    have(s, 4).await?;

    crate::partitions::grant(s).await?;
    succeeds(s, &kept(another(s, "orders__part_3", 6)).overlapping().with(json!({"partitions": ["0"]})))
        .await?;
    have(s, 6).await?;
    roll_back(s, &target).await?;
    have(s, 4).await?;
    partitioned(s, "orders__pub_4", 7, 700).await?;
    let mut set = manifests::set(&s.database, &[another(s, "orders__pub_4", 7)]);
    set["spec"]["retain"] = json!({"seconds": 3600});
    s.env.apply(&set).await?;
    ended(s, &s.database, "Succeeded").await?;
    have(s, 7).await?;
    roll_back(s, &format!("set/{}", s.database)).await?;
    have(s, 4).await?;

    // A person's reload counts too.
    let revoke = format!("REVOKE SYSTEM RELOAD DICTIONARY ON *.* FROM {PUBLISHER}");
    sql(s, &[&revoke, "DROP DICTIONARY @.chained", "DROP DICTIONARY @.`by.view`"]).await?;
    partitioned(s, "orders__pub_5", 8, 0).await?;
    let last = another(s, "orders__pub_5", 8);
    s.env.publish(&last).await?;
    s.env.wait_outcome(SPACE, &last.name, "Blocked", SOON).await?;
    eventually(SOON, "the operator has seen the reload", || async {
        sql(s, &["SYSTEM RELOAD DICTIONARY @.direct"]).await?;
        let poke = json!({"metadata": {"annotations": {"e2e/poke": uuid::Uuid::new_v4().to_string()}}});
        s.env.control_plane.merge_patch(Kind::Publication, SPACE, &last.name, &poke).await?;
        let status = s.env.publication(SPACE, &last.name).await?["status"].take();
        Ok(Seen::when(status["outcome"] == "Succeeded", status.to_string()))
    })
    .await?;
    gives(s, "SELECT count() FROM @.direct", "8").await
}

// proves: B-9, N-9
async fn row_policy(s: &mut Stage) -> Result<()> {
    s.tables(true, 5).await?;
    let user = format!("tenant_{}", s.database);
    sql(
        s,
        &[
            &format!("CREATE USER {user}"),
            &format!("GRANT SELECT ON @.* TO {user}"),
            &format!(
                "CREATE ROW POLICY tenant ON @.orders USING id IN (0, 100) AND value != 'hush' TO {user}"
            ),
        ],
    )
    .await?;
    let seen = async |s: &Stage, table: &str| {
        let query = format!("SELECT count() FROM {}.{table}", s.database);
        let member = s.env.cluster.member(1)?.http();
        Ok::<_, publication_e2e::Error>(
            publication_e2e::cluster::query(1, member, (&user, ""), &query, &[]).await?.trim().to_owned(),
        )
    };
    s.env.publish(&kept(s.publication(5))).await?;
    let refused = s.status("Blocked", |o| o["status"]["outcome"] == "Blocked").await?;
    says(text(&refused["status"]["error"]["message"]), "add RowPolicy to accept.dependents")?;
    accept_everything(s).await?;
    let object = s.env.wait_outcome(SPACE, &s.name(), "Succeeded", SOON).await?;
    let retained = text(&object["status"]["retained"][0]["table"]);
    says(warnings(&object), &format!("does not protect the retained table {retained}"))?;
    expect(
        "the filter's value is shown",
        &format!("{object}{}", s.slot().await?.payload).contains("hush"),
        &false,
    )?;
    expect(
        "rows of the target and the retained table",
        &[seen(s, TARGET).await?, seen(s, retained).await?],
        &["1".into(), "3".into()],
    )?;
    sql(s, &[advised(&object)?]).await?;
    expect("rows of the retained table", &seen(s, retained).await?.as_str(), &"0")?;
    says(&roll_back(s, &format!("{}.{TARGET}", s.database)).await?, "does not protect the retained table")?;
    gives(s, "SELECT count() FROM @.orders", "3").await?;
    expect("rows of the target", &seen(s, TARGET).await?.as_str(), &"1")?;
    sql(s, &[&format!("DROP USER {user}")]).await
}

// proves: N-3
async fn racing_inserts(s: &mut Stage) -> Result<()> {
    s.tables(true, 5).await?;
    accept_everything(s).await?;
    sql(s, &["CREATE MATERIALIZED VIEW @.copy ENGINE = Memory AS SELECT id FROM @.orders"]).await?;
    let written = std::cell::Cell::new(0);
    let insert = async || {
        s.env.cluster.insert_on(0, &s.database, TARGET, 1, 1000 + written.get()).await?;
        written.set(written.get() + 1);
        Ok::<_, publication_e2e::Error>(())
    };
    insert().await?;
    s.env.publish(&despite_views(s.publication(5)).with(json!({"discardWrites": true}))).await?;
    eventually(SOON, "waiting for the writer", || async {
        insert().await?;
        let status = s.env.publication(SPACE, &s.name()).await?["status"].to_string();
        Ok(Seen::when(status.contains("could lose or double rows in materialized view"), status))
    })
    .await?;
    expect("EXCHANGE entries in Keeper", &s.entries("EXCHANGE").await?, &0)?;
    s.env.wait_outcome(SPACE, &s.name(), "Succeeded", SOON).await?;
    gives(s, "SELECT count() FROM @.orders", "5").await?;
    let copied =
        s.env.cluster.sql(0, &format!("SELECT count(), uniqExact(id) FROM {}.copy", s.database)).await?;
    expect("rows of the view", &copied.trim(), &format!("{0}\t{0}", written.get()).as_str())
}

async fn too_large(s: &Stage, publication: &Publication, limit: &str) -> Result<()> {
    says(&command(s, &["plan", "-f", "-"], &publication.manifest().to_string(), 1).await?, limit)
}

async fn expiry_blocked(s: &Stage, words: &str) -> Result<()> {
    let found = |cluster: &Value| {
        text(&condition(cluster, "ExpiryBlocked")?["message"]).contains(words).then_some(())
    };
    s.env.wait_for(Kind::Cluster, PLATFORM, CLUSTER_OBJECT, SOON, words, found).await
}

/// Gives the operator's user other settings, and waits until the target is the only table left.
async fn expires_with(s: &Stage, settings: &str) -> Result<()> {
    sql(s, &[&format!("ALTER USER {PUBLISHER} SETTINGS {settings}")]).await?;
    let asked = json!({"metadata": {"annotations": {"clickhouse.dpone.dev/requestedAt": s.database}}});
    s.env.control_plane.merge_patch(Kind::Cluster, PLATFORM, CLUSTER_OBJECT, &asked).await?;
    eventually(SOON, "the expiry", || async {
        let (tables, phase) = (s.tables_of(1).await?, s.slot().await?.phase);
        Ok(Seen::when(tables.len() == 1 && phase == "COMPLETED", format!("{tables:?}")))
    })
    .await
}

// proves: G-3, K21
async fn table_limit(s: &mut Stage) -> Result<()> {
    s.tables(true, 5_000).await?;
    s.env.cluster.member(1)?.configure("<max_table_size_to_drop>5000</max_table_size_to_drop>").await?;
    let bad = succeeds(s, &s.publication(5_000).with(json!({"retain": {"seconds": 3600}}))).await?;
    s.env.cluster.table_with_rows(&s.database, "orders__pub_2", 4, 0).await?;
    too_large(s, &another(s, "orders__pub_2", 4), "max_table_size_to_drop is 5000").await?;
    let back = json!({"restore": {"operationId": bad["status"]["operationId"]}, "retain": {"seconds": 1}});
    succeeds(s, &another(s, "orders__pub_back", 3).with(back)).await?;
    gives(s, "SELECT count() FROM @.orders", "3").await?;

    // The bad table is due and stays on every replica, while the target is free.
    expiry_blocked(s, "where max_table_size_to_drop is 5000").await?;
    succeeds(s, &another(s, "orders__pub_2", 4).overlapping()).await?;
    gives(s, "SELECT arraySort(groupArray(total_rows)) FROM system.tables WHERE database = '@'", "[4,5000]")
        .await?;
    expires_with(s, "max_table_size_to_drop = 100000000 CONST").await?;
    s.env.cluster.member(1)?.configure("").await?;

    sql(s, &[&format!("ALTER USER {PUBLISHER} SETTINGS max_table_size_to_drop = 1")]).await?;
    s.env.cluster.table_with_rows(&s.database, "orders__pub_3", 6, 0).await?;
    let mut set = manifests::set(&s.database, &[another(s, "orders__pub_3", 6)]);
    set["spec"]["retain"] = json!({"seconds": 3600});
    s.env.apply(&set).await?;
    ended(s, &s.database, "Succeeded").await?;
    roll_back(s, &format!("set/{}", s.database)).await?;
    gives(s, "SELECT count() FROM @.orders", "4").await
}

// proves: G-3, T-2
async fn partition_limit(s: &mut Stage) -> Result<()> {
    for (table, rows) in [(TARGET, 3), ("orders__part_1", 4)] {
        partitioned(s, table, rows, 0).await?;
    }
    crate::partitions::grant(s).await?;
    let limits = "max_table_size_to_drop = 1, max_partition_size_to_drop = 1";
    sql(s, &[&format!("ALTER USER {PUBLISHER} SETTINGS {limits}")]).await?;
    let partial = |s: &Stage, name: &str, rows| another(s, name, rows).with(json!({"partitions": ["0"]}));
    too_large(s, &partial(s, "orders__part_1", 4), "max_partition_size_to_drop is 1").await?;
    let bad = succeeds(s, &kept(partial(s, "orders__part_1", 4))).await?;
    gives(s, "SELECT count() FROM @.orders", "4").await?;
    let back = json!({"restore": {"operationId": bad["status"]["operationId"]}, "retain": {"seconds": 1}});
    succeeds(s, &partial(s, "orders__part_back", 3).with(back)).await?;
    gives(s, "SELECT count() FROM @.orders", "3").await?;
    expiry_blocked(s, "where max_partition_size_to_drop is 1").await?;
    // The table that holds the partition is the operator's own, so its size does not count.
    expires_with(s, "max_table_size_to_drop = 1").await
}
