//! Finds the rows that the target's parts keep although its TTL has ended. The new parts get new deadlines, so the candidate would delete
//! those rows, and the comparison leaves them out (Y-15).

use crate::driver::rebuild::pair::Pair;
use crate::driver::rebuild::port::{Queries, Rows, Tables};
use crate::driver::rebuild::reader::Reader;
use crate::driver::rebuild::request::Request;
use crate::driver::rebuild::stop::waits;
use crate::rebuild::changes::expiry::keeps_longer;
use crate::rebuild::method::Method;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::risk::Risk;
use crate::types::rule::Rule;
use crate::types::text::amount_as;
use futures_util::future::try_join_all;
use std::collections::BTreeSet;

/// A search finds the rows that expire within this time, so that its result holds for as long.
const AHEAD_SECONDS: u64 = 3_600;
/// The names of so many parts fit into one query.
const NAMES_MAX: usize = 1_000;

/// The result of the last search, which may have read a column of the whole table.
#[derive(Debug, Clone, Default)]
pub(super) struct KeptRows {
    until_seconds: u64,
    /// The name of each part with such rows, and their number, in the order of the groups.
    groups: Vec<Vec<(String, u64)>>,
}

impl KeptRows {
    pub(super) async fn check(
        &mut self,
        port: &(impl Tables + Rows),
        request: &Request,
        method: &Method,
        copiers: &[Pair<'_>],
    ) -> Result<(), Finding> {
        let rules = &method.criteria.own_expiry;
        // Every filter of the target needs this risk, so it says nothing about the rows that match (Y-18).
        let is_filtered = method.filter.is_some();
        let is_accepted = request.accepted.contains(&Risk::LostHistory) && !is_filtered;
        if rules.old.is_empty() || rules.new.is_empty() || is_accepted {
            return Ok(());
        }
        let now_seconds = copiers.iter().map(|it| it.server.now_seconds()).max().unwrap_or(0);
        if now_seconds >= self.until_seconds || !self.has_its_parts(copiers) {
            let until_seconds = now_seconds + AHEAD_SECONDS;
            let searches = Vec::from_iter(copiers.iter().map(|it| search(port, method, it, until_seconds)));
            *self = Self { until_seconds, groups: try_join_all(searches).await? };
        }
        let rows: u64 = self.groups.iter().flatten().map(|(_, rows)| rows).sum();
        if rows == 0 {
            return Ok(());
        }
        let to_drop_them = if is_filtered {
            "drop them with spec.where (--where) or with MATERIALIZE TTL on the target"
        } else {
            "add LostHistory to spec.accept"
        };
        let message = format!(
            "target: {} past its TTL, but their parts keep them under an earlier TTL, and the new table would delete them; \
             keep them with a TTL that covers the oldest, or {to_drop_them}",
            amount_as(rows, "row is", "rows are")
        );
        Err(Rule::Y15
            .blocks(ErrorCode::RowCountMismatch, message)
            .unless_accepted((!is_filtered).then_some(Risk::LostHistory)))
    }

    fn has_its_parts(&self, copiers: &[Pair<'_>]) -> bool {
        self.groups.iter().zip(copiers).all(|(parts, copier)| {
            let names = BTreeSet::from_iter(copier.tables.old.parts.list.iter().map(|it| &it.name));
            parts.iter().all(|(name, _)| names.contains(name))
        })
    }
}

async fn search(
    port: &(impl Tables + Rows),
    method: &Method,
    copier: &Pair<'_>,
    by_seconds: u64,
) -> Result<Vec<(String, u64)>, Finding> {
    let reader = Reader { port, method, server: copier.server };
    let expired = reader.ask().expired(by_seconds).await.map_err(|it| reader.refused(it))?;
    let mut kept = Vec::new();
    for batch in expired.chunks(NAMES_MAX) {
        let names = Vec::from_iter(batch.iter().map(|it| it.part.as_str()));
        let mut parts = port.parts(&copier.server.uuid, &copier.tables.old.name, &names).await?;
        // The server may have removed a part while a long query ran.
        parts.extend(
            copier.tables.old.parts.list.iter().filter(|it| names.contains(&it.name.as_str())).cloned(),
        );
        for found in batch {
            let Some(part) = parts.iter().find(|it| it.name == found.part) else {
                return Err(waits(Rule::Y15, "target: a part with expired rows has changed; retrying"));
            };
            if keeps_longer(part, found.first_seconds) {
                kept.push((part.name.clone(), found.rows));
            }
        }
    }
    Ok(kept)
}
