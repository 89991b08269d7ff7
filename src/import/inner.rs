//! Makes the candidates for the inner table of a view without TO.
//!
//! Each has hard links to some partitions of the working table. That stays until the end, so a stopped run loses no copy.

use super::rules::marks::{Change, Marks};
use super::rules::names;
use super::table::{Shared, Table};
use super::{Ready, Result};
use crate::author::Error::{Refused, Unavailable};
use crate::loader::{Candidate, Route, Target};
use publication_protocol::sql::quoting::literal;
use std::collections::BTreeSet;

/// A publication can list this many.
const PARTITIONS_MAX: usize = 256;
/// Each statement must end well within the time limit of a session.
const LINKS_AT_ONCE: usize = 32;

impl Table {
    /// `replaces` says that the user lets the rows of the live table be replaced.
    pub(super) async fn link_batches(&mut self, shared: &Shared<'_>, replaces: bool) -> Result<()> {
        let (new, name) = (&shared.destination.endpoint, self.name.clone());
        let target = self.target.as_ref().ok_or_else(|| Refused(format!("{name} has no inner table")))?;
        let live = self.marks_on_shards(shared, &self.live).await?;
        let copied = self.copies.iter().map(|it| &it.listing.copies[0]);
        let ids = Vec::from_iter(BTreeSet::from_iter(copied.chain(&live).flat_map(Marks::ids).cloned()));
        let mut batches = Vec::new();
        for ids in ids.chunks(PARTITIONS_MAX) {
            let candidate = names::batch(&self.live, rand::random());
            Candidate::new(new.session(), target, &Route::Local, &candidate).create().await?;
            for copy in &self.copies {
                let server = &shared.source.shards[copy.shard].new;
                let copied = Vec::from_iter(ids.iter().filter(|id| copy.listing.copies[0].of(id).rows() > 0));
                for ids in copied.chunks(LINKS_AT_ONCE) {
                    let link = |id: &&String| {
                        format!("REPLACE PARTITION ID {} FROM {}", literal(id), new.qualified(&self.copy))
                    };
                    let sql = format!(
                        "ALTER TABLE {} {}",
                        new.qualified(&candidate),
                        Vec::from_iter(ids.iter().map(link)).join(", ")
                    );
                    let linked = server.session().execute(&sql, &[("alter_sync", "1")]).await;
                    linked.map_err(|error| error.within(&format!("cannot link the partitions of {name}")))?;
                }
            }
            // A merge may have left a partition without rows.
            let linked = self.marks_on_shards(shared, &candidate).await?;
            let is_emptied = |id: &&String| {
                live.iter().zip(&linked).any(|(old, new)| old.of(id).rows() > 0 && new.of(id).rows() == 0)
            };
            let empty = Vec::from_iter(ids.iter().filter(is_emptied).cloned());
            let partitions = Vec::from_iter(BTreeSet::from_iter(
                linked.iter().flat_map(Marks::ids).chain(&empty).cloned(),
            ));
            if partitions.is_empty() {
                shared.destination.drop_table(&candidate).await?;
                continue;
            }
            batches.push(Ready {
                table: name.clone(),
                target: self.live.clone(),
                candidate,
                partitions,
                empty_partitions: empty,
                rows: linked.iter().map(Marks::rows).sum(),
                is_exact: self.keeps_rows(),
                replaces,
                structure: Target::structure(target),
                source_digest: self.source_digest(),
            });
        }
        self.batches = batches;
        Ok(())
    }

    /// Whether the live table has only the partitions that equalled the source in the survey.
    pub(super) async fn has_only_published_rows(&self, shared: &Shared<'_>) -> Result<bool> {
        let Some(before) = &self.published_in_part else { return Ok(false) };
        let now = self.marks_on_shards(shared, &self.live).await?;
        let is_unchanged = |(now, before): (&Marks, &Marks)| {
            now.ids().all(|id| now.of(id).change_since(&before.of(id), false) == Change::None)
        };
        Ok(now.iter().zip(before).all(is_unchanged))
    }

    /// Gives the marks of a table of the new cluster in each shard, with what other replicas have written to it.
    async fn marks_on_shards(&self, shared: &Shared<'_>, table: &String) -> Result<Vec<Marks>> {
        let each = self.copies.iter().map(async |copy| {
            let new = &shared.source.shards[copy.shard].new;
            match new.fetched(&new.own, [table], shared.patience).await? {
                Some(why) => Err(Unavailable(format!("on the new cluster, {why}"))),
                None => new.marks_of(table, None, false).await,
            }
        });
        futures::future::try_join_all(each).await
    }
}
