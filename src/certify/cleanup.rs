//! Removes the objects and tables of one feature, whichever run has created them.

use super::objects::Kind;
use super::rules::feature::Feature;
use super::rules::verdict::{Step, Verdict};
use super::servers::{Found, Servers};
use super::trial::{Bench, POLL_MS};
use crate::wait::Wait;
use std::collections::BTreeSet;
use std::time::Duration;
use strum::VariantArray;

const PATIENCE: Duration = Duration::from_secs(90);

/// A table is dropped only when no object is left that could send a statement for it. A signal does not interrupt this.
pub(super) async fn remove(bench: &Bench, feature: Feature, namespaces: &BTreeSet<String>) -> Step {
    let servers = &bench.servers;
    for kind in Kind::ALL {
        for namespace in namespaces {
            delete_objects(bench, kind, namespace, feature).await?;
        }
    }
    let found = servers.reserved().await?;
    for name in feature.to_drop(&Vec::from_iter(found.keys().map(String::as_str))) {
        let Found { is_dictionary, is_ours } = found[&name];
        if is_ours {
            servers.remove(if is_dictionary { "DICTIONARY" } else { "TABLE" }, &name).await?;
        }
    }
    Ok(())
}

/// Gives the tables that an earlier run has left. It fails if another table has a name that one of these features needs.
pub(crate) async fn left_over(servers: &Servers, features: &[Feature]) -> Step<Vec<String>> {
    let found = servers.reserved().await?;
    let names = Vec::from_iter(found.keys().map(String::as_str));
    let of = |features: &[Feature], is_ours: bool| {
        let all = features.iter().flat_map(|it| it.to_drop(&names));
        Vec::from_iter(all.filter(|name| found[name].is_ours == is_ours))
    };
    match of(features, false).as_slice() {
        [] => Ok(of(Feature::VARIANTS, true)),
        foreign => Err(Verdict::unknown(format!(
            "certify needs these names, and did not create their tables: {}. Rename them, or use another database",
            foreign.join(", ")
        ))),
    }
}

async fn delete_objects(bench: &Bench, kind: Kind, namespace: &str, feature: Feature) -> Step {
    let mut wait = Wait::every_ms(POLL_MS);
    loop {
        let left = bench.objects.list(kind, namespace, &bench.servers.database, &feature.tables()).await?;
        let Some((object, status)) = left.first() else { return Ok(()) };
        if status.is_stuck() || wait.elapsed() > PATIENCE.min(bench.timeout) {
            return Err(Verdict::unknown(format!(
                "the operator has not let {} go: {}. Resolve it as docs/operations/recovery.md says, and run certify again",
                object.shown,
                status.problem().trim_end_matches('.')
            )));
        }
        for (object, _) in &left {
            object.delete().await?;
        }
        wait.pause().await;
    }
}
