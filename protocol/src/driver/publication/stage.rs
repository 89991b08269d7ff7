//! The stages of a pass, and what each of them can return.
//!
//! A publication takes these stages from top to bottom. A pass can end in any of them. The next pass begins at `Opening`, and
//! the phase in the Keeper record says where it goes on.
//!
//! ```text
//!      Opening      reads the record; goes on at (1) if it is our PREPARED, and at (2) after a dispatch
//!         |
//!      Admitting    judges the tables and the cluster
//!      Writing      takes the record: PREPARED                            Then::Take, After::Prepared
//!         |
//! (1)  Witnessing   writes the record's version into the status           Then::Prepared
//!      QueueCheck   makes sure that the DDL queue can be read, unless Witnessing has read it
//!      LastCheck    reads the tables and the record once more
//!      Writing      records the dispatch, which gives the permit          After::Dispatch
//!      Sending      sends the EXCHANGE, once
//!         |
//! (2)  Observing    reads the DDL queue and the replicas                  Then::Observe
//!      Looking      looks for late writes, before the old table is dropped or retained
//!         |
//!         +-- a result:  Writing stores it, and the pass ends             After::Stored
//!         +-- a cleanup: QueueCheck, Writing, Sending, and back to (2)    After::Dispatch
//! ```
//!
//! The cleanup renames the old table, and then drops it unless it is retained. The last result is COMPLETED.
//!
//! The other stages are detours:
//!
//! | from | stage | when |
//! |---|---|---|
//! | `Opening` | `AskingOwner`, `OtherSet` | another publication or a set holds the record |
//! | `Opening` | `LookingBack` | the publication has completed before |
//! | `Opening`, `Admitting` | `FirstLook` | the publication must wait, and notes which tables have the two names |
//! | `Admitting` | `Confirming` | the tables look wrong, which a concurrent statement could explain |
//! | `Admitting` | `Placing` | the candidate is not on the replicas that hold the target |
//! | `Admitting` | `AdmittingGuest` | a set holds the table's record without publishing it |
//! | before `Writing` | `Moving` | a retained table is renamed for a rollback, or expires |
//! | before `Writing` or `Witnessing` | `Stopped` | a table waits for the other tables of its set |
//! | before `Observing` | `Replacing` | the publication replaces partitions |
//! | `Observing` | `RefusalCheck` | the server has refused the statement |
//! | `Observing` | `NewTableCheck` | a repair is about to make the new table the target |
//! | `Observing` | `Diagnosing` | a statement makes no progress |
#![allow(clippy::large_enum_variant, reason = "a driver has one of each at a time")]

use super::{After, End, Pass, PortAnswer, PortCall, Requeue, Tick};
use crate::admission::Admitted;
use crate::authority::Write;
use crate::driver::intent::invariant;
use crate::driver::publication::admit::first_look::FirstLook;
use crate::driver::publication::admit::moving::Moving;
use crate::driver::publication::admit::owner::AskingOwner;
use crate::driver::publication::admit::ownership::LookingBack;
use crate::driver::publication::admit::prepare::Witnessing;
use crate::driver::publication::admit::{Admitting, ownership, placement};
use crate::driver::publication::dispatch::last_check::LastCheck;
use crate::driver::publication::dispatch::partitions::Replacing;
use crate::driver::publication::dispatch::queue_check::QueueCheck;
use crate::driver::publication::dispatch::record_write::{Update, Writing};
use crate::driver::publication::dispatch::refused::RefusalCheck;
use crate::driver::publication::dispatch::send::Sending;
use crate::driver::publication::in_set::gates::Stopped;
use crate::driver::publication::in_set::guest;
use crate::driver::publication::in_set::other_set::OtherSet;
use crate::driver::publication::observe::Observing;
use crate::driver::publication::observe::old_table::Looking;
use crate::driver::publication::observe::overdue::Diagnosing;
use crate::driver::publication::observe::torn_reads::Confirming;
use crate::driver::publication::repair::new_table::NewTableCheck;
use crate::record::StoredRecord;
use crate::types::finding::Finding;

/// The stage whose call the shell is performing.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
#[cfg_attr(test, derive(strum::IntoStaticStr, strum::VariantNames))]
pub(crate) enum Stage {
    Start,
    /// The first read of the record, also after a move or a transition.
    Opening,
    AskingOwner(AskingOwner),
    OtherSet(OtherSet),
    FirstLook(FirstLook),
    LookingBack(LookingBack),
    Admitting(Admitting),
    /// The tables of a guest that has no record yet (U-3).
    AdmittingGuest,
    Confirming(Confirming),
    Moving(Box<Moving>),
    /// A transition brings the candidate to the replicas that hold the target (V-4).
    Placing,
    Witnessing(Witnessing),
    QueueCheck(QueueCheck),
    LastCheck(LastCheck),
    Writing(Writing),
    Sending(Sending),
    RefusalCheck(RefusalCheck),
    Observing(Observing),
    Looking(Box<Looking>),
    Replacing(Replacing),
    NewTableCheck(Box<NewTableCheck>),
    Diagnosing(Diagnosing),
    Stopped(Box<Stopped>),
    Done,
}

impl Stage {
    pub(crate) fn asks(self, call: PortCall) -> Then {
        Then::Wait(self, call)
    }

    pub(super) fn resume(self, pass: &mut Pass, mut reply: PortAnswer, tick: &Tick) -> Then {
        // Admission finds the holders of a placed table by itself.
        if !matches!(self, Self::Admitting(_)) {
            placement::narrow(pass, matches!(self, Self::Moving(_)), &mut reply);
            if let PortAnswer::Replicas { replicas: answer, .. } = &reply {
                pass.note_versions(answer);
            }
        }
        match (self, reply) {
            (Self::Start, PortAnswer::Begin) => Then::ReadRecord(Self::Opening),
            (Self::Opening, PortAnswer::Record(read)) => ownership::open(pass, &read, tick),
            (Self::AskingOwner(stage), PortAnswer::OwnerGone(gone)) => stage.resume(pass, gone, tick),
            (Self::OtherSet(stage), reply) => stage.resume(pass, reply, tick),
            (Self::FirstLook(stage), PortAnswer::Replicas { replicas: answer, .. }) => {
                stage.resume(pass, &answer)
            }
            (Self::LookingBack(stage), PortAnswer::Replicas { replicas: answer, .. }) => {
                stage.resume(pass, &answer)
            }
            (Self::Admitting(stage), reply) => stage.resume(pass, reply, tick),
            (Self::AdmittingGuest, PortAnswer::Replicas { replicas: answer, .. }) => {
                guest::resume(pass, &answer)
            }
            (Self::Confirming(stage), PortAnswer::Record(read)) => stage.resume(pass, &read),
            (Self::Moving(stage), reply) => stage.resume(pass, reply, tick),
            (Self::Placing, PortAnswer::Placed(outcome, remembered)) => {
                pass.retries.placing = remembered;
                placement::resume(pass, *outcome)
            }
            (Self::Witnessing(stage), PortAnswer::Witnessed { is_shown, has_read_queue }) => {
                stage.resume(pass, is_shown, has_read_queue, tick)
            }
            (Self::QueueCheck(stage), reply) => stage.resume(pass, reply, tick),
            (Self::LastCheck(stage), reply) => stage.resume(pass, reply, tick),
            (Self::Writing(stage), reply) => stage.resume(pass, reply, tick),
            (Self::Sending(stage), reply) => stage.resume(pass, reply, tick),
            (Self::RefusalCheck(stage), reply) => stage.resume(pass, reply, tick),
            (Self::Observing(stage), reply) => stage.resume(pass, reply, tick),
            (Self::Looking(stage), reply) => stage.resume(pass, reply, tick),
            (Self::Replacing(stage), reply) => stage.resume(pass, reply, tick),
            (Self::NewTableCheck(stage), reply) => stage.resume(pass, reply, tick),
            (Self::Diagnosing(stage), reply) => stage.resume(pass, reply),
            (Self::Stopped(stage), PortAnswer::Begin) => stage.resume(&pass.set, tick),
            _ => Then::halt(),
        }
    }
}

/// What happens next.
#[derive(Debug)]
#[must_use]
pub(crate) enum Then {
    /// The shell makes the call, and the stage gets its result.
    Wait(Stage, PortCall),
    /// The same for a read of the target's record on every replica.
    ReadRecord(Stage),
    /// Nothing stands against the operation, so it takes the free record.
    Take(Option<StoredRecord>, Admitted),
    /// The operation holds the record, and has sent nothing.
    Prepared(StoredRecord),
    /// The operation frees the record, and then reports the finding.
    Release(StoredRecord, Option<Finding>),
    Write(Update),
    Observe(StoredRecord),
    /// The pass ends, because the cluster is suspended or the process is stopping.
    HoldBack,
    /// The pass ends. The findings decide whether it counts as waiting or as blocked (F-3).
    Trouble(Vec<Finding>),
    End(Ending),
}

impl Then {
    pub(crate) fn write(from: &StoredRecord, write: impl Into<Write>, after: After) -> Self {
        Self::Write(Update { from: from.clone(), write: write.into(), after })
    }

    pub(crate) fn end(end: End, findings: Vec<Finding>, requeue: Requeue) -> Self {
        Self::End(Ending { end, findings, requeue })
    }

    pub(crate) fn done(end: End) -> Self {
        Self::end(end, Vec::new(), Requeue::Never)
    }

    pub(crate) fn fail(findings: Vec<Finding>) -> Self {
        Self::end(End::Failed, findings, Requeue::Never)
    }

    /// Leaves the rest to a pass that follows at once.
    pub(crate) fn again() -> Self {
        Self::end(End::Waiting, Vec::new(), Requeue::Now)
    }

    pub(crate) fn halt() -> Self {
        Self::End(Ending::halted())
    }
}

impl From<Finding> for Then {
    fn from(finding: Finding) -> Self {
        Self::Trouble(vec![finding])
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct Ending {
    pub(crate) end: End,
    pub(crate) findings: Vec<Finding>,
    pub(crate) requeue: Requeue,
}

impl Ending {
    pub(super) fn halted() -> Self {
        Self { end: End::Halted, findings: vec![invariant()], requeue: Requeue::Never }
    }
}
