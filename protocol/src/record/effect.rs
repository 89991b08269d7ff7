//! G-3: what a dispatch does to which table. A dispatch whose names do not fit its action has no effect, and a record
//! that contains one is malformed.

use super::repair::is_fresh_name;
use super::retention::{is_candidate_name, is_retired_name};
use super::{Dispatch, Record};
use crate::types::identity::{Action, Names, RETIRED_INFIX};

/// A name that a retire of the same record gave to the old table. A DROP can be built from nothing else.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct RetiredName(String);

impl RetiredName {
    /// Stands for the retired name in a plan. The real name is drawn when the retire is dispatched.
    pub(crate) fn placeholder(names: &Names) -> Self {
        Self(format!("{}{RETIRED_INFIX}<random>", names.target))
    }

    pub(crate) fn as_str(&self) -> &str {
        &self.0
    }
}

/// A dispatch whose names have been checked against its record.
#[derive(Debug)]
pub(crate) enum Effect<'a> {
    /// The candidate takes the target's name.
    Publish,
    /// The old table gets a new retired name.
    Retire { from: &'a str, to: &'a str },
    /// The old table is dropped.
    Drop(RetiredName),
}

impl Record {
    /// `None` when the dispatch is not consistent with this record.
    pub(crate) fn effect<'a>(&self, dispatch: &'a Dispatch) -> Option<Effect<'a>> {
        let names = &self.payload.names;
        let from = dispatch.from.as_str();
        let retired = self.retired_before(dispatch.epoch, from);
        match (dispatch.action, dispatch.to.as_deref()) {
            (Action::Publish, Some(to)) => {
                // T-4: the source of partitions may have another name by now.
                let is_candidate = from == names.candidate || (names.is_partial() && names.is_source(from));
                (is_candidate && to == names.target).then_some(Effect::Publish)
            }
            (Action::Retire, Some(to)) => {
                // `check_repair` allows only the last of a repair's names.
                let repaired = is_fresh_name(&names.target, from);
                let moves_old_table = from == names.candidate || retired.is_some() || repaired;
                // a move may also give the table a rollback's candidate name, from which nothing is ever dropped.
                let is_aside =
                    has_retired_form(names, to) || (self.is_move() && is_candidate_name(names, to));
                (moves_old_table && is_aside).then_some(Effect::Retire { from, to })
            }
            (Action::Drop, None) => retired.map(Effect::Drop),
            (Action::Publish | Action::Retire, None) | (Action::Drop, Some(_)) | (Action::Bootstrap, _) => {
                None
            }
        }
    }

    /// `name`, if a retire before `epoch` gave it.
    pub(crate) fn retired_before(&self, epoch: u64, name: &str) -> Option<RetiredName> {
        let mut retires = self.payload.dispatches.iter().filter(|d| d.action == Action::Retire);
        let given = retires.any(|retire| retire.epoch < epoch && retire.to.as_deref() == Some(name));
        (given && has_retired_form(&self.payload.names, name)).then(|| RetiredName(name.to_owned()))
    }
}

/// no target or candidate has this form.
fn has_retired_form(names: &Names, name: &str) -> bool {
    is_retired_name(&names.target, name)
}
