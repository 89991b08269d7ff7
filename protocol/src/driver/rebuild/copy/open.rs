//! Y-2: the record has each statement that changes the candidate, from before it is sent until it cannot run any more.

use super::round::Round;
use crate::authority::local::LocalOutcome;
use crate::driver::rebuild::port::{Change, Order, RebuildPort, Statement};
use crate::driver::rebuild::stop::{Step, waits};
use crate::observation::rebuild::{Server, TableSnapshot};
use crate::rebuild::method::Method;
use crate::record::rebuild::{Group, Open, Rebuild};
use crate::types::finding::Finding;
use crate::types::limits::DISPATCH_PERMIT_MS_MAX;
use crate::types::rule::Rule;
use crate::types::server_error::{QUERY_WITH_SAME_ID_IS_ALREADY_RUNNING, UNKNOWN_STATUS_OF_INSERT};

/// A proxy has sent the statement twice, or the server does not know whether Keeper has committed its part.
const MAY_STILL_ARRIVE: [u32; 2] = [QUERY_WITH_SAME_ID_IS_ALREADY_RUNNING, UNKNOWN_STATUS_OF_INSERT];

/// Records a change for each of these groups, and gives the statements to send.
pub(super) async fn record(
    round: &mut Round<'_, '_, impl RebuildPort>,
    changes: Vec<(usize, Change)>,
) -> Step<Vec<Order>> {
    let ahead_ms = round.run.now_ms() - round.taken_ms + DISPATCH_PERMIT_MS_MAX;
    let mut orders = Vec::new();
    for (at, change) in changes {
        let server = round.copiers[at].server;
        let until_seconds = server.now_seconds + ahead_ms / 1_000;
        let statement = Statement::Rows { method: Box::new(round.method.clone()), change, until_seconds };
        let order = round.run.journal.order(&server.uuid, statement);
        let open =
            Open { server: server.uuid.clone(), query_id: order.query_id.clone(), until_seconds, work: None };
        round.run.record.groups[at].open = Some(open);
        orders.push(order);
    }
    round.run.save().await?;
    Ok(orders)
}

pub(super) fn answered(group: &mut Group, method: &Method, outcome: LocalOutcome) {
    group.open.take_if(|_| match outcome {
        LocalOutcome::Done | LocalOutcome::NotSent => true,
        // The other shards may still be storing what they have got.
        LocalOutcome::Failed(code) => !method.variant.crosses_shards() && !MAY_STILL_ARRIVE.contains(&code),
        _ => false,
    });
}

/// What such a statement has done need not be known: its rows are unproved, and a DELETE is repeated while its rows are there.
pub(super) fn wait_for_unanswered(record: &mut Rebuild, snapshot: &TableSnapshot) -> Result<(), Finding> {
    for group in &mut record.groups {
        let Some(open) = &group.open else { continue };
        let may_run = |it: &&Server| {
            (it.uuid == open.server && it.now_seconds <= open.until_seconds)
                || it.running.contains_key(&open.query_id)
        };
        if let Some(server) = snapshot.servers.iter().find(may_run) {
            let message = format!("waiting for the end of query {} on {}", open.query_id, server.label);
            return Err(waits(Rule::Y2, message));
        }
        group.open = None;
    }
    Ok(())
}
