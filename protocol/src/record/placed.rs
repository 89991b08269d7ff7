//! V-4: what the rules of a record see of the members that do not hold its target.

use super::{Extension, Placement, Record};
use crate::observation::inventory::Inventory;
use crate::observation::members::MembersAnswer;
use crate::observation::others::Others;

impl Placement {
    /// The members of the cluster that should not have the table.
    pub fn others_in(&self, cluster: &Inventory) -> Others {
        let serving = self.serving_in(cluster);
        Others::of(cluster, |server| serving.iter().any(|member| member.server_uuid == *server))
    }
}

impl Extension {
    /// The whole cluster, as the record knows it. The inventory of a placed table's publication has only the holders.
    pub fn whole(&self, inventory: &Inventory) -> Inventory {
        self.others.whole(inventory)
    }
}

impl Record {
    /// Turns the members' answer into the one that the record's rules judge. Nothing changes without a placement.
    pub(crate) fn narrow(&self, answer: &mut MembersAnswer) {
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
