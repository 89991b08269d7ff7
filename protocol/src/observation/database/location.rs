//! Where a server's `Replicated` database is in Keeper. No system table shows that, so the operator expands the engine's
//! arguments as the server does. `replicas.rs` confirms the result: Keeper names the database's UUID at that place.

use super::REPLICATED;
use crate::sql::parse::{Token, tokenize};
use crate::sql::walk::{parenthesised, split_list};
use crate::types::identity::ServerUuid;
use std::collections::BTreeMap;

/// A macro's value may contain macros. ClickHouse gives up at this depth too.
const MACRO_DEPTH_MAX: usize = 10;

/// What one server's `system.databases` and `system.macros` say. The texts are empty if it has no such database.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DatabaseRow {
    pub name: String,
    /// `uuid`, which may differ from server to server.
    pub uuid: String,
    pub engine_full: String,
    /// The server's macros.
    pub macros: BTreeMap<String, String>,
}

/// What one server has under a database's name.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum LocalDatabase {
    /// A replica of a `Replicated` database.
    Replicated(Location),
    /// The same, but its arguments have an unknown macro or name an auxiliary Keeper.
    Unlocated,
    /// Nothing, or a database with another engine.
    Other,
}

/// One replica of a `Replicated` database.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Location {
    /// The database's path in Keeper.
    pub keeper_path: String,
    /// `<shard>|<replica>`.
    pub replica: String,
    /// The database's UUID on this server.
    pub uuid: String,
}

impl LocalDatabase {
    /// Reads what that server said. Total.
    pub fn of(server: &ServerUuid, row: &DatabaseRow) -> Self {
        match tokenize(&row.engine_full).unwrap_or_default().split_first() {
            Some((engine, rest)) if engine.is_word(REPLICATED) => {
                locate(server, row, rest).map_or(Self::Unlocated, Self::Replicated)
            }
            _ => Self::Other,
        }
    }

    /// Its place in Keeper, if that is known.
    pub fn location(&self) -> Option<&Location> {
        match self {
            Self::Replicated(location) => Some(location),
            Self::Unlocated | Self::Other => None,
        }
    }
}

fn locate(server: &ServerUuid, row: &DatabaseRow, arguments: &[Token]) -> Option<Location> {
    let arguments = split_list(parenthesised(arguments)?);
    let [[Token::Text(path)], [Token::Text(shard)], [Token::Text(replica)]] = arguments.as_slice() else {
        return None;
    };
    let value = |name: &str| match (row.macros.get(name), name) {
        (Some(configured), _) => Some(configured.clone()),
        (None, "database") => Some(row.name.clone()),
        (None, "uuid") => Some(row.uuid.clone()),
        (None, "server_uuid") => Some(server.to_string()),
        (None, _) => None,
    };
    let expanded = |text: &str| expand(text, &value, MACRO_DEPTH_MAX);
    let path = expanded(path)?;
    // `name:/path` is in an auxiliary Keeper, which system.zookeeper does not show on every version.
    if !path.starts_with('/') && path.contains(":/") {
        return None;
    }
    Some(Location {
        keeper_path: format!("/{}", path.trim_matches('/')),
        replica: format!("{}|{}", expanded(shard)?, expanded(replica)?),
        uuid: row.uuid.clone(),
    })
}

fn expand(text: &str, value: &impl Fn(&str) -> Option<String>, depth: usize) -> Option<String> {
    let (mut expanded, mut rest) = (String::new(), text);
    while let Some((before, after)) = rest.split_once('{') {
        let (name, after) = after.split_once('}')?;
        expanded.push_str(before);
        expanded.push_str(&expand(&value(name)?, value, depth.checked_sub(1)?)?);
        rest = after;
    }
    Some(expanded + rest)
}
