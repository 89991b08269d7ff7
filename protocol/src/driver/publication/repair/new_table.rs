//! reads the new table once more before it becomes the target anywhere: writers, convergence, rows and content version.

use super::Write;
use crate::admission::checks::ContentAnswer;
use crate::admission::new_table::{self, Place};
use crate::admission::revalidation::Revalidation;
use crate::driver::examination::Read;
use crate::driver::publication::{Call, Driver, Next, State, Tick};
use crate::observation::members::MembersAnswer;
use crate::record::FullSlot;
use crate::strategy::repair::Holding;
use crate::types::identity::Names;
use crate::types::rule::Rule;

/// A check in progress.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct Checking {
    slot: FullSlot,
    /// What follows if the table is unchanged.
    write: Write,
    places: Vec<Place>,
    /// Reads so far: first the members of each place, then the contents of each.
    reads: usize,
    members: MembersAnswer,
    contents: ContentAnswer,
}

impl Checking {
    /// N-2: writers are read before the first row count.
    pub(crate) fn needs_activity(&self) -> bool {
        self.reads == 0
    }
}

/// Where the members of a repair have the new table.
pub(in crate::driver) fn places(names: &Names, held: &[Holding]) -> Vec<Place> {
    Place::all(held.iter().map(|holding| {
        let (target, aside) = (names.target.as_str(), holding.aside.as_deref().unwrap_or(&names.candidate));
        let (new, old) = if holding.serves_new { (target, aside) } else { (aside, target) };
        (&holding.member.server_uuid, new, old)
    }))
}

impl Driver {
    /// Begins the check. It ends in [`Self::new_table_checked`].
    pub(crate) fn check_new_table(
        &mut self,
        slot: FullSlot,
        places: Vec<Place>,
        write: Write,
        tick: &Tick,
    ) -> Next {
        let (members, contents) = (MembersAnswer::default(), ContentAnswer::default());
        self.read_new_table(Box::new(Checking { slot, write, places, reads: 0, members, contents }), tick)
    }

    pub(crate) fn new_table_read(
        &mut self,
        mut check: Box<Checking>,
        answer: &MembersAnswer,
        tick: &Tick,
    ) -> Next {
        let Some(place) = check.places.get(check.reads) else { return self.halt() };
        place.collect(&check.slot.record.payload.names, answer, &mut check.members);
        check.reads += 1;
        if check.reads == check.places.len() {
            // Replicas that serve different tables are worse than a race with the target's writers.
            let writer = self.judge_activity(&check.members).into_iter().find(|its| !its.is_about(Rule::N3));
            let (record, declared) = (&check.slot.record, self.intent.declared_internal_replication);
            let members = std::mem::take(&mut check.members);
            let found = new_table::judge(record, declared, &self.terms, &members).and(writer);
            if found != Revalidation::Holds || self.extension.checked.is_none() {
                return self.new_table_checked(*check, found, tick);
            }
        }
        self.read_new_table(check, tick)
    }

    pub(crate) fn new_contents_read(
        &mut self,
        mut check: Box<Checking>,
        answer: &ContentAnswer,
        tick: &Tick,
    ) -> Next {
        let at = check.reads.checked_sub(check.places.len());
        let Some(place) = at.and_then(|at| check.places.get(at)) else { return self.halt() };
        place.collect_contents(answer, &mut check.contents);
        check.reads += 1;
        self.read_new_table(check, tick)
    }

    fn read_new_table(&mut self, check: Box<Checking>, tick: &Tick) -> Next {
        let names = &check.slot.record.payload.names;
        let next = if let Some(place) = check.places.get(check.reads) {
            Call::Members(place.ask(names)).into()
        } else if let Some(place) = check.places.get(check.reads - check.places.len()) {
            Read::Contents(place.content_ask(names, &self.terms.checks)).into()
        } else {
            let found = new_table::judge_content(&check.slot.record, &self.terms.checks, &check.contents);
            return self.new_table_checked(*check, found, tick);
        };
        self.state = State::CheckingNewTable(check);
        next
    }

    fn new_table_checked(&mut self, check: Checking, found: Revalidation, tick: &Tick) -> Next {
        self.write_if_unchanged(&check.slot, check.write, found, tick)
    }
}
