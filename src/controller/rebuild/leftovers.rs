//! Says which settings a deleted rebuild leaves on its tables. Without the PublicationCluster, the operator cannot reach them.

use crate::api::{RebuildPhase, TableRebuild};
use crate::cluster_access::rebuild::{candidate, cluster_of, flow};
use crate::kubernetes::events::{event, record};
use kube::runtime::events::{EventType, Recorder};
use kube::{Resource, ResourceExt};
use publication_protocol::sql::marks::Mark;
use publication_protocol::sql::quoting::identifier;

/// The log gets the text too, because an event expires and may be cut.
pub(super) async fn announce(recorder: &Recorder, object: &TableRebuild) {
    let Some(note) = note(object) else { return };
    tracing::warn!("{note}");
    record(recorder, &object.object_ref(&()), event(EventType::Warning, "SettingsLeft", "Rebuild", &note))
        .await;
}

/// None if the rebuild has not touched the tables, or has given them their settings back.
fn note(object: &TableRebuild) -> Option<String> {
    let (spec, status, cluster) = (&object.spec, object.status.as_ref()?, cluster_of(object));
    let phase = status.phase.filter(|it| !matches!(it, RebuildPhase::Pending | RebuildPhase::Completed))?;
    let cluster = format!("{}/{}", cluster.namespace.unwrap_or_default(), cluster.name);
    let (database, target) = (&spec.database, spec.table());
    let sources = if flow(spec).origin.runs_views() { ", on the sources of its views" } else { "" };
    let marks = format!(
        "{} on {database}.{target}{sources} and on the candidate {}, and {} on the candidate",
        Mark::Numbering.text(),
        candidate(object),
        Mark::Hold.text()
    );
    let by_hand = if phase == RebuildPhase::Switching || status.paused_since.is_some() {
        format!(
            "Inserts may stay paused too, by {} on the target and on the tables that feed it. Do not reset that by hand while a switch may be unfinished",
            Mark::Pause.text()
        )
    } else {
        format!(
            "Or drop the candidate, and run this on every replica for each other table that has the setting: ALTER TABLE {}.{} RESET SETTING {}",
            identifier(database),
            identifier(target),
            Mark::Numbering.setting()
        )
    };
    Some(format!(
        "PublicationCluster {cluster} is gone, so these settings of the rebuild may stay: {marks}. To remove them, create the \
         PublicationCluster again and run `publication-operator rebuild {database}.{target} -n {} --cluster {cluster} --lift`. {by_hand}",
        object.namespace().unwrap_or_default()
    ))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn note_in(phase: &str) -> Option<String> {
        let object = json!({
            "apiVersion": "clickhouse.dpone.dev/v1alpha1", "kind": "TableRebuild", "metadata": {"name": "r", "namespace": "shop"},
            "spec": {"clusterRef": {"name": "c"}, "database": "d", "target": "t", "candidate": "t__pub_1"},
            "status": {"phase": phase},
        });
        note(&serde_json::from_value(object).unwrap())
    }

    #[test]
    fn a_pause_is_named_and_only_the_lift_is_offered_for_it() {
        assert_eq!([note_in("Pending"), note_in("Completed")], [None, None]);
        let has =
            |note: String| ["--lift", "max_parts_in_total", "RESET SETTING"].map(|it| note.contains(it));
        assert_eq!(note_in("Copying").map(has), Some([true, false, true]));
        assert_eq!(note_in("Switching").map(has), Some([true, true, false]));
    }
}
