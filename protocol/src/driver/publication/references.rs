//! U-1, U-2: the survey of references at the gate of the checks, and again at D-1.

use super::authority_read::judge;
use super::{Call, Conclusion, Driver, Next, State, Tick};
use crate::admission::checks::ContentAnswer;
use crate::admission::references::{Assessment, Read, Standing, Survey};
use crate::admission::revalidation::Revalidation;
use crate::admission::{Admitted, Terms};
use crate::authority::read::AuthorityRead;
use crate::driver::intent::Intent;
use crate::driver::ports::{Catalog, ControlTable};
use crate::observation::inventory::Inventory;
use crate::record::Slot;
use crate::sql::parse::TableName;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::target_key;
use crate::types::rule::Rule;

/// A survey that waits for a read.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) struct Surveying {
    survey: Survey,
    purpose: Purpose,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
enum Purpose {
    Gate(Option<Slot>, Box<Admitted>),
    LastCheck(Slot),
}

/// U-3: what the survey at the gate has found.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub(super) struct OtherSide {
    pub(super) guests: Vec<TableName>,
    parents: Vec<TableName>,
}

impl Conclusion {
    /// U-3: whether the pass waits for an operation on the other side of a reference.
    pub fn waits_for_reference(&self) -> bool {
        // A pass that has judged references found its own record free.
        let is_other_side = self.audit.as_ref().is_some_and(|audit| !audit.references.is_empty())
            || self.extension.set.as_ref().is_some_and(|set| set.guest);
        let waits = |finding: &Finding| {
            finding.code == ErrorCode::AuthorityConflict && (is_other_side || finding.is_about(Rule::U3))
        };
        self.met.guest_is_held || self.report.findings.iter().any(waits)
    }
}

impl Driver {
    /// Whether the target will refer to this table. Known once it has passed its checks.
    pub(crate) fn refers_to(&self, table: &TableName) -> bool {
        self.referenced.parents.contains(table)
    }

    /// U-1: a guest's record lists its new children from the moment that it is taken, before any of them can be published.
    pub(super) fn as_guest(&self, slot: Option<&Slot>) -> Assessment {
        let mut held = Assessment::default();
        held.references = slot.map(|slot| slot.record.references_after(&self.extension)).unwrap_or_default();
        self.terms.references.new_children.iter().for_each(|child| held.references.list_child(child));
        held
    }

    /// The candidate is admitted. If the table has no references and nobody refers to it, nothing is read.
    pub(super) fn survey_references(&mut self, slot: Option<Slot>, bound: Admitted, tick: &Tick) -> Next {
        let standing = slot.as_ref().map(|slot| Standing::of(&slot.record, &self.extension));
        let survey =
            Survey::new(&self.intent.names, &self.terms, &bound.inventory, standing.unwrap_or_default());
        self.survey(Surveying { survey, purpose: Purpose::Gate(slot, Box::new(bound)) }, tick)
    }

    /// D-1 holds so far. S-4: once the set has committed, its other tables change as they should.
    pub(super) fn recheck_references(&mut self, slot: Slot) -> Next {
        if self.extension.references.scanned.is_none() || self.is_committed_to_set() {
            return self.read_slot(State::RevalidatingSlot(slot));
        }
        let standing = Standing::of(&slot.record, &self.extension);
        // Objects that share an operation may differ in their spec, so the record says what is declared.
        let mut terms = self.terms.clone();
        terms.references.declared.clone_from(&self.extension.references.declared);
        let survey = Survey::new(&self.intent.names, &terms, &slot.record.payload.inventory, standing);
        match survey.next() {
            Some(read) => self.read_for(Surveying { survey, purpose: Purpose::LastCheck(slot) }, read),
            None => self.read_slot(State::RevalidatingSlot(slot)),
        }
    }

    pub(super) fn other_record_read(&mut self, mut it: Surveying, read: &AuthorityRead, tick: &Tick) -> Next {
        match standing(&self.intent, read).and_then(|standing| it.survey.record_read(standing)) {
            Ok(()) => self.survey(it, tick),
            Err(finding) => self.give_up(finding, tick),
        }
    }

    pub(super) fn other_table_read(
        &mut self,
        mut it: Surveying,
        answer: &ContentAnswer,
        tick: &Tick,
    ) -> Next {
        it.survey.contents_read(answer.clone());
        self.survey(it, tick)
    }

    fn survey(&mut self, it: Surveying, tick: &Tick) -> Next {
        match it.survey.next() {
            Some(read) => self.read_for(it, read),
            None => self.surveyed(it, tick),
        }
    }

    fn read_for(&mut self, it: Surveying, read: Read) -> Next {
        self.state = State::Surveying(Box::new(it));
        match read {
            Read::Record(table) => Call::ReadSlot(key(&self.intent, &table)).into(),
            Read::Contents(ask) => Next::Contents(ask),
        }
    }

    fn surveyed(&mut self, Surveying { survey, purpose }: Surveying, tick: &Tick) -> Next {
        match purpose {
            Purpose::Gate(slot, bound) => {
                let found = survey.assess(self.terms.checks.measured.as_ref());
                let parents = found.references.wanted().iter().map(|it| it.parent.clone()).collect();
                self.referenced = OtherSide { guests: found.guests.clone(), parents };
                let assessed = Some(Box::new(found));
                self.check_candidate(slot, Admitted { assessed, ..*bound }, tick)
            }
            Purpose::LastCheck(slot) => {
                match self.extension.references.scanned.as_deref().map(|scanned| survey.confirm(scanned)) {
                    Some(Revalidation::Holds) => self.read_slot(State::RevalidatingSlot(slot)),
                    Some(Revalidation::Unreadable(finding)) => self.give_up(finding, tick),
                    Some(Revalidation::Changed(finding)) => self.check_again(&slot, finding, tick),
                    None => self.halt(),
                }
            }
        }
    }
}

/// What a pass would find of an admissible publication's references, with the scans in `terms`. It writes nothing.
///
/// # Errors
/// Why a record cannot be used now.
pub async fn review_references(
    (intent, terms): (&Intent, &Terms),
    inventory: &Inventory,
    control: &impl ControlTable,
    catalog: &impl Catalog,
) -> Result<Assessment, Finding> {
    let own = standing(intent, &control.read_all(&intent.key().to_string()).await)?;
    let mut survey = Survey::new(&intent.names, terms, inventory, own);
    while let Some(read) = survey.next() {
        match read {
            Read::Record(table) => {
                survey.record_read(standing(intent, &control.read_all(&key(intent, &table)).await)?)?;
            }
            Read::Contents(ask) => survey.contents_read(catalog.contents(&ask).await),
        }
    }
    Ok(survey.assess(terms.checks.measured.as_ref()))
}

fn key(intent: &Intent, table: &TableName) -> String {
    target_key(intent.root, &intent.names.cluster, &table.database, &table.table).to_string()
}

/// Any table's record, which every member must read alike.
fn standing(intent: &Intent, read: &AuthorityRead) -> Result<Standing, Finding> {
    let found = judge(&Intent { witnessed: None, ..intent.clone() }, read, 0)?;
    found.missing.map_or(Ok(()), Err)?;
    Ok(found.slot.map(|slot| Standing::of(&slot.record, &found.extension)).unwrap_or_default())
}
