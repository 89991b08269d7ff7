//! Derives the definition of a new replica from that of an existing one (V-2).

use crate::sql::lexer::from_first_bracket;
use crate::sql::parse::{Token, tokenize};
use crate::sql::quoting::literal;
use crate::sql::walk::split_parenthesised;
use std::collections::BTreeMap;

type Macros = BTreeMap<String, String>;

/// ClickHouse gives up on macros that are nested deeper.
const MACRO_DEPTH_MAX: usize = 10;
const UNREADABLE: &str = "its definition cannot be read; create the replica yourself";
const REPLICA_MACRO: &str = "{replica}";
const SHARD_MACRO: &str = "{shard}";

/// What follows the name in the new replica's CREATE, and its name in Keeper. The error completes "the table cannot be added".
pub(super) fn for_replica(
    create: &str,
    from: &Macros,
    to: &Macros,
) -> Result<(String, String), &'static str> {
    let body = copyable(create)?;
    let (path, replica) = arguments(body).ok_or(UNREADABLE)?;
    if expand(&path, from) != expand(&path, to) {
        return Err(
            "the macros in its Keeper path have other values there; give the replicas of a shard the same",
        );
    }
    let own = expand(&replica, to);
    if own != expand(&replica, from) || own.contains("{server_uuid}") {
        return Ok((body.to_owned(), own));
    }
    let own = expand(REPLICA_MACRO, to);
    if own == REPLICA_MACRO || own == expand(&replica, from) {
        return Err(
            "it would get the replica name of another server; give each server its own {replica} macro",
        );
    }
    let pair = |replica: &str| format!("({}, {}", literal(&path), literal(replica));
    let (before, after) = body.split_once(&pair(&replica)).ok_or(UNREADABLE)?;
    Ok((format!("{before}{}{after}", pair(REPLICA_MACRO)), own))
}

/// Does the same for a server of another shard, where the table must be empty.
pub(super) fn for_shard(create: &str, from: &Macros, to: &Macros) -> Result<String, &'static str> {
    let body = copyable(create)?;
    match arguments(body) {
        Some((path, _)) if expand(&path, from) == expand(&path, to) => {
            Err("its Keeper path would be that of another shard; create the table yourself")
        }
        Some((_, replica)) if !replica.contains('{') => {
            Err("its replica name is not a macro; create the table yourself")
        }
        _ => Ok(body.to_owned()),
    }
}

/// Whether the replicas on all shards are meant to have the same rows, because only their names tell the shards apart.
pub(super) fn spans_shards(create: &str) -> bool {
    let named = copyable(create).ok().and_then(arguments);
    named.is_some_and(|(path, replica)| !path.contains(SHARD_MACRO) && replica.contains(SHARD_MACRO))
}

fn copyable(create: &str) -> Result<&str, &'static str> {
    match from_first_bracket(create).ok_or(UNREADABLE)? {
        body if body.contains("'[HIDDEN]'") => {
            Err("its definition contains a secret that ClickHouse hides; create the replica yourself")
        }
        body => Ok(body),
    }
}

/// The Keeper path and the replica name, as written.
fn arguments(body: &str) -> Option<(String, String)> {
    let tokens = tokenize(body)?;
    match split_parenthesised(&tokens)?.1 {
        [
            engine,
            _,
            _,
            Token::Symbol('('),
            Token::Text(path),
            Token::Symbol(','),
            Token::Text(replica),
            ..,
        ] if engine.is_word("ENGINE") => Some((path.clone(), replica.clone())),
        _ => None,
    }
}

fn expand(text: &str, macros: &Macros) -> String {
    let once = |text: String, _| {
        macros.iter().fold(text, |text, (name, value)| text.replace(&format!("{{{name}}}"), value))
    };
    (0..MACRO_DEPTH_MAX).fold(text.to_owned(), once)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn made(engine: &str, to: &[(&str, &str)]) -> Result<(String, String), &'static str> {
        let macros = |pairs: &[(&str, &str)]| pairs.iter().map(|(k, v)| ((*k).into(), (*v).into())).collect();
        let create = format!("CREATE TABLE `d(ä`.`t\\`(` (`k` Decimal(9, 2)) ENGINE = {engine} ORDER BY k");
        for_replica(&create, &macros(&[("shard", "1"), ("replica", "a")]), &macros(to))
    }

    // proves: V-2
    #[test]
    fn a_new_replica_keeps_the_path_and_gets_its_own_name() {
        let own = [("shard", "1"), ("replica", "{host}"), ("host", "b")];
        let wanted = "(`k` Decimal(9, 2)) ENGINE = ReplicatedReplacingMergeTree('/t/{uuid}/{shard}', '{replica}', k) ORDER BY k";
        for replica in ["{replica}", "a"] {
            let engine = format!("ReplicatedReplacingMergeTree('/t/{{uuid}}/{{shard}}', '{replica}', k)");
            assert_eq!(made(&engine, &own), Ok((wanted.to_owned(), "b".to_owned())));
        }
    }

    // proves: V-2
    #[test]
    fn a_replica_that_would_be_another_table_or_a_twin_is_refused() {
        let engine = "ReplicatedMergeTree('/t/{shard}', '{replica}')";
        let refused = |engine: &str, to: &[(&str, &str)]| made(engine, to).unwrap_err();
        assert!(refused(engine, &[("shard", "2"), ("replica", "b")]).contains("Keeper path"));
        assert!(refused(engine, &[("shard", "1"), ("replica", "a")]).contains("replica name"));
        assert!(refused("ReplicatedMergeTree('/t', 'a')", &[]).contains("replica name"));
        assert!(refused(&format!("{engine} SETTINGS disk = disk(key = '[HIDDEN]')"), &[]).contains("secret"));
        assert!(refused("MergeTree", &[]).contains("cannot be read"));
    }
}
