//! Reads the new table once more before it becomes the target anywhere: writers, convergence, rows and content version.

use super::write_if_unchanged;
use crate::admission::activity::ActivityAnswer;
use crate::admission::checks::ContentAnswer;
use crate::admission::new_table;
use crate::admission::new_table::Place;
use crate::admission::revalidation::Revalidation;
use crate::authority::Write;
use crate::driver::examination::writers;
use crate::driver::ports::ExtraReads;
use crate::driver::publication::{Pass, PortAnswer, PortCall, Stage, Then, Tick};
use crate::observation::replicas::ReplicasAnswer;
use crate::record::StoredRecord;
use crate::types::rule::Rule;

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct NewTableCheck {
    stored: StoredRecord,
    /// What follows if the table is unchanged.
    write: Write,
    places: Vec<Place>,
    /// Reads so far: first the replicas of each place, then the contents of each.
    reads: usize,
    replicas: ReplicasAnswer,
    contents: ContentAnswer,
    activity: Option<ActivityAnswer>,
}

impl NewTableCheck {
    pub(super) fn begin(
        pass: &mut Pass,
        stored: StoredRecord,
        places: Vec<Place>,
        write: Write,
        tick: &Tick,
    ) -> Then {
        let (replicas, contents) = (ReplicasAnswer::default(), ContentAnswer::default());
        Self { stored, write, places, reads: 0, replicas, contents, activity: None }.read_on(pass, tick)
    }

    pub(crate) fn resume(mut self, pass: &mut Pass, reply: PortAnswer, tick: &Tick) -> Then {
        match (self.place(), reply) {
            (Some(place), PortAnswer::Replicas { replicas, activity, .. })
                if self.reads < self.places.len() =>
            {
                self.activity = activity.or(self.activity);
                place.collect(&self.stored.record.payload.names, &replicas, &mut self.replicas);
            }
            (Some(place), PortAnswer::Contents(answer)) if self.reads >= self.places.len() => {
                place.collect_contents(&answer, &mut self.contents);
            }
            _ => return Then::halt(),
        }
        self.reads += 1;
        if self.reads == self.places.len() {
            let found = self.judge_replicas(pass);
            if found != Revalidation::Holds || self.stored.record.extension.checked.is_none() {
                return write_if_unchanged(pass, &self.stored, self.write, found, tick);
            }
        }
        self.read_on(pass, tick)
    }

    /// The place that the next answer is about.
    fn place(&self) -> Option<Place> {
        self.places.iter().chain(&self.places).nth(self.reads).cloned()
    }

    fn read_on(self, pass: &mut Pass, tick: &Tick) -> Then {
        let (record, checks) = (&self.stored.record, &pass.intent.terms.checks);
        let call = match self.place() {
            // The writers are read before the first row count (N-2).
            Some(place) if self.reads < self.places.len() => {
                let extra = ExtraReads { activity: self.reads == 0, ..ExtraReads::default() };
                PortCall::Replicas { ask: place.ask(&record.payload.names), extra }
            }
            Some(place) => PortCall::Contents(place.content_ask(&record.payload.names, checks)),
            None => {
                let found = new_table::judge_content(record, checks, &self.contents);
                return write_if_unchanged(pass, &self.stored, self.write, found, tick);
            }
        };
        Stage::NewTableCheck(Box::new(self)).asks(call)
    }

    fn judge_replicas(&self, pass: &mut Pass) -> Revalidation {
        let record = &self.stored.record;
        // `new_table::judge` reports replicas that do not agree on who they are.
        let writer = pass.inventory(&self.replicas).ok().and_then(|now| {
            let cluster = record.extension.whole(&now);
            let (warnings, against) = writers(&pass.intent.names, &cluster, self.activity.as_ref());
            pass.note_writers(warnings);
            // Replicas that serve different tables are worse than a race with the target's writers.
            against.into_iter().find(|its| !its.is_about(Rule::N3))
        });
        new_table::judge(
            record,
            pass.intent.declared_internal_replication,
            &pass.intent.terms,
            &self.replicas,
        )
        .and(writer)
    }
}
