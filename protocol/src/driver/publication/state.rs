//! Where a pass is: the call that it waits for, with what it needs when the result comes.

use super::After;
use super::observe::overdue;
use super::repair::new_table;
use crate::authority::PendingCas;
use crate::driver::examination::Facts;
use crate::driver::moves::PlannedMove;
use crate::observation::members::MembersAnswer;
use crate::observation::queue::QueueView;
use crate::record::{FullRecord, FullSlot};
use crate::types::finding::Finding;
use std::collections::BTreeMap;

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) enum State {
    Start,
    ReadingSlot,
    /// A read of admission, with the free record and the answers so far.
    Admitting(Option<FullSlot>, Box<Facts>),
    /// A read of the partitions that are being replaced.
    Partitions(Box<super::dispatch::partitions::PartitionRead>),
    /// Nothing is admitted in this pass, and the object does not remember both tables yet.
    LookingFirst(Vec<Finding>),
    /// The tables were judged without holding the record, which is read again before these findings block.
    Confirming(Vec<Finding>),
    /// the members are read before a move takes the slot.
    Moving(Box<PlannedMove>),
    LocatingForMove(Box<PlannedMove>, MembersAnswer),
    /// S: until the set's coordinator opens the gate.
    Stopped(super::Gate, Box<super::in_set::gates::Pending>),
    /// A read or write of a record that a set holds (S-3, S-5).
    OtherSet(Box<super::in_set::other_set::OtherSet>),
    /// The tables of a guest that has no record yet (U-3).
    AdmittingGuest,
    /// V-4: a transition brings the candidate to the holders.
    Placing,
    /// Whether the owner of a `Prepared` record still exists (C-11).
    AskingOwner(FullSlot),
    Writing(PendingCas, After),
    ReadingBack(PendingCas, After),
    /// The write of the record's version into the status (C-14).
    Witnessing(FullSlot),
    /// N-7, with the next record if a cleanup statement waits for the check.
    CheckingQueue(FullSlot, Option<Box<FullRecord>>),
    /// N-6, with the record that takes the dispatch back.
    ConfirmingRefusal(FullSlot, Box<FullRecord>),
    /// A read of the last check, with the answers so far.
    LastCheck(FullSlot, Box<Facts>),
    /// The last check holds, and the record is read once more.
    RevalidatingSlot(FullSlot),
    /// A read of the new table before a repair publishes it.
    CheckingNewTable(Box<new_table::Checking>),
    Sending(FullSlot),
    SendingLocal(FullSlot),
    /// H-2: a last look at what the finished operation published.
    LookingBack(FullSlot),
    // One observation: record, queue, members, record again.
    ObservingQueue(FullSlot),
    ObservingMembers(FullSlot, BTreeMap<u64, QueueView>),
    ObservingSlot(FullSlot, BTreeMap<u64, QueueView>, MembersAnswer),
    Rereading,
    /// Everything is decided; what is said of an overdue statement is missing.
    Diagnosing(Box<overdue::Overdue>),
    Done,
}
