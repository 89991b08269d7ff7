//! N-8: the DDL queue through `system.zookeeper`, against the system table of the same server.

use super::{Live, clock};
use publication_e2e::cluster::CLUSTER;
use publication_e2e::evidence::QUEUE_TABLE;
use publication_operator::clickhouse::{DistributedDdl, KeeperQueue};
use publication_protocol::driver::ports::Ddl;
use publication_protocol::observation::queue::QueueRow;
use publication_protocol::types::identity::CorrelationToken;
use std::collections::BTreeSet;
use std::sync::Arc;

/// Every statement that the operator has sent so far, whatever the names in it.
// proves: N-8, D-4
pub async fn both_sources_agree(live: &Live) {
    let ((proxies, connection), queue) = (live.through_proxies().await, Arc::new(KeeperQueue::default()));
    assert_eq!(queue.probe(&connection).await.as_deref(), Ok("/clickhouse/task_queue/ddl"));
    let ddl = DistributedDdl::new(connection, clock()).through(queue);
    let in_table = ddl.all_ours().await.unwrap();
    proxies[0].clear_log();
    let tokens: BTreeSet<&String> = in_table.iter().map(|row| &row.token).collect();
    for token in &tokens {
        let read = ddl.scan(CLUSTER, &[CorrelationToken::try_from((*token).clone()).unwrap()]).await.unwrap();
        let shown: BTreeSet<&QueueRow> = in_table.iter().filter(|row| row.token == **token).collect();
        assert_eq!(read.iter().collect::<BTreeSet<_>>(), shown);
    }
    let asked = proxies[0].records();
    assert!(asked.iter().all(|record| !record.statement.text.contains(QUEUE_TABLE)), "{asked:?}");
    assert!(tokens.len() > 16, "{tokens:?}");
}
