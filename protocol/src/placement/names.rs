//! V-2, V-3: the single-use names of a transition. None is longer than a retired name, so each fits.

use super::CopiesAsk;
use crate::sql::parse::TableName;
use crate::types::canonical::{Canonical, Digest};
use strum::VariantArray;

/// Hexadecimal digits that say which table a name belongs to, and digits that make it unique.
const TAG_DIGITS: usize = 6;
const UNIQUE_DIGITS: usize = 10;

/// What a table with a single-use name is for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, strum::IntoStaticStr, VariantArray)]
#[strum(serialize_all = "snake_case")]
pub(super) enum Role {
    /// A new replica that is filling.
    Staging,
    /// A replica that has lost the live name.
    Surplus,
    /// An empty table without which the live name cannot be taken away.
    Guard,
    /// A guard that was used.
    Spent,
}

/// The table that a transition moves.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Subject {
    database: String,
    target: String,
    /// V-4: it is this candidate of the target.
    pub(crate) candidate: Option<String>,
}

impl Subject {
    pub(crate) fn new(database: &str, target: &str, candidate: Option<&str>) -> Self {
        Self {
            database: database.to_owned(),
            target: target.to_owned(),
            candidate: candidate.map(str::to_owned),
        }
    }

    pub(super) fn live(&self) -> &str {
        self.candidate.as_deref().unwrap_or(&self.target)
    }

    pub(crate) fn table(&self, name: &str) -> TableName {
        TableName { database: self.database.clone(), table: name.to_owned() }
    }

    pub(super) fn database(&self) -> &str {
        &self.database
    }

    pub(crate) fn ask(&self, cluster: &str) -> CopiesAsk {
        CopiesAsk {
            cluster: cluster.to_owned(),
            database: self.database.clone(),
            table: self.live().to_owned(),
            prefixes: Role::VARIANTS.iter().map(|role| self.prefix(*role)).collect(),
        }
    }

    fn prefix(&self, role: Role) -> String {
        let tag = Canonical::new("placement-tag/v1").text(self.live()).digest().to_string();
        format!("{}__{}_{}", self.target, <&str>::from(role), &tag[..TAG_DIGITS])
    }

    /// What makes the names of one write of one transition unique.
    pub(crate) fn unique(operation: Digest, round: u64) -> String {
        let digest = Canonical::new("placement-name/v1").bytes(operation.bytes()).number(round).digest();
        digest.to_string()[..UNIQUE_DIGITS].to_owned()
    }

    pub(super) fn named(&self, role: Role, unique: &str) -> TableName {
        self.table(&format!("{}{unique}", self.prefix(role)))
    }

    /// The role and the unique part of a name that [`Self::named`] can give.
    pub(super) fn role_of<'a>(&self, name: &'a str) -> Option<(Role, &'a str)> {
        let split = |role: &Role| Some((*role, name.strip_prefix(&self.prefix(*role))?));
        let is_unique =
            |text: &str| text.len() == UNIQUE_DIGITS && text.bytes().all(|b| b.is_ascii_hexdigit());
        Role::VARIANTS.iter().find_map(split).filter(|(_, unique)| is_unique(unique))
    }
}
