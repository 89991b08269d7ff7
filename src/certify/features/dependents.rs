//! Views and dictionaries, which must follow the target's name to the new table.

use super::publications::there_and_back;
use crate::api::PublicationRisk;
use crate::certify::rules::rows::{Load, NEW, OLD, Row};
use crate::certify::rules::verdict::{Step, Verdict, code};
use crate::certify::trial::{Trial, USUAL};
use publication_protocol::sql::quoting::literal;
use publication_protocol::types::server_error::{AUTHENTICATION_FAILED, REQUIRED_PASSWORD};
use serde_json::json;

async fn publish_new_rows(trial: &Trial<'_>) -> Step {
    trial.publish(trial.candidate(&trial.target, &NEW).await?, &trial.placed(&NEW)).await.map(drop)
}

pub(super) async fn view(trial: &Trial<'_>) -> Step {
    let (view, target) = (trial.feature.name("reader"), trial.servers.table(&trial.target));
    trial.live(&trial.target, USUAL).await?;
    trial.servers.create("VIEW", &view, &format!("AS SELECT id, certify_value FROM {target}")).await?;
    publish_new_rows(trial).await?;
    trial.has(&view, &trial.placed(&NEW)).await
}

/// Creates a table that a materialized view fills with the target's rows, and gives its name.
async fn mirror(trial: &Trial<'_>) -> Step<String> {
    let (servers, copy) = (trial.servers, trial.feature.name("copy"));
    trial.create(&copy, USUAL).await?;
    let definition = format!(
        "TO {} AS SELECT id, certify_value FROM {}",
        servers.table(&copy),
        servers.table(&trial.target)
    );
    servers.create("MATERIALIZED VIEW", &trial.feature.name("reader"), &definition).await?;
    Ok(copy)
}

/// The view's table gets the published rows, and loses them with the rollback.
pub(super) async fn rollup(trial: &Trial<'_>) -> Step {
    trial.create(&trial.target, USUAL).await?;
    let copy = mirror(trial).await?;
    trial.insert(&trial.target, &trial.placed(&OLD)).await?;
    trial.gets(&copy, &trial.placed(&OLD)).await?;
    there_and_back(trial, async |rows| trial.has(&copy, rows).await).await
}

/// With `StaleViews`, the view is not run for the published rows, but for each insert after them, on every server.
pub(super) async fn materialized_view(trial: &Trial<'_>) -> Step {
    trial.live(&trial.target, USUAL).await?;
    let copy = mirror(trial).await?;
    let mut spec = trial.candidate(&trial.target, &NEW).await?;
    spec["accept"] = json!([PublicationRisk::StaleViews]);
    trial.publish(spec, &trial.placed(&NEW)).await?;
    let later = trial.placed(&Load { ids: 1000..1300, version: 3 });
    trial.insert(&trial.target, &later).await?;
    trial.gets(&copy, &later).await
}

/// With `LIFETIME(0)`, only the operator's reload can give the dictionary the new rows.
pub(super) async fn dictionary(trial: &Trial<'_>) -> Step {
    let (servers, dictionary) = (trial.servers, trial.feature.name("reader"));
    servers.check_may_drop("DICTIONARY").await?;
    trial.live(&trial.target, USUAL).await?;
    let definition = format!(
        "(id UInt64, certify_value UInt64) PRIMARY KEY id SOURCE(CLICKHOUSE(DB {} TABLE {})) LAYOUT(HASHED()) LIFETIME(0)",
        literal(&servers.database),
        literal(&trial.target)
    );
    let loaded = async {
        servers.create("DICTIONARY", &dictionary, &definition).await?;
        servers.ask::<Row>("(id, certify_value)", &servers.table(&dictionary)).await
    };
    loaded.await.map_err(|error| match code(&error) {
        Some(AUTHENTICATION_FAILED | REQUIRED_PASSWORD) => Verdict::skipped(
            "a dictionary without a password reads as the user default, which these servers do not allow",
        ),
        _ => error.into(),
    })?;
    trial.has(&dictionary, &trial.placed(&OLD)).await?;
    publish_new_rows(trial).await?;
    trial.has(&dictionary, &trial.placed(&NEW)).await
}
