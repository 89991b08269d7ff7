//! `replicate` of a whole database, `doctor`, and the status field that confirms the variant.

use super::refusals::PLAIN;
use super::spec;
use crate::commands::cli::{run, text};
use crate::stage::{SOON, SPACE, Stage, expect};
use publication_e2e::Result;
use publication_e2e::manifests::{CLUSTER_OBJECT, PLATFORM};

pub(super) async fn doctor(s: &Stage) -> Result<String> {
    let args = ["doctor", "--cluster", CLUSTER_OBJECT, "-n", PLATFORM, "-o", "json"];
    Ok(text(&run(s.env.control_plane.kubeconfig(), &args, "").await?))
}

// proves: Y-21
pub async fn database(s: &mut Stage) -> Result<()> {
    s.allow_replicate().await?;
    s.grant_besides("--backfill").await?;
    s.create("TABLE", "spans", "(id UInt64) ENGINE = MergeTree ORDER BY id").await?;
    s.create(
        "TABLE",
        "users",
        "(id UInt64, version UInt64) ENGINE = ReplacingMergeTree(version) ORDER BY id",
    )
    .await?;
    s.create("TABLE", "totals", "(id UInt64, hits UInt64) ENGINE = SummingMergeTree ORDER BY id").await?;
    s.create("MATERIALIZED VIEW", "ids", "ENGINE = MergeTree ORDER BY id AS SELECT id FROM {db}.spans")
        .await?;
    s.merge_tree("fine", "id UInt64", "", "ORDER BY id").await?;
    s.on_first("CREATE VIEW {db}.report AS SELECT count() FROM {db}.spans").await?;
    for member in 0..2 {
        s.on_member(member, &format!("INSERT INTO {{db}}.spans VALUES ({member})")).await?;
        s.on_member(member, "INSERT INTO {db}.users VALUES (1, 2)").await?;
        s.on_member(member, &format!("INSERT INTO {{db}}.totals VALUES (1, {})", member + 1)).await?;
    }
    let said = doctor(s).await?;
    expect(&said, &["separate copy", ".spans"].map(|it| said.contains(it)), &[true; 2])?;

    s.command_says("replicate {db} --accept RepeatedRows", 1, &["one table at a time"]).await?;
    s.command_says(
        "replicate {db}",
        1,
        &["some servers lack report.", "Plain tables: 4. Ready to be replicated: 2.", "Pass --yes"],
    )
    .await?;
    let left = [
        "replicate {db}.totals -n shop --accept RepeatedRows",
        "replicate {db}.ids -n shop --to-table ids_data",
    ];
    s.command_says("replicate {db} --yes --max-pause 60s", 1, &left).await?;
    s.everywhere_gives("SELECT count(), (SELECT version FROM {db}.users FINAL) FROM {db}.spans", "2\t2")
        .await?;

    move_the_view(s).await?;
    s.replicate_says("totals --accept RepeatedRows", 0, &[]).await?;
    s.everywhere_gives("SELECT sum(hits) FROM {db}.totals", "3").await?;
    s.command_says("replicate {db}", 0, &["Every MergeTree table of {db} is replicated"]).await?;
    let said = doctor(s).await?;
    expect(&said, &said.contains("separate copy"), &false)
}

/// dbt names a staging model SOURCE__ENTITY, so a user's table may have one of our infixes.
// proves: Y-21
pub async fn names_like_ours(s: &mut Stage) -> Result<()> {
    s.allow_replicate().await?;
    for table in ["stg_erp__part_numbers", "stg_erp__part_numbers__pub_next", "stg_hr__retired_staff"] {
        s.create("TABLE", table, PLAIN).await?;
    }
    s.on_member(1, "INSERT INTO {db}.stg_erp__part_numbers VALUES (7)").await?;
    let words = ["Plain tables: 2. Ready to be replicated: 1.", "{db}.stg_hr__retired_staff"];
    s.command_says("replicate {db} --yes --max-pause 60s", 1, &words).await?;
    s.everywhere_gives("SELECT id FROM {db}.stg_erp__part_numbers", "7").await
}

/// Each server has a row in the view `ids` whose source row is gone.
async fn move_the_view(s: &Stage) -> Result<()> {
    s.on_first("DELETE FROM {db}.spans WHERE 1").await?;
    s.replicate_says("ids", 1, &["without TO", "--to-table"]).await?;
    s.replicate_says("ids --to-table ids_data", 0, &[]).await?;
    s.on_first("INSERT INTO {db}.spans VALUES (7)").await?;
    s.everywhere_gives("SELECT arraySort(groupArray(id)) FROM {db}.ids", "[0,1,7]").await
}

/// Release 0.1.5 would write such a status without having done anything.
// proves: Y-21
pub async fn unconfirmed(s: &mut Stage) -> Result<()> {
    s.env.operator(0)?.terminate(SOON).await?;
    s.rebuild(spec()).await?;
    let write = async |status: &str| {
        let patch = format!(r#"{{"status": {{"phase": "Completed", "outcome": "Succeeded"{status}}}}}"#);
        let args = [
            "patch",
            "tablerebuild",
            &s.database,
            "-n",
            SPACE,
            "--subresource=status",
            "--type=merge",
            "-p",
            &patch,
        ];
        s.env.control_plane.kubectl(args).await
    };
    let refusal = format!("{:?}", write("").await);
    expect(&refusal, &refusal.contains("ignores spec.replicate"), &true)?;
    write(r#", "replicated": true"#).await?;
    s.cancel_rebuild().await
}
