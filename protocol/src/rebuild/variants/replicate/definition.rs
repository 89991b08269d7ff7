//! Judges the definitions of the copies and of their replicated successor, which must differ in nothing else (Y-21).

use crate::observation::rebuild::{Both, Server, Table, TableSnapshot};
use crate::rebuild::candidate::redesign::deduplication::{ASYNC_WINDOW, WINDOW};
use crate::rebuild::candidate::redesign::difference::difference;
use crate::rebuild::candidate::redesign::shape_of;
use crate::rebuild::method::copies::Copies;
use crate::sql::parse::TableName;
use crate::sql::quoting::identifier;
use crate::sql::shape::Shape;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::rule::Rule;

/// A message has room for this much of a definition or a difference.
const TEXT_BYTES_MAX: usize = 3_000;

/// Fails unless every server has the target, with one definition.
pub(crate) fn check_copies(target: &TableName, snapshot: &TableSnapshot) -> Result<(), Finding> {
    let refused = |why: String| Err(Rule::Y21.blocks(ErrorCode::TargetInvalid, format!("target: {why}")));
    let all = snapshot.among(std::slice::from_ref(target));
    let Some(&(first_server, first)) = all.first() else { return Ok(()) };
    let (name, shape) = (&target.table, shape_of(&first.create_query)?);
    if let Some(lacking) = snapshot.servers.iter().find(|it| it.named(target).is_none()) {
        return refused(format!("{name} does not exist on {}; {}", lacking.label, creation(first, &shape)));
    }
    for &(server, table) in &all {
        let (one, other) = (&first_server.label, &server.label);
        let lines = difference(&shape, &shape_of(&table.create_query)?);
        if !lines.is_empty() {
            return refused(format!(
                "{name} has another definition on {other} (+) than on {one} (-); make them equal with ALTER TABLE: {:.TEXT_BYTES_MAX$}",
                lines.join("; ")
            ));
        }
    }
    Ok(())
}

/// Says how to give a further server the table.
fn creation(table: &Table, shape: &Shape) -> String {
    let definition = shape.sql();
    if shape.is_replicated || definition.len() > TEXT_BYTES_MAX || definition.contains("'[HIDDEN]'") {
        return "run there what SHOW CREATE TABLE prints on another replica".to_owned();
    }
    let TableName { database, table } = &table.name;
    format!("run there: CREATE TABLE {}.{} {definition}", identifier(database), identifier(table))
}

/// Fails unless the candidate is the target with replication, and its replicas are exactly those of each shard.
pub(crate) fn check_candidate(pairs: &[(&Server, Both<&Table>)], copies: &Copies) -> Result<(), Finding> {
    let refused =
        |why: String| Err(Rule::Y21.blocks(ErrorCode::CandidateInvalid, format!("candidate: {why}")));
    for (server, Both { old, new }) in pairs {
        let (mut plain, mut replicated) = (shape_of(&old.create_query)?, shape_of(&new.create_query)?);
        if !replicated.is_replicated {
            return refused(format!(
                "it is not replicated on {}; give it a Replicated*MergeTree engine",
                server.label
            ));
        }
        if !plain.is_replicated && !replicated.settings().contains_key(WINDOW) {
            return refused(format!(
                "it would drop an insert that equals a recent one, which the target keeps; give it SETTINGS {WINDOW} = 0, {ASYNC_WINDOW} = 0, or the windows that you want"
            ));
        }
        for shape in [&mut plain, &mut replicated] {
            shape.set("SETTINGS", String::new());
            shape.is_replicated = true;
        }
        if let Some(line) = difference(&plain, &replicated).first() {
            return refused(format!(
                "replicate changes nothing but the replication, so make this change with a rebuild of its own: {line:.TEXT_BYTES_MAX$}"
            ));
        }
        for (other, its) in pairs {
            let (are_peers, replicate) =
                (copies.are_in_one_shard(&server.uuid, &other.uuid), its.new.keeper_path == new.keeper_path);
            if are_peers != replicate {
                let (are, paths) = if are_peers {
                    ("one shard", "different Keeper paths")
                } else {
                    ("different shards", "the same Keeper path")
                };
                return refused(format!(
                    "{} and {} are in {are}, but the new table has {paths} on them; give each shard its own value of the macro shard, or name a candidate with other paths",
                    server.label, other.label
                ));
            }
        }
    }
    Ok(())
}
