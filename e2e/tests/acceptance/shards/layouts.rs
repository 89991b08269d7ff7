//! Tables that do not fit the shards. Each refusal names shard and replica, and nothing is written.

use crate::case::{Case, case};
use crate::commands::cli::{run_until, text as shown};
use crate::looks::{CANDIDATE, TARGET, text};
use crate::shapes::TWO_BY_TWO;
use crate::stage::{SOON, SPACE, Stage, expect};
use publication_e2e::Result;
use publication_e2e::cluster::{COLUMNS, EVERYWHERE};
use publication_e2e::manifests::Publication;
use serde_json::{Value, json};

pub const CASES: &[Case] = &[
    case("shards_loaded_on_one_only", TWO_BY_TWO, |s| Box::pin(loaded_on_one_shard(s))).by_default(),
    case("shards_wrong_layouts", TWO_BY_TWO, |s| Box::pin(wrong_layouts(s))),
];

/// Some members, what is run on each of them, the code, and what the message must name.
type Layout<'a> = (&'a [usize], &'a [&'a str], &'a str, &'a [&'a str]);

impl Stage {
    /// Waits until the publication has this code and a message with these parts. Nothing was written by then.
    pub async fn refused_naming(&self, code: &str, named: &[&str]) -> Result<()> {
        let says = |object: &Value| {
            let error = &object["status"]["error"];
            error["code"] == code && named.iter().all(|part| text(&error["message"]).contains(part))
        };
        self.status(&format!("{code} with {named:?}"), says).await?;
        expect("statements with an effect", &self.effects(), &0)
    }
}

/// What `plan` says, in one line, and its exit code.
async fn plan(s: &Stage, publication: &Publication) -> Result<(String, Option<i32>)> {
    let manifest = publication.manifest().to_string();
    let output = run_until(s.env.control_plane.kubeconfig(), &["plan", "-f", "-"], &manifest, 0).await?;
    Ok((shown(&output).split_whitespace().collect::<Vec<_>>().join(" "), output.status.code()))
}

// proves: P-2
async fn loaded_on_one_shard(s: &mut Stage) -> Result<()> {
    s.sharded_tables(&[2, 1], &[3, 0]).await?;
    let mut publication = s.publication(7);
    let (said, _) = plan(s, &publication).await?;
    expect(
        &said,
        &(said.contains("3 counted over all shards") && said.contains("Load the missing rows")),
        &true,
    )?;
    publication.rows = json!({"min": 1});
    let (said, code) = plan(s, &publication).await?;
    expect(&said, &(code != Some(0) && said.contains("rows.allowEmptyShards")), &true)?;
    s.env.publish(&publication).await?;
    s.refused_naming("ROW_COUNT_MISMATCH", &[&format!("is empty on {}", s.member_name(2)), "P-2"]).await?;
    s.env.cluster.load_shards(&s.database, CANDIDATE, &[0, 4], 200).await?;
    s.nudged_until("Succeeded", SOON, |o| o["status"]["outcome"] == "Succeeded").await?;
    s.published_by_shard(&[3, 4]).await?;

    s.fresh_database().await?;
    s.sharded_tables(&[2, 1], &[3, 0]).await?;
    let meant = s.publication(3).with(json!({"rows": {"allowEmptyShards": true}}));
    let (said, code) = plan(s, &meant).await?;
    expect(&said, &code, &Some(0))?;
    s.env.publish(&meant).await?;
    s.env.wait_outcome(SPACE, &meant.name, "Succeeded", SOON).await?;
    s.published_by_shard(&[3, 0]).await
}

// proves: P-1, P-3, B-7, G-3
async fn wrong_layouts(s: &mut Stage) -> Result<()> {
    let (third, fourth) = (s.member_name(2), s.member_name(3));
    let create = |table: &str, path: &str| {
        format!(
            "CREATE TABLE {{db}}.{table} ({COLUMNS}) ENGINE = ReplicatedMergeTree({path}, '{{replica}}') ORDER BY id"
        )
    };
    let drop = format!("DROP TABLE {{db}}.{CANDIDATE} SYNC");
    let swap = format!("EXCHANGE TABLES {{db}}.{TARGET} AND {{db}}.{CANDIDATE}");
    let elsewhere = create(CANDIDATE, "'/clickhouse/tables/{db}/elsewhere'");
    let below = create("other", "'/clickhouse/tables/{old}/{shard}/below'");
    let layouts: [Layout<'_>; 4] = [
        (&[2, 3], &[&drop], "CANDIDATE_INVALID", &["is missing on", &third]),
        (&[3], &[&drop, &elsewhere], "CANDIDATE_INVALID", &["two Keeper paths", &third, &fourth]),
        (&[2, 3], &[&swap], "TARGET_INVALID", &["only some shards", &third]),
        (&[3], &[&below], "TARGET_INVALID", &["is below that of", &fourth]),
    ];
    for (members, statements, code, named) in layouts {
        s.sharded_tables(&[2, 1], &[3, 4]).await?;
        let old = s.generations().await?.old.to_string();
        for (member, statement) in members.iter().flat_map(|m| statements.iter().map(move |sql| (*m, sql))) {
            s.env.cluster.sql(member, &statement.replace("{db}", &s.database).replace("{old}", &old)).await?;
        }
        s.env.publish(&s.publication(7)).await?;
        s.refused_naming(code, named).await?;
        s.fresh_database().await?;
    }

    let (cluster, db) = (&s.env.cluster, &s.database);
    cluster.sharded_with_rows(db, TARGET, &[2, 1], 0).await?;
    cluster.create_with_engine(db, CANDIDATE, EVERYWHERE).await?;
    cluster.load_rows(db, CANDIDATE, 7, 0).await?;
    s.env.publish(&s.publication(7)).await?;
    s.refused_naming("CANDIDATE_INVALID", &["has one Keeper path", &third, "P-1"]).await?;
    let (said, _) = plan(s, &s.publication(7)).await?;
    expect(&said, &said.contains("with `{shard}` in its Keeper path"), &true)
}
