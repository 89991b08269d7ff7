//! Tells the user how many rows the new table will not have, whichever risks are accepted (Y-18).

use crate::driver::rebuild::port::{Losses, Queries, Rows};
use crate::driver::rebuild::reader::Reader;
use crate::rebuild::chunks::chunk::scaled;
use crate::types::server_error::QueryError;
use crate::types::text::amount;

impl Losses {
    /// It reads nothing unless there is a filter or another TTL. A backfill checks the history of its target itself.
    pub(super) async fn sample(reader: &Reader<'_, impl Rows>, step: u64) -> Result<Self, QueryError> {
        let (method, rules) = (reader.method, &reader.method.criteria.own_expiry);
        let has_another_ttl = !rules.new.is_empty() && rules.new != rules.old;
        if method.runs_views() || (method.filter.is_none() && !has_another_ttl) {
            return Ok(Self::default());
        }
        reader.ask().losses(step, reader.server.now_seconds()).await
    }

    /// Gives the figures for a table of this many rows.
    pub(super) fn warnings(self, table_rows: u64) -> Vec<String> {
        let about = |rows: u64| scaled(table_rows, rows, self.sampled);
        let mut warnings = Vec::new();
        if self.unmatched + self.null > 0 {
            let rows = about(self.unmatched + self.null);
            let mut warning = format!(
                "about {rows} of {} do not match the filter, and will be lost",
                amount(table_rows, "row")
            );
            if self.null > 0 {
                warning += &format!(
                    "; for about {} of them it is NULL, so add `OR … IS NULL` to keep those",
                    about(self.null)
                );
            }
            warnings.push(warning);
        }
        if self.expired > 0 {
            warnings.push(format!(
                "about {} of {} are past the new TTL but not the old one, and will be lost",
                about(self.expired),
                amount(table_rows, "row")
            ));
        }
        warnings
    }
}
