//! Where a pass is: the call that it waits for, with what it needs when the result comes.

use super::{After, distribution, overdue, repair_check};
use crate::admission::Admitted;
use crate::authority::PendingCas;
use crate::driver::moves::PlannedMove;
use crate::observation::members::MembersAnswer;
use crate::observation::queue::QueueView;
use crate::record::{Record, Slot};
use crate::types::finding::Finding;
use std::collections::BTreeMap;

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) enum State {
    Start,
    ReadingSlot,
    /// Admission before the slot is taken.
    Admitting(Option<Slot>),
    /// P-5.
    Distribution(Box<distribution::Step>),
    /// T.
    Partitions(Box<super::partitions::Step>),
    /// P-6: the same, after the members have shown a `Replicated` database.
    LocatingDatabase(Option<Slot>, MembersAnswer),
    /// Admitted so far: what would stand in the way later (B-9).
    Preflighting(Option<Slot>, Admitted),
    /// U-1, U-2: the other side of each reference.
    Surveying(Box<super::references::Surveying>),
    /// the content version, for the checks and the approval.
    Checking(Option<Slot>, Admitted),
    /// Nothing is admitted in this pass, and the object does not remember both tables yet.
    LookingFirst(Vec<Finding>),
    /// The tables were judged without holding the record, which is read again before these findings block.
    Confirming(Vec<Finding>),
    /// the members are read before a move takes the slot.
    Moving(Box<PlannedMove>),
    LocatingForMove(Box<PlannedMove>, MembersAnswer),
    /// S: until the set's coordinator opens the gate.
    Stopped(super::Gate, Box<super::part::Pending>),
    /// S-3, S-5.
    Meeting(Box<super::meeting::Meeting>),
    /// U-3.
    AdmittingGuest,
    /// V-4: a transition brings the candidate to the holders.
    Placing,
    /// C-11.
    AskingOwner(Slot),
    Swapping(PendingCas, After),
    SwapReading(PendingCas, After),
    /// C-14.
    Witnessing(Slot),
    /// N-7, with the next record if a cleanup statement waits for the check.
    CheckingQueue(Slot, Option<Box<Record>>),
    /// N-6, with the record that takes the dispatch back.
    ConfirmingRefusal(Slot, Box<Record>),
    /// D-1: catalogs, then the authority again.
    Revalidating(Slot),
    Rechecking(Slot),
    RevalidatingSlot(Slot),
    ///
    CheckingNewTable(Box<repair_check::Checking>),
    Sending(Slot),
    SendingLocal(Slot),
    /// H-2: a last look at what the finished operation published.
    LookingBack(Slot),
    // One observation: record, queue, members, record again.
    ObservingQueue(Slot),
    ObservingMembers(Slot, BTreeMap<u64, QueueView>),
    ObservingSlot(Slot, BTreeMap<u64, QueueView>, MembersAnswer),
    Rereading,
    /// Everything is decided; what is said of an overdue statement is missing.
    Diagnosing(Box<overdue::Overdue>),
    Done,
}
