//! What a publication costs the servers, and a long DDL queue to measure it against.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use tokio::sync::Barrier;

use crate::Environment;
use crate::cluster::{MemberSpec, literal};
use crate::error::{Context, Result};
use crate::evidence::{QUEUE_IN_KEEPER, QUEUE_TABLE};
use crate::keeper::DDL_QUEUE;
use crate::proxy::{Fault, Hook, Installed, Rule, StatementKind};

/// Entries in one Keeper transaction, which may have 1 MiB.
const AT_ONCE: usize = 50;

impl Environment {
    /// Adds so many entries to the DDL queue, as a server writes them and finished on every member. Returns their names.
    pub async fn fill_queue(&self, entries: usize) -> Result<Vec<String>> {
        let hosts: Vec<String> = self.cluster.spec.members.iter().map(MemberSpec::ddl_host_id).collect();
        let text = format!(
            "version: 5\nquery: DROP TABLE IF EXISTS default.filler ON CLUSTER {}\nhosts: ['{}']\ninitiator: {}\n\
             settings: log_comment = 'filler'\ntracing: 00000000-0000-0000-0000-000000000000\n0\n\n0\n\
             initial_query_id: filler\n",
            self.cluster.spec.cluster,
            hosts.join("','"),
            hosts.first().context("a member")?,
        );
        self.add_finished_entries(&text, entries).await
    }

    /// The same with this text. Nobody else may queue a statement meanwhile.
    pub async fn add_finished_entries(&self, text: &str, entries: usize) -> Result<Vec<String>> {
        let client = self.keeper().client().await?;
        let queued = client.list_children(DDL_QUEUE).await.context(DDL_QUEUE)?;
        // Keeper counts these nodes too, so it gives a later entry a higher number. Its own next number shows nowhere.
        let numbers = queued.iter().filter_map(|name| name.strip_prefix("query-")?.parse::<usize>().ok());
        let first = numbers.max().map_or(0, |newest| newest + 1);
        let names: Vec<String> =
            (first..first + entries).map(|number| format!("query-{number:010}")).collect();
        let nodes_of = |name: &String| {
            let entry = format!("{DDL_QUEUE}/{name}");
            let hosts = self.cluster.spec.members.iter().map(MemberSpec::ddl_host_id);
            let results =
                String::from_iter(hosts.map(|host| format!(", ('{entry}/finished', '{host}', '0\\n')")));
            format!("('{DDL_QUEUE}', '{name}', {}), ('{entry}', 'active', ''){results}", literal(text))
        };
        // One transaction has an entry and its results, because a server would execute an entry without them.
        for batch in names.chunks(AT_ONCE) {
            let nodes = Vec::from_iter(batch.iter().map(nodes_of)).join(", ");
            let insert = format!("INSERT INTO system.zookeeper (path, name, value) VALUES {nodes}");
            self.cluster.member(0)?.sql_with(&insert, &[("async_insert", "0")]).await?;
        }
        Ok(names)
    }

    /// Requests that all servers have sent to Keeper so far, their background work included.
    pub async fn keeper_requests(&self) -> Result<u64> {
        let mut requests = 0;
        for member in &self.cluster.members {
            let count = member
                .sql("SELECT sum(value) FROM system.events WHERE event = 'ZooKeeperTransactions'")
                .await?;
            requests += count.trim().parse::<u64>().context("ZooKeeperTransactions")?;
        }
        Ok(requests)
    }

    /// Counts the round trips of the next publication, without a clock. Writes, their read-backs and reads of the queue go to one
    /// member. Any other read waits until every member has one, so a publication that asks them in turn stands still.
    pub fn count_round_trips(&self) -> Result<RoundTrips> {
        let trips = Arc::new(AtomicUsize::new(0));
        let shared = Arc::new((Barrier::new(self.proxies.len()), AtomicBool::new(false), Arc::clone(&trips)));
        let hook = Hook::new(move |statement| {
            let shared = Arc::clone(&shared);
            async move {
                let (everyone, written, trips) = &*shared;
                let write = matches!(statement.kind, StatementKind::Insert | StatementKind::Update);
                let alone = written.swap(write, Ordering::SeqCst)
                    || statement.kind.is_mutation()
                    || [QUEUE_TABLE, QUEUE_IN_KEEPER].iter().any(|source| statement.text.contains(source));
                if alone || everyone.wait().await.is_leader() {
                    trips.fetch_add(1, Ordering::SeqCst);
                }
                Ok(std::future::ready(Ok(())))
            }
        });
        Ok(RoundTrips { trips, rule: self.rule(Rule::new(Fault::Around(hook)).lasting())? })
    }
}

/// See [`Environment::count_round_trips`].
#[derive(Debug)]
pub struct RoundTrips {
    trips: Arc<AtomicUsize>,
    rule: Installed,
}

impl RoundTrips {
    /// Stops counting.
    pub fn end(self) -> usize {
        self.rule.remove();
        self.trips.load(Ordering::SeqCst)
    }
}
