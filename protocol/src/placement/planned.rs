//! The statements that a transition would send if nothing went wrong.

use super::names::Role;
use super::reclaim::guarded_rename;
use super::{Aim, Survey, join};
use crate::observation::inventory::Replica;
use crate::sql::local::Local;
use crate::sql::parse::TableName;
use crate::types::finding::Finding;

/// Stands for the part of a name that is chosen when the table is created.
const UNIQUE: &str = "xxxxxxxxxx";

/// One statement of a transition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Planned {
    /// Where it runs.
    pub replica: Replica,
    pub step: Step,
    /// It is sent only by a reclaim (V-3).
    pub reclaims: bool,
}

/// What a planned statement does.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Step {
    /// A statement under a permit.
    Send(Local),
    /// `SYSTEM SYNC REPLICA … LIGHTWEIGHT`
    Sync(TableName),
}

/// Those that add replicas, then those of the reclaim, whether or not that is due.
pub(crate) fn planned(survey: &Survey<'_>, aim: &Aim) -> Result<Vec<Planned>, Finding> {
    let subject = survey.subject;
    let live = || subject.table(subject.live());
    let (wanted, others): (Vec<_>, Vec<_>) =
        survey.replicas.iter().partition(|its| aim.wanted.contains(its.server()));
    let mut all = Vec::new();
    let mut add =
        |server: &Replica, reclaims, step| all.push(Planned { replica: server.clone(), step, reclaims });
    for replica in wanted.iter().filter(|replica| replica.live.is_none()) {
        let staging = match replica.spares.first() {
            Some((name, _)) => subject.table(name),
            None => {
                let join::Creation { forget, create } = join::create(survey, replica, UNIQUE, true)?;
                if let Some((source, forget)) = forget.and_then(|(at, it)| Some((survey.replica(&at)?, it))) {
                    add(source.listed, false, Step::Send(forget));
                }
                add(replica.listed, false, Step::Send(create));
                subject.named(Role::Staging, UNIQUE)
            }
        };
        add(replica.listed, false, Step::Sync(staging.clone()));
        add(replica.listed, false, Step::Send(Local::Rename(vec![(staging, live())])));
    }
    for replica in others {
        let mut dropped: Vec<TableName> =
            replica.spares.iter().map(|(name, _)| subject.table(name)).collect();
        if replica.live.is_some() {
            add(replica.listed, true, Step::Send(Local::CreateGuard(subject.named(Role::Guard, UNIQUE))));
            for holder in wanted.iter().filter(|holder| holder.listed.shard == replica.listed.shard) {
                add(holder.listed, true, Step::Sync(live()));
            }
            add(replica.listed, true, Step::Send(guarded_rename(subject, UNIQUE)));
            dropped.extend([Role::Spent, Role::Surplus].map(|role| subject.named(role, UNIQUE)));
        }
        dropped.into_iter().for_each(|table| add(replica.listed, true, Step::Send(Local::DropSync(table))));
    }
    Ok(all)
}
