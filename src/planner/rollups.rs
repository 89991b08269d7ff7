//! The rollups that would follow a publication, and what would refuse them (Z-1).

use crate::api::RollupStatus;
use crate::cluster_access::checks::Runner;
use crate::cluster_access::rollups::servers;
use crate::environment::System;
use crate::presentation::note::Note;
use publication_protocol::driver::examination::Examined;
use publication_protocol::driver::intent::Intent;
use publication_protocol::driver::ports::Environment;
use publication_protocol::driver::rebuild::rollups::preview;
use publication_protocol::driver::set::rollup_job;
use publication_protocol::sql::parse::TableName;
use publication_protocol::types::code::ErrorCode;
use std::collections::BTreeSet;
use std::sync::Arc;

pub(super) fn listed(examined: &Examined) -> Vec<RollupStatus> {
    let names = BTreeSet::from_iter(examined.links.iter().map(|link| link.rollup.clone()));
    let listed = |TableName { database, table }| RollupStatus { database, table, ..RollupStatus::default() };
    names.into_iter().map(listed).collect()
}

/// It runs no view over any row, so it does not compare.
pub(super) async fn objection(runner: &Runner, intent: &Intent, examined: &Examined) -> Option<Note> {
    let Runner { client, cluster, connection, asker, .. } = runner;
    let previewed = async {
        let job = rollup_job(&[(intent, &examined.names)], examined.links.clone(), &System.random())?;
        preview(&servers((client, *asker), cluster, Arc::clone(connection), &job).await?, &job).await
    };
    // What the caller may not read, the operator may.
    Box::pin(previewed).await.err().map(|why| Note::of(&why, why.code == ErrorCode::ReferenceDenied))
}
