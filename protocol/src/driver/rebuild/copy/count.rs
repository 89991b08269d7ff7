//! Y-3: the row counts of two plain tables. A merge can hide a dropped part, and put the rows of an attached one into no chunk or
//! into two.
//!
//! Each part is counted once, so the pause reads only those that are new since its rehearsal.

use crate::driver::rebuild::copier::Copier;
use crate::driver::rebuild::failure::refused;
use crate::driver::rebuild::port::{Question, RebuildPort};
use crate::driver::rebuild::reader::Reader;
use crate::driver::rebuild::run::Run;
use crate::observation::parts::Part;
use crate::observation::rebuild::{Both, Table};
use crate::rebuild::method::Method;
use crate::record::rebuild::Stage;
use crate::types::finding::Finding;
use futures_util::future::{join, join_all};
use std::collections::BTreeMap;

/// The counts hold for this long. A row that expires earlier is left out, because a merge may remove it from one table.
const VALID_SECONDS: u64 = 3_600;
/// A rehearsal renews the counts much earlier, so that no pause has to.
const PAUSE_MARGIN_SECONDS: u64 = 60;
/// A statement counts parts until it has so many rows, or so many parts.
const ROWS_MAX: u64 = 256 << 20;
const PARTS_MAX: usize = 1_000;

#[derive(Debug, Clone, Default)]
pub(in crate::driver::rebuild) struct Counter {
    alive_at_seconds: u64,
    /// In the order of the record's groups.
    groups: Vec<Both<Counts>>,
}

impl Counter {
    /// Each group's live rows. None for a table that may have changed since the snapshot.
    pub(in crate::driver::rebuild) async fn count(
        &mut self,
        run: &Run<'_, impl RebuildPort>,
        method: &Method,
        copiers: &[Copier<'_>],
    ) -> Result<Vec<Both<Option<u64>>>, Finding> {
        if method.counted.is_none() {
            return Ok(Vec::new());
        }
        let now_seconds = copiers.iter().map(|copier| copier.server.now_seconds).max().unwrap_or(0);
        let margin = if run.record.stage == Stage::Paused { PAUSE_MARGIN_SECONDS } else { VALID_SECONDS / 4 };
        if now_seconds + margin >= self.alive_at_seconds {
            self.alive_at_seconds = now_seconds + VALID_SECONDS;
            self.groups = vec![Both::default(); copiers.len()];
        }
        let mut each = Vec::new();
        for (Both { old, new }, Copier { server, tables, .. }) in self.groups.iter_mut().zip(copiers) {
            let (reader, at) = (|| Reader { port: run.port, method, server }, self.alive_at_seconds);
            each.push(join(old.total(reader(), tables.old, at), new.total(reader(), tables.new, at)));
        }
        join_all(each).await.into_iter().map(|(old, new)| Ok(Both { old: old?, new: new? })).collect()
    }
}

/// The live rows of one table's parts.
#[derive(Debug, Clone, Default)]
struct Counts(BTreeMap<Contents, u64>);

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Contents {
    blocks: String,
    checksum: u64,
    /// A patch changes rows, but none of their files.
    patch: Option<u64>,
}

impl Counts {
    async fn total(
        &mut self,
        reader: Reader<'_, impl RebuildPort>,
        table: &Table,
        alive_at_seconds: u64,
    ) -> Result<Option<u64>, Finding> {
        let contents = |part: &Part| Contents {
            blocks: part.blocks(),
            checksum: part.checksum,
            patch: table.parts.mutations.get(&part.partition).copied().filter(|_| table.parts.has_patches),
        };
        let known = |part: &Part| {
            let hides_rows = part.is_masked || table.parts.has_patches || !reader.method.keeps_row_counts();
            Some((contents(part), if hides_rows { *self.0.get(&contents(part))? } else { part.rows }))
        };
        self.0 = table.parts.list.iter().filter_map(known).collect();
        let mut unknown =
            Vec::from_iter(table.parts.list.iter().filter(|part| !self.0.contains_key(&contents(part))));
        let mut is_current = true;
        while !unknown.is_empty() {
            let batch = take_batch(&mut unknown);
            let parts = batch.iter().map(|part| part.blocks()).collect();
            let question = Question::Alive { table: table.name.clone(), parts, alive_at_seconds };
            let found = reader.ask(question).await;
            let found = found.map_err(|it| refused("the count of both tables", &reader.server.label, it))?;
            for part in batch.into_iter().map(contents) {
                // A part that is missing has only deleted rows if the next snapshot still shows it. Otherwise it was merged away.
                let rows = found.iter().find(|it| it.partition == part.blocks).map(|it| it.rows);
                is_current &= rows.is_some();
                self.0.insert(part, rows.unwrap_or(0));
            }
        }
        Ok(is_current.then(|| self.0.values().sum()))
    }
}

fn take_batch<'a>(parts: &mut Vec<&'a Part>) -> Vec<&'a Part> {
    let mut batch = Vec::new();
    let mut rows = 0;
    while let Some(part) = parts.pop_if(|_| rows < ROWS_MAX && batch.len() < PARTS_MAX) {
        rows += part.rows;
        batch.push(part);
    }
    batch
}
