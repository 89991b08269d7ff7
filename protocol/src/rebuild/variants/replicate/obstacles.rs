//! Refuses a target that cannot become a replicated table as it is, and says what must happen first (Y-21).

use crate::admission::activity::ActivityAnswer;
use crate::admission::unsuitable_database;
use crate::observation::database::is_replicated;
use crate::observation::inventory::Inventory;
use crate::observation::rebuild::{Server, Table};
use crate::observation::replicas::ReplicasAnswer;
use crate::rebuild::method::copies::Copies;
use crate::sql::parse::TableName;
use crate::sql::quoting::identifier;
use crate::sql::refreshable::Refreshable;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::rule::Rule;

const CONVERT_ORDINARY: &str = "Create the empty file flags/convert_ordinary_to_atomic in that server's data directory, and restart the server.";
const KEEP_PLAIN: &str = "Keep the view on every replica, and replicate the tables that it reads. Each replica then computes the whole result.";

fn refused(why: &str) -> Finding {
    Rule::Y21.blocks(ErrorCode::TargetInvalid, format!("target: {why}"))
}

/// Fails unless every server has the database, with an engine that can swap tables.
pub(crate) fn check_database(
    database: &str,
    inventory: &Inventory,
    answer: &ReplicasAnswer,
) -> Result<(), Finding> {
    let unsuitable = answer.replicas.iter().find(|it| it.database_engine.as_deref() != Some("Atomic"));
    // Among Replicated databases, the one that is missing or different is the cause.
    let odd = answer
        .replicas
        .iter()
        .find(|it| !matches!(it.database_engine.as_deref(), Some("Atomic" | "Replicated")));
    let Some(replica) = odd.or(unsuitable).filter(|_| !is_replicated(answer)) else { return Ok(()) };
    let engine = replica.database_engine.as_deref();
    let why = unsuitable_database(database, &inventory.name_of_server(&replica.server_uuid), engine);
    Err(if engine == Some("Ordinary") { why.remedied(CONVERT_ORDINARY) } else { why })
}

/// Fails if the target is replicated on some server, but not with the other replicas of that server's shard.
pub(crate) fn check_keeper_paths(tables: &[(&Server, &Table)], copies: &Copies) -> Result<(), Finding> {
    for (server, table) in tables {
        let has_another_path = |(peer, its): &&(&Server, &Table)| {
            copies.are_in_one_shard(&server.uuid, &peer.uuid) && its.keeper_path != table.keeper_path
        };
        let Some((peer, _)) = tables.iter().find(has_another_path) else { continue };
        let name = format!("{}.{}", identifier(&table.name.database), identifier(&table.name.table));
        return Err(refused(&format!(
            "{} has another Keeper path on {} than on {}, or none, so these replicas do not share their rows. \
             If a swap has reached only some replicas, finish it. Otherwise stop the writers, and make the table plain on each server \
             where it is replicated: DETACH TABLE {name} SYNC; ATTACH TABLE {name} AS NOT REPLICATED; \
             Then start the writers, and replicate it. ClickHouse 24.8 lacks that statement, so publish a table with the rows of all copies there",
            table.name.table, peer.label, server.label
        )));
    }
    Ok(())
}

/// Fails if the name is that of a refreshable view, and not of a table.
pub(crate) fn check_not_refreshable(view: &Table) -> Result<(), Finding> {
    let Some(Refreshable { appends, to, .. }) = Refreshable::of(&view.create_query) else { return Ok(()) };
    let own = &view.name.table;
    Err(match to {
        _ if !appends => must_stay_plain(&view.name),
        Some(TableName { database, table }) => {
            refused(&format!("{own} is a refreshable view; name its TO table {database}.{table} instead"))
        }
        None => refused(&format!(
            "{own} is a refreshable view without TO, and its inner table cannot be replaced. Hold it with SYSTEM STOP VIEW, \
             create a plain table with its columns on every server, and insert there each server's rows of the view. \
             Then drop the view, create it with APPEND TO that table on one replica of each shard, and replicate that table"
        )),
    })
}

/// Fails if each refresh of a view replaces the target. The other replicas of a replicated table would not follow that.
pub(crate) fn check_not_replaced(target: &TableName, activity: &ActivityAnswer) -> Result<(), Finding> {
    let mut views = activity.replicas.iter().flat_map(|it| &it.forwarders);
    let replaces_it = |view: Refreshable| !view.appends && view.to.as_ref() == Some(target);
    let view = views.find(|it| Refreshable::of(&it.clause).is_some_and(replaces_it));
    view.map_or(Ok(()), |it| Err(must_stay_plain(&it.name)))
}

fn must_stay_plain(TableName { database, table }: &TableName) -> Finding {
    refused(&format!(
        "it must stay plain, because the refreshable view {database}.{table} has no APPEND, and so replaces the table on its own server at each refresh"
    ))
    .remedied(KEEP_PLAIN)
}
