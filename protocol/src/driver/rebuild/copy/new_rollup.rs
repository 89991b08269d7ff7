//! Tells whether a backfill's target is new, and has only what its views gave it. Its values then change only by the source rows
//! that are older than the views, and adding those is what a backfill is for (Y-13).

use crate::driver::rebuild::port::QueryLog;
use crate::driver::rebuild::query_log::{OVERLAP_SECONDS, flush};
use crate::driver::rebuild::survey::Survey;
use crate::sql::parse::TableName;
use crate::types::finding::Finding;

/// What the query logs have shown so far. No read repeats an earlier one, because the last is made while inserts are paused.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum NewRollup {
    #[default]
    Unread,
    /// The logs have the target's creation, and no other write before this time.
    Until {
        ms: u64,
    },
    No,
}

impl NewRollup {
    pub(super) async fn holds(&mut self, port: &impl QueryLog, survey: &Survey) -> Result<bool, Finding> {
        let follows_the_log =
            survey.method.recomputation().is_some_and(|views| views.history.follows_the_log);
        if *self == Self::No || !follows_the_log || survey.method.filter.is_some() {
            return Ok(false);
        }
        flush(port).await?;
        let since_ms = match *self {
            Self::Until { ms } => Some(ms),
            Self::Unread | Self::No => port.logged_creation(&survey.method.mapping.old.name).await?,
        };
        *self = match since_ms {
            Some(since_ms) if !has_other_write(port, survey, since_ms).await? => Self::Until {
                ms: since_ms.max(survey.snapshot.taken_ms().saturating_sub(OVERLAP_SECONDS * 1_000)),
            },
            _ => Self::No,
        };
        Ok(*self != Self::No)
    }
}

/// It is also true if a server's log cannot tell.
async fn has_other_write(port: &impl QueryLog, survey: &Survey, since_ms: u64) -> Result<bool, Finding> {
    let (inlets, routes) = (&survey.inlets, survey.flow.origin.routes());
    let (sources, views): (Vec<_>, Vec<_>) =
        routes.iter().map(|route| (route.source.clone(), route.view.clone())).unzip();
    if !port.logs_queries(since_ms).await?
        || port.rollup_altered(&survey.method.mapping.old.name, &sources, &views, since_ms).await?
    {
        return Ok(true);
    }
    // An insert into a view does not run its query either.
    let skips_the_views = |into: &&TableName| {
        let is_view = |table: &TableName| table != *into && views.contains(table);
        inlets.reached_from(into, is_view).iter().any(|table| inlets.is_end(table))
    };
    let direct = Vec::from_iter(inlets.tables().filter(skips_the_views).cloned());
    let writers = port.writers(&direct, since_ms / 1_000, None).await?;
    Ok(writers.iter().any(|(writer, seen)| {
        seen.last_ms >= since_ms
            && !writer.query.user.is_empty()
            && inlets.entered_by(&writer.query).is_some_and(|into| direct.contains(into))
    }))
}
