//! Turns the options into the spec of a new rebuild, or into a change of a running one.

use super::Args;
use super::subject::Subject;
use crate::api::{Backfill, Cutover, Replicate, Retain, TableRebuildSpec, ViewQuery};
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;
use serde_json::{Map, Value, json};

/// A new rebuild is suspended, so that the operator checks it and leaves the target alone.
pub(super) fn new(subject: &Subject<'_>, views: Vec<ViewQuery>) -> TableRebuildSpec {
    let (args, table) = (subject.args, &subject.table);
    let fixed = TableRebuildSpec {
        cluster_ref: table.cluster_ref(),
        database: table.database.clone(),
        target: table.target.clone(),
        to_table: args.to_table.clone(),
        approval: args.approval,
        drop_columns: args.definition.drop_column.clone(),
        columns: args.set.iter().cloned().collect(),
        filter: args.filter.clone(),
        backfill: args.backfill.then(|| Backfill { views, ..Backfill::default() }),
        replicate: args.replicate.then_some(Replicate {}),
        retain: args.retain.map(Retain::of),
        suspend: true,
        ..TableRebuildSpec::default()
    };
    with_controls(args, fixed)
}

/// Gives the merge patch for a running rebuild. It has only the fields that the options change.
pub(super) fn changes(args: &Args, spec: &TableRebuildSpec) -> Value {
    let (old, new) = (json!(spec), json!(with_controls(args, spec.clone())));
    let fields = [&old, &new].into_iter().filter_map(Value::as_object).flat_map(Map::keys);
    fields.filter(|field| old[*field] != new[*field]).map(|field| (field, new[field].clone())).collect()
}

/// Sets the fields that can change while the rebuild runs. Its lists only grow.
fn with_controls(args: &Args, mut spec: TableRebuildSpec) -> TableRebuildSpec {
    spec.accept.retain(|risk| !args.accept.contains(risk));
    spec.accept.extend(&args.accept);
    if let Some(backfill) = &mut spec.backfill {
        backfill.keep_partitions.retain(|id| !args.keep_partitions.contains(id));
        backfill.keep_partitions.extend_from_slice(&args.keep_partitions);
    }
    spec.max_pause_seconds = args.max_pause.or(spec.max_pause_seconds);
    spec.max_chunk_rows = args.max_chunk_rows.map(i64::from).or(spec.max_chunk_rows);
    spec.max_threads = args.max_threads.map(i64::from).or(spec.max_threads);
    // The API takes a number of 32 bits, or a quantity.
    spec.max_bytes_per_second = match args.max_bytes_per_second {
        None => spec.max_bytes_per_second,
        Some(0) => None,
        Some(bytes) => Some(match i32::try_from(bytes) {
            Ok(bytes) => IntOrString::Int(bytes),
            Err(_) => IntOrString::String(format!("{}Mi", bytes >> 20)),
        }),
    };
    if args.manual || args.switch {
        spec.cutover = Some(if args.manual { Cutover::Manual } else { Cutover::Automatic });
    }
    if args.suspend || args.resume {
        spec.suspend = args.suspend;
    }
    spec
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::{Cli, Command};
    use clap::Parser;

    #[test]
    fn options_that_make_no_sense_are_refused() {
        for options in ["--max-threads 0", "--where 1 --undo", "--where=", "--dry-run", "--dry-run --cancel"]
        {
            assert!(Cli::try_parse_from(format!("x rebuild t {options}").split(' ')).is_err(), "{options}");
        }
    }

    #[test]
    fn a_patch_has_what_the_options_change_and_nothing_else() {
        let running = json!({
            "clusterRef": {"name": "c"}, "database": "d", "target": "t", "candidate": "t__pub_1", "suspend": true,
            "accept": ["LostInserts"], "backfill": {"keepPartitions": ["1"]}, "maxBytesPerSecond": 5, "maxChunkRows": 7,
        });
        let running = serde_json::from_value(running).unwrap();
        for (options, patch) in [
            ("--accept LostHistory", json!({"accept": ["LostInserts", "LostHistory"]})),
            ("--keep-partitions 1,2", json!({"backfill": {"keepPartitions": ["1", "2"]}})),
            ("--max-bytes-per-second none", json!({"maxBytesPerSecond": null})),
            ("--max-bytes-per-second 3Gi", json!({"maxBytesPerSecond": "3072Mi"})),
            ("--max-chunk-rows 9", json!({"maxChunkRows": 9})),
            ("--max-threads 16", json!({"maxThreads": 16})),
            ("--max-pause 1m", json!({"maxPauseSeconds": 60})),
            ("--manual", json!({"cutover": "Manual"})),
            ("--switch", json!({"cutover": "Automatic"})),
            ("--resume", json!({"suspend": null})),
            ("--suspend", json!({})),
        ] {
            let line = Cli::parse_from(format!("x rebuild t {options}").split(' '));
            let Command::Rebuild(args) = line.command else { panic!("another command") };
            assert_eq!((args.has_control(), changes(&args, &running)), (true, patch), "{options}");
        }
    }
}
