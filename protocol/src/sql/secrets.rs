//! Finds the passwords and keys that a person has written into SQL.
//!
//! ClickHouse masks them only in a statement that it has parsed. It logs them in a string literal, and in a statement with a syntax
//! error or a missing parameter.

use super::lexer::{Author, Lexeme, Token, lexemes};
use super::quoting::literal;
use std::ops::Range;

/// What ClickHouse shows in place of a secret.
const HIDDEN: &str = "[HIDDEN]";
/// The name of an argument that is a secret ends with one of these.
const NAMES: [&str; 6] = ["password", "key", "key_hex", "token", "secret", "authorization"];
/// A URL or a connection string with one of these has a secret.
const IN_ADDRESS: [&str; 6] = ["password=", "pwd=", "accountkey=", "token=", "sig=", "signature="];
/// A session token and a key of Azure are longer than the name of any format, which may stand in their place.
const FORMAT_BYTES_MAX: usize = 64;
/// An argument that calls only these still has its value in the text.
const DECODERS: [&str; 3] = ["unhex", "base64Decode", "concat"];

#[derive(Clone, PartialEq, Eq)]
#[allow(missing_debug_implementations)] // a log would show the secret
pub enum Value {
    Literal(String),
    /// The name of a `{name:Type}` placeholder.
    Parameter(String),
}

#[allow(missing_debug_implementations)]
pub struct Secret {
    /// The function that takes it, as it is written.
    pub function: String,
    pub value: Value,
    span: Range<usize>,
}

/// A function with its arguments.
struct Call<'a> {
    function: &'a str,
    arguments: Vec<&'a [Lexeme]>,
}

/// Gives the secrets in the order of the text.
pub fn find(sql: &str) -> Vec<Secret> {
    let all = lexemes(sql, Author::Person);
    if all.last().is_some_and(|last| last.token.is_none()) {
        return Vec::from_iter(after_a_missing_quote(sql, &all));
    }
    let mut secrets = Vec::from_iter(calls(&all).iter().flat_map(Call::secrets));
    secrets.sort_by_key(|secret| secret.span.start);
    secrets.dedup_by_key(|secret| secret.span.start);
    secrets
}

/// A statement with a placeholder for each secret literal, for a server that is only to parse it.
#[allow(missing_debug_implementations)]
pub struct Masked {
    pub sql: String,
    originals: Vec<String>,
}

impl Masked {
    pub fn new(sql: &str) -> Self {
        let (mut masked, mut end) = (Self { sql: String::new(), originals: Vec::new() }, 0);
        for Secret { value, span, .. } in find(sql) {
            let Value::Literal(value) = value else { continue };
            let written = &sql[span.clone()];
            masked.sql += &sql[end..span.start];
            masked.sql += &placeholder(masked.originals.len());
            if written.starts_with('(') {
                // The bracket stays, and a quote is still missing.
                masked.sql.insert(span.start, '(');
                masked.sql.pop();
            }
            masked.originals.push(if written.starts_with('$') {
                literal(&value)
            } else {
                written.to_owned()
            });
            end = span.end;
        }
        masked.sql += &sql[end..];
        masked
    }

    pub fn has_secrets(&self) -> bool {
        !self.originals.is_empty()
    }

    /// Puts the secrets back into the statement as a server has printed it.
    pub fn restore(&self, printed: &str) -> String {
        let each = self.originals.iter().enumerate();
        each.fold(printed.to_owned(), |text, (number, original)| text.replace(&placeholder(number), original))
    }
}

fn placeholder(number: usize) -> String {
    format!("'[HIDDEN {number}]'")
}

/// Removes a secret's value from a server's message, which may quote the statement or a URL.
pub fn without(message: &str, value: &str) -> String {
    let message = message.replace(&literal(value), &literal(HIDDEN));
    if is_address_with_a_secret(value) { message.replace(value, HIDDEN) } else { message }
}

/// Nothing shows which quote is missing, so all the text from the first function that can take a secret counts as one.
fn after_a_missing_quote(sql: &str, all: &[Lexeme]) -> Option<Secret> {
    all.windows(2).find_map(|pair| {
        let function = word(&pair[0]).filter(|_| is_symbol(&pair[1], '('))?;
        Call { function, arguments: Vec::new() }.positions()?;
        let span = pair[1].span.start..sql.len();
        Some(Secret {
            function: function.to_owned(),
            value: Value::Literal(sql[span.clone()].to_owned()),
            span,
        })
    })
}

/// A bracket that is never closed ends with the text.
fn calls(all: &[Lexeme]) -> Vec<Call<'_>> {
    // Each open bracket has its call, and the start of its last argument.
    let (mut open, mut closed) = (Vec::<(Call<'_>, usize)>::new(), Vec::new());
    for (at, lexeme) in all.iter().enumerate() {
        match lexeme.token {
            Some(Token::Symbol('(' | '[' | '{')) => {
                let function = all[..at].last().and_then(word).filter(|_| is_symbol(lexeme, '('));
                open.push((Call { function: function.unwrap_or_default(), arguments: Vec::new() }, at + 1));
            }
            Some(Token::Symbol(symbol @ (',' | ')' | ']' | '}'))) => {
                if let Some((call, start)) = open.last_mut() {
                    call.arguments.push(&all[std::mem::replace(start, at + 1)..at]);
                }
                closed.extend(open.pop_if(|_| symbol != ',').map(|(call, _)| call));
            }
            _ => {}
        }
    }
    for (mut call, start) in open {
        call.arguments.push(&all[start..]);
        closed.push(call);
    }
    closed
}

impl Call<'_> {
    fn secrets(&self) -> Vec<Secret> {
        let Some(positions) = self.positions() else { return Vec::new() };
        // After a missing comma, no position can be trusted.
        let lacks_a_comma =
            self.arguments.iter().any(|it| it.len() > 1 && it.iter().all(|it| text(it).is_some()));
        let mut values = Vec::new();
        for (at, argument) in self.arguments.iter().enumerate() {
            let (name, value) = match argument {
                [name, equals, value @ ..] if is_symbol(equals, '=') => (word(name).or(text(name)), value),
                _ => (None, *argument),
            };
            let is_secret = match name.map(str::to_ascii_lowercase) {
                Some(name) => NAMES.iter().any(|end| name.ends_with(end)),
                None => lacks_a_comma || positions.contains(&at),
            };
            if is_secret || matches!(value, [only] if text(only).is_some_and(is_address_with_a_secret)) {
                values.extend(written_values(value));
            }
        }
        Vec::from_iter(values.into_iter().map(|(value, span)| Secret {
            function: self.function.to_owned(),
            value,
            span,
        }))
    }

    /// Gives the arguments that are secrets by their position, or none if the function never takes a secret.
    fn positions(&self) -> Option<Vec<usize>> {
        let name = self.function.to_ascii_lowercase();
        let (name, first) = name.strip_suffix("cluster").map_or((name.as_str(), 0), |name| (name, 1));
        let argument = |at: usize| self.arguments.get(first + at).copied().unwrap_or_default();
        let literal = |at: usize| argument(at).first().and_then(text).unwrap_or_default();
        let if_long =
            |at: usize| (literal(at).len() > FORMAT_BYTES_MAX && !literal(at).contains(' ')).then_some(at);
        let positions: Vec<usize> = match name {
            "remote" | "remotesecure" => {
                let is_call = argument(1).get(1).is_some_and(|it| is_symbol(it, '('));
                let names_the_table = match is_call {
                    true => argument(1).first().and_then(word) != Some("currentDatabase"),
                    false => literal(1).contains('.') || argument(1).iter().any(|it| is_symbol(it, '.')),
                };
                vec![if names_the_table { 3 } else { 4 }]
            }
            "mysql" | "postgresql" | "mongodb" | "redis" => vec![4],
            "s3" | "gcs" | "cosn" | "oss" | "hudi" | "deltalake" | "deltalakes3" | "iceberg"
            | "icebergs3" => {
                let is_unsigned = argument(1)
                    .iter()
                    .filter_map(|it| word(it).or(text(it)))
                    .any(|it| it.eq_ignore_ascii_case("NOSIGN"));
                // Without a key, the structure stands in its place.
                let is_structure = literal(2) == "auto" || literal(2).contains(char::is_whitespace);
                (!is_unsigned && !is_structure).then_some(2).into_iter().chain(if_long(3)).collect()
            }
            "azureblobstorage" | "deltalakeazure" | "icebergazure" => if_long(4).into_iter().collect(),
            "encrypt" | "decrypt" | "trydecrypt" | "aes_encrypt_mysql" | "aes_decrypt_mysql" | "hmac" => {
                vec![2]
            }
            "url" | "headers" | "jdbc" | "odbc" | "disk" => Vec::new(),
            _ => return None,
        };
        Some(positions.into_iter().map(|at| first + at).collect())
    }
}

/// Gives nothing for an argument that takes its value from a column, a dictionary or another function.
fn written_values(argument: &[Lexeme]) -> Vec<(Value, Range<usize>)> {
    if let [open, name, colon, ..] = argument
        && let Some(parameter) = word(name).filter(|_| is_symbol(open, '{') && is_symbol(colon, ':'))
    {
        return vec![(Value::Parameter(parameter.to_owned()), name.span.clone())];
    }
    if argument.iter().filter_map(word).any(|it| !DECODERS.contains(&it)) {
        return Vec::new();
    }
    let value = |lexeme: &Lexeme| {
        let value = text(lexeme).filter(|it| !it.is_empty() && !it.contains(HIDDEN))?;
        Some((Value::Literal(value.to_owned()), lexeme.span.clone()))
    };
    argument.iter().filter_map(value).collect()
}

fn is_address_with_a_secret(address: &str) -> bool {
    let authority = address.split_once("://").and_then(|(_, rest)| rest.split('/').next());
    let has_login =
        authority.and_then(|it| it.rsplit_once('@')).is_some_and(|(login, _)| login.contains(':'));
    has_login || IN_ADDRESS.iter().any(|it| address.to_ascii_lowercase().contains(it))
}

fn word(lexeme: &Lexeme) -> Option<&str> {
    if let Some(Token::Word(word)) = &lexeme.token { Some(word) } else { None }
}

fn text(lexeme: &Lexeme) -> Option<&str> {
    if let Some(Token::Text(text)) = &lexeme.token { Some(text) } else { None }
}

fn is_symbol(lexeme: &Lexeme, symbol: char) -> bool {
    lexeme.token == Some(Token::Symbol(symbol))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_secret_is_masked_and_restored() {
        for sql in [
            "remote('h', 'db', 't', 'u', 'hunter2', rand())",
            "remoteSecure('h', db.t, 'u', 'it''s \\x41 hunter2')",
            "remote('h', view(SELECT 1, 2), 'u', 'hunter2')",
            "remote('h', currentDatabase(), t, 'u', 'hunter2')",
            "remote(other, password = 'hunter2')",
            "remote('h', 'db' 't', 'u', 'hunter2')",
            "PostgreSQL('h', 'db', 't', 'u', 'hunter2'",
            "s3Cluster('main', 'https://b/x', 'id', 'hunter2', 'CSV')",
            "url('https://u:hunter2@h/x', CSV, headers('Authorization' = 'Bearer hunter2'))",
            "azureBlobStorage('AccountName=a;AccountKey=hunter2', 'c', 'p')",
            "x String DEFAULT encrypt('aes-128-ecb', y, unhex('hunter2'))",
            "SETTINGS disk = disk(type = s3, secret_access_key = 'hunter2')",
        ] {
            let masked = Masked::new(sql);
            assert!(masked.has_secrets() && !masked.sql.contains("hunter2"), "{}", masked.sql);
            assert_eq!(masked.restore(&masked.sql), sql);
        }
    }

    #[test]
    fn a_missing_quote_is_still_missing() {
        for sql in [
            "SELECT * FROM remote('h, 'db', 't', 'u', 'hunter2')",
            "SELECT * FROM remote('h', 'db', 't', 'u', 'hunter2)",
        ] {
            assert_eq!(Masked::new(sql).sql, "SELECT * FROM remote('[HIDDEN 0]");
        }
    }

    #[test]
    fn other_arguments_are_no_secrets() {
        for sql in [
            "remote('h', 'db', 't', 'u')",
            "remote('h', 'db.t', 'u', '')",
            "remote('h', 'db', 't', 'u', '[HIDDEN]')",
            "s3('https://b/x', 'CSV', 'a UInt8', 'gzip')",
            "s3('https://b/x', NOSIGN, 'Parquet')",
            "s3(bucket, filename = 'x', format = 'CSV')",
            "url('https://h:8443/a@b', 'CSV', headers('Accept' = 'text/csv'))",
            "decrypt('aes-128-ecb', x, dictGet('keys', 'key', id))",
            "SELECT if(password = 'x', 1, 0) FROM t WHERE url LIKE '%token=%' -- remote('h', 'db', 't', 'u', 'p')",
        ] {
            assert!(find(sql).is_empty(), "{sql}");
        }
    }

    #[test]
    fn a_parameter_is_named() {
        let found = find("remote({host:String}, 'db', 't', {user:String}, {pass:String})");
        assert!(found.into_iter().map(|it| it.value).eq([Value::Parameter("pass".to_owned())]));
    }
}
