//! Turns on `enable_block_number_column`. The copy needs `_block_number` to tell copied from uncopied rows in a merged part, and
//! only a merge that began with this setting on keeps those numbers (Y-2).

use super::setback::correct;
use crate::driver::rebuild::pair::{Pair, sync};
use crate::driver::rebuild::port::{Merges, Statements};
use crate::driver::rebuild::run::Run;
use crate::driver::rebuild::settings;
use crate::driver::rebuild::stop::{Step, waits};
use crate::observation::rebuild::{Table, TableSnapshot};
use crate::rebuild::changes::void_all;
use crate::rebuild::chunks::unit::Unit;
use crate::rebuild::method::Method;
use crate::rebuild::table::block_numbers;
use crate::sql::marks::Mark;
use crate::types::rule::Rule;

#[derive(Debug, Clone, Default)]
pub(super) struct Numbering {
    /// The running merges that may have begun before `enable_block_number_column` was set. `None` until they have been read.
    early_merges: Option<Merges>,
}

impl Numbering {
    /// Sets `enable_block_number_column`, and waits for merges that began without it. Returns true if the caller has to read the
    /// tables again before it can rely on block numbers.
    pub(super) async fn prepare(
        &mut self,
        run: &mut Run<'_, impl Statements>,
        method: &Method,
        snapshot: &TableSnapshot,
    ) -> Step<bool> {
        if !snapshot.servers.iter().all(block_numbers::can_be_altered) {
            return Ok(false);
        }
        let pairs = Pair::all(&run.record.names, snapshot)?;
        let sources = Vec::from_iter(pairs.iter().flat_map(|pair| pair.sources(&run.record)));
        // The final comparison would catch rows with wrong block numbers, but only after the copy. Copying again costs the most
        // where rows merge or pass through views, so for those tables the numbers must be right from the start.
        let is_trusted =
            !method.is_plain() && !method.only_compares && method.each().any(|it| it.unit == Unit::Block);
        // If the target was dropped and created again with its old UUID, every replica has lost the setting.
        let is_unmarked = |pair: &Pair<'_>| {
            pairs.iter().all(|it| it.group() != pair.group() || !it.tables.old.has(Mark::Numbering))
        };
        if (is_trusted && sources.iter().any(|(_, table)| !table.is_numbered()))
            || pairs.iter().any(is_unmarked)
        {
            let all = 0..run.record.groups.len();
            correct(run, all, "a reset of enable_block_number_column", void_all)?;
        }
        // The target gets our setting even if it has block numbers already. After the swap, that marks the old table as not yet
        // audited, so that it is not dropped as expired.
        let is_due = |table: &Table| table.name == method.mapping.old.name || !table.is_numbered();
        let tables = sources.iter().copied().chain(pairs.iter().map(Pair::candidate));
        let tables = Vec::from_iter(tables.filter(|(_, table)| is_due(table)));
        if let Some(views) = run.record.flow.origin.views_mut() {
            views.marked.extend(tables.iter().map(|(_, table)| table.uuid.clone()));
        }
        if settings::set(run, Mark::Numbering, true, tables).await? {
            self.early_merges = None;
            return Ok(true);
        }
        if run.record.groups.iter().any(|group| !group.copied.is_empty()) {
            self.early_merges = None;
            return Ok(false);
        }
        if !is_trusted || self.early_merges.as_ref().is_some_and(Merges::is_empty) {
            return Ok(false);
        }
        // Sync first: a replica may later fetch the result of an early merge that is not in its replication queue yet.
        let merging: Vec<_> =
            pairs[0].sources(&run.record).iter().map(|(_, table)| table.name.clone()).collect();
        sync(run.port, sources).await?;
        let running = run.port.merges(&merging).await?;
        let early = self.early_merges.get_or_insert_with(|| running.clone());
        early.retain(|it| running.contains(it));
        early.first().map_or(Ok(true), |(_, merge)| {
            let message = match &run.view.setback {
                Some(cause) => format!("rows are copied again after {cause}, once {merge} is written; if merges are stopped, start them"),
                None => format!("waiting for the merge {merge}, which began before the rebuild; if merges are stopped, start them"),
            };
            Err(waits(Rule::Y2, message).into())
        })
    }
}
