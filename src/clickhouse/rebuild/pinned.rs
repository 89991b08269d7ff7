//! Pins the settings of a rebuild's statements. Neither their result nor their memory depends on the profile or on the server's cores
//! (Y-2).

use crate::clickhouse::ddl::partitions::FLATTEN;
use crate::clickhouse::transport::heartbeat;
use crate::clickhouse::transport::settings::{NO_CONDITION_CACHE, PLAIN_ANSWERS};
use publication_protocol::driver::rebuild::port::{Effort, NewTable};
use publication_protocol::rebuild::chunks::chunk::Chunk;
use publication_protocol::rebuild::chunks::memory::{BLOCK, Writing};
use publication_protocol::rebuild::method::Method;
use publication_protocol::types::identity::ServerUuid;

type Settings = Vec<(&'static str, String)>;

const READ_BLOCK_ROWS: u64 = 65_536;
/// A view that gets whole parts spills its groups to disk beyond this size.
const GROUP_BYTES: u64 = 1 << 30;

/// Fails a query that has a function which is not deterministic. Nothing is stored in the cache, or taken from it.
pub(super) const DETERMINISTIC: [(&str, &str); 5] = [
    ("use_query_cache", "1"),
    ("enable_reads_from_query_cache", "0"),
    ("enable_writes_to_query_cache", "1"),
    ("query_cache_min_query_duration", "86400000"),
    ("query_cache_nondeterministic_function_handling", "throw"),
];

/// It allows a SETTINGS clause, and still no write.
pub(super) const WITH_SETTINGS: (&str, &str) = ("readonly", "2");

/// FINAL keeps a block of each part in memory, for each of its threads.
pub(super) const MERGING: (&str, &str) = ("max_block_size", "8192");

/// For a query that runs a view over a range of its source. An empty insert runs no view, and no insert meets a skip index.
pub(super) const RUNNING_VIEWS: &[(&str, &str)] =
    &[("empty_result_for_aggregation_by_empty_set", "1"), ("use_skip_indexes", "0")];

/// Only some versions have these settings.
pub(super) const NEWER: [(&str, &str); 5] = [
    // These two override `insert_deduplicate`.
    ("deduplicate_insert", "disable"),
    ("deduplicate_insert_select", "disable"),
    NO_CONDITION_CACHE,
    // A copy can be the first request of the `rebuildUser`, so no read has shown yet whether it needs these.
    PLAIN_ANSWERS[0],
    PLAIN_ANSWERS[1],
];

/// Only a lightweight DELETE gets this one. It would otherwise be free to write a patch, which no mutation lists.
const DELETE_MODE: &str = "lightweight_delete_mode";

pub(super) fn newer_names() -> Vec<&'static str> {
    NEWER.iter().map(|(name, _)| *name).chain([DELETE_MODE]).collect()
}

fn knows(method: &Method, server: &ServerUuid, setting: &str) -> bool {
    method.newer_settings.get(server).is_some_and(|its| its.contains(setting))
}

/// Those of [`NEWER`] that this server has, and those that a filter needs.
pub(super) fn of_method(method: &Method, server: &ServerUuid) -> Vec<(&'static str, &'static str)> {
    let mut all = Vec::from_iter(NEWER.into_iter().filter(|(name, _)| knows(method, server, name)));
    if method.filter.is_some() {
        // The filter must come first, because a conversion may fail on a row that it excludes.
        all.push(("optimize_move_to_prewhere", "0"));
    }
    // A lookup in a branch that a row does not take may miss its key.
    if method.filter.is_some() || !method.dictionaries.is_empty() {
        all.push(("short_circuit_function_evaluation", "enable"));
    }
    all
}

fn numbers(all: &[(&'static str, u64)]) -> Settings {
    all.iter().map(|(name, value)| (*name, value.to_string())).collect()
}

fn halved(value: u64, effort: Effort) -> u64 {
    (value >> effort.halvings).max(1)
}

/// Of every statement that reads rows. With 0 threads the profile decides, because it fixes them or is not known yet.
pub(super) fn reading(threads: u64, effort: Effort) -> Settings {
    let mut all = numbers(&[
        // The lists of partitions exceed the default.
        ("max_query_size", 4 << 20),
        ("max_block_size", halved(READ_BLOCK_ROWS, effort)),
        ("max_execution_speed_bytes", effort.bytes_per_second.unwrap_or(0)),
        ("timeout_before_checking_execution_speed", 0),
        // Merges never combine the rows of two partitions.
        ("do_not_merge_across_partitions_select_final", 1),
        ("optimize_move_to_prewhere_if_final", 0),
        ("use_skip_indexes_if_final", 0),
        // A projection has other offsets than its part.
        ("optimize_use_projections", 0),
        ("cast_keep_nullable", 0),
        ("allow_custom_error_code_in_throwif", 1),
        // The candidate has these types already.
        ("allow_suspicious_low_cardinality_types", 1),
        ("allow_suspicious_fixed_string_types", 1),
    ]);
    if threads > 0 {
        all.extend(numbers(
            &["max_threads", "max_final_threads"].map(|name| (name, halved(threads, effort))),
        ));
    }
    all.extend(effort.heartbeat_ms.into_iter().flat_map(heartbeat::settings));
    all
}

pub(super) fn copying(method: &Method, chunk: &Chunk, effort: Effort, server: &ServerUuid) -> Settings {
    let Writing { threads, memory_bytes, .. } = method.writing;
    let mut all = reading(method.threads, effort);
    if method.is_ordered() && !chunk.skips_sort {
        all.extend(numbers(&[("max_insert_threads", 1)]));
    } else if threads > 0 {
        all.extend(numbers(&[("max_insert_threads", halved(threads, effort))]));
    }
    let mut group_bytes = GROUP_BYTES;
    if memory_bytes > 0 {
        all.extend(numbers(&[("max_memory_usage", memory_bytes)]));
        group_bytes = group_bytes.min(memory_bytes / 4);
    }
    all.extend(numbers(&[
        ("min_insert_block_size_rows", halved(BLOCK.rows, effort)),
        ("min_insert_block_size_bytes", halved(BLOCK.bytes, effort)),
        ("max_bytes_before_external_group_by", halved(group_bytes, effort)),
        // The proof needs the rows as they were read.
        ("optimize_on_insert", 0),
        ("insert_deduplicate", 0),
        ("insert_allow_materialized_columns", 1),
        ("insert_null_as_default", 0),
        ("max_partitions_per_insert_block", 0),
        // The copy itself rests when parts pile up. Under a lower limit of the table it would never get there.
        ("parts_to_delay_insert", 100_000),
        ("parts_to_throw_insert", 100_000),
    ]));
    if method.destination.crosses_shards() {
        all.extend(numbers(&[
            ("distributed_foreground_insert", 1),
            ("distributed_background_insert_timeout", 0),
            ("prefer_localhost_replica", 1),
            ("parallel_distributed_insert_select", 0),
            ("insert_shard_id", 0),
            ("async_insert", 0),
        ]));
    }
    all.extend(of_method(method, server).into_iter().map(|(name, value)| (name, value.to_owned())));
    all
}

/// One statement may sort all rows of a rollup.
pub(super) fn filling(method: &Method, server: &ServerUuid) -> Settings {
    let mut all = copying(method, &Chunk::default(), Effort::default(), server);
    all.extend(RUNNING_VIEWS.iter().map(|(name, value)| (*name, (*value).to_owned())));
    let sort_bytes = Some(method.writing.memory_bytes / 4).filter(|bytes| *bytes > 0).unwrap_or(GROUP_BYTES);
    all.extend(numbers(&[("max_bytes_before_external_sort", sort_bytes)]));
    all
}

pub(super) fn altering() -> Settings {
    numbers(&[
        // In a `Replicated` database, a replica that is down must not delay the others.
        ("distributed_ddl_task_timeout", 0),
        // An ALTER checks the whole definition again, and its author may have needed these.
        ("allow_suspicious_ttl_expressions", 1),
        ("allow_suspicious_primary_key", 1),
        ("allow_suspicious_indices", 1),
    ])
}

/// The partitions that it replaces are our own links.
pub(super) fn linking() -> Settings {
    numbers(&[("alter_sync", 1), ("max_partition_size_to_drop", 0), ("distributed_ddl_task_timeout", 0)])
}

/// Whatever depends on a view finds the new one under the same name.
pub(super) fn renaming() -> Settings {
    numbers(&[("check_table_dependencies", 0), ("check_referential_table_dependencies", 0)])
}

/// A copy of the target is allowed everything. What the author has added is not (Y-16).
pub(super) fn creating(new: &NewTable, mut of_a_copy: Vec<(String, String)>) -> Vec<(String, String)> {
    of_a_copy.retain(|(name, _)| match name.as_str() {
        FLATTEN => false,
        "allow_suspicious_ttl_expressions" => !new.has_new_ttl,
        name => !(new.has_new_elements && (name.contains("experimental") || name.starts_with("enable_"))),
    });
    let own = numbers(&[(FLATTEN, new.flattens_nested.into()), ("distributed_ddl_task_timeout", 0)]);
    of_a_copy.into_iter().chain(own.into_iter().map(|(name, value)| (name.to_owned(), value))).collect()
}

pub(super) fn deleting() -> Settings {
    let own = [
        ("mutations_execute_nondeterministic_on_initiator", 1),
        ("mutations_sync", 0),
        ("distributed_ddl_task_timeout", 0),
    ];
    [reading(0, Effort::default()), numbers(&own)].concat()
}

pub(super) fn masking(method: &Method, server: &ServerUuid) -> Settings {
    let mut all =
        [deleting(), numbers(&[("enable_lightweight_delete", 1), ("lightweight_deletes_sync", 0)])].concat();
    if knows(method, server, DELETE_MODE) {
        all.push((DELETE_MODE, "alter_update".to_owned()));
    }
    all
}

pub(super) fn describing() -> Settings {
    let own =
        [("describe_compact_output", 1), ("describe_include_subcolumns", 0), ("print_pretty_type_names", 0)];
    [reading(0, Effort::default()), numbers(&own)].concat()
}
