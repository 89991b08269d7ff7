//! The engine clause of a Distributed table.

use super::parse::{TableName, Token, tokenize};
use super::walk::{name_or_text, parenthesised, split_list, split_parenthesised};
use std::collections::BTreeMap;

/// The name of the engine.
pub(crate) const ENGINE: &str = "Distributed";

/// The arguments of `Distributed(cluster, database, table[, key[, policy]])`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Distributed {
    /// As written: it may contain macros.
    pub(crate) cluster: String,
    /// The table on each shard.
    pub(crate) local: TableName,
    pub(crate) key: Option<Vec<Token>>,
}

impl Distributed {
    /// From `system.tables.engine_full`.
    pub(crate) fn of_engine(engine_full: &str) -> Option<Self> {
        Self::of_tokens(&tokenize(engine_full)?)
    }

    /// From `system.tables.create_table_query`.
    pub(crate) fn of_create(create_query: &str) -> Option<Self> {
        let tokens = tokenize(create_query)?;
        let list = tokens.iter().position(|token| *token == Token::Symbol('('))?;
        match split_parenthesised(&tokens[list..])?.1 {
            [keyword, Token::Symbol('='), engine @ ..] if keyword.is_word("ENGINE") => {
                Self::of_tokens(engine)
            }
            _ => None,
        }
    }

    /// The sharding key, if this creates a Distributed table over the target. An error continues "the table …".
    pub(crate) fn key_over(
        create_query: &str,
        target: &TableName,
        wanted_cluster: &str,
        macros: &BTreeMap<String, String>,
    ) -> Result<Vec<Token>, String> {
        Ok(Self::any_key_over(create_query, target, wanted_cluster, macros)?.ok_or("has no sharding key")?)
    }

    /// The same for a table that need not have a key.
    pub(crate) fn any_key_over(
        create_query: &str,
        target: &TableName,
        wanted_cluster: &str,
        macros: &BTreeMap<String, String>,
    ) -> Result<Option<Vec<Token>>, String> {
        let Self { cluster, local, key } =
            Self::of_create(create_query).ok_or("is not a Distributed table")?;
        if local != *target {
            return Err(format!("is over {}.{}, not over the target,", local.database, local.table));
        }
        let cluster =
            macros.iter().fold(cluster, |text, (name, value)| text.replace(&format!("{{{name}}}"), value));
        if cluster != wanted_cluster {
            return Err(format!("uses the cluster {cluster}, not {wanted_cluster},"));
        }
        Ok(key)
    }

    fn of_tokens(tokens: &[Token]) -> Option<Self> {
        let (_, rest) = tokens.split_first().filter(|(engine, _)| engine.is_word(ENGINE))?;
        let arguments = split_list(parenthesised(rest)?);
        let name = |at: usize| match *arguments.get(at)? {
            [only] => name_or_text(only).map(str::to_owned),
            _ => None,
        };
        Some(Self {
            cluster: name(0)?,
            local: TableName { database: name(1)?, table: name(2)? },
            key: arguments.get(3).map(|key| key.to_vec()),
        })
    }
}
