//! Reads ClickHouse text by its grammar, never by pattern: stored DDL, table definitions, engine clauses.

pub use super::lexer::{Token, tokenize};
use super::walk::{name, name_or_text, parenthesised};

/// A table's qualified name.
#[derive(
    Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Hash, serde::Serialize, serde::Deserialize,
)]
pub struct TableName {
    pub database: String,
    /// Its name.
    pub table: String,
}

impl crate::types::identity::Names {
    pub fn target_name(&self) -> TableName {
        self.beside(&self.target)
    }

    /// The table of this name in the target's database.
    pub fn beside(&self, table: &str) -> TableName {
        TableName { database: self.database.clone(), table: table.to_owned() }
    }
}

/// The distributed statements that the protocol sends; what a queue entry must parse to (D-3).
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum Ddl {
    /// `EXCHANGE TABLES target AND candidate ON CLUSTER …`
    Exchange {
        /// First table.
        target: TableName,
        /// Second table.
        candidate: TableName,
    },
    /// `RENAME TABLE from TO to ON CLUSTER …`
    Rename {
        /// Present name.
        from: TableName,
        /// New name.
        to: TableName,
    },
    /// `DROP TABLE IF EXISTS table ON CLUSTER …`
    DropIfExists {
        /// What to drop.
        table: TableName,
    },
    /// `CREATE TABLE IF NOT EXISTS table … ON CLUSTER …`: the control table.
    CreateIfNotExists {
        /// What to create.
        table: TableName,
    },
}

/// A statement with the cluster it is for.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Statement {
    /// Kind and names.
    pub ddl: Ddl,
    /// Cluster in `ON CLUSTER`. Empty, which no cluster's name is, for a statement that has no such clause.
    pub cluster: String,
}

impl Statement {
    /// Gives the same statement for a `Replicated` database, which spreads it without `ON CLUSTER` (P-6).
    pub(crate) fn without_cluster(self) -> Self {
        Self { cluster: String::new(), ..self }
    }
}

/// Parses the text that a server stored for a queue entry; `None` for any other statement.
pub fn parse_statement(text: &str) -> Option<Statement> {
    let tokens = tokenize(text)?;
    let mut p = Parser { tokens: &tokens };
    let statement = Statement { ddl: p.ddl(None)?, cluster: p.on_cluster()? };
    p.ends(&statement.ddl).then_some(statement)
}

/// Parses the text of an entry in this database's log. DROP and CREATE are stored without the database's name (P-6).
pub(crate) fn parse_logged(text: &str, database: &str) -> Option<Ddl> {
    let tokens = tokenize(text)?;
    let mut p = Parser { tokens: &tokens };
    let ddl = p.ddl(Some(database))?;
    (p.ends(&ddl) && p.on_cluster().is_none()).then_some(ddl)
}

impl Ddl {
    /// The database of its first table.
    pub(crate) fn database(&self) -> &str {
        match self {
            Self::Exchange { target: table, .. }
            | Self::Rename { from: table, .. }
            | Self::DropIfExists { table }
            | Self::CreateIfNotExists { table } => &table.database,
        }
    }
}

struct Parser<'a> {
    tokens: &'a [Token],
}

impl Parser<'_> {
    fn next(&mut self) -> Option<&Token> {
        let (first, rest) = self.tokens.split_first()?;
        self.tokens = rest;
        Some(first)
    }

    fn word(&mut self) -> Option<String> {
        match self.next()? {
            Token::Word(word) => Some(word.clone()),
            _ => None,
        }
    }

    fn expect(&mut self, words: &[&str]) -> Option<()> {
        words.iter().try_for_each(|word| self.next()?.is_word(word).then_some(()))
    }

    fn name(&mut self) -> Option<String> {
        name(self.next()?).map(str::to_owned)
    }

    /// `implied` is the database of a name that has none.
    fn table(&mut self, implied: Option<&str>) -> Option<TableName> {
        let first = self.name()?;
        if self.tokens.first() != Some(&Token::Symbol('.')) {
            return Some(TableName { database: implied?.to_owned(), table: first });
        }
        self.next()?;
        Some(TableName { database: first, table: self.name()? })
    }

    fn ddl(&mut self, implied: Option<&str>) -> Option<Ddl> {
        Some(match self.word()?.to_ascii_uppercase().as_str() {
            "EXCHANGE" => {
                self.expect(&["TABLES"])?;
                let target = self.table(implied)?;
                self.expect(&["AND"])?;
                Ddl::Exchange { target, candidate: self.table(implied)? }
            }
            "RENAME" => {
                self.expect(&["TABLE"])?;
                let from = self.table(implied)?;
                self.expect(&["TO"])?;
                Ddl::Rename { from, to: self.table(implied)? }
            }
            "DROP" => {
                self.expect(&["TABLE", "IF", "EXISTS"])?;
                Ddl::DropIfExists { table: self.table(implied)? }
            }
            "CREATE" => {
                self.expect(&["TABLE", "IF", "NOT", "EXISTS"])?;
                let table = self.table(implied)?;
                if self.tokens.first()?.is_word("UUID") {
                    self.tokens = self.tokens.get(2..)?;
                }
                Ddl::CreateIfNotExists { table }
            }
            _ => return None,
        })
    }

    /// Anything behind a statement, other than a table's definition, would be something that we did not send.
    fn ends(&self, ddl: &Ddl) -> bool {
        self.tokens.is_empty() || matches!(ddl, Ddl::CreateIfNotExists { .. })
    }

    fn on_cluster(&mut self) -> Option<String> {
        self.expect(&["ON", "CLUSTER"])?;
        name_or_text(self.next()?).map(str::to_owned)
    }
}

/// The parenthesised element list of a `CREATE TABLE`, as tokens, with comments on elements taken out:
/// columns (names, types, defaults, codecs, TTLs), indices, projections, constraints, in order.
pub fn table_elements(create_query: &str) -> Option<Vec<Token>> {
    let tokens = tokenize(create_query)?;
    let mut p = Parser { tokens: &tokens };
    p.expect(&["CREATE", "TABLE"])?;
    p.name()?;
    if p.tokens.first()? == &Token::Symbol('.') {
        p.next()?;
        p.name()?;
    }
    if p.tokens.first()?.is_word("UUID") {
        p.tokens = p.tokens.get(2..)?;
    }
    let list = parenthesised(p.tokens)?;
    let mut kept = Vec::with_capacity(list.len());
    let mut rest = list;
    while let Some((token, tail)) = rest.split_first() {
        // A column named `comment` is always printed in backticks, so a bare word before a literal is the clause.
        if token.is_word("COMMENT") && matches!(tail.first(), Some(Token::Text(_))) {
            rest = &tail[1..];
        } else {
            kept.push(token.clone());
            rest = tail;
        }
    }
    Some(kept)
}

/// Whether the tokens begin with `database.table`.
pub(crate) fn begins_with_table(tokens: &[Token], wanted: &TableName) -> bool {
    matches!(tokens, [database, Token::Symbol('.'), table, ..]
        if name(database) == Some(&wanted.database) && name(table) == Some(&wanted.table))
}

/// The tokens as SQL again.
pub(crate) fn render(tokens: &[Token]) -> String {
    let mut text = String::new();
    for (at, token) in tokens.iter().enumerate() {
        let before = at.checked_sub(1).map(|before| &tokens[before]);
        // The characters of an operator stay together, but two minus signs would begin a comment.
        let joins = matches!(
            (before, token),
            (None, _) | (Some(Token::Symbol(_)), Token::Symbol('=' | '>' | '|' | ':'))
        );
        text.push_str(if joins { "" } else { " " });
        text.push_str(&match token {
            Token::Word(bare) | Token::Number(bare) => bare.clone(),
            Token::Quoted(name) => super::quoting::identifier(name),
            Token::Text(value) => super::quoting::literal(value),
            Token::Symbol(symbol) => symbol.to_string(),
        });
    }
    text
}

/// An unambiguous text for tokens, to be hashed: kind, length, value.
pub fn fingerprint(tokens: &[Token]) -> String {
    tokens
        .iter()
        .map(|token| match token {
            Token::Word(v) => format!("w{}:{v}", v.len()),
            // Quoting depends on the server's version, not on what is named.
            Token::Quoted(v) => format!("w{}:{v}", v.len()),
            Token::Text(v) => format!("t{}:{v}", v.len()),
            Token::Number(v) => format!("n{}:{v}", v.len()),
            Token::Symbol(c) => format!("s{c}"),
        })
        .collect()
}

#[cfg(test)]
mod tests;
