//! A receipt together with the extension of its record. Schema 2 is schema 1 with the key `extension`.

use super::{Document, Flaw, SCHEMA_VERSION};
use crate::record::{Extension, MemberTables};
use crate::types::identity::ServerUuid;
use serde::Serialize;
use std::ops::Deref;

/// The schema of a receipt that has an extension. One without is written in [`SCHEMA_VERSION`], which older binaries read.
const EXTENDED_SCHEMA: u32 = 2;

/// A receipt of either schema.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct ExtendedDocument {
    /// What schema 1 has. Its `account_digest` covers the extension too.
    #[serde(flatten)]
    pub document: Document,
    /// What the record holds beside the account.
    #[serde(skip_serializing_if = "Extension::is_empty")]
    pub extension: Extension,
}

impl Deref for ExtendedDocument {
    type Target = Document;

    fn deref(&self) -> &Document {
        &self.document
    }
}

impl From<Document> for ExtendedDocument {
    fn from(document: Document) -> Self {
        Self { document, extension: Extension::default() }
    }
}

impl ExtendedDocument {
    /// With its schema, and the digests of what it says.
    #[must_use]
    pub fn sealed(mut self) -> Self {
        self.document.schema = self.schema_needed();
        self.document.account_digest = self.account.digest_with(&self.extension);
        self.document.digest = self.seal();
        self
    }

    fn schema_needed(&self) -> u32 {
        if self.extension.is_empty() { SCHEMA_VERSION } else { EXTENDED_SCHEMA }
    }

    /// P-3: the tables that one member was bound to.
    pub fn tables_of(&self, server: &ServerUuid) -> MemberTables {
        self.account.tables_of(&self.extension, server)
    }

    /// As it is kept: JSON for people and programs.
    pub fn to_json(&self) -> String {
        // Strings, numbers and lists always serialise.
        serde_json::to_string_pretty(self).unwrap_or_default()
    }

    /// Reads a document strictly; whether it holds is for [`super::verify_extended`].
    ///
    /// # Errors
    /// The flaw that makes it unreadable.
    pub fn parse(text: &str) -> Result<Self, Flaw> {
        Self::parse_up_to(EXTENDED_SCHEMA, text)
    }

    pub(super) fn parse_up_to(newest: u32, text: &str) -> Result<Self, Flaw> {
        let unreadable = |message: String| Flaw::new("NotADocument", message);
        let json: serde_json::Value = serde_json::from_str(text).map_err(|e| {
            unreadable(format!("the receipt is not JSON (get it with `receipt NAME -o json`): {e}"))
        })?;
        match json.get("schema").and_then(serde_json::Value::as_u64) {
            Some(schema) if (1..=newest.into()).contains(&schema) => {}
            Some(newer) => {
                let message = format!(
                    "the receipt has schema {newer}, but this binary reads up to schema {newest}; use a newer binary"
                );
                return Err(Flaw::new("UnknownSchema", message));
            }
            None => return Err(unreadable("the receipt has no schema version".into())),
        }
        let mismatch = |e| unreadable(format!("the receipt does not match the published schema: {e}"));
        let mut rest = json.clone();
        let extension = rest.as_object_mut().and_then(|keys| keys.remove("extension"));
        let receipt = Self {
            document: serde_json::from_value(rest).map_err(mismatch)?,
            extension: extension
                .map(serde_json::from_value)
                .transpose()
                .map_err(mismatch)?
                .unwrap_or_default(),
        };
        // What this reader would drop, it must not vouch for.
        if serde_json::to_value(&receipt).ok().as_ref() != Some(&json) {
            return Err(unreadable("the receipt has fields that are not in the schema".into()));
        }
        if receipt.schema != receipt.schema_needed() {
            return Err(unreadable("a receipt has `extension` if and only if its schema is 2".into()));
        }
        Ok(receipt)
    }
}
