//! A table that the user may not see does not pass for an absent one.

use super::{Live, ask};
use publication_e2e::cluster::PUBLISHER;
use publication_operator::clickhouse::ReplicaCatalog;
use publication_protocol::driver::ports::Catalog;
use publication_protocol::observation::failure::ReadFailure;
use publication_protocol::observation::replicas::{ReplicasAsk, Scope};

// proves: K19, B-2
pub async fn a_hidden_table_is_not_absent(live: &Live) {
    const RETIRED: &str = "order__retired_0123456789abcdef";
    let (member, catalog) = (&live.cluster.members[0], ReplicaCatalog::new(live.connection()));
    let ask = ReplicasAsk { names: vec!["order".into(), RETIRED.into()], ..ask(Scope::Each) };
    let failures = async || {
        let answer = catalog.states(&ask).await;
        answer.failures.into_iter().map(|(_, failure)| failure).collect::<Vec<_>>()
    };
    assert_eq!(failures().await, []);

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
