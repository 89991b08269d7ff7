//! Reads the control table's definition, as a server prints it (B-5).

use crate::clickhouse::sql;
use publication_protocol::authority::control_table::FoundControlTable;
use publication_protocol::sql::parse::{Token, fingerprint, table_elements, tokenize};
use publication_protocol::sql::walk::split_parenthesised;
use publication_protocol::types::identity::RootId;

/// A table with the control table's name and engine.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ControlTableDefinition {
    /// Where it was found.
    pub database: String,
    /// Its Keeper root as written in its definition; none when that cannot be read.
    pub keeper_root: Option<String>,
    /// Columns, engine and keys, comparable between replicas; none when they cannot be read.
    pub definition: Option<String>,
}

impl ControlTableDefinition {
    /// Reads a table's CREATE.
    pub fn read(database: &str, create_query: &str) -> Self {
        let parts = parts(create_query);
        Self {
            database: database.to_owned(),
            keeper_root: parts.as_ref().and_then(|(_, tail)| keeper_root(tail)),
            definition: parts.map(|(elements, tail)| format!("{elements}|{}", fingerprint(&tail))),
        }
    }

    /// As the protocol judges it.
    pub fn as_fact(&self, control_database: &str) -> FoundControlTable {
        let id = self.keeper_root.as_deref().and_then(|root| root.rsplit('/').next()).map(str::to_owned);
        let root = id.and_then(|id| RootId::try_from(id).ok());
        let expected = root.map(|root| Self::expected(control_database, root).definition);
        FoundControlTable {
            database: self.database.clone(),
            root: root.filter(|root| self.keeper_root.as_deref() == Some(&sql::control_table_root(*root))),
            schema_matches: self.definition.is_some() && expected == Some(self.definition.clone()),
        }
    }

    /// What the control table of this root must look like.
    pub fn expected(control_database: &str, root: RootId) -> Self {
        Self::read(control_database, sql::control_table_text(control_database, root).text())
    }
}

/// Columns as a fingerprint, and the tokens behind them (engine, keys).
fn parts(create_query: &str) -> Option<(String, Vec<Token>)> {
    let elements = fingerprint(&table_elements(create_query)?);
    let tokens = tokenize(create_query)?;
    let list = tokens.iter().position(|token| *token == Token::Symbol('('))?;
    Some((elements, split_parenthesised(&tokens[list..])?.1.to_vec()))
}

fn keeper_root(tail: &[Token]) -> Option<String> {
    let engine =
        |w: &[Token]| matches!(&w[0], Token::Word(word) if word == "KeeperMap") && w[1] == Token::Symbol('(');
    let at = tail.windows(2).position(engine)?;
    match tail.get(at + 2)? {
        Token::Text(root) => Some(root.clone()),
        _ => None,
    }
}
