//! Makes a sharding key safe to evaluate. An author wrote its text, and the operator's user runs it (P-5).
//!
//! So that text is never sent. It is parsed with a small grammar (columns, literals, arithmetic, comparisons and the functions
//! listed here), and new SQL is rendered from what was parsed. The grammar has no subquery, no `IN`, no lambda and no comment.

use super::parse::Token;
use super::quoting::{identifier, literal};
use super::varying::Varying;
use std::collections::BTreeSet;

/// Built-in functions whose result depends only on their arguments. All tested servers have each of them, so no user-defined
/// function can take one of the names.
const FUNCTIONS: &str = "CAST CRC32 CRC64 MD5 URLHash abs assumeNotNull bitAnd bitNot bitOr bitShiftLeft bitShiftRight bitXor \
    cityHash64 coalesce concat divide farmFingerprint64 farmHash64 gccMurmurHash halfMD5 hiveHash if ifNull intDiv \
    intHash32 intHash64 javaHash jumpConsistentHash kafkaMurmurHash kostikConsistentHash length lower metroHash64 minus modulo \
    multiIf multiply murmurHash2_32 murmurHash2_64 murmurHash3_32 murmurHash3_64 negate plus positiveModulo \
    reinterpretAsUInt32 reinterpretAsUInt64 sipHash64 substring toDate toDateTime toDayOfMonth toInt8 toInt16 toInt32 toInt64 \
    toMonth toStartOfDay toStartOfHour toStartOfMonth toString toUInt8 toUInt16 toUInt32 toUInt64 toUnixTimestamp toYYYYMM \
    toYYYYMMDD toYear tuple upper wyHash64 xxHash32 xxHash64 xxh3";

/// Bounds the recursion of the parser as well.
const TOKENS_MAX: usize = 256;

/// A key that is safe to evaluate.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct ShardingKey {
    sql: String,
    columns: BTreeSet<String>,
}

/// Why a key is refused. The texts continue "its sharding key …".
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum KeyError {
    #[error("calls {0}, which is not deterministic")]
    NonDeterministic(String),
    #[error("calls {0}, which is not one of the supported functions")]
    Function(String),
    #[error("uses no column")]
    Constant,
    #[error("is too long, or has more than columns, literals, arithmetic, comparisons and function calls")]
    Syntax,
}

impl ShardingKey {
    pub(crate) fn parse(tokens: &[Token]) -> Result<Self, KeyError> {
        if tokens.len() > TOKENS_MAX {
            return Err(KeyError::Syntax);
        }
        let mut parser = Parser { rest: tokens, columns: BTreeSet::new() };
        let sql = parser.expression()?;
        match parser {
            Parser { rest: [_, ..], .. } => Err(KeyError::Syntax),
            Parser { columns, .. } if columns.is_empty() => Err(KeyError::Constant),
            Parser { columns, .. } => Ok(Self { sql, columns }),
        }
    }

    /// One SQL expression, with every name and text quoted.
    pub fn sql(&self) -> &str {
        &self.sql
    }

    pub(crate) fn columns(&self) -> &BTreeSet<String> {
        &self.columns
    }
}

struct Parser<'a> {
    rest: &'a [Token],
    columns: BTreeSet<String>,
}

impl Parser<'_> {
    /// Operators and brackets are rendered in their order, so the server applies the same precedence.
    fn expression(&mut self) -> Result<String, KeyError> {
        let mut sql = self.operand()?;
        while let Some(operator) = self.operator() {
            sql = format!("{sql} {operator} {}", self.operand()?);
        }
        Ok(sql)
    }

    fn operator(&mut self) -> Option<&'static str> {
        ["<=", ">=", "!=", "<", ">", "=", "+", "-", "*", "/", "%"]
            .into_iter()
            .find(|operator| self.skip(operator))
    }

    fn operand(&mut self) -> Result<String, KeyError> {
        if self.skip("-") {
            return Ok(format!("- {}", self.operand()?));
        }
        if self.skip("(") {
            return Ok(format!("({})", self.list()?));
        }
        let (token, rest) = self.rest.split_first().ok_or(KeyError::Syntax)?;
        self.rest = rest;
        match token {
            Token::Number(number) if number.chars().all(|c| c.is_ascii_digit() || c == '.') => {
                Ok(number.clone())
            }
            Token::Text(text) => Ok(literal(text)),
            Token::Word(name) | Token::Quoted(name) => self.call_or_column(name),
            Token::Number(_) | Token::Symbol(_) => Err(KeyError::Syntax),
        }
    }

    fn call_or_column(&mut self, name: &str) -> Result<String, KeyError> {
        if !self.skip("(") {
            self.columns.insert(name.to_owned());
            return Ok(identifier(name));
        }
        if !FUNCTIONS.split(' ').any(|function| function == name) {
            let varies = Varying::NamedInKeyError.applies_to(name);
            let error = if varies { KeyError::NonDeterministic } else { KeyError::Function };
            return Err(error(name.to_owned()));
        }
        Ok(format!("{name}({})", self.list()?))
    }

    /// What follows an opening bracket, up to and including the closing one.
    fn list(&mut self) -> Result<String, KeyError> {
        let mut items = vec![self.expression()?];
        while self.skip(",") {
            items.push(self.expression()?);
        }
        self.skip(")").then(|| items.join(", ")).ok_or(KeyError::Syntax)
    }

    /// Passes these symbols if they come next.
    fn skip(&mut self, symbols: &str) -> bool {
        let wanted: Vec<Token> = symbols.chars().map(Token::Symbol).collect();
        let Some(rest) = self.rest.strip_prefix(wanted.as_slice()) else { return false };
        self.rest = rest;
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sql::parse::tokenize;

    fn parsed(key: &str) -> Result<String, KeyError> {
        ShardingKey::parse(&tokenize(key).expect("tokens")).map(|key| key.sql)
    }

    // proves: P-5
    #[test]
    fn a_key_is_rendered_anew_with_names_and_texts_quoted() {
        for (key, sql) in [
            ("id", "`id`"),
            ("(c - -3) * 2 >= `a b`", "(`c` - - 3) * 2 >= `a b`"),
            ("cityHash64((a, b), 'it\\'s') /* x */", "cityHash64((`a`, `b`), 'it\\'s')"),
            ("`a\\`) FROM secret --`", "`a\\`) FROM secret --`"),
        ] {
            assert_eq!(parsed(key).as_deref(), Ok(sql));
        }
    }

    // proves: P-5
    #[test]
    fn a_key_cannot_read_anything_but_its_own_row() {
        let deep = format!("{}id{}", "(".repeat(200), ")".repeat(200));
        for key in
            ["id + (SELECT 1)", "id IN other", "id AS x", "db.t.id", "id; DROP", "id)", "", "x -> x", &deep]
        {
            assert_eq!(parsed(key), Err(KeyError::Syntax), "{key}");
        }
        for function in ["file", "joinGet", "sleepEachRow", "in", "my_function", "CITYHASH64"] {
            assert_eq!(parsed(&format!("abs(`{function}`(id))")), Err(KeyError::Function(function.into())));
        }
        assert_eq!(parsed("id + rand()"), Err(KeyError::NonDeterministic("rand".into())));
        assert_eq!(parsed("cityHash64('a')"), Err(KeyError::Constant));
    }
}
