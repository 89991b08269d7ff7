//! Decides whether row policies or revoked grants hide anything from the login.

use publication_protocol::sql::lexer::{Token, tokenize};
use publication_protocol::sql::parse::TableName;
use serde::Deserialize;

/// A row policy that applies to the login.
#[derive(Debug, Clone, Deserialize)]
pub(crate) struct Policy {
    pub name: String,
    database: String,
    /// It is empty in a policy for a whole database.
    table: String,
    lets_all_pass: bool,
    is_restrictive: bool,
}

impl Policy {
    fn covers(&self, database: &str, table: &str) -> bool {
        self.database == database && ["", "*", table].contains(&self.table.as_str())
    }
}

/// Gives a policy that may hide rows of the table. A view may read any table, so it is given as none.
pub(crate) fn hiding<'a>(policies: &'a [Policy], table: Option<&TableName>) -> Option<&'a Policy> {
    policies.iter().find(|policy| {
        let (database, name) =
            table.map_or((&policy.database, &policy.table), |it| (&it.database, &it.table));
        // A row must pass one permissive policy, and every restrictive one.
        let is_outweighed = !policy.is_restrictive
            && policies.iter().any(|it| it.covers(database, name) && it.lets_all_pass && !it.is_restrictive);
        policy.covers(database, name) && !policy.lets_all_pass && !is_outweighed
    })
}

/// Whether this line of SHOW GRANTS takes the right to see some tables of the database away.
pub(crate) fn hides_tables(line: &str, database: &str) -> bool {
    let tokens = tokenize(line).unwrap_or_default();
    let is = |token: &Token, words: &[&str]| matches!(token, Token::Word(it) | Token::Quoted(it) if words.contains(&it.as_str()));
    let revokes_reads = tokens.first().is_some_and(|it| is(it, &["REVOKE"]))
        && tokens.iter().any(|it| is(it, &["SELECT", "ALL"]))
        && !tokens.contains(&Token::Symbol('('));
    revokes_reads && tokens.windows(2).any(|it| is(&it[0], &["ON"]) && is(&it[1], &[database]))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_permissive_policy_for_all_rows_outweighs_only_other_permissive_ones() {
        let policy = |table: &str, lets_all_pass, is_restrictive| Policy {
            name: String::new(),
            database: "d".to_owned(),
            table: table.to_owned(),
            lets_all_pass,
            is_restrictive,
        };
        let table = TableName { database: "d".to_owned(), table: "t".to_owned() };
        let hides = |policies: &[Policy]| hiding(policies, Some(&table)).is_some();
        assert!(hides(&[policy("t", false, false)]) && hides(&[policy("", false, false)]));
        assert!(!hides(&[policy("t", false, false), policy("", true, false)]));
        assert!(hides(&[policy("t", false, true), policy("t", true, false)]));
        assert!(!hides(&[policy("u", false, false)]) && hiding(&[policy("u", false, false)], None).is_some());
    }
}
