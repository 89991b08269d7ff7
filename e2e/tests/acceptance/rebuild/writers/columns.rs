//! Writers whose inserts would fail on the new columns, or fill the wrong ones.

use crate::rebuild::trial::{Table, Trial, error_names, has_outcome, play_all};
use crate::stage::{Stage, expect};
use publication_e2e::Result;
use serde_json::{Value, json};

#[derive(Clone, Copy)]
struct Change {
    columns: &'static str,
    spec: &'static str,
}

const OLD: &str = "n UInt8, tenant UInt8, uid String";
const SWAPPED: Change = Change { columns: "tenant UInt8, n UInt8, uid String", spec: "{}" };
const ADDED: Change = Change { columns: "n UInt8, tenant UInt8, uid String, more UInt8", spec: "{}" };
const WIDER: Change = Change { columns: "n UInt8, tenant UInt16, uid String", spec: "{}" };
const ENCODED: Change = Change { columns: "n UInt8, tenant UInt8, uid LowCardinality(String)", spec: "{}" };
const COMPUTED: Change = Change { columns: "n UInt8, tenant UInt8, uid String MATERIALIZED ''", spec: "{}" };
const DROPPED: Change = Change { columns: "n UInt8, tenant UInt8", spec: "dropColumns: [uid]" };
const RENAMED: Change = Change {
    columns: "n UInt8, tenant UInt8, user String",
    spec: "{dropColumns: [uid], columns: {user: uid}}",
};
const EPHEMERAL: Change =
    Change { columns: "n UInt8, tenant UInt8, uid String EPHEMERAL, user String DEFAULT uid", spec: "{}" };
const VERSIONED: Change = Change {
    columns: "n UInt8, tenant UInt8, uid String, version UInt8",
    spec: "columns: {version: tenant}",
};
const CONVERTED: Change =
    Change { columns: "n UInt8, tenant UInt8, uid UInt8", spec: "columns: {uid: length(uid)}" };
const FINER: Change = Change { columns: "n UInt8, tenant DateTime64(6), uid String", spec: "{}" };

const BINARY: &str = "INSERT INTO {table} FORMAT RowBinary\n\x01\x02\x01x";
const LISTED_BINARY: &str =
    "insert /* a client */ into {table} (`n`, \"tenant\", uid) format RowBinary\n\x01\x02\x01x";
const VALUES: &str = "INSERT INTO {table} VALUES (1, 2, 'x')";
const LISTED: &str = "INSERT INTO {table} (n, tenant, uid) VALUES (1, 2, 'x')";
const JSON: &str =
    r#"INSERT INTO {table} SETTINGS async_insert = 1 FORMAT JSONEachRow {"n": 1, "tenant": 2, "uid": "x"}"#;
/// Newer servers log the flush of an asynchronous insert, with its full column list, under the client's user.
const FLUSHED_BY_A_USER: &str = r#"INSERT INTO {table} SETTINGS async_insert = 1 FORMAT JSONEachRow {"n": 1, "tenant": 2, "uid": "x"}; SYSTEM FLUSH LOGS; INSERT INTO system.query_log SELECT * REPLACE ('default' AS user) FROM system.query_log
    WHERE query_kind = 'AsyncInsertFlush' AND query LIKE '%{table} %'; SELECT throwIf(count() = 0) FROM system.query_log
    WHERE query_kind = 'AsyncInsertFlush' AND query LIKE '%{table} %' AND user = 'default'"#;
const STRICT: &str =
    r#"INSERT INTO {table} SETTINGS input_format_skip_unknown_fields = 0 FORMAT JSONEachRow {"uid": "x"}"#;
const VIEW: &str = "CREATE TABLE IF NOT EXISTS {table}_in AS {table} ENGINE = Null; \
    CREATE MATERIALIZED VIEW IF NOT EXISTS {table}_view TO {table} AS SELECT * FROM {table}_in; INSERT INTO {table}_in VALUES (1, 2, 'x')";

/// Each writer stores the row (1, 2, 'x'). It blocks the change with these words, or else still works after it.
const WRITERS: &[(&str, Change, Option<&str>)] = &[
    (BINARY, SWAPPED, Some("by position")),
    (VALUES, ADDED, Some("by position")),
    ("INSERT INTO {table} (*) SELECT 1 AS n, 2 AS tenant, 'x' AS uid", SWAPPED, Some("by position")),
    (LISTED_BINARY, WIDER, Some("column tenant as UInt8")),
    (LISTED, DROPPED, Some("names column uid")),
    (LISTED, COMPUTED, Some("names column uid")),
    (JSON, RENAMED, Some("values for uid would be ignored")),
    (JSON, EPHEMERAL, Some("values for uid would be ignored")),
    (VIEW, RENAMED, Some("passes on column uid")),
    (LISTED, VERSIONED, Some("omits the new column version")),
    (LISTED, CONVERTED, Some("column uid as String")),
    (JSON, FINER, Some("column tenant as DateTime64(3)")),
    (JSON, COMPUTED, Some("values for uid would be ignored")),
    (STRICT, DROPPED, Some("names column uid")),
    (LISTED_BINARY, SWAPPED, None),
    (BINARY, ENCODED, None),
    (VALUES, WIDER, None),
    (LISTED, EPHEMERAL, None),
    (JSON, DROPPED, None),
    (VIEW, SWAPPED, None),
    (FLUSHED_BY_A_USER, DROPPED, None),
];

// proves: Y-9
pub async fn changed(s: &mut Stage) -> Result<()> {
    s.allow_rebuilds(|_| {}).await?;
    let named = WRITERS.iter().enumerate().map(|(at, it)| (format!("writer_{at}"), *it));
    play_all(s, named, async |trial, (writer, change, words)| {
        let columns =
            if change.columns == FINER.columns { "n UInt8, tenant DateTime64(3), uid String" } else { OLD };
        let old = Table { columns, engine: "MergeTree", keys: "ORDER BY n" };
        let engine =
            if change.columns.contains("version") { "ReplacingMergeTree(version)" } else { old.engine };
        trial.create(old, Table { columns: change.columns, engine, ..old }).await?;
        write(trial, writer).await?;
        trial.start_with_only(serde_yaml::from_str::<Value>(change.spec).unwrap()).await?;
        let status = trial.outcome().await?;
        if let Some(words) = words {
            has_outcome(&status, &["Blocked"])?;
            expect(
                &status.to_string(),
                &[words, "ChangedColumns"].map(|it| error_names(&status, it)),
                &[true; 2],
            )?;
            return expect("the phase", &status["phase"], &json!("Pending"));
        }
        has_outcome(&status, &["Succeeded"])?;
        write(trial, writer).await?;
        trial
            .has_rows(
                "SELECT n, tenant, count(), uniqExact(*) FROM {table} GROUP BY n, tenant",
                "SELECT 1, 2, 2, 1",
            )
            .await
    })
    .await
}

async fn write(trial: &Trial<'_>, statements: &str) -> Result<()> {
    for statement in statements.split("; ") {
        trial.sql(statement).await?;
    }
    Ok(())
}
