//! Decides on which servers the writers' workload may be opened again (Y-17).

use super::port::{Statements, Workloads};
use super::run::Run;
use super::stop::Step;
use crate::observation::rebuild::{Server, SnapshotRequest, TableSnapshot};
use crate::rebuild::writers::workload::Workload;
use crate::record::rebuild::Rate;
use crate::sql::marks::Mark;
use crate::types::finding::Finding;
use futures_util::future::join_all;

/// What is left to do for the workload.
#[derive(Default)]
pub(super) struct Opening<'s> {
    /// It is closed on these servers, whose tables take inserts. Each has the workload's own rate.
    pub(super) due: Vec<(&'s Server, Workload, Rate)>,
    /// A server has not said whether it is closed. That must not keep the writers of the others waiting.
    pub(super) unread: Option<Finding>,
}

impl<'s> Opening<'s> {
    pub(super) async fn read(
        run: &Run<'_, impl Statements + Workloads>,
        snapshot: &'s TableSnapshot,
    ) -> Step<Self> {
        let mut tables = run.record.feeding_levels().concat();
        tables.push(SnapshotRequest::of(&run.record.names).target);
        let is_paused =
            |server: &Server| tables.iter().filter_map(|it| server.named(it)).any(|it| it.has(Mark::Pause));
        let mut opening = Self::default();
        let Some(held) = run.record.held.as_ref().filter(|_| !snapshot.servers.iter().all(is_paused)) else {
            return Ok(opening);
        };
        let reads =
            Vec::from_iter(snapshot.servers.iter().map(|it| run.port.traffic(&it.uuid, &held.workload)));
        let answers = join_all(reads).await;
        let mut still_needed = Vec::new();
        for (server, answer) in snapshot.servers.iter().zip(answers) {
            match (answer.map(|it| it.workload), held.rates.get(&server.uuid)) {
                (Err(why), _) => opening.unread = Some(why),
                (Ok(workload), _) if is_paused(server) => still_needed.push(workload.rate()),
                (Ok(workload), Some(own)) if workload.is_closed() => {
                    opening.due.push((server, workload, own.clone()));
                }
                _ => {}
            }
        }
        // Servers with the same closed rate share the workload, so one would open it for the other.
        opening.due.retain(|(_, workload, _)| !still_needed.contains(&workload.rate()));
        // If another rebuild has the turn to pause, that one has closed it.
        if !opening.due.is_empty() && run.journal.turn().await?.1.is_some() {
            opening.due.clear();
        }
        Ok(opening)
    }
}
