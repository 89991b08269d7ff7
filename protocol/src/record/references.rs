//! U-1: what a record says about foreign keys.
//!
//! The child's record has the declarations. The parent's record lists the child, from the moment that an operation which
//! declares a reference takes that record. So the list may name a child too many, and never lacks one.

use super::Record;
use crate::sql::parse::TableName;
use crate::types::canonical::Digest;
use crate::types::phase::Phase;
use serde::{Deserialize, Serialize};

/// A foreign key from a record's target to another table.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Reference {
    /// Unique among the references of the child.
    pub name: String,
    /// The other table.
    pub parent: TableName,
    /// Each column of the child, with the parent's column that it refers to.
    pub columns: Vec<(String, String)>,
    /// Whether a publication of the child scans for orphans.
    pub validate: bool,
}

impl Reference {
    /// From the spec.
    pub fn new(name: String, parent: TableName, columns: Vec<(String, String)>, validate: bool) -> Self {
        Self { name, parent, columns, validate }
    }
}

/// The references from and to a target.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct References {
    /// What the live table declared when the operation began.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub standing: Vec<Reference>,
    /// The list that replaces it if the operation publishes. None keeps it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub declared: Option<Vec<Reference>>,
    /// The tables that may refer to the target, in order.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub children: Vec<TableName>,
    /// What this operation's scans were about.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub scanned: Option<Box<Scanned>>,
}

/// what an operation's orphan scans are bound to.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Scanned {
    /// Digest of the references, and of the tables on both sides.
    pub binding: Digest,
    /// A live table is written to all the time, so the digest leaves out the content versions of live tables.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub busy: bool,
}

impl References {
    pub(crate) fn is_default(&self) -> bool {
        *self == Self::default()
    }

    /// The references that the target has if the operation publishes.
    pub fn wanted(&self) -> &[Reference] {
        self.declared.as_deref().unwrap_or(&self.standing)
    }

    pub(crate) fn list_child(&mut self, child: &TableName) {
        if let Err(at) = self.children.binary_search(child) {
            self.children.insert(at, child.clone());
        }
    }
}

impl Record {
    /// The references that the next operation inherits. A declaration takes effect when its publication completes.
    pub(crate) fn references_after(&self) -> References {
        let own = &self.extension.references;
        let standing = if self.phase == Phase::Completed { own.wanted() } else { &own.standing };
        References { standing: standing.to_vec(), children: own.children.clone(), ..References::default() }
    }
}
