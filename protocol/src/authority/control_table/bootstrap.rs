//! B-6: what the DDL queue tells of the statements that were to create a control table, whichever process sent them.

use crate::observation::inventory::Inventory;
use crate::observation::queue::{HostResult, QueueRow, host_result};
use crate::types::canonical::{Canonical, Digest};
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::{Action, CorrelationToken, RootId, TOKEN_PREFIX};
use crate::types::rule::Rule;
use std::collections::BTreeSet;

/// The operation that the tokens of a control table's CREATE carry: one for each root.
pub fn bootstrap_operation(root: RootId) -> Digest {
    Canonical::new("bootstrap/v1").text(&root.to_string()).digest()
}

/// What became of them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Bootstraps {
    /// The queue shows none, or the last one is done on every replica.
    Over,
    /// One may still run on these: nothing is sent beside it.
    Open(Vec<String>),
    /// The last one failed.
    Failed(Finding),
}

/// Reads them from the rows of our entries. Only replicas count: a host that is gone never finishes anything.
pub fn bootstraps(root: RootId, rows: &[QueueRow], inventory: &Inventory) -> Bootstraps {
    let prefix = prefix(root);
    let mut open = BTreeSet::new();
    let mut done: Vec<(&str, String, u32)> = Vec::new();
    for row in rows.iter().filter(|row| row.token.starts_with(&prefix)) {
        let replica = match (&row.host, row.port) {
            (Some(host), Some(port)) => match inventory.by_endpoint(host, port) {
                Some(replica) => inventory.name_of(replica),
                None => continue,
            },
            _ => "a host that the queue does not name".to_owned(),
        };
        match host_result(row.status.as_deref(), row.exception_code, row.exception_text) {
            HostResult::TerminalSuccess => done.push((&row.entry, replica, 0)),
            HostResult::TerminalFailure(code) => done.push((&row.entry, replica, code)),
            HostResult::InProgress | HostResult::Unknown => {
                open.insert(replica);
            }
        }
    }
    if !open.is_empty() {
        return Bootstraps::Open(open.into_iter().collect());
    }
    // Names of entries end in ten digits: they sort as they were queued.
    let last = done.iter().map(|(entry, ..)| *entry).max();
    let of_last = done.iter().filter(|(entry, ..)| Some(*entry) == last);
    let codes: Vec<(String, u32)> = of_last.map(|(_, replica, code)| (replica.clone(), *code)).collect();
    if codes.iter().all(|(_, code)| *code == 0) {
        Bootstraps::Over
    } else {
        Bootstraps::Failed(refused(codes))
    }
}

/// B-4: the token of the newest of them that the queue still shows.
pub(crate) fn last_bootstrap(root: RootId, rows: &[QueueRow]) -> Option<CorrelationToken> {
    let ours = rows.iter().filter(|row| row.token.starts_with(&prefix(root)));
    CorrelationToken::try_from(ours.max_by_key(|row| &row.entry)?.token.clone()).ok()
}

fn prefix(root: RootId) -> String {
    format!("{TOKEN_PREFIX}:{}:{}:", bootstrap_operation(root), Action::Bootstrap.as_str())
}

/// B-4: the replicas that could not create the control table, with the server's codes.
pub fn refused(mut codes: Vec<(String, u32)>) -> Finding {
    codes.retain(|(_, code)| *code != 0);
    codes.sort();
    let failed: Vec<String> = codes.iter().map(|(replica, code)| format!("{replica} code {code}")).collect();
    let message = format!(
        "the control table could not be created: {}. Check keeper_map_path_prefix and the user's grants. The operator retries after a spec edit or a replica restart, or within an hour",
        failed.join(", ")
    );
    Rule::B4.blocks(ErrorCode::CapabilityMissing, message)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::observation::inventory::Replica;
    use crate::observation::queue::ExceptionText;
    use crate::types::identity::{Random, ServerUuid};

    fn root(byte: u8) -> RootId {
        RootId::draw(&Random([byte; 32]))
    }

    fn inventory() -> Inventory {
        let replica = |n: u32| Replica {
            shard: 1,
            number: n,
            host: format!("h{n}"),
            port: 9000,
            server_uuid: ServerUuid::parse(&format!("00000000-0000-0000-0000-{n:012}")).expect("a UUID"),
        };
        Inventory { cluster: "main".into(), replicas: vec![replica(1), replica(2)] }
    }

    fn row(entry: u32, of: RootId, host: &str, code: Option<i64>) -> QueueRow {
        let token = CorrelationToken::draw(bootstrap_operation(of), Action::Bootstrap, 0, &Random([9; 32]));
        QueueRow {
            entry: format!("query-{entry:010}"),
            token: token.as_str().to_owned(),
            cluster: "main".into(),
            query: "CREATE".into(),
            host: Some(host.into()),
            port: Some(9000),
            status: Some(if code.is_some() { "Finished" } else { "Inactive" }.into()),
            exception_code: code,
            exception_text: match code {
                None => ExceptionText::Null,
                Some(0) => ExceptionText::Empty,
                Some(_) => ExceptionText::Some,
            },
        }
    }

    fn of(rows: &[QueueRow]) -> Bootstraps {
        bootstraps(root(1), rows, &inventory())
    }

    // proves: B-6
    #[test]
    fn an_entry_that_may_still_run_is_open_whatever_else_is_there() {
        let second = Bootstraps::Open(vec!["h2:9000 (replica 2)".into()]);
        let (one, paused) = (row(7, root(1), "h1", Some(0)), row(7, root(1), "h2", None));
        assert_eq!(of(&[one.clone(), paused.clone()]), second);
        // A later one is over on every replica: the older one may still come.
        let later = [row(8, root(1), "h1", Some(0)), row(8, root(1), "h2", Some(36))];
        assert_eq!(of(&[&[one, paused][..], &later].concat()), second);
        // Evidence that proves nothing.
        let strange = QueueRow { status: Some("Removing".into()), ..row(7, root(1), "h2", None) };
        assert_eq!(of(std::slice::from_ref(&strange)), second);
        let nameless = QueueRow { host: None, ..strange };
        assert!(matches!(of(&[nameless]), Bootstraps::Open(_)));
    }

    // proves: B-4, B-6
    #[test]
    fn the_last_entry_tells_and_names_who_failed() {
        assert_eq!(of(&[]), Bootstraps::Over);
        let failed = [row(7, root(1), "h2", Some(36)), row(7, root(1), "h1", Some(0))];
        let Bootstraps::Failed(finding) = of(&failed) else { panic!("failed") };
        assert_eq!((finding.code, finding.rule), (ErrorCode::CapabilityMissing, "B-4"));
        assert!(
            finding.message.contains("created: h2:9000 (replica 2) code 36. Check"),
            "{}",
            finding.message
        );
        let mended = [row(12, root(1), "h1", Some(0)), row(12, root(1), "h2", Some(0))];
        assert_eq!(of(&[&failed[..], &mended].concat()), Bootstraps::Over);
        let last = |rows: &[QueueRow]| last_bootstrap(root(1), rows).map(String::from);
        assert_eq!(last(&[&mended[..], &failed].concat()), Some(mended[0].token.clone()));
        assert_eq!(last(&[row(13, root(2), "h1", Some(0))]), None);
        assert!(matches!(
            of(&[&mended[..], &[row(13, root(1), "h1", Some(60))]].concat()),
            Bootstraps::Failed(_)
        ));
    }

    // proves: B-6
    #[test]
    fn what_is_of_another_root_or_of_no_member_is_nobodys_business() {
        let publish =
            CorrelationToken::draw(bootstrap_operation(root(1)), Action::Publish, 0, &Random([9; 32]));
        let others = [
            row(7, root(2), "h1", Some(36)),
            row(7, root(1), "h3", None),
            QueueRow { token: publish.as_str().into(), ..row(7, root(1), "h1", None) },
        ];
        assert_eq!(of(&others), Bootstraps::Over);
    }
}
