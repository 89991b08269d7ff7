//! Moves the schemas in `e2e/applications/`, which have the shapes and sizes of real applications, with one command.
//!
//! `schema.sql` has the migrations, and `traffic.sql` one insert through each entry table. `refresh.sql` runs the refreshable views.

use crate::command::Running;
use crate::side::Side;
use crate::source::Origin;
use crate::stage::{DatabaseEngine, Shape, Stage};
use publication_e2e::error::Context;
use publication_e2e::{Result, paths};
use serde_json::json;
use std::collections::BTreeMap;

pub const ALL: [(&str, Origin); 6] = [
    ("api_keys", Origin::Replicas),
    ("llm_tracing", Origin::Server),
    ("product_analytics", Origin::Server),
    ("telemetry", Origin::Replicas),
    ("tracing", Origin::Server),
    ("web_analytics", Origin::Server),
];
const LEDGER: &str = "schema_migrations";
/// A view with TO only shows its table, and a Null table nothing.
const READABLE: &str =
    "engine != 'Null' AND (engine != 'MaterializedView' OR position(create_table_query, ' ENGINE = ') > 0)";

pub fn shape(source: Origin) -> Shape {
    Shape::new(source, DatabaseEngine::Atomic)
}

/// If `is_migrated`, the application has created its schema on the new cluster. Otherwise the import does.
pub async fn play(stage: &mut Stage<'_>, name: &str, is_migrated: bool) -> Result<()> {
    let read =
        |file: &str| std::fs::read_to_string(paths::root().join("e2e/applications").join(name).join(file));
    let (schema, traffic) = (read("schema.sql").context(name)?, read("traffic.sql").context(name)?);
    let write = async |side: &Side, turn: u32| {
        side.sql(0, &traffic.replace("$turn", &turn.to_string())).await?;
        side.sync().await
    };
    stage.old.sql(0, &schema).await?;
    super::readers::agree_with_the_server(&stage.old, &schema).await?;
    write(&stage.old, 1).await?;
    if is_migrated {
        stage.new.sql(0, &schema).await?;
    }
    let skips_ledger = is_migrated && schema.contains(LEDGER);
    let skip = if skips_ledger { format!(" --skip {LEDGER}") } else { String::new() };
    let line = format!("import {} --finish --stop-writers $ask{skip} -o json", stage.old.database);
    let mut running = Running::start(&paths::operator()?, stage, &line, &BTreeMap::new(), false)?;
    let question = running.question();
    if running.reaches(question.is_asked()).await? {
        write(&stage.old, 2).await?;
        if let Ok(refresh) = read("refresh.sql") {
            stage.old.sql(0, &refresh).await?;
            stage.old.everywhere("SYSTEM STOP VIEWS").await?;
        }
        question.answer()?;
    }
    let outcome = running.end().await?;
    outcome.require(
        outcome.exit == Some(0) && outcome.json()?["byHand"] == json!([]),
        "exit code 0 and no statement",
    )?;
    outcome.passes_its_diff(stage).await?;

    let mut reads = stage.old.reads_where(READABLE).await?;
    reads.retain(|(table, _)| !(skips_ledger && table == LEDGER));
    for turn in [None, Some(3)] {
        if let Some(turn) = turn {
            tokio::try_join!(write(&stage.old, turn), write(&stage.new, turn))?;
        }
        for (_, query) in &reads {
            stage.new.answers_as(&stage.old, query).await.context(format!("after the insert {turn:?}"))?;
        }
    }
    Ok(())
}
