//! What `plan` and `doctor` found: one shape, as programs read it and as people do.

use super::text::wrapped;
use super::{label, pages};
use publication_protocol::admission::preflight::Older;
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::finding::{Finding, Severity};
use serde::Serialize;

/// The remedy for a read from the Kubernetes API that failed.
pub(crate) const CHECK_KUBECONFIG: &str =
    "Check your kubeconfig, your permissions and that the API server is reachable.";

/// Weight of a finding, heaviest first.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, serde::Deserialize, strum::IntoStaticStr,
)]
#[serde(rename_all = "camelCase")]
#[strum(serialize_all = "UPPERCASE")]
pub enum Level {
    /// Somebody must change something.
    Block,
    /// It could not be read.
    Unknown,
    /// It may pass by itself.
    Wait,
    /// Shown, and nothing is held back by it.
    Warn,
    /// It was looked at, and is as it must be.
    Ok,
}

impl Level {
    /// As people see it.
    pub fn word(self) -> &'static str {
        self.into()
    }
}

/// One finding.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Note {
    /// Its weight.
    pub level: Level,
    /// What was looked at (`doctor`).
    #[serde(skip_serializing_if = "Option::is_none")]
    pub check: Option<&'static str>,
    /// Public code, where there is one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub code: Option<&'static str>,
    /// The rule that asks for it.
    pub rule: &'static str,
    /// The replicas that it speaks of.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[serde(rename = "members")]
    pub replicas: Vec<String>,
    /// What was found.
    pub message: String,
    /// What a person does.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub remedy: Option<String>,
    /// As in `status.error`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cause: Option<&'static str>,
}

impl Note {
    /// A finding. `unread`: what the caller may not read, the operator may.
    pub fn of(finding: &Finding, unread: bool) -> Self {
        let level = match finding.severity {
            _ if unread => Level::Unknown,
            Severity::Block => Level::Block,
            Severity::Wait => Level::Wait,
            Severity::Warn => Level::Warn,
        };
        let remedy = finding.remedy.map_or_else(|| pages::remedy(finding.code), str::to_owned);
        Self {
            code: Some(finding.code.as_str()),
            remedy: Some(remedy),
            cause: finding.cause.map(Into::into),
            ..Self::plain(level, finding.rule, finding.message.clone())
        }
    }

    /// What has no public code.
    pub fn plain(level: Level, rule: &'static str, message: String) -> Self {
        Self {
            level,
            check: None,
            code: None,
            rule,
            replicas: Vec::new(),
            message,
            remedy: None,
            cause: None,
        }
    }

    /// An older entry of the queue: nothing is wrong with a publication that waits behind it.
    pub fn older(older: &Older) -> Self {
        let remedy = "Check system.distributed_ddl_queue and system.processes on that replica to see what delays the entry. \
                      For details, run `publication-operator explain OlderEntry`.";
        Self { remedy: Some(remedy.to_owned()), ..Self::plain(Level::Warn, Older::RULE, older.to_string()) }
    }

    /// Has this code.
    pub fn is(&self, code: ErrorCode) -> bool {
        self.code == Some(code.as_str())
    }

    pub fn shown(&self, width: usize) -> String {
        self.with_heading(&format!(" ({})", self.rule), width)
    }

    pub(crate) fn without_rule(&self, width: usize) -> String {
        self.with_heading("", width)
    }

    fn with_heading(&self, rule: &str, width: usize) -> String {
        let code = self.code.map(|code| format!(" {code}")).unwrap_or_default();
        let check = self.check.map(|check| format!(" {}", label::shown(check))).unwrap_or_default();
        let mut text = format!("  {}{code}{rule}{check}\n", self.level.word());
        text.push_str(&wrapped("      ", &self.message, width));
        if let Some(remedy) = &self.remedy {
            // What follows an empty line is configuration to copy, and keeps its layout.
            let (advice, snippet) = remedy.split_once("\n\n").unwrap_or((remedy, ""));
            text.push_str(&wrapped("      ", &format!("-> {advice}"), width));
            text.extend(snippet.lines().map(|line| format!("         {line}\n")));
        }
        text
    }
}

/// A replica as messages may name it.
#[derive(Debug, Clone)]
pub struct Named {
    /// To people.
    pub name: String,
    /// Otherwise: by server, host, endpoint.
    pub others: Vec<String>,
}

impl Named {
    /// The message split at each mention of this replica; none if the message does not name it.
    fn split<'a>(&self, message: &'a str) -> Option<Vec<&'a str>> {
        let spellings = std::iter::once(&self.name).chain(&self.others);
        spellings.map(|name| split_at_name(message, name)).find(|parts| parts.len() > 1)
    }
}

/// Only a whole name counts: `ch:812` is not named by `ch:8123`, nor `ch:9000` by `old-ch:9000`.
fn split_at_name<'a>(message: &'a str, name: &str) -> Vec<&'a str> {
    let mut parts = Vec::new();
    let mut from = 0;
    for (at, _) in message.match_indices(name) {
        let (before, after) = (&message[..at], &message[at + name.len()..]);
        let longer = before.ends_with(|c: char| c.is_alphanumeric() || matches!(c, '-' | '_' | '.'))
            || after.starts_with(char::is_alphanumeric);
        if !longer {
            parts.push(&message[from..at]);
            from = at + name.len();
        }
    }
    parts.push(&message[from..]);
    parts
}

/// Merges notes that differ only in the replica that they name, and sorts the most severe first.
///
/// A [`Finding`] has no field for its replica, so the known replica names are looked up in the message. The wording
/// around a name does not matter, and no level, code or remedy changes.
pub fn grouped(notes: Vec<Note>, replicas: &[Named]) -> Vec<Note> {
    const REPLICA: &str = "\0";
    let mut groups: Vec<(Note, Vec<usize>)> = Vec::new();
    for note in notes {
        let named: Vec<(usize, Vec<&str>)> =
            replicas.iter().enumerate().filter_map(|(at, m)| Some((at, m.split(&note.message)?))).collect();
        let ([(at, parts)], Level::Block | Level::Unknown | Level::Wait | Level::Warn) =
            (named.as_slice(), note.level)
        else {
            let names = named.iter().map(|(at, _)| replicas[*at].name.clone()).collect();
            groups.push((Note { replicas: names, ..note }, Vec::new()));
            continue;
        };
        let alike = Note { message: parts.join(REPLICA), replicas: Vec::new(), ..note.clone() };
        match groups.iter_mut().find(|(known, at)| !at.is_empty() && *known == alike) {
            Some((_, known)) => known.push(*at),
            None => groups.push((alike, vec![*at])),
        }
    }
    let mut notes: Vec<Note> = groups
        .into_iter()
        .map(|(note, mut at)| {
            at.sort_unstable();
            at.dedup();
            let names: Vec<String> = at.iter().map(|at| replicas[*at].name.clone()).collect();
            if names.is_empty() {
                return note;
            }
            Note { message: note.message.replace(REPLICA, &names.join(", ")), replicas: names, ..note }
        })
        .collect();
    notes.sort_by_key(|note| note.level);
    notes
}

#[cfg(test)]
mod tests {
    use super::*;

    fn replicas() -> Vec<Named> {
        let named =
            |n: u32| Named { name: format!("h{n}:9000 (replica {n})"), others: vec![format!("h{n}:9000")] };
        vec![named(1), named(2), named(3)]
    }

    fn on(level: Level, message: &str) -> Note {
        Note::plain(level, "B-7", message.to_owned())
    }

    #[test]
    fn alike_on_several_members_is_one_finding_in_their_order() {
        let missing =
            |n: u32| on(Level::Block, &format!("candidate: t is missing on h{n}:9000 (replica {n})"));
        let warn = on(Level::Warn, "h2:9000 (replica 2): queue_size = 3");
        let notes = grouped(vec![warn.clone(), missing(3), missing(1), missing(1)], &replicas());
        let (one, three) = ("h1:9000 (replica 1)", "h3:9000 (replica 3)");
        assert_eq!(notes[0].message, format!("candidate: t is missing on {one}, {three}"));
        assert_eq!(notes[0].replicas, [one, three]);
        assert_eq!((notes.len(), &notes[1].message), (2, &warn.message));
    }

    #[test]
    fn a_replica_is_not_named_by_a_longer_name_that_holds_its_own() {
        let names = ["ch:812", "ch:8123", "old-ch:812"];
        let replicas = names.map(|name| Named { name: name.to_owned(), others: Vec::new() });
        for name in names {
            let notes = grouped(vec![on(Level::Wait, &format!("No response from {name}."))], &replicas);
            assert_eq!(notes[0].replicas, [name]);
        }
    }

    #[test]
    fn what_differs_in_anything_else_stays_apart() {
        let count = |n: u32| on(Level::Wait, &format!("rows: {n} counted on h{n}:9000 (replica {n})"));
        let both = on(Level::Block, "h1:9000 (replica 1) has A, h2:9000 (replica 2) has B");
        let notes = grouped(vec![count(1), count(2), both, on(Level::Block, "nobody")], &replicas());
        assert_eq!(notes.len(), 4);
        assert_eq!(notes[0].replicas.len(), 2, "it names both, and is their one finding");
        assert!(notes[1].replicas.is_empty());
    }
}
