//! Removes the objects and tables of one feature, whichever run has created them.

use super::objects::Kind;
use super::rules::feature::Feature;
use super::rules::verdict::{Step, Verdict};
use super::trial::Bench;
use publication_protocol::sql::quoting::literal;
use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

const PATIENCE: Duration = Duration::from_secs(90);
const POLL: Duration = Duration::from_millis(200);

/// A table is dropped only when no object is left that could send a statement for it. A signal does not interrupt this.
pub(super) async fn remove(bench: &Bench, feature: Feature, namespaces: &BTreeSet<String>) -> Step {
    let servers = &bench.servers;
    for kind in Kind::ALL {
        for namespace in namespaces {
            delete_objects(bench, kind, namespace, feature).await?;
        }
    }
    let own = format!("startsWith(name, {})", literal(&feature.target()));
    let each = servers.ask_tables::<(String, String)>("(name, engine)", &own).await?;
    let engines = BTreeMap::from_iter(each.into_iter().flat_map(|(_, tables)| tables));
    for name in feature.to_drop(&Vec::from_iter(engines.keys().map(String::as_str))) {
        servers.remove(if engines[&name] == "Dictionary" { "DICTIONARY" } else { "TABLE" }, &name).await?;
    }
    Ok(())
}

async fn delete_objects(bench: &Bench, kind: Kind, namespace: &str, feature: Feature) -> Step {
    let begun = Instant::now();
    loop {
        let left = bench.objects.list(kind, namespace, &bench.servers.database, &feature.tables()).await?;
        let Some((object, status)) = left.first() else { return Ok(()) };
        if status.is_stuck() || begun.elapsed() > PATIENCE.min(bench.timeout) {
            return Err(Verdict::unknown(format!(
                "the operator has not let {} go: {}. Resolve it as docs/operations/recovery.md says, and run certify again",
                object.shown,
                status.problem().trim_end_matches('.')
            )));
        }
        for (object, _) in &left {
            object.delete().await?;
        }
        tokio::time::sleep(POLL).await;
    }
}
