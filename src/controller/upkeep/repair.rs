//! reports what the upkeep has done for a publication whose object is gone, on the PublicationCluster and in the receipt.

use crate::api::PublicationCluster;
use crate::controller::agenda::Target;
use crate::controller::repairs::announce;
use crate::controller::shared::Shared;
use kube::runtime::events::Recorder;
use kube::{Resource, ResourceExt};
use publication_protocol::driver::upkeep::Outcome;

pub(super) async fn report(
    (shared, recorder): (&Shared, &Recorder),
    cluster: &PublicationCluster,
    (database, table): &Target,
    outcome: &Outcome,
) {
    announce((shared, recorder), &cluster.object_ref(&()), (database, table), &outcome.repair).await;
    if let Some(stored) = outcome.written.as_ref().filter(|stored| !stored.record.is_move()) {
        let (namespace, name) = (cluster.namespace().unwrap_or_default(), cluster.name_any());
        shared.receipts.keep_of_stored((&namespace, &name), stored).await;
    }
}
