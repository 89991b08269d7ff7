//! Compares a rollup with its views inside the box, before any of those rows is replaced (Z-4).

use super::fill::Filler;
use super::{RollupPorts, settle};
use crate::admission::partitions::shown as listed;
use crate::admission::rollups::{outdated, shown};
use crate::driver::intent::invariant;
use crate::driver::rebuild::port::RollupAsk;
use crate::rebuild::rollup::{Mismatch, Mismatches, Question, confirmed};
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::risk::Risk;
use crate::types::rule::Rule;
use crate::types::text::amount;
use std::collections::BTreeSet;

const LOOK_FIRST: &str = "The rollup then gets what its views give. `diff --views` on the rollup lists the keys first. To leave the rollup as it is, accept StaleViews instead.";

impl<P: RollupPorts> Filler<'_, P> {
    /// Fails if the rollup knows something that its sources do not, unless the publication accepts losing that.
    pub(super) async fn compare(&self) -> Result<(), Finding> {
        if self.accepted.is_superset(&[Risk::LostHistory, Risk::RecomputedValues].into()) {
            return Ok(());
        }
        let rollup = &self.scope.rollup;
        let all = self.certain(&rollup.question).await?;
        let mut found = match &rollup.without_lookups {
            Some(question) if !all.is_empty() => self.certain(question).await?,
            _ => all.clone(),
        };
        found.retain(|keys| keys.kind != Mismatch::Unordered);
        // Another table or the order of the inserts explains the rest. That matters only for the rows that stay.
        if found.is_empty() && !all.is_empty() && !self.ask(RollupAsk::UnchangedRow).await?.is_empty() {
            found.extend(all.into_iter().map(|keys| Mismatches { kind: Mismatch::Different, ..keys }));
        }
        found.retain(|keys| !self.accepted.contains(&keys.kind.risk()));
        if found.is_empty() { Ok(()) } else { Err(self.refusal(&found)) }
    }

    /// The differences that neither a running insert nor a rebalance of the source explains.
    async fn certain(&self, question: &Question) -> Result<Vec<Mismatches>, Finding> {
        let (mut scope, failed) = (self.scope.clone(), |failed| self.failed(failed));
        let cluster = &self.job.tables.first().ok_or_else(invariant)?.names.cluster;
        let first = self.reads.first_mismatches(&mut scope, cluster, question).await.map_err(failed)?;
        if first.is_empty() {
            return Ok(first);
        }
        let sources = self.surveyed.routes.iter().map(|route| route.source.clone());
        settle(self.port, &[self.name.clone()].into(), &sources.chain([self.name.clone()]).collect()).await?;
        match confirmed(&first, self.reads.mismatches(&scope, question).await.map_err(failed)?) {
            (certain, unsure) if unsure.is_empty() => Ok(certain),
            _ => Err(outdated(format!("{} was written to while it was compared", shown(self.name)))),
        }
    }

    fn refusal(&self, found: &[Mismatches]) -> Finding {
        let risks = BTreeSet::from_iter(found.iter().map(|keys| keys.kind.risk()));
        let clause = |risk: &Risk| {
            let own = || found.iter().filter(|keys| keys.kind.risk() == *risk);
            let partitions = Vec::from_iter(BTreeSet::from_iter(own().map(|keys| &keys.partition)));
            let what = if *risk == Risk::LostHistory {
                "more than its views give"
            } else {
                "other values than its views give"
            };
            let keys = amount(own().map(|keys| keys.keys).sum::<u64>(), "key");
            format!("{what} ({keys} in {}), which needs {risk} in spec.accept", listed(&partitions))
        };
        let message = format!(
            "rollups: {} has {}",
            shown(self.name),
            Vec::from_iter(risks.iter().map(clause)).join(", and ")
        );
        let refusal = Rule::Z4.blocks(ErrorCode::RowCountMismatch, message).remedied(LOOK_FIRST);
        risks.into_iter().fold(refusal, Finding::unless_accepted)
    }
}
