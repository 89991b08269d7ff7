//! Q: tells of repairs in events, the log and the metric, whichever controller carries them out.

use super::shared::Shared;
use crate::kubernetes::events::{self, event};
use k8s_openapi::api::core::v1::ObjectReference;
use kube::runtime::events::{EventType, Recorder};
use publication_protocol::driver::repair::Progress;
use publication_protocol::record::{Direction, Orderer};

/// What a repair does, and who asked for it.
pub(crate) fn doing(direction: Direction, by: Orderer) -> String {
    let what = if direction == Direction::Finish { "finishing" } else { "reverting" };
    let why = match by {
        Orderer::Operator => {
            "because of `recovery: Automatic`, or because the table has references or is in a set"
        }
        Orderer::Verdict => "as a verdict has ordered",
        _ => "as its set has decided",
    };
    format!("the operator is {what} the interrupted swap, {why}")
}

/// Announces what one pass did for the target `database.table`, on the object that stands for it.
pub(crate) async fn announce(
    (shared, recorder): (&Shared, &Recorder),
    about: &ObjectReference,
    (database, table): (&str, &str),
    progress: &Progress,
) {
    shared.metrics.repairs.count(progress);
    // A warning: whatever interrupted the swap may do so again.
    let started =
        progress.began.map(|(direction, by)| (EventType::Warning, "RepairStarted", doing(direction, by)));
    let done = progress.ended.map(|(direction, _)| {
        let who = if direction == Direction::Finish { "every" } else { "no" };
        (EventType::Normal, "Repaired", format!("the repair is done: {who} replica serves the new table"))
    });
    for (type_, reason, text) in started.into_iter().chain(done) {
        tracing::info!("{text}");
        let event = event(type_, reason, "Repair", &format!("{database}.{table}: {text}"));
        events::record(recorder, about, event).await;
    }
}
