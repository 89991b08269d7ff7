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

    /// Turns the members' answer into the one that the record's rules judge. Nothing changes without a placement.
    pub(crate) fn narrow(&self, record: &Record, answer: &mut MembersAnswer) {
        let payload = &record.payload;
        match &self.placement {
            _ if record.open_transition(self).is_some() => {}
            Some(placement) if record.is_move() => {
                placement.others_in(&payload.inventory).lend_target(&payload.names.target, answer);
            }
            _ => self.others.narrow(answer),
        }
    }
}
