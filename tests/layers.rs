//! The folders of both crates import each other in one direction only, in the order that docs/architecture.md shows.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

/// Modules that may name any other: crate roots, and code that only tests use.
const OUTSIDE: [&str; 6] = ["lib", "main", "mod", "model", "fuzzing", "build"];

fn stem(path: &Path) -> String {
    path.file_stem().unwrap().to_string_lossy().into_owned()
}

fn children(folder: &Path) -> Vec<PathBuf> {
    std::fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()).collect()
}

fn is_test(file: &Path) -> bool {
    let stem = stem(file);
    stem.ends_with("tests") || stem.ends_with("fixtures")
}

fn sources(path: &Path) -> Vec<PathBuf> {
    if path.is_dir() {
        children(path).iter().flat_map(|child| sources(child)).collect()
    } else if path.extension().is_some_and(|extension| extension == "rs") && !is_test(path) {
        vec![path.to_owned()]
    } else {
        Vec::new()
    }
}

/// The file without its comments and its inline test module.
fn code(file: &Path) -> String {
    let text = std::fs::read_to_string(file).unwrap();
    let before_tests = text.split("mod tests {").next().unwrap();
    before_tests.lines().filter(|line| !line.trim_start().starts_with("//")).collect()
}

/// The first segment of each path that follows `prefix`, also inside `{…}`.
fn segments_after(code: &str, prefix: &str) -> BTreeSet<String> {
    let word = |text: &str| -> String {
        text.trim_start().chars().take_while(|c| c.is_alphanumeric() || *c == '_').collect()
    };
    let mut found = BTreeSet::new();
    for (at, _) in code.match_indices(prefix).filter(|(at, _)| !code[..*at].ends_with("::")) {
        let rest = &code[at + prefix.len()..];
        found.insert(word(rest));
        let mut depth = 0;
        for (at, c) in rest.char_indices() {
            depth += i32::from(c == '{') - i32::from(c == '}');
            if depth <= 0 {
                break;
            }
            if depth == 1 && matches!(c, '{' | ',') {
                found.insert(word(&rest[at + 1..]));
            }
        }
    }
    found.remove("");
    found
}

/// Imports below `folder` that do not go to the same or an earlier entry of `order`. `path` is the folder's module path.
fn wrong_imports(folder: &str, path: &str, order: &[&str]) -> Vec<String> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join(folder);
    let mut wrong = Vec::new();
    for child in children(&root).iter().filter(|child| !OUTSIDE.contains(&stem(child).as_str())) {
        for file in sources(child) {
            let name = stem(child);
            let layer = order.iter().position(|known| *known == name);
            let layer = layer.unwrap_or_else(|| panic!("add {folder}/{name} to tests/layers.rs"));
            let relative = file.strip_prefix(&root).unwrap();
            let depth = relative.components().count() - usize::from(stem(&file) == "mod");
            let code = code(&file);
            let mut imports = segments_after(&code, path);
            imports.extend(segments_after(&code, &"super::".repeat(depth)));
            imports.retain(|import| !order[..=layer].contains(&import.as_str()));
            wrong.extend(imports.iter().map(|import| format!("{} imports {import}", relative.display())));
        }
    }
    wrong
}

/// The order holds, and the opposite one does not, which shows that imports are found at all.
fn assert_order(folder: &str, path: &str, order: &[&str]) {
    assert_eq!(wrong_imports(folder, path, order), [""; 0]);
    let opposite: Vec<&str> = order.iter().rev().copied().collect();
    assert_ne!(wrong_imports(folder, path, &opposite), [""; 0]);
}

#[test]
fn grouped_and_nested_imports_are_found() {
    let code = "use crate::{a::{X, Y}, b}; crate::c::f(1, d); use other::crate::e;";
    assert_eq!(Vec::from_iter(segments_after(code, "crate::")), ["a", "b", "c"]);
}

#[test]
fn protocol_folders_import_only_earlier_ones() {
    let order = [
        "types",
        "sql",
        "observation",
        "record",
        "authority",
        "admission",
        "strategy",
        "placement",
        "rebuild",
        "verdict",
        "receipt",
        "driver",
    ];
    assert_order("protocol/src", "crate::", &order);
}

/// `driver/mod.rs` also exports single items, and each stands just before the module that defines it.
#[test]
fn drivers_import_only_earlier_ones() {
    let order = "ports intent diagnose drift due recreated cas moves Memory Requeue memory record_read standing loss examination verdict \
                 placement Conclusion Driver End Following Gate Held SetConflicts ObjectState PortAnswer PortCall Progress Report Retries RetryStatus \
                 SetStage Tick Tracker troubled unwritten publication publisher set one_pass upkeep prune repair bootstrap rebuild";
    assert_order("protocol/src/driver", "crate::driver::", &Vec::from_iter(order.split(' ')));
}

#[test]
fn files_of_the_rebuild_import_only_earlier_ones() {
    let order = "progress view port stop request journal run failure reader settings pair copier query_log dictionaries tiers survey \
                 drain repeat creation rollups copy compare rehearsal fate views conversion start audit restoring opening lift closing pause steps";
    assert_order(
        "protocol/src/driver/rebuild",
        "crate::driver::rebuild::",
        &Vec::from_iter(order.split(' ')),
    );
}

#[test]
fn decisions_of_the_rebuild_import_only_earlier_ones() {
    let order = "risk table candidate writers chunks comparison method changes space variants rollup";
    assert_order("protocol/src/rebuild", "crate::rebuild::", &Vec::from_iter(order.split(' ')));
    for (folder, order) in [
        ("table", "block_numbers query expression aggregates side narrow_sum"),
        ("candidate", "mapping filter dictionaries redesign"),
        ("chunks", "threads unit chunk memory tails sources"),
        ("space", "storage crowding"),
    ] {
        let (files, path) = (format!("protocol/src/rebuild/{folder}"), format!("crate::rebuild::{folder}::"));
        assert_order(&files, &path, &Vec::from_iter(order.split(' ')));
    }
}

#[test]
fn sql_of_the_rebuild_imports_only_earlier_files() {
    let order = "pieces filter expiry blocks hashes shards ranges source sums merged keys lookup history copies storage logged past rows questions rollup views";
    assert_order(
        "src/clickhouse/sql/rebuild",
        "crate::clickhouse::sql::rebuild::",
        &Vec::from_iter(order.split(' ')),
    );
}

/// Text for people may name a variant anywhere.
#[test]
fn few_shared_files_name_a_variant_of_the_rebuild() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let shared = [
        "protocol/src/rebuild",
        "protocol/src/driver/rebuild",
        "src/clickhouse/rebuild",
        "src/clickhouse/sql/rebuild",
    ];
    let is_variant =
        |word: &str| ["backfill", "rebalance", "replicate", "replicates", "union"].contains(&word);
    let mut naming = Vec::new();
    for file in shared.iter().flat_map(|it| sources(&root.join(it))) {
        let outside_of_strings = String::from_iter(code(&file).replace("\\\"", "").split('"').step_by(2));
        let mut statements = outside_of_strings.split(';').filter(|it| !it.trim_start().starts_with("use "));
        let names_one =
            statements.any(|it| it.to_lowercase().split(|c: char| !c.is_alphabetic()).any(is_variant));
        if names_one && !file.parent().unwrap().strip_prefix(root).unwrap().iter().any(|it| it == "variants")
        {
            naming.push(file.strip_prefix(root).unwrap().display().to_string());
        }
    }
    assert!((1..=5).contains(&naming.len()), "match the origin or the destination instead: {naming:?}");
}

#[test]
fn operator_folders_import_only_earlier_ones() {
    let order = [
        "environment",
        "wait",
        "api",
        "clickhouse",
        "cluster_access",
        "telemetry",
        "kubernetes",
        "receipts",
        "presentation",
        "planner",
        "controller",
        "author",
        "loader",
        "diff",
        "import",
        "certify",
        "cli",
    ];
    assert_order("src", "crate::", &order);
}

#[test]
fn files_of_diff_import_only_earlier_ones() {
    let rules = "pair text states table values filter plan sql buckets pairing";
    assert_order("src/diff/rules", "crate::diff::rules::", &Vec::from_iter(rules.split(' ')));
}

#[test]
fn files_of_import_import_only_earlier_ones() {
    let order = "rules endpoint reach fetches shards source quiet lock report destination progress table insert copier passes rounds inner refresh survey";
    let own = "Result each each_statement Import Ready";
    assert_order("src/import", "crate::import::", &Vec::from_iter(own.split(' ').chain(order.split(' '))));
}

#[test]
fn files_of_certify_import_only_earlier_ones() {
    let order = "rules servers objects lock environment trial cleanup features";
    assert_order("src/certify", "crate::certify::", &Vec::from_iter(order.split(' ')));
}

#[test]
fn clickhouse_folders_import_only_earlier_ones() {
    let order = [
        "value_types",
        "conversion",
        "sql",
        "rows",
        "control_table",
        "transport",
        "stack",
        "ddl",
        "authority",
        "catalog",
        "workload",
        "rebuild",
        "records",
        "requests",
        "scratch",
    ];
    assert_order("src/clickhouse", "crate::clickhouse::", &order);
}

#[test]
fn files_for_kubernetes_import_only_earlier_ones() {
    let order = "room conditions findings audit events crds leader refused scope witness listed undecodable merged written writes \
                 result finalizer watch_backoff watch";
    assert_order("src/kubernetes", "crate::kubernetes::", &Vec::from_iter(order.split(' ')));
}

#[test]
fn controllers_import_only_earlier_ones() {
    let order = [
        "claims",
        "log",
        "per_object",
        "queues",
        "agenda",
        "served_waits",
        "set_cache",
        "shared",
        "aftermath",
        "repairs",
        "running",
        "approval",
        "publication",
        "requests",
        "sets",
        "cluster",
        "upkeep",
        "placement",
        "plan",
        "prune",
        "rebuild",
        "verdict",
        "work",
    ];
    assert_order("src/controller", "crate::controller::", &order);
}

#[test]
fn files_of_the_command_line_import_only_earlier_ones() {
    let helpers = "failure called help printed colour output interrupt exit confirm text proxy shared login access target remains named clusters installer \
                   offenders password grant_statement request_grants workload rules words risks remote_plan display submit completion_args";
    let commands = "run explain plan inspect adjudicate repair receipt grants doctor init placement publish diff import history rebuild \
                    approve status tables prune certify";
    // `completion` reads the other commands from the parser.
    let order = [helpers, commands, "parser completion"].join(" ");
    assert_order("src/cli", "crate::cli::", &Vec::from_iter(order.split(' ')));
}
