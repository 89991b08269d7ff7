//! V-4: what the rules of a record see of the replicas that do not hold its target.

use super::{Extension, Placement, Record};
use crate::observation::inventory::Inventory;
use crate::observation::others::Others;
use crate::observation::replicas::ReplicasAnswer;

impl Placement {
    /// The replicas of the cluster that should not have the table.
    pub fn others_in(&self, cluster: &Inventory) -> Others {
        let serving = self.serving_in(cluster);
        Others::of(cluster, |server| serving.iter().any(|replica| replica.server_uuid == *server))
    }
}

impl Extension {
    /// The whole cluster, as the record knows it. The inventory of a placed table's publication has only the holders.
    pub fn whole(&self, inventory: &Inventory) -> Inventory {
        self.others.whole(inventory)
    }
}

impl Record {
    /// Turns the replicas' answer into the one that the record's rules judge. Nothing changes without a placement.
    pub(crate) fn narrow(&self, answer: &mut ReplicasAnswer) {
        let payload = &self.payload;
        match &self.extension.placement {
            _ if self.open_transition().is_some() => {}
            Some(placement) if self.is_move() => {
                placement.others_in(&payload.inventory).lend_target(&payload.names.target, answer);
            }
            _ => self.extension.others.narrow(answer),
        }
    }
}
