//! `replicate` of a whole database, `doctor`, and the status field that confirms the variant.

use super::spec;
use crate::commands::cli::{run, text};
use crate::stage::{SOON, SPACE, Stage, expect};
use publication_e2e::Result;
use publication_e2e::manifests::{CLUSTER_OBJECT, PLATFORM};

async fn doctor(s: &Stage) -> Result<String> {
    let args = ["doctor", "--cluster", CLUSTER_OBJECT, "-n", PLATFORM, "-o", "json"];
    Ok(text(&run(s.env.control_plane.kubeconfig(), &args, "").await?))
}

// proves: Y-21
pub async fn database(s: &mut Stage) -> Result<()> {
    s.allow_replicate().await?;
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
    for member in 0..2 {
        s.on_member(member, &format!("INSERT INTO {{db}}.spans VALUES ({member})")).await?;
        for table in ["users", "totals"] {
            s.on_member(member, &format!("INSERT INTO {{db}}.{table} VALUES (1, {})", member + 1)).await?;
        }
    }
    let said = doctor(s).await?;
    expect(&said, &["separate copy", ".spans"].map(|it| said.contains(it)), &[true; 2])?;

    s.command_says("replicate {db} --accept RepeatedRows", 1, &["one table at a time"]).await?;
    s.command_says("replicate {db}", 1, &["2 tables can be replicated now, and 2 cannot", "Pass --yes"])
        .await?;
    let left =
        ["replicate {db}.totals -n shop --accept RepeatedRows", "replicate {db}.ids -n shop  # a view"];
    s.command_says("replicate {db} --yes --max-pause 60s", 1, &left).await?;
    s.everywhere_gives("SELECT count(), (SELECT version FROM {db}.users FINAL) FROM {db}.spans", "2\t2")
        .await?;

    s.replicate_says("ids", 1, &["without TO"]).await?;
    s.on_first("DROP VIEW {db}.ids ON CLUSTER main SYNC").await?;
    s.replicate_says("totals --accept RepeatedRows", 0, &[]).await?;
    s.everywhere_gives("SELECT sum(hits) FROM {db}.totals", "3").await?;
    s.command_says("replicate {db}", 0, &["Every MergeTree table of {db} is replicated"]).await?;
    let said = doctor(s).await?;
    expect(&said, &said.contains("separate copy"), &false)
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
