//! Limits what a table definition in a TableRebuild may add to the existing table. Its author needs no ClickHouse login, but its
//! expressions later run with the rights of the inserting clients, or in merges (Y-16).

use super::deduplication::{ASYNC_SECONDS, ASYNC_WINDOW, PLAIN_WINDOW, SECONDS, WINDOW};
use super::difference::{changed_clauses, own_elements};
use super::{Field, ONE_CREATE, Redesign, Refusal};
use crate::observation::rebuild::Table;
use crate::rebuild::table::expression::{bare, reads_elsewhere};
use crate::sql::engine::{Engine, LOOSE_DIMENSIONS, MERGED_VECTORS};
use crate::sql::lexer::{Token, lex, tokenize};
use crate::sql::shape::{Shape, column_clauses, column_name};
use crate::sql::varying::Varying;
use crate::sql::walk::functions;
use std::collections::BTreeSet;

/// The table settings that a manifest may change. None of them affects anything outside the table, or removes a row.
const SETTINGS: [&str; 24] = [
    LOOSE_DIMENSIONS,
    MERGED_VECTORS,
    PLAIN_WINDOW,
    WINDOW,
    ASYNC_WINDOW,
    SECONDS,
    ASYNC_SECONDS,
    "allow_experimental_reverse_key",
    "allow_nullable_key",
    "deduplicate_merge_projection_mode",
    "enable_block_number_column",
    "enable_block_offset_column",
    "index_granularity",
    "index_granularity_bytes",
    "lightweight_mutation_projection_mode",
    "max_compress_block_size",
    "merge_with_ttl_timeout",
    "min_age_to_force_merge_on_partition_only",
    "min_age_to_force_merge_seconds",
    "min_bytes_for_wide_part",
    "min_compress_block_size",
    "min_rows_for_wide_part",
    "ratio_of_defaults_for_sparse_serialization",
    "ttl_only_drop_parts",
];
/// The functions whose names begin like this read another table.
const LOOKUPS: [&str; 5] = ["dictGet", "dictHas", "dictIsIn", "joinGet", "hasColumnInTable"];
pub(crate) const OWN_CANDIDATE: &str = "create the candidate with your own ClickHouse login";

/// Refuses `definition.sql` if another statement precedes the CREATE, or if its Keeper path was meant for another table. The rebuild
/// would silently ignore both.
pub(crate) fn check_origin(redesign: &Redesign, new: &Shape, target: &Table) -> Result<(), Refusal> {
    let tokens = lex(redesign.sql.as_deref().unwrap_or_default());
    let head = tokens.split(|it| *it == Token::Symbol('(')).next().unwrap_or_default();
    let has = |word: &str| head.iter().any(|it| it.is_word(word));
    let is_create = has("CREATE") && has("TABLE") && !has("AS") && !head.contains(&Token::Symbol(';'));
    if !(head.is_empty() || is_create) {
        return Err(Field::Sql.refused(ONE_CREATE));
    }
    let Some(path) = new.keeper_path.as_ref().filter(|it| !it.contains("{uuid}") && !it.contains("{table}"))
    else {
        return Ok(());
    };
    // Compare the paths without the UUID suffix that an earlier rebuild may have added to the table's original path.
    let first = |path: &str| {
        let path = path.replace("{database}", &target.name.database).replace(&target.uuid, "{uuid}");
        path.trim_end_matches("_{uuid}").trim_end_matches('/').to_owned()
    };
    if Engine::parse(&target.engine_full).keeper_path().is_some_and(|own| first(&own) == first(path)) {
        return Ok(());
    }
    Err(Field::Sql.refused(
        "its Keeper path is not the target's; leave out the path and the replica's name, because the new table gets its own",
    ))
}

/// Refuses a key that names an unknown column. The CREATE would fail too, but the status would then show only the server's error code.
pub(crate) fn check_keys(new: &Shape) -> Result<(), String> {
    let is_unknown = |name: &String| {
        // The name may be that of a field of a Nested column.
        new.column(name).is_none() && !name.contains('.')
    };
    for clause in ["PARTITION BY", "PRIMARY KEY", "ORDER BY"] {
        if let Some(name) = new.key(clause).iter().filter_map(|it| bare(it)).find(is_unknown) {
            return Err(format!(
                "{clause} names {name}, but the new table has no such column; correct the key"
            ));
        }
    }
    Ok(())
}

pub(crate) fn check_settings(old: &Shape, new: &Shape) -> Result<(), String> {
    // A SETTINGS clause after the COMMENT would apply to the CREATE statement, and not to the table.
    if !matches!(lex(new.get("COMMENT")).as_slice(), [] | [Token::Text(_)]) {
        return Err("nothing may follow the table's COMMENT".to_owned());
    }
    for setting in new.key("SETTINGS") {
        let tokens = tokenize(&setting).unwrap_or_default();
        if !matches!(
            tokens.as_slice(),
            [Token::Word(_), Token::Symbol('='), _]
                | [Token::Word(_), Token::Symbol('='), Token::Symbol('-'), _]
        ) {
            return Err(format!(
                "each setting needs one plain value, and an inline disk is refused; for such a table, {OWN_CANDIDATE}"
            ));
        }
    }
    let (old, new) = (old.settings(), new.settings());
    // The storage settings are compared even if the new definition omits them, because the rows would then move to the default disk.
    let mut names = new.keys().map(String::as_str).chain(["storage_policy", "disk"]);
    match names.find(|name| old.get(*name) != new.get(*name) && !SETTINGS.contains(name)) {
        Some(name) => Err(format!(
            "a manifest cannot change the setting {name}; write it as the target has it, or {OWN_CANDIDATE}"
        )),
        None => Ok(()),
    }
}

/// Refuses a new expression that reads more than its own row. Gives the functions of the new expressions, which a server has to confirm
/// as deterministic.
pub(crate) fn new_functions(old: &Shape, new: &Shape) -> Result<BTreeSet<String>, String> {
    let mut called = BTreeSet::new();
    for element in own_elements(new, old) {
        let Some(name) = column_name(element) else {
            called.extend(functions_over_the_row(element)?);
            continue;
        };
        let before = old.column(&name).map(column_clauses).unwrap_or_default();
        let mut clauses = column_clauses(element);
        clauses.retain(|it| !before.contains(it));
        let own = functions_over_the_row(&clauses.join(" "))?.into_iter();
        called.extend(own.filter(|it| !Varying::AllowedInDefault.applies_to(it)));
    }
    for clause in changed_clauses(old, new) {
        called.extend(functions_over_the_row(new.get(clause))?);
    }
    Ok(called)
}

fn functions_over_the_row(text: &str) -> Result<BTreeSet<String>, String> {
    let (mut tokens, called) = (tokenize(text).ok_or(ONE_CREATE)?, functions(text));
    // A projection's own SELECT can have no FROM, so it does not count as reading another table.
    if text.starts_with("PROJECTION ") && tokens.get(3).is_some_and(|it| it.is_word("SELECT")) {
        tokens.remove(3);
    }
    let looks_up = called.iter().any(|name| LOOKUPS.iter().any(|it| name.starts_with(it)));
    if looks_up || (0..tokens.len()).any(|at| reads_elsewhere(&tokens[at..])) {
        return Err(format!(
            "a new expression reads another table, a dictionary or a file; use only the row's columns, or {OWN_CANDIDATE}"
        ));
    }
    Ok(called)
}
