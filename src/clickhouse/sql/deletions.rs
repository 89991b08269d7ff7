//! X-6: the reads of the servers' logs that tell what has happened to the live table since the candidate was created.

use super::activity::HEAD;
use super::rebuild::logged::{mentions, since};
use super::{Inner, literal, preflight};
use publication_protocol::admission::deletions::DeletionsAsk;
use publication_protocol::types::identity::Names;

const HOUR_SECONDS: i64 = 3_600;
/// An ALTER can make a candidate look so much newer than its load.
const LOAD_SECONDS_MAX: i64 = 7 * 24 * HOUR_SECONDS;

/// The time of the candidate's first part in microseconds. There is no row if the part log lacks its load, or is filtered.
pub(in crate::clickhouse) fn first_part(ask: &DeletionsAsk) -> Inner {
    let filtered = preflight::filtered("'part_log'").text();
    Inner::new(format!(
        "SELECT toUnixTimestamp64Micro(event_time_microseconds) AS at FROM system.part_log WHERE {} AND {} \
         AND event_type IN ('NewPart', 'DownloadPart') AND 'part_log' NOT IN ({filtered}) ORDER BY at LIMIT 1",
        since_seconds(ask.since_seconds - LOAD_SECONDS_MAX),
        parts_of(&ask.names, &ask.names.candidate)
    ))
}

/// The fields of a `LoggedPartition`, for each partition of the target.
///
/// The candidate was created by its last CREATE before its first part. If the query log has none, the whole second counts in which it
/// existed at the latest. The server removes a part minutes after it was emptied, so the read begins earlier.
///
/// A MOVE or a REPLACE logs no empty part. So the parts that an ALTER of the target has made in another table stand for one, and so
/// does each partition that such a statement replaces by its id. The parts of a REPLACE follow its start.
pub(in crate::clickhouse) fn changes(ask: &DeletionsAsk, first_part_micros: i64) -> Inner {
    let names = &ask.names;
    let existed_seconds = ask.since_seconds.min(first_part_micros / 1_000_000);
    let (recently, of_target) =
        (since_seconds(existed_seconds - HOUR_SECONDS), parts_of(names, &names.target));
    let created = format!(
        "SELECT if(count() = 0, {}, toUnixTimestamp64Micro(max(query_start_time_microseconds))) FROM system.query_log WHERE {recently} \
         AND toUnixTimestamp64Micro(query_start_time_microseconds) < {} AND query_kind = 'Create' AND {}",
        existed_seconds * 1_000_000,
        first_part_micros.min((ask.since_seconds + 2) * 1_000_000),
        mentions(&names.candidate)
    );
    let name = literal(r"(?i)^\s*(?:ALTER|OPTIMIZE)\s+TABLE\s+(\S+)");
    let altered = format!("replaceRegexpAll(extract({HEAD}, {name}), '[`\"]', '')");
    let statements = format!(
        "system.query_log WHERE {recently} AND type = 'QueryFinish' AND query_kind IN ('Alter', 'Optimize') AND {} \
         AND has([{}, if(current_database = {}, {}, '.')], {altered})",
        mentions(&names.target),
        literal(&format!("{}.{}", names.database, names.target)),
        literal(&names.database),
        literal(&names.target),
    );
    let is_later = format!("toUnixTimestamp64Micro(event_time_microseconds) >= ({created}) AS is_later");
    let [replaced, dropped, deduplicates, by_id, by_number] = [
        r"(?i)\bREPLACE\s+PARTITION\s+ID\s+'([^']+)'",
        r"(?i)\b(?:DROP|DETACH)\s+PART\s+'([^_']+)_",
        r"(?i)\bDEDUPLICATE\b",
        r"(?i)\bPARTITION\s+ID\s+'([^']+)'",
        r"(?i)\bPARTITION\s+(\d+)\s",
    ]
    .map(literal);
    // Any other way to name a partition gives the empty id, which stands for all.
    let deduplicated = format!(
        "if(query_kind = 'Optimize' AND match({HEAD}, {deduplicates}), [extract(query, {by_id}) || extract(query, {by_number})], [])"
    );
    Inner::new(format!(
        "SELECT id, toBool(max(is_later AND event IN ('NewPart', 'MutatePart'))), \
         toBool(max(is_later AND event = 'NewPart' AND is_empty)), \
         toBool(max(is_later AND event = 'RemovePart' AND NOT startsWith(id, 'patch-'))), \
         toBool(argMaxIf(is_empty, at, event IN ('NewPart', 'MutatePart', 'MergeParts'))) \
         FROM (SELECT partition_id AS id, toString(event_type) AS event, event_time_microseconds AS at, \
         rows = 0 OR NOT ({of_target}) AS is_empty, {is_later} FROM system.part_log WHERE {recently} \
         AND ({of_target} OR error = 0 AND event_type = 'NewPart' AND query_id IN (SELECT query_id FROM {statements})) \
         UNION ALL SELECT arrayJoin(arrayConcat(extractAll(query, {replaced}), extractAll(query, {dropped}), {deduplicated})), \
         'NewPart', query_start_time_microseconds, 1, {is_later} FROM {statements}) GROUP BY id"
    ))
}

fn parts_of(names: &Names, table: &str) -> String {
    format!(
        "error = 0 AND table_uuid IN (SELECT uuid FROM system.tables WHERE database = {} AND name = {})",
        literal(&names.database),
        literal(table)
    )
}

fn since_seconds(seconds: i64) -> String {
    since(seconds.max(0).cast_unsigned() * 1_000)
}
