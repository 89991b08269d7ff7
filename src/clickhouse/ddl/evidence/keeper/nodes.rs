//! The queue's nodes in Keeper, and the rows that `system.distributed_ddl_queue` shows for them.

use crate::clickhouse::rows::rows;
use publication_protocol::observation::queue::{ExceptionText, QueueRow};
use publication_protocol::sql::parse::parse_statement;

rows! {
    /// [`crate::clickhouse::sql::queue_window`] and its like. `text` is a wanted entry's text, or a result's code.
    pub(super) NodeRow of "system.zookeeper" {
        path: String,
        name: String,
        created: i64,
        created_s: u32,
        children: i32,
        bytes: i32,
        token: String,
        text: String,
    }
}

/// What one read has found.
#[derive(Default)]
pub(super) struct Nodes {
    /// The Keeper transaction that last created or deleted an entry.
    pub(super) changed: i64,
    /// How many entries had been created or deleted by then.
    pub(super) changes: i64,
    pub(super) entries: Vec<Entry>,
    pub(super) results: Vec<HostResult>,
}

pub(super) struct Entry {
    pub(super) name: String,
    /// The Keeper transaction that created it.
    pub(super) created: i64,
    pub(super) created_s: u32,
    pub(super) children: i32,
    /// Empty unless it is one of the operator's.
    pub(super) token: String,
    /// Empty unless its token was asked for.
    pub(super) text: String,
}

/// The node `<entry>/finished/<host>`.
pub(super) struct HostResult {
    pub(super) entry: String,
    pub(super) host: String,
    pub(super) code: String,
    pub(super) has_message: bool,
}

impl Entry {
    pub(super) fn number(&self) -> Option<u64> {
        let digits = self.name.strip_prefix("query-")?;
        (digits.len() == 10 && digits.bytes().all(|byte| byte.is_ascii_digit()))
            .then(|| digits.parse().ok())?
    }
}

impl Nodes {
    pub(super) fn of(rows: Vec<NodeRow>) -> Self {
        let mut nodes = Self::default();
        for NodeRow { path, name, created, created_s, children, bytes, token, text, .. } in rows {
            if path.is_empty() {
                nodes.changed = created;
                nodes.changes = children.into();
            } else if let Some((_, entry)) = path.strip_suffix("/finished").and_then(|it| it.rsplit_once('/'))
            {
                // The code has a line of its own.
                let has_message = usize::try_from(bytes) != Ok(text.len() + 1);
                nodes.results.push(HostResult {
                    entry: entry.to_owned(),
                    host: name,
                    code: text,
                    has_message,
                });
            } else {
                nodes.entries.push(Entry { name, created, created_s, children, token, text });
            }
        }
        nodes
    }

    /// The rows of the entries with these tokens. `None` if anything about one of them is unusual: the system table must then
    /// say what it is, so that both sources always give the same evidence (J-1).
    pub(super) fn rows(&self, cluster: &str, tokens: &[&str]) -> Option<Vec<QueueRow>> {
        let wanted = self.entries.iter().filter(|entry| tokens.contains(&entry.token.as_str()));
        Some(wanted.map(|entry| self.rows_of(entry, cluster)).collect::<Option<Vec<_>>>()?.concat())
    }

    fn rows_of(&self, entry: &Entry, cluster: &str) -> Option<Vec<QueueRow>> {
        let field = |name: &str| entry.text.split('\n').find_map(|line| line.strip_prefix(name));
        let query = unescape(field("query: ")?)?;
        let hosts = field("hosts: ")?.strip_prefix("['")?.strip_suffix("']")?;
        let hosts: Vec<&str> = hosts.split("','").collect();
        let results: Vec<&HostResult> =
            self.results.iter().filter(|result| result.entry == entry.name).collect();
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
                            if result.has_message { ExceptionText::Some } else { ExceptionText::Empty };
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
