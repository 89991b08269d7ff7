//! Q: what a record says about the repair of its swap.
//!
//! Each replica has one table beside the target. A repair moves that table along a chain of fresh names, and never back. The last
//! name of the chain, its *home*, is one that no statement uses as a source, so a table that has arrived there stays.

use super::retention::is_retired_name;
use super::{Extension, Record, RecordError};
use crate::types::canonical::{Canonical, Digest};
use crate::types::identity::{Action, Names, REPAIR_INFIX};
use crate::types::limits::REPAIR_STEPS_MAX;
use crate::types::phase::Phase;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// With 16 hex digits, each of these and [`REPAIR_INFIX`] is as long as the ending of a retired name.
const GUARD_INFIX: &str = "__pub_key_";
const USED_GUARD_INFIX: &str = "__pub_off_";
const SUFFIX_DIGITS: usize = 16;

/// Which table is to be the target in the end.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize, strum::IntoStaticStr, strum::EnumString,
)]
pub enum Direction {
    /// The new one.
    Finish,
    /// The old one, or none if there was none.
    Revert,
}

/// Who chose the direction.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize, strum::IntoStaticStr)]
pub enum Orderer {
    /// `recovery: Automatic`.
    Operator,
    /// A verdict on this operation.
    Verdict,
    /// The decision of the operation's set.
    Set,
}

/// What a step does on its replicas.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize, strum::IntoStaticStr)]
pub enum RepairAction {
    /// renames the candidate name to `to`.
    Fence,
    /// exchanges the target with `from`. Then every replica renames `from` to `to`.
    Exchange,
    /// renames `from` to the absent target. Where that fails, `from` is renamed to `to`.
    Publish,
    /// creates the empty table `to`, without which the next step cannot run.
    Guard,
    /// uses up the guard `from`, and renames the target to `to`.
    Withdraw,
}

/// The statements that one CAS permitted.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct RepairStep {
    pub action: RepairAction,
    /// The name that it uses up; none for a guard.
    pub from: Option<String>,
    /// The name that it gives.
    pub to: String,
    /// Shard and replica number of the replicas that needed it.
    pub replicas: Vec<(u32, u32)>,
    /// Wall clock of its CAS.
    pub at_ms: u64,
    /// Later writes that permitted only its RENAME to the fresh name again, or the DROP of a guard.
    pub repeats: u32,
}

/// The repair of one operation.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Repair {
    /// Of the latest order.
    pub direction: Direction,
    /// Who gave that order.
    pub ordered_by: Orderer,
    /// The names of that order's steps derive from this, so that they can be shown beforehand.
    pub seed: Digest,
    /// C-3: drawn for each write that permits statements. Two passes could otherwise write the same row, and both verify it.
    pub nonce: Digest,
    /// How many steps earlier orders took.
    pub earlier_steps: usize,
    /// Oldest first.
    pub steps: Vec<RepairStep>,
    /// wall clock of the CAS that followed a read of every replica with the right target and no used name.
    pub proved_ms: Option<u64>,
}

impl Direction {
    /// As a verdict's decision.
    pub fn as_str(self) -> &'static str {
        self.into()
    }

    /// Reads a verdict's decision.
    pub fn parse(word: &str) -> Option<Self> {
        word.parse().ok()
    }
}

impl Orderer {
    /// As it is stored.
    pub fn as_str(self) -> &'static str {
        self.into()
    }
}

impl RepairAction {
    /// As it is stored.
    pub fn as_str(self) -> &'static str {
        self.into()
    }
}

impl Repair {
    /// The last fresh name. After a revert, the new table stays under it.
    pub fn home(&self) -> Option<&str> {
        self.fresh_names().last()
    }

    /// Whether every replica was proved to serve the new table.
    pub fn is_finished(&self) -> bool {
        self.direction == Direction::Finish && self.proved_ms.is_some()
    }

    /// Whether no replica was proved to serve it.
    pub fn is_reverted(&self) -> bool {
        self.direction == Direction::Revert && self.proved_ms.is_some()
    }

    /// The names that count as the candidate name, oldest first.
    pub(crate) fn fresh_names(&self) -> impl Iterator<Item = &str> {
        self.steps.iter().filter(|step| step.action != RepairAction::Guard).map(|step| step.to.as_str())
    }

    /// Both names of every guard.
    pub(crate) fn guard_names(&self) -> impl Iterator<Item = String> {
        let guards = self.steps.iter().filter(|step| step.action == RepairAction::Guard);
        guards.flat_map(|step| [step.to.clone(), used_guard(&step.to)])
    }

    /// The steps of the latest order.
    pub(crate) fn own_steps(&self) -> &[RepairStep] {
        self.steps.get(self.earlier_steps..).unwrap_or_default()
    }

    /// The name that the next step gives.
    pub(crate) fn next_name(&self, target: &str, action: RepairAction) -> String {
        let position = self.steps.len() as u64;
        let digest = Canonical::new("repair-name/v1").bytes(self.seed.bytes()).number(position).digest();
        format!("{target}{}{}", infix(action), &digest.to_string()[..SUFFIX_DIGITS])
    }

    /// Why no operation with these names, this phase and this number of dispatches can have had this repair.
    pub(crate) fn fault(&self, names: &Names, replaces: bool, phase: Phase, epoch: u64) -> Option<String> {
        let (mut home, mut guard) = (None, None);
        let mut used = BTreeSet::from([names.candidate.as_str()]);
        for (step, number) in self.steps.iter().zip(1..) {
            let from = step.from.as_deref();
            let follows = match step.action {
                RepairAction::Fence => home.is_none() && from == Some(&names.candidate),
                RepairAction::Exchange => replaces && home.is_some() && from == home,
                RepairAction::Publish => !replaces && home.is_some() && from == home,
                RepairAction::Guard => !replaces && from.is_none(),
                RepairAction::Withdraw => guard.is_some() && from == guard.take(),
            };
            if !follows || step.replicas.is_empty() {
                return Some(format!("repair step {number} does not follow from the steps before it"));
            }
            if !has_form(&names.target, infix(step.action), &step.to) || !used.insert(step.to.as_str()) {
                return Some(format!("repair step {number} does not give a fresh name"));
            }
            let given = Some(step.to.as_str());
            if step.action == RepairAction::Guard { guard = given } else { home = given }
        }
        let faults = [
            (self.steps.len() > REPAIR_STEPS_MAX, "the repair has too many steps"),
            (self.earlier_steps > self.steps.len(), "steps of the repair are missing"),
            (epoch == 0 || phase == Phase::Released, "nothing was sent that a repair could follow"),
            (epoch > 1 && !self.is_finished(), "cleanup began before the repair was proved"),
            (self.proved_ms.is_some() && replaces && home.is_none(), "the repair has a proof but no fence"),
            (self.is_reverted() && phase != Phase::Abandoned, "a reverted operation must be ABANDONED"),
        ];
        faults.into_iter().find(|(found, _)| *found).map(|(_, fault)| fault.to_owned())
    }
}

impl Extension {
    /// the name from which the cleanup takes the old table.
    pub(crate) fn aside<'a>(&'a self, names: &'a Names) -> &'a str {
        self.repair.as_deref().and_then(Repair::home).unwrap_or(&names.candidate)
    }
}

fn infix(action: RepairAction) -> &'static str {
    if action == RepairAction::Guard { GUARD_INFIX } else { REPAIR_INFIX }
}

fn has_form(target: &str, infix: &str, name: &str) -> bool {
    let suffix = name.strip_prefix(target).and_then(|rest| rest.strip_prefix(infix));
    suffix.is_some_and(|hex| hex.len() == SUFFIX_DIGITS && hex.bytes().all(|b| b.is_ascii_hexdigit()))
}

/// Whether a repair of this target can have given one of its tables the name.
pub(crate) fn is_fresh_name(target: &str, name: &str) -> bool {
    has_form(target, REPAIR_INFIX, name)
}

/// The name that a guard gets from the statement that it guards. A target's name never contains the infix.
pub(crate) fn used_guard(guard: &str) -> String {
    guard.replace(GUARD_INFIX, USED_GUARD_INFIX)
}

impl Record {
    /// Every name that the operation or its repair can have given or taken.
    pub fn table_names(&self) -> Vec<String> {
        let mut names = self.all_names();
        if let Some(repair) = &self.extension.repair {
            names.extend(repair.fresh_names().map(str::to_owned).chain(repair.guard_names()));
        }
        names
    }

    /// C-9: the repair must fit the record, and the cleanup must not begin at a name that an EXCHANGE of the repair used.
    pub(super) fn check_repair(&self) -> Result<(), RecordError> {
        let (names, replaces) = (&self.payload.names, self.payload.predecessor.is_some());
        let fits = |repair: &Repair| {
            !self.is_move() && repair.fault(names, replaces, self.phase, self.epoch).is_none()
        };
        let mut retires = self.payload.dispatches.iter().filter(|d| d.action == Action::Retire);
        let from_home =
            retires.all(|d| d.from == self.extension.aside(names) || is_retired_name(&names.target, &d.from));
        if from_home && self.extension.repair.as_deref().is_none_or(fits) {
            Ok(())
        } else {
            Err(RecordError::Malformed("repair"))
        }
    }
}
