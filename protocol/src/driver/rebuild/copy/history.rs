//! Y-13: a backfill must not lose what only the target knows.
//!
//! The target keeps getting rows that the candidate lacks yet. So a key is judged once all its parts are older than the copy, and the
//! pause reads only the keys of the newest parts.

use super::keys::queries;
use super::pace::Pace;
use crate::driver::rebuild::copier::Copier;
use crate::driver::rebuild::failure::Failure;
use crate::driver::rebuild::port::{Question, RebuildPort};
use crate::driver::rebuild::reader::Reader;
use crate::driver::rebuild::run::Run;
use crate::driver::rebuild::stop::Step;
use crate::observation::parts::Ends;
use crate::rebuild::backfill::history::Loss;
use crate::rebuild::changes::Partitions;
use crate::rebuild::chunk::{Ranges, Size};
use crate::rebuild::method::Method;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::rule::Rule;
use std::collections::BTreeSet;

#[derive(Debug, Clone, Default)]
pub(in crate::driver::rebuild) struct Comparison {
    /// Those of the record. A correction outdates the rest.
    corrections: u64,
    /// For each group: the target's parts below these blocks are judged.
    judged: Vec<Ends>,
    lost: Partitions,
    causes: BTreeSet<String>,
}

impl Comparison {
    /// False if the bulk has not been compared yet.
    pub(in crate::driver::rebuild) fn verdict<P>(&self, run: &Run<'_, P>) -> Result<bool, Finding> {
        let is_current = self.corrections == run.record.corrections && !self.judged.is_empty();
        if !is_current || self.lost.is_empty() {
            return Ok(is_current);
        }
        let message = format!(
            "backfill: {} in these partitions of the target: {}",
            Vec::from_iter(self.causes.iter().map(String::as_str)).join(" and "),
            Vec::from_iter(self.lost.iter().map(String::as_str)).join(",")
        );
        Err(Rule::Y13.blocks(ErrorCode::RowCountMismatch, message).remedied(
            "To keep their present rows, list them in spec.backfill.keepPartitions. If the views are right, add LostHistory to spec.accept.",
        ))
    }

    /// The user may have corrected the tables.
    pub(super) fn forget_losses(&mut self) {
        if !self.lost.is_empty() {
            *self = Self::default();
        }
    }

    /// Does nothing if the user has accepted the loss. The candidate must have every source row behind the target's parts in this snapshot.
    pub(in crate::driver::rebuild) async fn compare(
        &mut self,
        run: &Run<'_, impl RebuildPort>,
        method: &Method,
        copiers: &[Copier<'_>],
        pace: &mut Pace,
    ) -> Step<()> {
        if !run.request.guards_history() {
            return Ok(());
        }
        if !self.verdict(run)? {
            *self = Self { corrections: run.record.corrections, ..Self::default() };
        }
        for (at, copier) in copiers.iter().enumerate() {
            let (old, judged) = (&copier.tables.old.parts, self.judged.get(at));
            let start = |id: &String| judged.and_then(|it| it.get(id)).copied().unwrap_or(0);
            let ranges = Ranges::from_iter(old.ends.iter().map(|(id, end)| (id.clone(), start(id)..*end)));
            let new_rows = Size::of(ranges.iter().flat_map(|(id, range)| old.within(id, range))).rows;
            let effort = pace.effort(run.throttle().filter(|_| judged.is_none()));
            if new_rows == 0 {
                continue;
            }
            let all_rows = old.rows() + copier.parts().new.rows();
            let reader = Reader { port: run.port, method, server: copier.server };
            for keys in queries(judged.map(|_| new_rows), all_rows, effort) {
                let question =
                    Question::Lost { ranges: ranges.clone(), keys, now_seconds: copier.server.now_seconds() };
                let failed = |it: Failure| pace.failed("the comparison with the target", copier.server, it);
                let found = reader.read(question, effort).await.map_err(failed)?;
                let causes = found.iter().filter_map(|it| Loss::ALL.get(it.hash as usize));
                self.causes.extend(causes.map(Loss::to_string));
                self.lost.extend(found.into_iter().map(|it| it.partition));
            }
        }
        self.judged = copiers.iter().map(|it| it.tables.old.parts.ends.clone()).collect();
        Ok(self.verdict(run).map(drop)?)
    }
}
