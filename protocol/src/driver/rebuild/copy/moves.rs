//! Keeps cold data cold. An INSERT writes to the first volume, so this moves a partition of the candidate to the later volume on
//! which the target has its rows. A move keeps the names and checksums of the parts, and is harmless at any time, so it is not
//! recorded in Keeper (Y-19).

use super::room::Room;
use crate::authority::local::LocalOutcome;
use crate::driver::rebuild::failure::{result_of, retried};
use crate::driver::rebuild::pair::Pair;
use crate::driver::rebuild::port::{Rows, Statement, Statements};
use crate::driver::rebuild::reader::Reader;
use crate::driver::rebuild::run::Run;
use crate::driver::rebuild::stop::{Step, Stop, waits};
use crate::driver::rebuild::tiers::Successors;
use crate::rebuild::changes::Partitions;
use crate::rebuild::method::Method;
use crate::rebuild::space::storage::{Storage, Volume};
use crate::types::finding::Finding;
use crate::types::identity::ServerUuid;
use crate::types::rule::Rule;
use crate::types::server_error::{PART_IS_TEMPORARILY_LOCKED, UNKNOWN_DISK};
use std::collections::BTreeMap;

/// MOVE PARTITION fails with this error if the server has already moved the parts by itself.
const MOVED_ALREADY: LocalOutcome = LocalOutcome::Failed(UNKNOWN_DISK);

#[derive(Debug, Clone, Default)]
pub(super) struct Mover {
    /// How many bytes of the candidate were left on the first volume of each server after the last moves.
    hot_bytes: BTreeMap<ServerUuid, u64>,
    /// True once the final moves after the copy has caught up are done. It becomes false again when the
    /// copy starts a new partition.
    pub(super) has_moved_all: bool,
    /// A cache for each server and volume: the target's partitions on that volume,
    /// and the candidate's partitions that get their rows.
    known: BTreeMap<(ServerUuid, String), (Partitions, Successors)>,
}

impl Mover {
    /// Whether it is time to move cold partitions: on some server, the parts copied since the last moves have taken a quarter of
    /// the room.
    pub(super) fn is_due(&mut self, room: &Room) -> bool {
        let mut is_due = false;
        for (server, storage) in &room.servers {
            let left = self.hot_bytes.entry(server.clone()).or_default();
            *left = hot_bytes(storage).min(*left);
            is_due |= hot_bytes(storage) - *left > storage.spare() / 3;
        }
        is_due
    }

    /// Moves the candidate's cold partitions to their volumes, one at a time on each replica.
    /// Returns true if there were any to move.
    pub(super) async fn move_cold_rows(
        &mut self,
        run: &mut Run<'_, impl Statements + Rows>,
        method: &Method,
        pairs: &[Pair<'_>],
        room: &mut Room,
    ) -> Step<bool> {
        let mut queues = Vec::new();
        for pair in pairs {
            queues.push((pair.server, self.plan(run, method, pairs, pair, room).await?));
        }
        queues.retain(|(_, moves)| !moves.is_empty());
        let has_moves = !queues.is_empty();
        while !queues.is_empty() {
            room.outdate();
            if run.port.is_interrupted() {
                return Err(Stop::Later(0, None));
            }
            if !run.journal.is_fresh() {
                run.save().await?;
            }
            let next = queues
                .iter_mut()
                .filter_map(|(server, moves)| Some(run.journal.order(&server.uuid, moves.pop()?)));
            let orders = Vec::from_iter(next);
            for ((server, _), outcome) in queues.iter().zip(run.journal.send(orders).await?) {
                if outcome == LocalOutcome::Failed(PART_IS_TEMPORARILY_LOCKED) {
                    let message =
                        format!("waiting for {}, which is moving or merging cold parts", server.label);
                    return Err(waits(Rule::Y19, message).into());
                }
                if outcome != MOVED_ALREADY {
                    result_of(outcome)
                        .map_err(|error| retried("a move to a later volume", &server.label, error))?;
                }
            }
            queues.retain(|(_, moves)| !moves.is_empty());
        }
        self.hot_bytes = room.servers.iter().map(|(server, it)| (server.clone(), hot_bytes(it))).collect();
        Ok(has_moves)
    }

    /// Returns the MOVE PARTITION statements for one server. Fails if a volume has no room for those partitions.
    async fn plan(
        &mut self,
        run: &Run<'_, impl Rows>,
        method: &Method,
        pairs: &[Pair<'_>],
        own: &Pair<'_>,
        room: &Room,
    ) -> Result<Vec<Statement>, Finding> {
        let storage = room.servers.get(&own.server.uuid).filter(|it| it.keeps_tiers(&method.mapping));
        let Some(storage) = storage else { return Ok(Vec::new()) };
        let origins = if run.record.flow.links_groups() { Pair::first_of_groups(pairs) } else { vec![*own] };
        let stores = Vec::from_iter(origins.iter().filter_map(|it| room.servers.get(&it.server.uuid)));
        let mut homes = BTreeMap::new();
        for (at, volume) in storage.volumes.iter().enumerate().skip(1) {
            let old = Storage::partitions_on(&stores, &volume.name);
            for origin in &origins {
                let known = self.known.entry((origin.server.uuid.clone(), volume.name.clone())).or_default();
                if known.0 != old {
                    let reader = Reader { port: run.port, method, server: origin.server };
                    let found = Successors::of(&reader, &old, 1).await.map_err(|it| reader.refused(it))?;
                    *known = (old.clone(), found);
                }
                homes.extend(known.1.partitions.iter().map(|id| (id.clone(), at)));
            }
        }
        let statement = |(partition, volume): (String, &Volume)| Statement::Move {
            table: method.mapping.new.name.clone(),
            partition,
            volume: volume.name.clone(),
        };
        Ok(storage.moves(homes)?.into_iter().map(statement).collect())
    }
}

fn hot_bytes(storage: &Storage) -> u64 {
    storage.volumes.first().map_or(0, |it| it.used.new)
}
