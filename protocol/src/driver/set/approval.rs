//! one approval for all tables of a set.

use crate::admission::checks::{ApprovalNeed, CheckTerms, approval, unapproved};
use crate::record::{Approval, Checked};
use crate::types::canonical::{Canonical, Digest};
use crate::types::finding::Finding;

/// What an approval of a set must quote. `tables` has each table's operation and results, in any order.
pub fn approval_digest(tables: &[(Digest, &Checked)]) -> Digest {
    let mut each: Vec<_> =
        tables.iter().map(|(operation, checked)| (*operation, checked.approval_digest())).collect();
    each.sort();
    let add = |all: Canonical, (operation, digest): &(Digest, Digest)| {
        all.bytes(operation.bytes()).bytes(digest.bytes())
    };
    each.iter().fold(Canonical::new("set-approval/v1"), add).digest()
}

/// The set's demand for an approval, taken out of its tables' terms.
#[derive(Debug, Default)]
pub(super) struct Demand {
    /// By table.
    needs: Vec<ApprovalNeed>,
    /// The first table's, which has the approvals.
    terms: CheckTerms,
}

/// An approval is needed.
pub(super) struct Needed {
    pub(super) digest: Digest,
    pub(super) given: Result<Approval, Finding>,
}

impl Demand {
    /// Afterwards no table waits for an approval of its own. If one may be needed, every table is bound to its content.
    pub(super) fn take(mut tables: Vec<&mut CheckTerms>) -> Self {
        let terms = tables.first().map(|first| (**first).clone()).unwrap_or_default();
        let needs: Vec<_> = tables.iter_mut().map(|table| std::mem::take(&mut table.approval)).collect();
        let may_be_needed = needs.iter().any(|need| *need != ApprovalNeed::Never);
        tables.iter_mut().for_each(|table| table.bound = may_be_needed || !table.list.is_empty());
        Self { needs, terms }
    }

    /// `tables` are in the order of [`Self::take`], and have all passed their checks.
    pub(super) fn judge(&self, tables: &[(Digest, &Checked)]) -> Option<Needed> {
        let needed = self.needs.iter().zip(tables).any(|(need, (_, checked))| need.applies(&checked.results));
        needed.then(|| {
            let digest = approval_digest(tables);
            Needed {
                digest,
                given: approval(&self.terms, digest).cloned().ok_or_else(|| unapproved(&self.terms)),
            }
        })
    }
}
