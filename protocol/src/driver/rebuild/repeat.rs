//! Keeps a rebuild that has succeeded from undoing later changes when a tool creates its object again (Y-20).
//!
//! Each target has a row in the control table with the digests of its last successful rebuilds.

use super::journal::Journal;
use super::port::Statements;
use super::request::Request;
use super::stop::{Step, Stop};
use crate::record::VersionedRow;
use crate::record::rebuild::{Ending, Rebuild, rebuild_key};
use crate::types::canonical::Digest;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::risk::Risk;
use crate::types::rule::Rule;
use serde::{Deserialize, Serialize};

const SUCCESSES_MAX: usize = 64;

/// A rebuild that has succeeded.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Success {
    /// It covers the object's namespace and name, and the fields that say what becomes of the table.
    digest: Digest,
    uid: String,
    /// It is missing if the object was gone before the rebuild ended.
    time: Option<String>,
}

impl Success {
    pub fn new(digest: Digest, uid: String, time: Option<String>) -> Self {
        Self { digest, uid, time }
    }
}

/// The row of one target. The oldest success comes first.
struct Successes {
    key: String,
    row: Option<VersionedRow>,
    all: Vec<Success>,
}

impl Successes {
    async fn read(journal: &Journal<'_, impl Statements>, request: &Request) -> Result<Self, Finding> {
        let key = format!("{}:succeeded", rebuild_key(request.root, &request.names));
        let row = journal.read(&key).await?;
        let all = row.as_ref().map_or(Ok(Vec::new()), |it| serde_json::from_str(&it.row.payload));
        let all = all.map_err(|_| {
            let message = "the list of the table's earlier rebuilds in the control table is damaged";
            Rule::C9.blocks(ErrorCode::AuthorityMalformed, message)
        })?;
        Ok(Self { key, row, all })
    }

    async fn add(&mut self, journal: &Journal<'_, impl Statements>, success: Success) -> Step<()> {
        if self.all.iter().any(|it| it.uid == success.uid) {
            return Ok(());
        }
        self.all.retain(|it| it.digest != success.digest);
        self.all.push(success);
        self.all.drain(..self.all.len().saturating_sub(SUCCESSES_MAX));
        let payload = serde_json::to_string(&self.all).unwrap_or_default();
        journal.swap(&self.key, self.row.as_ref(), "REBUILD_SUCCEEDED", payload).await.map(drop)
    }
}

/// Adds a rebuild that has succeeded to its target's list, unless it is there already.
pub async fn remember(
    port: &impl Statements,
    request: &Request,
    success: Success,
) -> Result<(), Option<Finding>> {
    let added = async {
        let journal = Journal::open(port, request).await?;
        Successes::read(&journal, request).await?.add(&journal, success).await
    };
    added.await.map_err(|stop| match stop {
        Stop::Halt => None,
        Stop::Wait(why) | Stop::Fail(why) | Stop::Later(_, Some(why)) => Some(why),
        Stop::Later(_, None) => Some(crate::driver::cas::conflict()),
    })
}

/// If the last rebuild had this object's name and has switched the table without being listed, it counts as this one. Its
/// object was gone by then, and the record does not have its spec.
pub(super) async fn remember_namesake(
    journal: &Journal<'_, impl Statements>,
    request: &Request,
    last: &Rebuild,
) -> Step<()> {
    let (own, its) = (&request.owner, &last.owner);
    let has_switched = matches!(last.ending, Some(Ending::Switched { .. }));
    match request.recreated_as {
        Some(digest) if has_switched && (&own.namespace, &own.name) == (&its.namespace, &its.name) => {
            let success = Success::new(digest, its.uid.clone(), None);
            Successes::read(journal, request).await?.add(journal, success).await
        }
        _ => Ok(()),
    }
}

/// Gives the reason to fail if the request repeats a rebuild that has succeeded, and could now undo a change or lose rows.
pub(super) async fn refusal(
    journal: &Journal<'_, impl Statements>,
    request: &Request,
    changes_the_definition: bool,
) -> Result<Option<Finding>, Finding> {
    let may_harm = changes_the_definition || request.accepted.contains(&Risk::LostHistory);
    let Some(digest) = request.recreated_as.filter(|_| may_harm) else { return Ok(None) };
    let earlier = Successes::read(journal, request).await?.all.into_iter().find(|it| it.digest == digest);
    Ok(earlier.map(|Success { time, .. }| {
        let when = time.map_or_else(|| "earlier".to_owned(), |time| format!("at {time}"));
        let message = format!(
            "this rebuild succeeded {when}, and a repeat could undo later changes or lose rows, so nothing was changed; remove the manifest, or give it another name to run it again"
        );
        Rule::Y20.blocks(ErrorCode::Superseded, message)
    }))
}
