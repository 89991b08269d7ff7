//! Y-12: a row policy on a joined table comes and goes while a chunk is copied.

use crate::case::{Case, case};
use crate::rebuild::bed::USER;
use crate::rebuild::trial::{Table, Trial, has_outcome, is_selected};
use crate::shapes::ONE_SERVER;
use crate::stage::{Stage, expect};
use publication_e2e::Result;
use serde_json::json;

pub const CASES: &[Case] = &[case("backfill_with_a_passing_row_policy_on_a_lookup", ONE_SERVER, |s| {
    Box::pin(lookup_hidden_for_a_chunk(s))
})];

const READ: &str = "SELECT * FROM {table} FINAL";
const JOINED: &str = "SELECT s.owner AS owner, count() AS views FROM {table}_raw AS e \
                      JOIN {table}_sites AS s ON e.site = s.site GROUP BY owner";
const TOTALS: Table =
    Table { columns: "owner UInt64, views UInt64", engine: "SummingMergeTree", keys: "ORDER BY owner" };
const SOURCE: Table = Table { columns: "id UInt64, site UInt64", engine: "MergeTree", keys: "ORDER BY site" };

async fn create_lookup(trial: &Trial<'_>, query: &str) -> Result<()> {
    trial.create_rollup(TOTALS, SOURCE).await?;
    trial.create_beside("_sites", Table { columns: "site UInt64, owner UInt64", ..SOURCE }).await?;
    let engine = format!("Merge('{{db}}', '^{}_sites$')", trial.target);
    trial.sql(&format!("CREATE TABLE {{table}}_all AS {{table}}_sites ENGINE = {engine}")).await?;
    trial.sql("INSERT INTO {table}_sites SELECT number, number % 2 FROM numbers(8)").await?;
    trial.sql("INSERT INTO {table}_raw SELECT number, number % 10 FROM numbers(1000)").await?;
    trial.create_views("", &[query]).await
}

/// The rows are hidden from one chunk and from its checksum, and visible before and after. The trials run in turn, because
/// the statements of one could make another copy its chunk again.
// proves: Y-12
async fn lookup_hidden_for_a_chunk(s: &mut Stage) -> Result<()> {
    s.allow_rebuilds(|_| {}).await?;
    for name in ["joined", "merged", "also_a_source", "by_role"].into_iter().filter(|it| is_selected(it)) {
        let trial = &Trial::new(s, name);
        create_lookup(trial, &JOINED.replace("_sites", if name == "merged" { "_all" } else { "_sites" }))
            .await?;
        if name == "also_a_source" {
            let query = "SELECT owner, toUInt64(0) AS views FROM {table}_sites";
            trial.sql(&format!("CREATE MATERIALIZED VIEW {{table}}_view1 TO {{table}} AS {query}")).await?;
        }
        let hiding = if name == "by_role" {
            trial.sql("CREATE ROLE {db}_0, {db}_1").await?;
            trial.sql("CREATE ROW POLICY everyone ON {table}_sites USING 1 TO ALL").await?;
            trial
                .sql(
                    "CREATE ROW POLICY half ON {table}_sites AS RESTRICTIVE USING site > 1 TO {db}_0, {db}_1",
                )
                .await?;
            let role = format!("{}_{{n}}", s.database);
            trial.around_a_chunk(format!("GRANT {role} TO {USER}"), format!("REVOKE {role} FROM {USER}"))?
        } else {
            trial.hide_from_a_chunk("_sites", "site > 1")?
        };
        trial.start_with_only(json!({"backfill": {}, "maxChunkRows": 600})).await?;
        has_outcome(&trial.ending().await?, &["Succeeded"])?;
        expect("the statements under the policy", &hiding.hits(), &2)?;
        trial.has_rows(READ, JOINED).await?;
    }
    Ok(())
}
