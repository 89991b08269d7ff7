//! Reads the engine of a database that shows the tables of another one, as Distributed tables would (Y-21).

use crate::sql::lexer::{Token, lex};
use crate::sql::walk::{name_or_text, parenthesised, split_list};

/// A database with the engine `Remote`, `RemoteSecure` or `Cluster`, as `system.databases` has it.
#[derive(Debug, Clone, PartialEq, Eq, serde::Deserialize)]
pub struct Mirror {
    pub(super) name: String,
    engine_full: String,
}

impl Mirror {
    /// The cluster of a `Cluster` database. The others have addresses.
    pub(super) fn cluster(&self) -> Option<String> {
        let tokens = lex(&self.engine_full);
        match tokens.as_slice() {
            [engine, _, cluster, ..] if engine.is_word("Cluster") => name_or_text(cluster).map(str::to_owned),
            _ => None,
        }
    }

    /// The database that it shows. There is none if only a named collection has that name.
    pub(super) fn source(&self) -> Option<String> {
        let tokens = lex(&self.engine_full);
        let arguments = split_list(parenthesised(tokens.get(1..)?)?);
        let source = arguments.iter().enumerate().find_map(|argument| match argument {
            (1, [name]) => Some(name),
            (_, [key, Token::Symbol('='), name]) if key.is_word("database") || key.is_word("db") => {
                Some(name)
            }
            _ => None,
        });
        name_or_text(source?).map(str::to_owned)
    }

    pub(super) fn may_show(&self, database: &str) -> bool {
        self.source().is_none_or(|it| it == database)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // proves: Y-21
    #[test]
    fn a_database_whose_source_is_not_shown_may_show_any() {
        for (engine_full, may_show) in [
            ("Remote('a,b', 'shop', 'reader', '[HIDDEN]')", true),
            ("RemoteSecure('a,b', 'logs', 'shop')", false),
            ("Cluster('shop', 'logs')", false),
            ("Remote(servers, user = 'shop', database = 'logs')", false),
            ("Remote(servers, db = 'shop')", true),
            ("Remote(servers)", true),
            ("", true),
        ] {
            let mirror = Mirror { name: "all".to_owned(), engine_full: engine_full.to_owned() };
            assert_eq!(mirror.may_show("shop"), may_show, "{engine_full}");
        }
    }
}
