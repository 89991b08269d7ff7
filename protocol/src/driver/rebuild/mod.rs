//! Rebuilds a table that takes inserts: copies its rows into the candidate, pauses the inserts, and lets a publication swap the two.
//!
//! The controller calls [`pass`] again and again. A pass reads the rebuild's record from Keeper, does what is due, and says when to
//! call it next. It may be dropped at any point, because the record has all that another process needs to go on. Comments cite the
//! rules Y-1 to Y-23 of `docs/protocol/`.
//!
//! # The way of a rebuild
//!
//! `Steps::advance` in `steps.rs` lists the steps up to the pause.
//!
//! | stage of the record | what happens | where |
//! |---|---|---|
//! | none yet | A survey decides how to copy the rows, or refuses. | `start.rs`, `survey/`, `repeat.rs` |
//! | `Pending` | A view without `TO` first gets the target as its table, in a pause of its own. | `conversion.rs`, `survey/conversion.rs` |
//! | | If the spec names no candidate, the rebuild creates one. That survey then comes here. | `creation.rs` |
//! | | The rebuild waits for the admission of its publication. | `steps.rs` |
//! | `Copying` | Each round deletes what is not proved, chooses a chunk, copies it and proves it. | `CopyState::round` in `copy/mod.rs` |
//! | | Once the copy has caught up, the contents of the two tables are compared. | `compare/` |
//! | `Proved` | Checks and the approval follow. Then what has changed is compared, and the pause is rehearsed. | `steps.rs`, `rehearsal.rs` |
//! | `Paused` | Inserts wait or are refused, and the remainder is copied and compared. | `closing.rs`, `pause.rs` |
//! | `Sealed` | The publication may send its EXCHANGE. | `pause.rs`, `fate.rs` |
//! | `Lifting` | Views get their new queries, the tables get their settings back, and the old table is audited. `Proved` follows if the rebuild tries again. | `lift.rs`, `views.rs`, `restoring.rs`, `opening.rs` |
//! | `Ended` | The record says how the rebuild has ended. | |
//!
//! Within a round, `next_chunks` in `copy/choice.rs` chooses the chunks, `copy` in `copy/transfer.rs` sends their INSERTs, and `prove`
//! beside it compares the checksums. This folder has the order of the steps. The decisions that need no server are in
//! `crate::rebuild`, and the record is in `crate::record::rebuild`.
//!
//! # Words
//!
//! - The *publication* is the ClusterPublication that the controller creates for the rebuild. It runs the checks and sends the
//!   EXCHANGE, which is the *switch*. Its *fate* says how far that has come.
//! - The *target* is the live table, and the *candidate* takes its place. `Both` holds something of each, as `old` and `new`.
//! - The *flow* says where rows come from (its *origin*) and where they go (its *destination*). A *variant* is a flow that the spec can
//!   ask for. A *backfill* computes the rows anew with the target's materialized views, apart from the *kept* partitions, which it
//!   copies. A *rebalance* sends them to other shards. A *union* gives a replicated candidate the rows of every replica's plain *copy*
//!   of the target.
//! - A *source* is a table that the copy reads: the target, and in a backfill the table behind each view.
//! - A *group* is the replicas that share their rows, usually a shard. Its first replica, the *copier*, copies for all of them.
//!   Groups are *linked* if one can get the rows of another, as in a rebalance. In a union each copy is a group, and the first of a shard
//!   *owns* the candidate: only that group follows, deletes and compares the candidate's rows.
//! - A *snapshot* is what every server shows of the tables and their parts at about one moment.
//! - A *survey* reads the definitions, the disks and the writers. It gives the *method*: how columns are mapped, and which scans run.
//! - A *block* is the number that ClickHouse gives each insert into a partition. A part has a range of them.
//! - A *chunk* is the rows of one INSERT: ranges of blocks, or a *slice* of one large part, which is a range of its rows.
//! - A chunk is *proved* when its row count and checksum equal those of the parts that it has added to the candidate.
//! - The *comparison* reads what both tables contain, whichever chunks the rows were in. A backfill is compared with its *ledger*: the
//!   sums of all rows that its proofs have read.
//! - A partition's *watermark* is the first block that is not copied and proved yet.
//! - A *round* copies one chunk in each group, and in a backfill one for each view. Its *goal* is the block at which each partition
//!   ends for now. Before it copies, a *scan* looks for keys that the candidate would merge differently.
//! - To *void* a partition is to delete its rows from the candidate and copy them again, mostly because they have changed in
//!   the source. That is a *setback*.
//! - A rebuild is *counted* if no merge changes the number of rows in either table.
//! - A *tail* is the newest parts of a partition, and the rest is its *bulk*. New rows merge with the tail, so for some engines it is
//!   copied last, and that of a busy partition in the pause.
//! - A *mark* is a table setting that the rebuild sets for a while. One keeps block numbers, one holds the candidate's merges, and
//!   one is the *pause*: the table then refuses inserts. The target gets it, and at last the candidate too. To *lift* the pause is
//!   to take that mark away. Only one rebuild at a time has the *turn* to pause tables.
//! - A *feeder* is a table whose materialized view leads to the target. It is paused first. To *drain* is to wait for running inserts.
//! - With `holdWriters`, the writers' *workload* is *closed* before the pause and *opened* after it. Its queries wait in between.
//! - The *rehearsal* times the steps of a pause while inserts still run, so that no pause begins which would be too long.
//! - The *seal* is a digest of both tables' parts at the end of the pause. The publication sends its EXCHANGE only while it holds.
//! - The *audit* compares the old table with the seal after the switch. If it fails, the old table is kept.

mod audit;
mod closing;
mod compare;
mod conversion;
mod copier;
mod copy;
mod creation;
mod dictionaries;
mod drain;
mod failure;
mod fate;
mod journal;
mod lift;
mod opening;
mod pair;
mod pause;
pub mod port;
mod progress;
mod query_log;
mod reader;
mod rehearsal;
mod repeat;
mod request;
mod restoring;
pub mod rollups;
mod run;
mod settings;
mod start;
mod steps;
mod stop;
mod survey;
mod tiers;
mod view;
mod views;

pub use journal::turn_key;
pub use progress::{Meter, Progress};
pub use repeat::{Success, remember};
pub use request::{Readiness, Request, Wish};
pub use start::plan;
pub use view::View;

use crate::admission::activity::Drain;
use crate::rebuild::candidate::filter;
use crate::record::rebuild::{Ending, Rebuild, Stage};
use crate::types::code::ErrorCode;
use crate::types::finding::{Finding, Severity};
use crate::types::rule::Rule;
use copy::CopyState;
use journal::Journal;
use lift::Lifting;
use port::RebuildPorts;
use run::Run;
use steps::Steps;
use stop::{IDLE_MS, RETRY_MS, Step, Stop};

/// What one pass leaves to the next. A new process starts with the default.
#[derive(Debug, Clone, Default)]
pub struct Memory {
    pub view: View,
    /// The version of the record that the rest belongs to.
    version: Option<u64>,
    steps: Steps,
    /// An earlier ALTER may arrive until this time of the monotonic clock, so the record stays in [`Stage::Lifting`] until then.
    late_until_ms: u64,
    /// The same for an ALTER that pauses a table. The writers' workload stays closed until then.
    pauses_until_ms: u64,
    inserts_at_switch: Drain,
}

/// How a pass has ended. The rebuild is over if the record in [`Memory::view`] is in [`Stage::Ended`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Report {
    /// Run the next pass after this many milliseconds. The finding says what the rebuild waits for.
    Again(u64, Option<Finding>),
    /// Nothing of this rebuild is left on the servers.
    Over,
    /// Another rebuild of the target has not ended.
    Taken(Box<Rebuild>),
    /// The rebuild has failed before it took the record.
    Refused(Finding),
    /// A statement may have been sent twice, so the operator must stop (C-4).
    Halted,
}

/// Runs one pass. Dropping the future is as safe as a crash.
pub async fn pass(port: &impl RebuildPorts, request: &Request, memory: &mut Memory) -> Report {
    (memory.view.is_suspended, memory.view.is_proving) = (false, false);
    match with_record(port, request, memory).await {
        Ok(report) => report,
        Err(Stop::Later(ms, None)) if memory.view.is_suspended => Report::Again(ms, None),
        Err(Stop::Later(ms, why)) => {
            let why = why.or(memory.view.copies_again()).or(memory.steps.retrying());
            Report::Again(ms, why.or(memory.steps.delay(request, port.now().boot_ms)))
        }
        Err(Stop::Halt) => Report::Halted,
        Err(Stop::Wait(why) | Stop::Fail(why)) => {
            let is_paused = memory.view.record.as_ref().is_some_and(|record| record.stage.may_pause());
            let pause_ms = if why.severity == Severity::Block && !is_paused { IDLE_MS } else { RETRY_MS };
            Report::Again(pause_ms, Some(why))
        }
    }
}

/// The error of a rebuild whose record and spec disagree in `replicate` (Y-21).
pub fn ignored_replicate() -> Finding {
    let message = "replicate: an operator or a CRD that does not know this field has ignored it; create the TableRebuild again";
    Rule::Y21.blocks(ErrorCode::SpecInvalid, message)
}

async fn with_record<P: RebuildPorts>(port: &P, request: &Request, memory: &mut Memory) -> Step<Report> {
    let journal = Journal::open(port, request).await?;
    let stored = journal.stored()?;
    let former_queries = stored.as_ref().map_or_else(Vec::new, |record| {
        if record.owner.uid == request.owner.uid {
            record.former_queries.clone()
        } else {
            record.queries_to_undo()
        }
    });
    let undoing =
        request.undoes_queries.then(|| Request { queries: former_queries.clone(), ..request.clone() });
    let request = undoing.as_ref().unwrap_or(request);
    let (record, is_new) = match stored {
        Some(own) if own.owner.uid == request.owner.uid => (own, false),
        _ if request.wish == Wish::Cancel
            || memory.view.record.take().is_some_and(|it| it.stage == Stage::Ended) =>
        {
            return Ok(Report::Over);
        }
        _ if request.wish == Wish::Lift => return Ok(Report::Again(IDLE_MS, None)),
        Some(other) if other.stage != Stage::Ended => return Ok(Report::Taken(Box::new(other))),
        _ if request.undoes_queries && former_queries.is_empty() => {
            let message = "backfill.undo: the last rebuild of the target has changed no view; give the queries in backfill.views";
            return Ok(Report::Refused(Rule::Y22.blocks(ErrorCode::SpecInvalid, message)));
        }
        last => {
            if let Some(last) = &last {
                repeat::remember_namesake(&journal, request, last).await?;
            }
            // A candidate that the spec names was used up by the first run, so only a table of the author's can have its name.
            if let Some(why) = repeat::refusal(&journal, request, request.definition.is_none()).await? {
                return Ok(Report::Refused(why));
            }
            let (surveyor, view) = (&mut memory.steps.surveyor, &mut memory.view);
            let first = start::first_record(port, request, &journal, surveyor, view).await?;
            (Rebuild { former_queries, ..first }, true)
        }
    };
    if !is_new && record.stage != Stage::Ended && memory.version != journal.version() {
        // Another process has written it, and its last statements may be under way.
        memory.view.overwritten_ms = memory.version.map(|_| port.now().wall_ms);
        memory.steps.copy = CopyState::default();
        memory.steps.comparer.partitions = Default::default();
        memory.late_until_ms = port.now().boot_ms + settings::LATE_MS;
        if record.stage == Stage::Lifting {
            memory.pauses_until_ms = memory.late_until_ms;
        }
    }
    let Memory { view, version, late_until_ms, pauses_until_ms, steps, inserts_at_switch } = memory;
    (*version, view.record) = (journal.version(), (!is_new).then(|| record.clone()));
    let mut run = Run { port, request, journal, record, view, version, late_until_ms };
    if is_new {
        run.save().await?;
    }
    let mut result = Ok(());
    if request.wish == Wish::Cancel {
        run.record.ending.get_or_insert(Ending::Cancelled);
    } else if request.wish == Wish::Lift {
        result = Err(Stop::Later(IDLE_MS, None));
    } else if run.record.ending.is_none() && !run.record.stage.may_pause() {
        result = match (run.record.conversion.clone(), run.record.creation.clone()) {
            _ if run.record.is_filtered != request.filter.is_some() => Err(Stop::Fail(filter::invalid(
                "an operator or a CRD that does not know this field has ignored it; the target is as it was, so start again",
            ))),
            _ if run.record.replicates != request.flow.origin.unites_copies() => {
                Err(Stop::Fail(ignored_replicate()))
            }
            (Some(conversion), _) if conversion.linked.is_none() => {
                steps.convert(&mut run, &conversion).await
            }
            (Some(_), _) => start::after_the_conversion(&mut run, &mut steps.surveyor).await,
            (None, Some(creation)) => {
                start::with_own_candidate(&mut run, &creation, &mut steps.surveyor).await
            }
            (None, None) => steps.advance(&mut run).await,
        };
    }
    if let Err(Stop::Fail(why)) = &result {
        run.record.ending = Some(Ending::failed(why));
        run.view.failed_with = Some(why.clone());
    }
    if run.record.stage.may_pause() || run.record.ending.is_some() {
        if run.record.stage == Stage::Paused {
            *pauses_until_ms = *run.late_until_ms;
        }
        let (comparer, pauses_until_ms) = (&mut steps.comparer, *pauses_until_ms);
        let (refused, views) = (&steps.refused, &mut steps.views);
        Lifting { run: &mut run, comparer, refused, views, pauses_until_ms, inserts_at_switch }
            .finish()
            .await?;
    } else if run.is_unsaved() {
        run.save().await?;
    }
    if run.record.stage == Stage::Ended {
        return Ok(Report::Over);
    }
    result.and(Err(Stop::Later(0, None)))
}
