//! Keeps the candidate from merging, so that the rows of each INSERT stay in their own parts until they are verified. When too
//! many parts pile up, the copy takes a *rest*: it stops inserting and allows merges. A merge has only one thread and is slow, so
//! until the copy has caught up, it waits only for merges to start, not to finish (Y-2).

use super::room::Room;
use crate::authority::local::LocalOutcome;
use crate::driver::rebuild::copier::Copier;
use crate::driver::rebuild::pair::Pair;
use crate::driver::rebuild::port::{Statement, Statements, Tables};
use crate::driver::rebuild::run::Run;
use crate::driver::rebuild::settings;
use crate::driver::rebuild::stop::{Step, waits};
use crate::observation::parts::Parts;
use crate::observation::rebuild::TableSnapshot;
use crate::rebuild::changes::bulk::{give_up_tails, undo_all_tails};
use crate::rebuild::space::storage::Volume;
use crate::record::rebuild::{Group, Stage};
use crate::sql::marks::Mark;
use crate::types::rule::Rule;
use crate::types::server_error::ACCESS_DENIED;
use futures_util::future::try_join_all;
use std::collections::BTreeMap;

/// The copy stops to allow merges when the candidate's part count (see `pile`) has grown by this much,
/// until half of that is gone.
const PILE_MAX: usize = 128;
/// How long the copy waits for merges to reduce the number of parts. An idle table looks for merges only once a minute.
const PATIENCE_MS: u64 = 120_000;

#[derive(Debug, Clone, Default)]
pub(super) struct Merges {
    /// The part count that merges have not been able to reduce. Growth is measured from here.
    settled: usize,
    rest: Option<Rest>,
    /// Since when the candidate has been close to the number of parts at which ClickHouse delays or refuses inserts (Y-19).
    crowded_ms: Option<u64>,
    /// Whether the copy has caught up since the rows of the newest source parts were last deleted from
    /// the candidate to allow merges.
    pub(super) has_all_tails: bool,
    /// The outcomes of the OPTIMIZE statements that started the merges for which the copy now waits. `None` until they are sent.
    started: Option<Vec<LocalOutcome>>,
    /// Whether the last round counted the candidate's parts as if its running merges had already finished.
    is_ahead: bool,
    has_caught_up: bool,
}

#[derive(Debug, Clone, Copy)]
struct Rest {
    pile: usize,
    /// When the number of parts last went down.
    since_ms: u64,
}

impl Merges {
    /// Stops or allows the candidate's merges, depending on how many parts it has. Returns true if that changed something, so
    /// that the round has to read the tables again. While the copy has to wait for merges, this returns an error that says so.
    pub(super) async fn hold(
        &mut self,
        run: &mut Run<'_, impl Statements>,
        snapshot: &TableSnapshot,
        room: &mut Room,
    ) -> Step<bool> {
        let pairs = Pair::all(&run.record.names, snapshot)?;
        let is_proved = |(group, it): (&Group, Copier<'_>)| {
            group.unproved(it.parts().new).is_empty()
                && group.proved.iter().all(|it| it.void_tails.is_empty())
        };
        let is_proved = run.record.groups.iter().zip(Copier::all(&run.record, snapshot)?).all(is_proved);
        let pile = self.largest_pile(run, &pairs).await?;
        let rests = is_proved && run.record.stage != Stage::Paused && self.needs_rest(pile, run.now_ms());
        let crowded = room.check_parts(&pairs, run.record.stage).err();
        let crowded = crowded.filter(|_| is_proved && run.record.stage != Stage::Paused);
        self.crowded_ms = crowded.as_ref().map(|_| self.crowded_ms.unwrap_or(run.now_ms()));
        let rests = rests || crowded.is_some();
        if rests && run.record.groups.iter().any(|it| it.bulk.is_some()) {
            // The rows from the newest source parts must stay deletable, which a merge would end. So delete them now and copy
            // them again later. But if they piled up before the copy caught up, they would only pile up again,
            // so then let them merge.
            if std::mem::take(&mut self.has_all_tails) && crowded.is_none() {
                undo_all_tails(&mut run.record.groups);
                return Ok(true);
            }
            give_up_tails(&mut run.record.groups);
        }
        let candidates = pairs.iter().map(Pair::candidate).collect();
        // Running merges have already reserved their room, which the free space excludes. So once merges are allowed,
        // ask for no more.
        let has_begun = pairs.iter().all(|it| !it.tables.new.has(Mark::Hold));
        let need = |volume: &Volume| if has_begun { volume.unmerged.min(1) } else { volume.unmerged };
        let has_room = if rests { room.check("a merge of the new parts", need) } else { Ok(()) };
        let was_altered = settings::set(run, Mark::Hold, !rests || has_room.is_err(), candidates).await?;
        has_room?;
        if let Some(why) =
            crowded.filter(|_| self.crowded_ms.is_some_and(|it| run.now_ms() > it + PATIENCE_MS))
        {
            return Err(why.into());
        }
        if !rests {
            self.started = None;
            return Ok(was_altered);
        }
        if has_begun && self.started.is_none() {
            self.started = Some(start_merges(run, &pairs).await?);
        }
        let mut message = "waiting for the candidate's parts to merge".to_owned();
        if self.started.iter().flatten().any(|it| *it == LocalOutcome::Failed(ACCESS_DENIED)) {
            message += "; they begin sooner if the rebuildUser has OPTIMIZE, which `grants` prints";
        }
        Err(waits(Rule::Y2, message).into())
    }

    /// Notes that the copy has caught up. Returns false if the comparison of the tables must wait for another round, because
    /// merges are still running and the comparison needs memory for each part.
    pub(super) fn catch_up(&mut self) -> bool {
        self.has_caught_up = true;
        !self.is_ahead
    }

    async fn largest_pile(&mut self, run: &Run<'_, impl Tables>, pairs: &[Pair<'_>]) -> Step<usize> {
        let now = pairs.iter().map(|it| pile(&it.tables.new.parts, &BTreeMap::new())).max().unwrap_or(0);
        let mut soon = now;
        if !self.has_caught_up && now > self.settled + PILE_MAX / 2 {
            let reads = pairs.iter().map(|it| run.port.merging_parts(&it.server.uuid, &it.tables.new.name));
            let each = pairs.iter().zip(try_join_all(Vec::from_iter(reads)).await?);
            soon = each.map(|(pair, merging)| pile(&pair.tables.new.parts, &merging)).max().unwrap_or(0);
        }
        self.is_ahead = soon < now;
        Ok(soon)
    }

    pub(super) fn is_rest_due(&self) -> bool {
        self.rest.is_some()
    }

    fn needs_rest(&mut self, pile: usize, now_ms: u64) -> bool {
        self.settled = self.settled.min(pile);
        self.rest = match self.rest {
            None if pile < self.settled + PILE_MAX => None,
            Some(_) if pile <= self.settled + PILE_MAX / 2 => None,
            Some(rest) if pile >= rest.pile && now_ms > rest.since_ms + PATIENCE_MS => {
                self.settled = pile;
                None
            }
            Some(rest) if pile >= rest.pile => Some(rest),
            _ => Some(Rest { pile, since_ms: now_ms }),
        };
        self.rest.is_some()
    }
}

/// Sends OPTIMIZE to each replicated candidate, so that its merges start at once. Other tables look for merges after each ALTER
/// anyway. A failure is harmless, because the merges then only start later.
async fn start_merges(run: &mut Run<'_, impl Statements>, pairs: &[Pair<'_>]) -> Step<Vec<LocalOutcome>> {
    let mut orders = Vec::new();
    for Pair { server, tables } in Pair::first_of_candidates(pairs) {
        if tables.new.keeper_path.is_some() {
            orders.push(run.journal.order(&server.uuid, Statement::Merge(tables.new.name.clone())));
        }
    }
    run.save().await?;
    run.journal.send(orders).await
}

/// Measures how much a table needs merges. The result is the part count of its fullest partition or, if that is more, a sixteenth
/// of all parts beyond the first 8 of each partition. `merging` has the parts that running merges will remove,
/// which do not count.
fn pile(table: &Parts, merging: &BTreeMap<String, usize>) -> usize {
    let partitions = table.list.chunk_by(|one, next| one.partition == next.partition);
    let counts =
        partitions.map(|its| its.len().saturating_sub(*merging.get(&its[0].partition).unwrap_or(&0)));
    let surplus: usize = counts.clone().map(|parts| parts.saturating_sub(8)).sum();
    counts.max().unwrap_or(0).max(surplus / 16)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::observation::parts::PartFacts;

    // proves: Y-2
    #[test]
    fn a_running_merge_lowers_the_pile_of_its_own_partition() {
        let mut table = Parts::default();
        for (id, parts) in [("january", 130), ("march", 40)] {
            for block in 1..=parts {
                let partition = id.to_owned();
                table.add(
                    PartFacts {
                        partition,
                        min_block: block,
                        max_block: block,
                        rows: 1,
                        ..PartFacts::default()
                    },
                    block,
                );
            }
        }
        let with = |id: &str, parts| pile(&table, &[(id.to_owned(), parts)].into());
        assert_eq!([with("march", 39), with("january", 19), with("january", 99)], [130, 111, 40]);
    }

    // proves: Y-2
    #[test]
    fn the_copy_rests_until_half_the_pile_is_gone_or_merges_make_no_progress() {
        let mut merges = Merges::default();
        let merging = [(127, 0, false), (128, 1, true), (65, 2, true), (64, 3, false), (100, 4, false)];
        let stuck = [
            (130, 5, true),
            (129, 100, true),
            (129, 220, true),
            (129, 221, false),
            (256, 222, false),
            (257, 223, true),
        ];
        for (pile, seconds, rests) in merging.into_iter().chain(stuck) {
            assert_eq!(merges.needs_rest(pile, seconds * 1_000), rests, "at {seconds} s");
        }
    }
}
