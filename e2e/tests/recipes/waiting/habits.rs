//! What projects commonly do, on the project `habits/`. Each builds, or fails without a trace and with advice that works.

use super::guards::assert_failed;
use super::{NOT_RETAINED, start, waiting};
use publication_e2e::dbt::{Project, Run};
use publication_e2e::{Environment, Result};

pub(super) const DATABASE: &str = "shop_habits";

pub(super) async fn build(project: &Project, run: u8, selection: &str) -> Result<Run> {
    let mut vars = waiting();
    vars["run"] = run.into();
    project.run(&format!("build {selection}"), &vars).await
}

async fn assert_rows(env: &Environment, run: &Run, expected: &[(&str, &str)]) -> Result<()> {
    for member in &env.cluster.members {
        for (select, rows) in expected {
            let found = member.sql_with(select, &[("database", DATABASE)]).await?;
            assert_eq!(Vec::from_iter(found.split_whitespace()).join(" "), *rows, "{select}: {}", run.output);
        }
    }
    Ok(())
}

/// Three ways to read tables by a pattern.
async fn create_readers(env: &Environment, [events, logs, hits]: [&str; 3]) -> Result<()> {
    for reader in [
        format!("VIEW {DATABASE}.all_events AS SELECT * FROM merge({DATABASE}, '{events}')"),
        format!("TABLE {DATABASE}.all_logs (run UInt8) ENGINE = Merge('{DATABASE}', '{logs}')"),
        format!("VIEW shop_raw.all_hits AS SELECT * FROM merge(REGEXP('^shop_h'), '{hits}')"),
    ] {
        env.cluster.sql_everywhere(&format!("CREATE OR REPLACE {reader}")).await?;
    }
    Ok(())
}

/// The model gains a column, for which the package would drop the view on it if that could lift the refusal.
async fn a_materialized_view_needs_its_risk_accepted(env: &Environment, project: &Project) -> Result<()> {
    let build_with = async |meta: &str, columns: &str| {
        let config = format!("config(materialized='table', order_by='run', meta={meta})");
        project.write("models/watched.sql", &format!("{{{{ {config} }}}} select {columns}"))?;
        build(project, 3, "--select watched+").await
    };
    let view = "{{ config(materialized='view') }} select * from {{ ref('watched') }}";
    project.write("models/watched_view.sql", view)?;
    let run = build_with("{}", "1 as run").await?;
    assert!(run.succeeded, "{}", run.output);
    for statement in [
        "CREATE TABLE shop_raw.seen (run UInt8) ENGINE = Null".to_owned(),
        format!(
            "CREATE MATERIALIZED VIEW shop_raw.watcher TO shop_raw.seen AS SELECT run FROM {DATABASE}.watched"
        ),
    ] {
        env.cluster.sql_everywhere(&statement).await?;
    }

    let before = env.cluster.generation(0, DATABASE, "watched_view").await?;
    let run = build_with("{}", "2 as run, 7 as added").await?;
    let message = assert_failed(&run, "watched", "meta={'publication_accept': ['StaleViews']}");
    assert!(message.contains("shop_raw.watcher") && message.contains("is unchanged"), "{message}");
    assert_eq!(env.cluster.generation(0, DATABASE, "watched_view").await?, before);
    assert_rows(env, &run, &[("SELECT * FROM watched_view", "1")]).await?;

    let run = build_with("{'publication_accept': ['StaleViews']}", "2 as run, 7 as added").await?;
    assert_rows(env, &run, &[("SELECT * FROM watched_view", "2 7")]).await
}

pub async fn common_habits_build_or_fail_with_a_way_out() -> Result<()> {
    const READERS: &str = "SELECT run FROM all_events UNION ALL SELECT run FROM all_logs UNION ALL SELECT run FROM shop_raw.all_hits";
    let env = start(1).await?;
    env.cluster.create_database(DATABASE).await?;
    let project = Project::packaged(&env, DATABASE, "e2e/tests/recipes/waiting/habits").await?;
    let run = build(&project, 1, "--exclude stg_hr__retired_staff").await?;
    assert!(run.succeeded, "{}", run.output);
    let merged = [
        ("SELECT count() FROM optimized", "2"),
        ("SELECT DISTINCT turn FROM latest FINAL", "37"),
        ("SELECT sum(updated) FROM latest_by_account FINAL", "168"),
    ];
    assert_rows(&env, &run, &merged).await?;

    create_readers(&env, ["^events_", "^logs", r"^hits_\\w+$"]).await?;
    let run = build(&project, 2, "--exclude optimized latest latest_by_account").await?;
    for (model, advice) in [
        ("events_web", "'^(events_web|another_table)$'"),
        ("logs_app", "all_logs reads every table"),
        ("hits_eu", "all_hits reads every table"),
        ("retyped", "differ in: column id"),
        ("narrowed", "live values of middle"),
        ("history", "CHECK_FAILED"),
        ("stored", "unique_stored_id"),
        ("stg_hr__retired_staff", "another alias"),
        ("alone", "has disable_on_cluster"),
        ("fixed_path", "Put {uuid}"),
        ("names", "with the old and the new column"),
    ] {
        assert_failed(&run, model, advice);
    }
    let left = format!(
        "SELECT extract(name, '(.*)__') FROM system.tables WHERE database = currentDatabase() \
         AND position(name, '__') AND name != 'history__dbt_tmp' AND {NOT_RETAINED} ORDER BY name"
    );
    let expected = [
        (READERS, "1 1 1"),
        ("SELECT run, middle FROM widened ORDER BY run", "1 0 2 7"),
        ("SELECT run, twice FROM indexed ORDER BY run", "1 2 2 4"),
        ("SELECT * FROM narrowed", "1 7 1"),
        ("SELECT * EXCEPT '^dbt_' FROM history", "1 1"),
        ("SELECT * FROM aggregated", "1 a 2"),
        (left.as_str(), "history stored"),
    ];
    assert_rows(&env, &run, &expected).await?;
    let failures = format!("SELECT * FROM {DATABASE}_dbt_test__audit.unique_stored_id");
    assert_eq!(env.cluster.rows(0, &failures).await?, [["1", "2"]]);

    create_readers(&env, ["^(events_web|another_table)$", "^logs_app$", "^hits_..$"]).await?;
    env.cluster
        .sql(0, &format!("ALTER TABLE {DATABASE}.narrowed DROP COLUMN middle SETTINGS alter_sync = 2"))
        .await?;
    let run = build(&project, 3, "--exclude optimized latest latest_by_account widened indexed").await?;
    assert!(run.succeeded, "{}", run.output);
    assert_rows(&env, &run, &[(READERS, "3 3 3"), ("SELECT run FROM fixed_path ORDER BY run", "1 3")])
        .await?;
    assert_rows(&env, &run, &[("SELECT run, added FROM history ORDER BY run", "1 0 3 7")]).await?;

    a_materialized_view_needs_its_risk_accepted(&env, &project).await?;

    project.write("macros/own.sql", "{% macro clickhouse__add_columns() %}{% endmacro %}")?;
    let run = build(&project, 4, "--select names widened").await?;
    assert_failed(&run, "widened", "does not call clickhouse__run_alter_table_command");
    assert_rows(&env, &run, &[("SELECT * FROM names", "1 b")]).await
}
