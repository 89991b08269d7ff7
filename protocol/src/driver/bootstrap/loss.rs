//! B-6, F-2: `spec.acceptAuthorityLoss`. The machine reads what [`crate::driver::loss`] needs for its rules, and then marks the
//! publications Failed whose records are lost.

use super::create::unreadable_queue;
use super::{
    Bootstrap, Call, Input, LossOutcome, Next, Publication, State, TableSearch, about_the_table,
    unexpected_input,
};
use crate::driver::Tick;
use crate::driver::intent::Intent;
use crate::driver::loss::{Borne, Relying, accepted, check_no_other_lost_root, ended, is_lost, may_end};
use crate::observation::queue::QueueRow;
use crate::observation::unread::read_failure;
use crate::sql::parse::TableName;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::RootId;
use crate::types::rule::Rule;
use std::collections::{BTreeMap, BTreeSet, VecDeque};

/// Whether the control table itself survived.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum Table {
    /// No replica has it. A new root is chosen after the loss is accepted.
    Gone,
    /// It exists under this root, but Keeper may have been restored from an older backup.
    Exists(RootId),
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) enum Step {
    Listing,
    /// Reads the record of the first of these publications.
    ReadingRecord(Loss, VecDeque<Publication>),
    ScanningQueue(Loss),
    FindingTables(Loss, Leftovers),
    /// Writes the status of the lost publication with this index.
    Failing(Loss, usize),
}

/// What the platform gives up.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) struct Loss {
    root: RootId,
    /// The unfinished publications whose records are lost, with their UIDs.
    lost: Vec<(String, Relying)>,
    /// The unfinished publications under other roots.
    others: Vec<(String, RootId)>,
}

/// What a late statement of a lost publication could still use.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) struct Leftovers {
    queue: Vec<QueueRow>,
    tables: Vec<Borne>,
    /// The first search is the one under way.
    searches: VecDeque<TableSearch>,
}

enum Outcome {
    Continue(Box<Step>, Call),
    /// Every lost publication is marked Failed.
    Done(Loss),
}

fn then(step: Step, call: Call) -> Outcome {
    Outcome::Continue(Box::new(step), call)
}

impl Bootstrap {
    /// The control table is gone from every replica.
    pub(super) fn accept_lost_table(&mut self) -> Next {
        self.ask(State::Loss(Table::Gone, Step::Listing), Call::ListPublications)
    }

    /// The control table exists. If the platform names a root, the publications whose records are lost fail.
    pub(super) fn accept_lost_records(&mut self, root: RootId) -> Next {
        if self.given_up().is_none() {
            self.report.memory.stale_since.clear();
            return self.read_binding(root);
        }
        self.ask(State::Loss(Table::Exists(root), Step::Listing), Call::ListPublications)
    }

    pub(super) fn given_up(&self) -> Option<RootId> {
        RootId::try_from(self.task.accept_loss.clone()).ok()
    }

    pub(super) fn resume_loss(&mut self, table: Table, step: Step, input: Input, tick: &Tick) -> Next {
        match (self.advance_loss(table, step, input, tick), table) {
            (Ok(Outcome::Continue(step, call)), _) => self.ask(State::Loss(table, *step), call),
            (Err(finding), _) if finding.code == ErrorCode::InternalInvariant => Err(finding),
            (Err(finding), Table::Gone) => Err(about_the_table(finding)),
            (Ok(Outcome::Done(loss)), Table::Gone) => {
                check_no_other_lost_root(loss.root, self.task.root, &loss.others)?;
                self.choose_root(tick)
            }
            // The other publications can still use the table.
            (Err(finding), Table::Exists(root)) => {
                self.report.progress.loss = Some(LossOutcome::Pending(finding));
                self.read_binding(root)
            }
            (Ok(Outcome::Done(loss)), Table::Exists(root)) => {
                let count = loss.lost.len();
                self.report.progress.loss = (count > 0).then_some(LossOutcome::Accepted(count));
                self.read_binding(root)
            }
        }
    }

    fn advance_loss(
        &mut self,
        table: Table,
        step: Step,
        input: Input,
        tick: &Tick,
    ) -> Result<Outcome, Finding> {
        match (table, step, input) {
            (_, Step::Listing, Input::Publications(None)) => {
                Err(retrying("the operator could not list the publications"))
            }
            (Table::Gone, Step::Listing, Input::Publications(Some(all))) => {
                Ok(then(Step::ScanningQueue(self.lost_with_the_table(all)?), Call::ScanAll))
            }
            (Table::Exists(root), Step::Listing, Input::Publications(Some(all))) => {
                let given_up = self.given_up().ok_or_else(unexpected_input)?;
                let suspects: VecDeque<_> =
                    all.into_iter().filter(|p| !p.finished && p.root == given_up).collect();
                self.report.memory.stale_since.retain(|uid, _| suspects.iter().any(|p| p.uid == *uid));
                read_next_record(
                    root,
                    Loss { root: given_up, lost: Vec::new(), others: Vec::new() },
                    suspects,
                )
            }
            (Table::Exists(root), Step::ReadingRecord(mut loss, mut suspects), Input::Row(read)) => {
                let publication = suspects.pop_front().ok_or_else(unexpected_input)?;
                let stale_since = &mut self.report.memory.stale_since;
                let mut since = stale_since.remove(&publication.uid);
                let lost = is_lost(&intent_under(root, &publication)?, &read, tick.now, &mut since);
                stale_since.extend(since.map(|since| (publication.uid.clone(), since)));
                if lost? {
                    loss.add(publication)?;
                }
                read_next_record(root, loss, suspects)
            }
            (_, Step::ScanningQueue(loss), Input::Queue(rows)) => {
                let queue = rows.map_err(unreadable_queue)?;
                let leftovers = Leftovers { queue, tables: Vec::new(), searches: loss.searches() };
                find_next_tables(loss, leftovers)
            }
            (_, Step::FindingTables(loss, mut leftovers), Input::Tables(found)) => {
                let database = leftovers.searches.pop_front().ok_or_else(unexpected_input)?.database;
                for (server, names) in
                    found.map_err(|(endpoint, failure)| read_failure(&endpoint, failure))?
                {
                    leftovers.tables.extend(names.into_iter().map(|table| Borne {
                        replica: self.task.replica_name(&server),
                        table: TableName { database: database.clone(), table },
                    }));
                }
                find_next_tables(loss, leftovers)
            }
            (_, Step::Failing(loss, index), Input::StatusWritten(true)) => Ok(fail_next(loss, index + 1)),
            (_, Step::Failing(loss, index), Input::StatusWritten(false)) => {
                let (_, publication) = loss.lost.get(index).ok_or_else(unexpected_input)?;
                Err(retrying(&format!("the operator could not write the status of {}", publication.object)))
            }
            _ => Err(unexpected_input()),
        }
    }

    /// Every record is lost with the table. The platform must name each lost root in turn.
    fn lost_with_the_table(&self, all: Vec<Publication>) -> Result<Loss, Finding> {
        // A status without a root belongs to a recreated object. Then finished publications name the root too.
        let witnesses = all.iter().filter(|p| !p.finished || self.task.root.is_none());
        let roots: BTreeSet<RootId> = witnesses.map(|p| p.root).chain(self.task.root).collect();
        let root = accepted(&self.task.accept_loss, &roots)?;
        let mut loss = Loss { root, lost: Vec::new(), others: Vec::new() };
        for publication in all.into_iter().filter(|p| !p.finished) {
            if publication.root == root {
                loss.add(publication)?;
            } else {
                loss.others.push((publication.name, publication.root));
            }
        }
        Ok(loss)
    }
}

impl Loss {
    fn add(&mut self, publication: Publication) -> Result<(), Finding> {
        let relying = Relying { object: publication.name, names: publication.intent?.names };
        self.lost.push((publication.uid, relying));
        Ok(())
    }

    /// One search for each database, for the candidates and retired tables of the lost publications.
    fn searches(&self) -> VecDeque<TableSearch> {
        let mut by_database: BTreeMap<&String, (BTreeSet<String>, BTreeSet<String>)> = BTreeMap::new();
        for (_, Relying { names, .. }) in &self.lost {
            let (candidates, targets) = by_database.entry(&names.database).or_default();
            candidates.insert(names.candidate.clone());
            targets.insert(names.target.clone());
        }
        by_database
            .into_iter()
            .map(|(database, (candidates, targets))| TableSearch {
                database: database.clone(),
                names: Vec::from_iter(candidates),
                retired_of: Vec::from_iter(targets),
            })
            .collect()
    }
}

/// The publication's record is looked up in the table that exists now, which may have another root.
fn intent_under(root: RootId, publication: &Publication) -> Result<Intent, Finding> {
    Ok(Intent { root, ..publication.intent.clone()? })
}

fn read_next_record(root: RootId, loss: Loss, suspects: VecDeque<Publication>) -> Result<Outcome, Finding> {
    let Some(next) = suspects.front() else { return Ok(then(Step::ScanningQueue(loss), Call::ScanAll)) };
    let key = intent_under(root, next)?.key().to_string();
    Ok(then(Step::ReadingRecord(loss, suspects), Call::ReadRow(key)))
}

fn find_next_tables(loss: Loss, leftovers: Leftovers) -> Result<Outcome, Finding> {
    if let Some(search) = leftovers.searches.front().cloned() {
        return Ok(then(Step::FindingTables(loss, leftovers), Call::FindTables(search)));
    }
    let relying: Vec<Relying> = loss.lost.iter().map(|(_, relying)| relying.clone()).collect();
    may_end(&relying, &leftovers.queue, &leftovers.tables)?;
    Ok(fail_next(loss, 0))
}

fn fail_next(loss: Loss, index: usize) -> Outcome {
    let Some((uid, _)) = loss.lost.get(index) else { return Outcome::Done(loss) };
    let call = Call::FailPublication(uid.clone(), ended(loss.root));
    then(Step::Failing(loss, index), call)
}

fn retrying(what: &str) -> Finding {
    Rule::B6.waits(ErrorCode::AuthorityUnavailable, format!("{what}. Retrying"))
}
