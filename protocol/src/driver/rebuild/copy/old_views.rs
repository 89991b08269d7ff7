//! Checks what a backfill with new queries would lose. Those are meant to give other values, so it compares the target with what its
//! present views give (Y-22).

use super::history::Comparison;
use super::pace::Pace;
use crate::driver::rebuild::copier::Copier;
use crate::driver::rebuild::drain::{send_queued_inserts, time_the_drain};
use crate::driver::rebuild::failure::refused;
use crate::driver::rebuild::pair::{Pair, sync_all};
use crate::driver::rebuild::port::{DifferingKeys, RebuildPorts, RollupAsk};
use crate::driver::rebuild::rollups::{Failed, Reads};
use crate::driver::rebuild::run::Run;
use crate::driver::rebuild::stop::Step;
use crate::driver::rebuild::survey::{Survey, SurveyedRollup, survey_old_views};
use crate::rebuild::method::history::Difference;
use crate::rebuild::rollup::{Bound, Mismatch, Mismatches, Scope, confirmed, still_differing};
use crate::types::code::ErrorCode;
use crate::types::finding::{Finding, Severity};
use crate::types::risk::Risk;
use crate::types::rule::Rule;
use std::collections::BTreeSet;

/// A key that inserts keep changing is read so often, until one read meets none of them half stored.
const READS_MAX: usize = 24;

impl Comparison {
    /// Fails on a difference whose risk the user has not accepted.
    pub(in crate::driver::rebuild) async fn compare_with_the_old_views(
        &mut self,
        run: &mut Run<'_, impl RebuildPorts>,
        survey: &Survey,
        pace: &mut Pace,
    ) -> Step<()> {
        let old = survey_old_views(run.port, run.request).await.map_err(|why| match why {
            why if why.severity == Severity::Block && why.code != ErrorCode::AccessDenied => {
                cannot_tell(why.message.trim_start_matches("backfill: "))
            }
            why => why,
        })?;
        let (copiers, method) = (Copier::all(&run.record, &survey.snapshot)?, &old.rollup.method);
        let mut next = Self::of(run);
        if method.feeds().any(|(_, feed)| !feed.expiry.is_empty())
            && next.refused.contains(&Difference::Expiring)
        {
            next.found = next.search(run, method, &copiers, pace).await?;
            next.found.retain(|keys| keys.difference == Difference::Expiring);
        }
        let (certain, unsure) = mismatches(run, survey, &old, &next.refused).await?;
        let differing = |keys: Mismatches| {
            Some(DifferingKeys {
                difference: difference(keys.kind)?,
                partition: keys.partition,
                count: keys.keys,
            })
        };
        next.found.extend(certain.into_iter().filter_map(differing));
        if next.found.is_empty() && !unsure.is_empty() {
            let ids = Vec::from_iter(BTreeSet::from_iter(unsure.iter().map(|keys| keys.partition.as_str())))
                .join(",");
            next.doubt = Some(cannot_tell(&format!(
                "keys of the partitions {ids} differed from them in each of {READS_MAX} reads, while inserts kept changing those keys; start again under fewer inserts"
            )));
        }
        next.judged = copiers.iter().map(|copier| copier.tables.old.parts.ends.clone()).collect();
        next.judged_ms = survey.snapshot.taken_ms();
        *self = next;
        Ok(self.verdict(run).map(drop)?)
    }
}

fn cannot_tell(why: &str) -> Finding {
    let message = format!(
        "backfill: nothing shows whether the table has more than its present views give: {why}. To replace its rows anyway, add LostHistory and RecomputedValues to spec.accept"
    );
    let refusal = Rule::Y22.blocks(ErrorCode::RowCountMismatch, message);
    refusal.unless_accepted(Risk::LostHistory).unless_accepted(Risk::RecomputedValues)
}

/// A key that only the views give needs no risk.
fn difference(kind: Mismatch) -> Option<Difference> {
    match kind {
        Mismatch::OnlyStored => Some(Difference::Missing),
        Mismatch::Lower => Some(Difference::Shrunk),
        Mismatch::Expired => Some(Difference::Expiring),
        Mismatch::Different | Mismatch::Unordered => Some(Difference::Changed),
        Mismatch::OnlyComputed => None,
    }
}

/// Gives the keys that certainly differ, and those that no read has found equal. Only the first read takes the whole table.
async fn mismatches(
    run: &mut Run<'_, impl RebuildPorts>,
    survey: &Survey,
    SurveyedRollup { rollup, copiers, .. }: &SurveyedRollup,
    unaccepted: &BTreeSet<Difference>,
) -> Step<(Vec<Mismatches>, Vec<Mismatches>)> {
    let (request, pairs) = (run.request, Pair::all(&run.record.names, &survey.snapshot)?);
    let (reads, mut scope) =
        (Reads::new(run.port, copiers), Scope::whole(rollup.clone(), survey.snapshot.taken_ms()));
    let failed =
        |(server, error): Failed<'_>| refused("the comparison with the present views", &server.label, error);
    let counts = |keys: &Mismatches| {
        difference(keys.kind).is_some_and(|difference| unaccepted.contains(&difference))
            && request.flow.origin.views().is_none_or(|kept| !kept.contains(&keys.partition))
    };
    sync_all(run.port, &run.record, &pairs).await?;
    let mut suspects =
        reads.first_mismatches(&mut scope, &request.names.cluster, &rollup.question).await.map_err(failed)?;
    suspects.retain(counts);
    if suspects.is_empty() {
        return Ok(Default::default());
    }
    let bounds = reads.bounds(rollup).await.map_err(failed)?;
    let partitions = Vec::from_iter(BTreeSet::from_iter(suspects.iter().map(|keys| keys.partition.clone())));
    let ask = RollupAsk::StoredExtremes { bounds: bounds.clone(), partitions };
    let answers = Vec::from_iter(reads.ask(&scope, &ask).await.map_err(failed)?);
    if !answers.is_empty() {
        scope.bounds = Bound::widened(bounds, &answers);
    }
    for _ in 1..READS_MAX {
        time_the_drain(run, &survey.background(|_| true)).await?;
        send_queued_inserts(run, survey).await?;
        sync_all(run.port, &run.record, &pairs).await?;
        let mut again = reads.mismatches(&scope, &rollup.question).await.map_err(failed)?;
        again.retain(counts);
        let (certain, unsure) = confirmed(&suspects, still_differing(&suspects, again));
        if !certain.is_empty() || unsure.is_empty() {
            return Ok((certain, unsure));
        }
        suspects = unsure;
    }
    Ok((Vec::new(), suspects))
}
