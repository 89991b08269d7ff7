//! a replica whose tables were copied while a publication ran without it joins with a target that the others have replaced.
//!
//! It gets a replica of the live table, and swaps when that has the data. No name takes part in two EXCHANGEs: the copy first
//! gets a name with the record's next version, and is swapped only in a pass that reads exactly that version.

use super::new_server::new_replica;
use super::{CopiesAnswer, Found, ReplicaCopies};
use crate::record::StoredRecord;
use crate::sql::local::Local;
use crate::sql::parse::TableName;
use crate::types::identity::{CANDIDATE_INFIX, RETIRED_INFIX, ServerUuid};

/// The statements for one new replica, or why it must wait.
pub(crate) type Step = (ServerUuid, Result<Vec<Local>, &'static str>);

/// The next step, if a replica needs one. The record is free. `joined` says when a new server came.
pub(crate) fn next(
    stored: &StoredRecord,
    answer: &CopiesAnswer,
    joined: impl Fn(&ServerUuid) -> Option<u64>,
) -> Option<Step> {
    answer.replicas.iter().find_map(|to| {
        let shard = answer.replicas.iter().filter(|its| its.shard() == to.shard());
        let eldest = shard.min_by_key(|its| joined(&its.server_uuid))?;
        let is_younger = joined(&eldest.server_uuid) < joined(&to.server_uuid);
        Some((to.server_uuid.clone(), is_younger.then(|| step(stored, eldest, to))??))
    })
}

fn step(
    stored: &StoredRecord,
    from: &ReplicaCopies,
    to: &ReplicaCopies,
) -> Option<Result<Vec<Local>, &'static str>> {
    let names = &stored.record.payload.names;
    let table = |name: &str| TableName { database: names.database.clone(), table: name.to_owned() };
    let joining = |version: u64| format!("{}{CANDIDATE_INFIX}joining_{version}", names.target);
    let live = from.tables.get(&names.target).filter(|live| live.replicates_with(live))?;
    let own = to.tables.get(&names.target);
    let copy = to.tables.iter().find(|(_, found)| found.replicates_with(live));
    // Without either, the installer has not come yet.
    if own.map_or(copy.is_none(), |own| own.replicates_with(live)) {
        return None;
    }
    let aside = match own.map(|own| name_for(own, from, &names.target)).transpose() {
        Ok(aside) => aside,
        Err(why) => return Some(Err(why)),
    };
    let (target, next) = (table(&names.target), table(&joining(stored.version + 1)));
    Some(match (copy, aside) {
        (None, _) => new_replica(next, (from, live), to).and_then(|all| match <[_; 1]>::try_from(all) {
            Ok([(_, create)]) => Ok(vec![create]),
            Err(_) => {
                Err("Keeper still lists a former replica of its name; remove that with SYSTEM DROP REPLICA")
            }
        }),
        (Some((_, copy)), _) if !has_data(copy, live) => Err("it is still fetching the live table"),
        (Some((name, _)), None) => Ok(vec![Local::Rename(vec![(table(name), target)])]),
        (Some((name, _)), Some(aside)) if *name == joining(stored.version) => {
            Ok(vec![Local::Exchange(target, table(name)), Local::Rename(vec![(table(name), table(&aside))])])
        }
        (Some((name, _)), Some(_)) => Ok(vec![Local::Rename(vec![(table(name), next)])]),
    })
}

fn has_data(copy: &Found, live: &Found) -> bool {
    live.writable && copy.writable && live.parts.iter().all(|part| copy.parts.covers(part))
}

/// Where the outdated table stays: under its retired name if the others retain it. It is never dropped here.
fn name_for(own: &Found, from: &ReplicaCopies, target: &str) -> Result<String, &'static str> {
    const IN_USE: &str = "its target is not a table that the others have given up; exchange it yourself";
    let identity = own.fact.identity().filter(|it| it.is_replicated() && own.writable).ok_or(IN_USE)?;
    let retired = format!("{target}{RETIRED_INFIX}");
    let is_alone = own.replicas.values().filter(|active| **active).count() == 1;
    match from.tables.iter().find(|(_, found)| found.replicates_with(own)) {
        Some((name, _)) if name.starts_with(&retired) => Ok(name.clone()),
        None if is_alone => Ok(format!("{target}{CANDIDATE_INFIX}outdated_{}", &identity.uuid.as_str()[..8])),
        _ => Err(IN_USE),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::real;
    use crate::placement::Part;
    use crate::record::Record;

    /// Each table as its name, its generation, its rows and how many active replicas it has.
    type Tables<'a> = &'a [(&'a str, u8, i64, usize)];

    fn planned(version: u64, joined: [Option<u64>; 2], own: Tables<'_>) -> String {
        let shape = real::Shape { replicas: 2, sharded: false, copied: false };
        let replica = |at: usize, tables: Tables<'_>| {
            let answer = real::answer(shape, at).unwrap();
            let mut its = ReplicaCopies::empty(answer.server_uuid, answer.view);
            for (name, generation, rows, active) in tables {
                let mut found = Found::new(real::fact(shape, Some(*generation), at), String::new());
                found.writable = true;
                found.parts = (0..*rows).map(|n| Part::new("all".into(), (n, n), 1)).collect();
                found.replicas = (0..*active).map(|n| (format!("r{n}"), true)).collect();
                its.tables.insert((*name).to_owned(), found);
            }
            its
        };
        let replicas = vec![replica(0, &[("t", 2, 3, 2), ("t__retired_a", 3, 1, 2)]), replica(1, own)];
        let mut payload = Record::sample().payload;
        payload.names.target = "t".into();
        let (fence, phase) = (
            crate::types::identity::FenceToken::draw(&real::random(0, 0, 0)),
            crate::types::phase::Phase::Completed,
        );
        let record = Record { operation: payload.plan_digest, fence, phase, payload, ..Record::sample() };
        let joined = |server: &ServerUuid| joined[usize::from(Some(server) == real::server(1).as_ref())];
        let shown = |statement: &Local| match statement {
            Local::Exchange(a, b) => format!("{}<>{}", a.table, b.table),
            Local::Rename(pairs) => format!("{}>{}", pairs[0].0.table, pairs[0].1.table),
            other => format!("{other:?}"),
        };
        match next(&StoredRecord { record, version }, &CopiesAnswer { replicas, failures: vec![] }, joined) {
            None => String::new(),
            Some((_, Err(why))) => why.to_owned(),
            Some((_, Ok(all))) => all.iter().map(shown).collect::<Vec<_>>().join(" "),
        }
    }

    // proves: X-3
    #[test]
    fn a_new_replica_swaps_a_filled_copy_under_a_name_that_is_used_once() {
        let (new, old, joining) = ([None, Some(1)], ("t", 1, 1, 1), ("t__pub_joining_7", 2, 3, 2));
        assert_eq!(
            planned(7, new, &[old, joining]),
            "t<>t__pub_joining_7 t__pub_joining_7>t__pub_outdated_11111111"
        );
        assert_eq!(
            planned(7, new, &[("t", 3, 1, 2), joining]),
            "t<>t__pub_joining_7 t__pub_joining_7>t__retired_a"
        );
        assert_eq!(planned(8, new, &[old, joining]), "t__pub_joining_7>t__pub_joining_9");
        assert_eq!(planned(7, new, &[("t__pub_1", 2, 3, 2)]), "t__pub_1>t");
        assert!(planned(7, new, &[old, ("t__pub_joining_7", 2, 2, 2)]).contains("still fetching"));
        assert!(planned(7, new, &[("t", 4, 1, 2), joining]).contains("exchange it yourself"));
        for (joined, tables) in [([None, None], &[old, joining][..]), (new, &[("t", 2, 0, 2)]), (new, &[])] {
            assert_eq!(planned(7, joined, tables), "");
        }
    }
}
