//! Makes the candidates for the inner table of a view without TO.
//!
//! Each has hard links to some partitions of the working table. That stays until the end, so a stopped run loses no copy.

use super::rules::marks::Change;
use super::rules::names;
use super::table::{Shared, Table};
use super::{Ready, Result};
use crate::author::Error::Refused;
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
        let (new, name) = (&shared.destination.endpoint, self.name().clone());
        let target = self.target.as_ref().ok_or_else(|| Refused(format!("{name} has no inner table")))?;
        let live = new.marks_of(&self.live, false).await?;
        let ids = Vec::from_iter(BTreeSet::from_iter(self.marks.right.ids().chain(live.ids()).cloned()));
        let mut batches = Vec::new();
        for ids in ids.chunks(PARTITIONS_MAX) {
            let candidate = names::batch(&self.live, rand::random());
            Candidate::new(new.session(), target, &Route::Local, &candidate).create().await?;
            let copied = Vec::from_iter(ids.iter().filter(|id| self.marks.right.of(id).rows() > 0));
            for ids in copied.chunks(LINKS_AT_ONCE) {
                let link = |id: &&String| {
                    format!("REPLACE PARTITION ID {} FROM {}", literal(id), new.qualified(&self.copy))
                };
                let sql = format!(
                    "ALTER TABLE {} {}",
                    new.qualified(&candidate),
                    Vec::from_iter(ids.iter().map(link)).join(", ")
                );
                let linked = new.session().execute(&sql, &[("alter_sync", "1")]).await;
                linked.map_err(|error| error.within(&format!("cannot link the partitions of {name}")))?;
            }
            // A merge may have left a partition without rows.
            let linked = new.marks_of(&candidate, false).await?;
            let empty = Vec::from_iter(
                ids.iter().filter(|id| live.of(id).rows() > 0 && linked.of(id).rows() == 0).cloned(),
            );
            let partitions = Vec::from_iter(BTreeSet::from_iter(linked.ids().chain(&empty).cloned()));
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
                rows: linked.rows(),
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
        let (new, Some(before)) = (&shared.destination.endpoint, &self.published_in_part) else {
            return Ok(false);
        };
        let is_current = new.fetched(&new.own, [&self.live], shared.patience).await?.is_none();
        let now = new.marks_of(&self.live, false).await?;
        Ok(is_current && now.ids().all(|id| now.of(id).change_since(&before.of(id), false) == Change::None))
    }
}
