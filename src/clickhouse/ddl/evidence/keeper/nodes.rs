//! The queue's nodes in Keeper, and the rows that `system.distributed_ddl_queue` shows for them.

use crate::clickhouse::nested::Nested;
use crate::clickhouse::rows::{Attributed, Read};
use clickhouse::Row;
use publication_protocol::queue::{ExceptionText, QueueRow};
use publication_protocol::sqltext::parse_statement;
use serde::Deserialize;

/// The answer to [`crate::clickhouse::sql::queue_listing`] or [`crate::clickhouse::sql::queue_window`].
#[derive(Row, Deserialize)]
pub(super) struct Nodes {
    pub(super) server: String,
    /// The Keeper transaction that last created or deleted an entry. It is read before the entries.
    pub(super) changed: i64,
    pub(super) entries: Vec<Nested<Entry>>,
    pub(super) results: Vec<Nested<HostResult>>,
}

impl Read for Nodes {
    const OF: &'static str = "system.zookeeper";
}

impl Attributed for Nodes {
    fn server(&self) -> &str {
        &self.server
    }
}

#[derive(Row, Deserialize)]
pub(super) struct Entry {
    pub(super) name: String,
    /// The Keeper transaction that created it.
    pub(super) created: i64,
    pub(super) created_s: u32,
    pub(super) children: i64,
    /// Empty unless it is one of the operator's.
    pub(super) token: String,
    /// Empty unless its token was asked for.
    pub(super) text: String,
}

/// The node `<entry>/finished/<host>`.
#[derive(Row, Deserialize)]
pub(super) struct HostResult {
    pub(super) entry: String,
    pub(super) host: String,
    pub(super) code: String,
    pub(super) has_message: u8,
}

impl Entry {
    pub(super) fn number(&self) -> Option<u64> {
        let digits = self.name.strip_prefix("query-")?;
        (digits.len() == 10 && digits.bytes().all(|byte| byte.is_ascii_digit()))
            .then(|| digits.parse().ok())?
    }
}

impl Nodes {
    /// Two rows of one answer.
    pub(super) fn with(mut self, other: Self) -> Self {
        self.changed = self.changed.max(other.changed);
        self.entries.extend(other.entries);
        self.results.extend(other.results);
        self
    }

    pub(super) fn entries(&self) -> impl Iterator<Item = &Entry> {
        self.entries.iter().map(|Nested(entry)| entry)
    }

    /// The rows of the entries with these tokens. `None` if anything about one of them is unusual: the system table must then
    /// say what it is, so that both sources always give the same evidence (J-1).
    pub(super) fn rows(&self, cluster: &str, tokens: &[&str]) -> Option<Vec<QueueRow>> {
        let wanted = self.entries().filter(|entry| tokens.contains(&entry.token.as_str()));
        Some(wanted.map(|entry| self.rows_of(entry, cluster)).collect::<Option<Vec<_>>>()?.concat())
    }

    fn rows_of(&self, entry: &Entry, cluster: &str) -> Option<Vec<QueueRow>> {
        let field = |name: &str| entry.text.split('\n').find_map(|line| line.strip_prefix(name));
        let query = unescape(field("query: ")?)?;
        let hosts = field("hosts: ")?.strip_prefix("['")?.strip_suffix("']")?;
        let hosts: Vec<&str> = hosts.split("','").collect();
        let results = self.results.iter().map(|Nested(result)| result);
        let results: Vec<&HostResult> = results.filter(|result| result.entry == entry.name).collect();
        // Without its children `active` and `finished`, an entry is being created or removed.
        let usual = entry.children >= 2
            && parse_statement(&query)?.cluster == cluster
            && results.iter().all(|result| hosts.contains(&result.host.as_str()))
            && (1..hosts.len()).all(|at| !hosts[..at].contains(&hosts[at]));
        let row = |id: &&str| {
            let (host, port) = id.rsplit_once(':')?;
            // Section E does not tell Active from Inactive.
            let (status, exception_code, exception_text) =
                match results.iter().find(|result| result.host == *id) {
                    None => ("Inactive", None, ExceptionText::Null),
                    Some(result) => {
                        let text =
                            if result.has_message == 0 { ExceptionText::Empty } else { ExceptionText::Some };
                        ("Finished", Some(i64::from(result.code.parse::<u16>().ok()?)), text)
                    }
                };
            Some(QueueRow {
                entry: entry.name.clone(),
                token: entry.token.clone(),
                cluster: cluster.to_owned(),
                query: query.clone(),
                host: Some(host_name(host)?),
                port: Some(port.parse().ok()?),
                status: Some(status.to_owned()),
                exception_code,
                exception_text,
            })
        };
        usual.then(|| hosts.iter().map(row).collect())?
    }
}

/// Undoes the escapes with which a server stores a statement on one line.
fn unescape(line: &str) -> Option<String> {
    let (mut text, mut characters) = (String::new(), line.chars());
    while let Some(character) = characters.next() {
        text.push(match character {
            '\\' => match characters.next()? {
                'b' => '\u{8}',
                'f' => '\u{c}',
                'n' => '\n',
                'r' => '\r',
                't' => '\t',
                '0' => '\0',
                same @ ('\\' | '\'') => same,
                _ => return None,
            },
            plain => plain,
        });
    }
    Some(text)
}

/// A host id has `%XX` for every byte but letters, digits and `_`.
fn host_name(escaped: &str) -> Option<String> {
    let mut parts = escaped.split('%');
    let mut bytes = parts.next()?.as_bytes().to_vec();
    for part in parts {
        let (code, rest) = part.split_at_checked(2)?;
        bytes.push(u8::from_str_radix(code, 16).ok()?);
        bytes.extend(rest.bytes());
    }
    String::from_utf8(bytes).ok()
}
