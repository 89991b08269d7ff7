//! Checks that all copiers have the same contents in the dictionaries that `spec.columns` reads, for as long as rows are copied (Y-1).

use super::port::{ChecksumOf, Queries, Rows, Tables};
use super::reader::Reader;
use crate::observation::rebuild::Server;
use crate::rebuild::candidate::dictionaries::has_contents;
use crate::rebuild::method::Method;
use crate::sql::parse::TableName;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::ServerUuid;
use crate::types::rule::Rule;
use std::collections::{BTreeMap, BTreeSet};

pub(super) const GRANTS: &str =
    "The rebuildUser needs dictGet and SELECT on each dictionary of spec.columns, and each must load.";

/// A dictionary is read again only after its server has reloaded it.
#[derive(Debug, Clone, Default)]
pub(super) struct Dictionaries {
    known: BTreeMap<(ServerUuid, TableName), Hashed>,
}

#[derive(Debug, Clone, Copy)]
struct Hashed {
    load: u64,
    contents: u64,
}

impl Dictionaries {
    /// Gives a hash of all contents on each of these servers. There is one hash if they agree.
    pub(super) async fn hashes(
        &mut self,
        port: &(impl Tables + Rows),
        method: &Method,
        servers: &[&Server],
    ) -> Result<BTreeSet<u64>, Finding> {
        let mut all = BTreeSet::new();
        for &server in servers {
            let mut hash = 0_u64;
            for name in &method.dictionaries {
                hash = hash
                    .rotate_left(1)
                    .wrapping_add(self.hash(&Reader { port, method, server }, name).await?);
            }
            all.insert(hash);
        }
        Ok(all)
    }

    async fn hash(
        &mut self,
        reader: &Reader<'_, impl Tables + Rows>,
        name: &TableName,
    ) -> Result<u64, Finding> {
        let (key, load) = ((reader.server.uuid.clone(), name.clone()), last_load(reader, name).await?);
        if let Some(known) = self.known.get(&key).filter(|it| it.load == load) {
            return Ok(known.contents);
        }
        let answer = reader.ask().checksum(ChecksumOf::Dictionary(name.clone())).await;
        // A server shows the layout only once a query has loaded the dictionary.
        last_load(reader, name).await?;
        let contents = answer.map_err(|error| reader.refused(error).remedied(GRANTS))?.total.hash;
        self.known.insert(key, Hashed { load, contents });
        Ok(contents)
    }
}

/// It fails unless all servers have given the same hash.
pub(super) fn check_agreement(hashes: &BTreeSet<u64>) -> Result<(), Finding> {
    if hashes.len() <= 1 {
        return Ok(());
    }
    let message = "columns: a dictionary differs between the shards; give it the same source on all servers, and run SYSTEM RELOAD DICTIONARY on each";
    Err(Rule::Y1.blocks(ErrorCode::IdentityDrift, message))
}

async fn last_load(reader: &Reader<'_, impl Tables>, name: &TableName) -> Result<u64, Finding> {
    let why = match reader.port.dictionary(&reader.server.uuid, name).await? {
        Some(it) if it.layout.is_empty() || has_contents(&it.layout) => return Ok(it.load),
        Some(it) => format!(
            "has the layout {}, whose contents cannot be compared; use a hashed or a flat one",
            it.layout
        ),
        None => format!("is missing on {}; create it on every server", reader.server.label),
    };
    let message = format!("columns: the dictionary {}.{} {why}", name.database, name.table);
    Err(Rule::Y1.blocks(ErrorCode::SpecInvalid, message))
}
