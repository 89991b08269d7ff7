//! Looks for signs that a backfill would lose history, before it copies anything (Y-13).

use crate::driver::rebuild::pair::Pair;
use crate::driver::rebuild::port::{Queries, QueryLog, Rows, Tables};
use crate::driver::rebuild::query_log::SurveyedLogs;
use crate::driver::rebuild::reader::Reader;
use crate::driver::rebuild::request::Request;
use crate::driver::rebuild::survey::scene::Scene;
use crate::driver::rebuild::survey::writers::Writers;
use crate::rebuild::changes::Partitions;
use crate::rebuild::chunks::chunk::Ranges;
use crate::rebuild::chunks::sources;
use crate::rebuild::comparison::division::Keys;
use crate::rebuild::method::Method;
use crate::rebuild::method::history::History;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::risk::Risk;
use crate::types::rule::Rule;

const KEEP_TOO: &str =
    "To keep the present values of some partitions, list them in spec.backfill.keepPartitions as well.";

pub(super) fn guarded_history<'a>(request: &Request, method: &'a Method) -> Option<&'a History> {
    method.recomputation().filter(|_| request.guards_history()).map(|it| &it.history)
}

/// Whether this server's target has rows outside of the kept partitions.
pub(super) fn replaces_rows(pair: &Pair<'_>, kept: &Partitions) -> bool {
    pair.tables.old.parts.list.iter().any(|it| !kept.contains(&it.partition))
}

/// Finds a loss of history that the comparison of totals could miss. As far as that comparison can still name the partitions to keep, the
/// loss only holds back the pause (Y-13).
pub(in crate::driver::rebuild::survey) async fn check_history(
    scene: &Scene<'_, impl Tables + QueryLog>,
    logs: &mut SurveyedLogs,
    writers: &Writers<'_>,
    method: &Method,
) -> Result<Option<Finding>, Finding> {
    let Scene { port, request, .. } = scene;
    let Some(history) = guarded_history(request, method) else { return Ok(None) };
    let logged = writers.logged.as_ref().filter(|_| history.kept.is_empty());
    let direct_insert = logged.and_then(|it| writers.inflow.past_the_views(it));
    if history.uncompared.is_empty() || (history.has_sum && !history.kept.is_empty()) {
        return Ok(direct_insert);
    }
    let ask = sources::request(&request.names, scene.flow.origin.routes());
    let copiers = Pair::first_of_groups(&scene.pairs()?);
    // The source on one shard may have fed the target on another.
    if !copiers.iter().any(|it| replaces_rows(it, &history.kept)) {
        return Ok(direct_insert);
    }
    for Pair { server, tables } in copiers {
        if tables.old.keeper_path.is_none() && !logs.created_seconds.contains_key(&server.uuid) {
            let seconds = port.logged_creation(&server.uuid, &tables.old.name).await?;
            logs.created_seconds.insert(server.uuid.clone(), seconds);
        }
        for (own, feed) in method.feeds() {
            let Some(source) = server.named(&own.mapping.old.name) else { continue };
            let mut past = port.past(&server.uuid, &feed.view, source, tables.old).await?;
            past.target_seconds =
                logs.created_seconds.get(&server.uuid).copied().unwrap_or(past.target_seconds);
            // A partition that Keeper has listed has a part on some replica by now.
            let snapshot = port.snapshot(&ask).await.whole()?;
            let mut replicas = snapshot.among(std::slice::from_ref(&source.name));
            replicas.retain(|(its, table)| its.group_of(table) == server.group_of(source));
            let replicas = Vec::from_iter(replicas.into_iter().map(|(_, table)| table));
            let Some(sign) = past.sign(&replicas, &feed.expiry, server.now_seconds()) else { continue };
            let message = format!(
                "backfill: {} has lost rows through {sign}; add LostHistory to spec.accept if these columns may lose what they have counted of them: {}",
                source.name.table,
                history.uncompared.join(", ")
            );
            let why = Rule::Y13
                .blocks(ErrorCode::RowCountMismatch, message)
                .unless_accepted(Risk::LostHistory)
                .remedied(KEEP_TOO);
            return if history.has_sum { Ok(direct_insert.or(Some(why))) } else { Err(why) };
        }
    }
    Ok(direct_insert)
}

/// The keys and totals of the target must be comparable with those of the candidate (Y-13).
pub(super) async fn try_comparison(reader: &Reader<'_, impl Rows>) -> Result<(), Finding> {
    let Err(error) = reader.ask().lost_history(Ranges::new(), Keys::OfNewRows, 0, None).await else {
        return Ok(());
    };
    if error.is_transient() {
        return Err(reader.refused(error));
    }
    let message = format!(
        "backfill: the candidate cannot be compared with the target ({error}); keep the types of its keys and totals, or add LostHistory to spec.accept"
    );
    Err(Rule::Y13.blocks(ErrorCode::RowCountMismatch, message).unless_accepted(Risk::LostHistory))
}
