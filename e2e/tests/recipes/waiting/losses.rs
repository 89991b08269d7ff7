//! The project `losses/` on two shards: a model whose table would lose rows or values fails, unless its config asks for that.

use super::guards::assert_failed;
use super::{start, waiting};
use publication_e2e::Result;
use publication_e2e::dbt::{Project, Run};

const DATABASE: &str = "shop_losses";

async fn build(project: &Project, run: u8) -> Result<Run> {
    let mut vars = waiting();
    vars["run"] = run.into();
    project.run("build", &vars).await
}

pub async fn no_row_or_value_is_lost_unasked() -> Result<()> {
    let env = start(2).await?;
    let cluster = &env.cluster;
    cluster.create_database(DATABASE).await?;
    cluster.sharded_with_rows("shop_raw", "sharded", &[100, 0], 0).await?;
    cluster.sharded_with_rows("shop_raw", "copied", &[10, 0], 0).await?;
    cluster.load_shards("shop_raw", "copied", &[0, 10], 0).await?;
    let project = Project::packaged(&env, DATABASE, "e2e/tests/recipes/waiting/losses").await?;
    let run = build(&project, 1).await?;
    assert!(run.succeeded, "{}", run.output);

    cluster.load_shards("shop_raw", "sharded", &[0, 100], 100).await?;
    let run = build(&project, 2).await?;
    let mut found = Vec::new();
    let expected = [
        ("SELECT count() FROM emptied", "5"),
        ("SELECT count() FROM emptied_elsewhere", "1"),
        ("SELECT count() FROM meant_empty", "0"),
        ("SELECT count() FROM equal_shards", "10"),
        ("SELECT count() FROM all_shards", "200"),
        ("SELECT toFloat64(seen) FROM narrowed ORDER BY id", "1.5"),
        ("SELECT toFloat64(seen) FROM widened ORDER BY id", "1 2.5"),
        ("SELECT amount FROM history", "1"),
    ];
    for (select, _) in expected {
        let rows = cluster.member(0)?.sql_with(select, &[("database", DATABASE)]).await?;
        found.push((select, Vec::from_iter(rows.split_whitespace()).join(" ")));
    }
    assert_eq!(found, expected.map(|(select, rows)| (select, rows.to_owned())), "{}", run.output);
    for (model, words) in [
        ("emptied", "publication_allow_empty"),
        ("emptied_elsewhere", "publication_allow_empty"),
        ("one_shard", "has rows on another"),
        ("narrowed", "seen would go from DateTime64(3) into DateTime"),
        ("history", "amount would go from UInt16 into UInt8"),
    ] {
        assert_failed(&run, model, words);
    }
    for model in ["always_empty", "equal_shards"] {
        assert_eq!(run.node(model)?.status, "success", "{}", run.output);
    }
    Ok(())
}
