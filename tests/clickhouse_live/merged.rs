//! The query that reads a member's tables, the user's rights and the Keeper record at once.

use super::authority::update;
use super::{Live, WITHIN, ask, one, row};
use publication_e2e::cluster::PUBLISHER;
use publication_e2e::proxy::{Fault, FaultProxy, Overlay, Rule};
use publication_operator::clickhouse::{Authority, Connection, ConnectionSpec, Endpoint, MemberCatalog};
use publication_protocol::authority::{Mutation, MutationOutcome};
use publication_protocol::ports::{Catalog, ControlTable, MembersAsk, ReadFailure, Scope};
use std::sync::Arc;

/// The first member's catalog, and the proxy that it is read through.
async fn first_member(live: &Live) -> (FaultProxy, MemberCatalog) {
    let proxy = FaultProxy::start(0, live.cluster.members[0].http()).await.unwrap();
    let spec = ConnectionSpec { endpoints: vec![Endpoint::parse(&proxy.url()).unwrap()], ..live.spec() };
    (proxy, MemberCatalog::new(Arc::new(Connection::new(spec).unwrap())))
}

/// The server's read of its catalog waits at a gate of the test, and the record changes meanwhile.
// proves: F, D-1
pub async fn the_record_is_read_after_the_tables(live: &Live) {
    let (member, server) = (&live.cluster.members[0], &live.servers()[0]);
    let (authority, done) = (Authority::new(live.connection()), one(MutationOutcome::Acknowledged));
    let (first, second) = (row("ordered", "PREPARED", 0, "{}"), row("ordered", "DISPATCHING", 1, "{}"));
    assert_eq!(authority.mutate(server, &Mutation::Insert(first.clone())).await, done);
    let gate = FaultProxy::start(0, member.http()).await.unwrap();
    let held = gate.rule(Rule::new(Fault::HoldRequest).lasting());
    member.sql(&format!("GRANT URL, CREATE TEMPORARY TABLE ON *.* TO {PUBLISHER}")).await.unwrap();
    let (proxy, catalog) = first_member(live).await;
    let waits = format!("name IN (SELECT line FROM url('{}/ping', LineAsString))", gate.url());
    proxy.overlay(Some(Overlay::system("databases").hide(&waits)));
    let change = async {
        held.reached(1, WITHIN).await.unwrap();
        assert_eq!(authority.mutate(server, &update(&second, 0, &first)).await, done);
        held.release();
    };
    let ask = ask(Scope::Each);
    let ((members, read), ()) = tokio::join!(catalog.members_then_slot(&ask, "ordered"), change);
    assert_eq!((members.members.len(), proxy.records().len()), (1, 1), "{members:?}");
    assert_eq!(read.unwrap().rows[0].1.as_ref().map(|found| &found.row), Some(&second));
    live.cluster.reset_publisher().await.unwrap();
    live.cluster.grant_on("my-db").await.unwrap();
}

// proves: K19, B-2
pub async fn absence_is_proved_in_the_same_query(live: &Live) {
    const RETIRED: &str = "order__retired_0123456789abcdef";
    let (member, (proxy, catalog)) = (&live.cluster.members[0], first_member(live).await);
    let ask = MembersAsk { names: vec!["order".into(), RETIRED.into()], ..ask(Scope::Each) };
    let failures = async || {
        let (answer, _) = catalog.members_then_slot(&ask, "key").await;
        answer.failures.into_iter().map(|(_, failure)| failure).collect::<Vec<_>>()
    };
    assert_eq!((failures().await, proxy.records().len()), (vec![], 1));

    member.sql(&format!("CREATE TABLE `my-db`.{RETIRED} (id UInt64) ENGINE = Null")).await.unwrap();
    let policy = format!("CREATE ROW POLICY hides ON system.tables USING name != '{RETIRED}' TO {PUBLISHER}");
    member.sql(&policy).await.unwrap();
    assert_eq!(failures().await, [ReadFailure::Unavailable]);
    member.sql("DROP ROW POLICY hides ON system.tables").await.unwrap();
    member.sql(&format!("REVOKE ALL ON `my-db`.{RETIRED} FROM {PUBLISHER}")).await.unwrap();
    assert_eq!(failures().await, [ReadFailure::AccessDenied]);
    member.sql(&format!("DROP TABLE `my-db`.{RETIRED}")).await.unwrap();
    live.cluster.reset_publisher().await.unwrap();
    live.cluster.grant_on("my-db").await.unwrap();
}
