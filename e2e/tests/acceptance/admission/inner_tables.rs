//! B-7: a materialized view finds its inner table by the UUID, so that table is never swapped.

use crate::case::{Case, case};
use crate::looks::text;
use crate::shapes::ONE_SERVER;
use crate::stage::{SOON, SPACE, Stage, expect};
use publication_e2e::Result;
use publication_e2e::kubernetes::Kind;
use publication_e2e::manifests::{PLATFORM, Publication};
use serde_json::{Value, json};

pub const CASES: &[Case] =
    &[case("inner_table_of_a_view_takes_only_partitions", ONE_SERVER, |s| Box::pin(only_partitions(s)))];

fn is_refused(status: &Value) -> Result<()> {
    let says = text(&status["error"]["message"]).contains("is the inner table of a materialized view");
    expect(&status.to_string(), &says, &true)
}

// proves: B-7, V-1
async fn only_partitions(s: &mut Stage) -> Result<()> {
    const KEYS: &str = "ENGINE = MergeTree PARTITION BY intDiv(id, 100) ORDER BY id";
    s.allow_rebuilds(|_| {}).await?;
    crate::partitions::grant(s).await?;
    s.on_first("CREATE TABLE {db}.source (id UInt64) ENGINE = Null").await?;
    s.on_first(&format!("CREATE MATERIALIZED VIEW {{db}}.totals {KEYS} AS SELECT id FROM {{db}}.source"))
        .await?;
    s.on_first("INSERT INTO {db}.source VALUES (1), (101)").await?;
    let inner =
        s.on_first("SELECT name FROM system.tables WHERE database = '{db}' AND name LIKE '.inner%'").await?;
    let loaded = async |name: &str| {
        s.on_first(&format!("CREATE TABLE {{db}}.`{name}` (id UInt64) {KEYS} AS SELECT 2 AS id")).await
    };
    let of = |name: &str, target: &str, candidate: &str| {
        Publication::new(SPACE, name, &s.database, target, 1).candidate(candidate)
    };
    let has_outcome =
        |object: &Value| object["status"]["outcome"].is_string().then(|| object["status"].clone());

    loaded(".inner.old").await?;
    s.next_second().await?;
    for (name, target) in [("by-uuid", inner.as_str()), ("by-name", ".inner.old")] {
        let candidate = format!("{target}__pub_1");
        loaded(&candidate).await?;
        s.env.publish(&of(name, target, &candidate)).await?;
        is_refused(&s.wait(name, "an outcome", has_outcome).await?)?;
    }
    let as_candidate = s.env.publish(&of("as-candidate", "source", &inner)).await;
    expect("the API server takes it as a candidate", &as_candidate.is_ok(), &false)?;

    let candidate = format!("{inner}__pub_new");
    s.on_first(&format!("CREATE TABLE {{db}}.`{candidate}` (id UInt64) ENGINE = MergeTree ORDER BY id"))
        .await?;
    // Any other cutover is refused earlier, because nothing can pause the view.
    s.rebuild(json!({"target": inner, "candidate": candidate, "cutover": "Manual"})).await?;
    is_refused(&s.rebuild_status(&s.database, "an outcome", |status| status["outcome"].is_string()).await?)?;
    s.cancel_rebuild().await?;

    s.place(&json!({"table": inner, "replication": 1})).await?;
    is_refused(
        &s.placement_is(&s.name(), "an error", |object| object["status"]["error"].is_object()).await?["status"],
    )?;
    s.env.control_plane.delete(Kind::Placement, PLATFORM, &s.name()).await?;

    let source = format!("{inner}__part_1");
    loaded(&source).await?;
    s.env.publish(&of("partitions", &inner, &source).with(json!({"partitions": ["0"]}))).await?;
    s.env.wait_outcome(SPACE, "partitions", "Succeeded", SOON).await?;
    s.on_first("INSERT INTO {db}.source VALUES (3)").await?;
    s.everywhere_gives("SELECT arraySort(groupArray(id)) FROM {db}.totals", "[2,3,101]").await
}
