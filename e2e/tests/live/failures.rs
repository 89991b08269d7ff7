//! Wrong credentials, wrong servers, members and a Keeper that are gone.

use super::authority::update;
use super::{Live, WITHIN, ask, clock, one, random, row, token};
use publication_e2e::cluster::{CLUSTER, literal};
use publication_e2e::keeper::DDL_QUEUE;
use publication_e2e::poll::eventually;
use publication_e2e::proxy::{Fault, Rule};
use publication_operator::clickhouse::{
    Authority, BootstrapOutcome, Connection, ConnectionSpec, DistributedDdl, Endpoint, ReplicaCatalog,
};
use publication_protocol::authority::{Mutation, MutationOutcome};
use publication_protocol::driver::ports::{Catalog, ControlTable, Ddl};
use publication_protocol::observation::failure::{ReadFailure, Silence};
use publication_protocol::observation::replicas::Scope;
use publication_protocol::types::identity::{Action, RootId, ServerUuid};
use std::collections::BTreeMap;
use std::sync::Arc;

// proves: K30
pub async fn wrong_password(live: &Live) {
    for password in ["wrong", "a@^b/", "naïve: пароль\n"] {
        let connection =
            Connection::new(ConnectionSpec { password: password.into(), ..live.spec() }).unwrap();
        let authority = Authority::new(Arc::new(connection));
        let read = authority.read_all("key").await;
        assert!(read.rows.is_empty());
        assert!(read.failures.iter().all(|(_, failure)| *failure == ReadFailure::Credentials), "{read:?}");
    }
    for password in ["a@^b/", "naïve: пароль\n", " space "] {
        let user = format!("CREATE USER OR REPLACE rotated IDENTIFIED BY {}", literal(password));
        live.cluster.sql_everywhere(&user).await.unwrap();
        live.cluster.sql_everywhere("GRANT SELECT ON *.* TO rotated").await.unwrap();
        let spec = ConnectionSpec { user: "rotated".into(), password: password.into(), ..live.spec() };
        let authority = Authority::new(Arc::new(Connection::new(spec).unwrap()));
        assert_eq!(authority.read_all("key").await.rows.len(), 2);
    }
}

// proves: B-2, K09
pub async fn wrong_servers(live: &Live) {
    let servers = live.servers();
    let spec = live.spec();
    let labels: Vec<_> = spec.endpoints.iter().map(|e| e.label().to_owned()).collect();
    // Another server than the one that was known there.
    let swapped =
        BTreeMap::from([(labels[0].clone(), servers[1].clone()), (labels[1].clone(), servers[0].clone())]);
    let spec = ConnectionSpec { known_servers: swapped, ..spec };
    let read = Authority::new(Arc::new(Connection::new(spec.clone()).unwrap())).read_all("key").await;
    assert!(read.rows.is_empty());
    assert!(read.failures.iter().all(|(_, failure)| *failure == ReadFailure::WrongServer), "{read:?}");
    // One server behind two endpoints.
    let port = live.cluster.members[0].spec.http_port;
    let endpoints =
        ["127.0.0.1", "localhost"].map(|h| Endpoint::parse(&format!("http://{h}:{port}")).unwrap());
    let spec = ConnectionSpec { endpoints: endpoints.to_vec(), known_servers: BTreeMap::new(), ..spec };
    let read = Authority::new(Arc::new(Connection::new(spec).unwrap())).read_all("key").await;
    assert_eq!((read.rows.len(), read.failures.len()), (1, 1), "{read:?}");
    assert!(matches!(read.failures[0].1, ReadFailure::SameServer(0 | 1)), "{read:?}");
}

// proves: B-2, D-3, K14
pub async fn a_member_is_gone(live: &mut Live) {
    let connection = live.connection();
    let catalog = ReplicaCatalog::new(Arc::clone(&connection));
    let servers = live.servers();
    let authority = Authority::new(Arc::clone(&connection));
    assert!(authority.read_exact(&servers[1], "key").await.is_some());
    live.cluster.kill9(0).await.unwrap();
    let label = connection.endpoints()[0].label().to_owned();
    let each = catalog.replicas(&ask(Scope::Each)).await;
    let refused = ReadFailure::NoAnswer(Silence::Refused);
    assert_eq!(each.failures, [(label.clone(), refused)]);
    assert_eq!(each.replicas.len(), 1);
    let all = catalog.replicas(&ask(Scope::Cluster)).await;
    assert!(all.replicas.is_empty(), "{all:?}");
    assert_eq!(all.failures.len(), 2, "{all:?}");
    let read = authority.read_all("key").await;
    assert_eq!((read.rows.len(), read.failures), (1, vec![(label, refused)]));
    let insert = Mutation::Insert(row("other", "PREPARED", 0, "{}"));
    // Not a byte was written; "unknown" is the safe word for it.
    assert_eq!(authority.mutate(&servers[0], &insert).await, one(MutationOutcome::Unknown));
    // The scan passes over the dead endpoint.
    let ddl = DistributedDdl::new(connection, clock());
    assert_eq!(ddl.scan(CLUSTER, &[token(1, Action::Bootstrap)]).await.unwrap().len(), 2);
    assert_eq!(ddl.scans(), 2);
    let unknown = ServerUuid::parse("00000000-0000-0000-0000-00000000000a").unwrap();
    assert_eq!(
        ddl.bootstrap(&unknown, RootId::draw(&random(7)), &token(9, Action::Bootstrap)).await,
        BootstrapOutcome::NotSent
    );
    live.cluster.restart(0).await.unwrap();
}

// proves: B-2
pub async fn a_member_stands_still(live: &mut Live) {
    let catalog = ReplicaCatalog::new(live.connection());
    live.cluster.sigstop(1).await.unwrap();
    // Both reads end by themselves: the member continues only afterwards.
    let (through_one, direct) = (ask(Scope::Cluster), ask(Scope::Each));
    let (all, each) = tokio::join!(catalog.replicas(&through_one), catalog.replicas(&direct));
    assert!(all.replicas.is_empty() && !all.failures.is_empty(), "{all:?}");
    let label = live.spec().endpoints[1].label().to_owned();
    assert_eq!(each.failures, [(label, ReadFailure::NoAnswer(Silence::TimedOut))]);
    assert_eq!(each.replicas.len(), 1);
    live.cluster.sigcont(1).unwrap();
}

/// Without `<secret>` in remote_servers members ask each other as another user than the operator's.
// proves: B-2
pub async fn members_refuse_each_other(live: &Live) {
    let catalog = ReplicaCatalog::new(live.connection());
    let label = live.connection().endpoints()[0].label().to_owned();
    let member = &live.cluster.members[0];
    live.cluster.sql_everywhere("CREATE USER without_rights").await.unwrap();
    // The second member answers 516 to the first user and 497 to the other.
    for user in ["unknown", "without_rights"] {
        let replica =
            |port| format!("<replica><host>127.0.0.1</host><port>{port}</port><user>{user}</user></replica>");
        let replicas: String = live.cluster.members.iter().map(|m| replica(m.spec.tcp_port)).collect();
        let cluster = format!("<{CLUSTER} replace='1'><shard>{replicas}</shard></{CLUSTER}>");
        member.configure(&format!("<remote_servers>{cluster}</remote_servers>")).await.unwrap();
        let answer = catalog.replicas(&ask(Scope::Cluster)).await;
        assert_eq!(answer.failures, [(label.clone(), ReadFailure::BetweenReplicas)], "{user}");
    }
    member.configure("").await.unwrap();
}

/// Before 25.6 one entry that a server cannot parse hides the whole queue there; a newer member shows it.
// proves: D-3
pub async fn an_entry_is_not_parsed(live: &Live) {
    let (proxies, connection) = live.through_proxies().await;
    let ddl = DistributedDdl::new(connection, clock());
    let tokens = [token(1, Action::Bootstrap)];

    // The harness starts one version at a time, so the proxy answers for the older member of a mixed cluster.
    let older = proxies[0].rule(Rule::new(Fault::Exception(62)).containing("distributed_ddl_queue"));
    assert_eq!(ddl.scan(CLUSTER, &tokens).await.map(|rows| rows.len()), Ok(2));
    assert_eq!(older.hits(), 1);

    live.cluster.sql(0, "DROP TABLE IF EXISTS default.foreign ON CLUSTER main").await.unwrap();
    let keeper = live.zookeeper.keeper();
    let entry = format!("{DDL_QUEUE}/{}", keeper.ddl_entries().await.unwrap().pop().unwrap().name);
    let client = keeper.client().await.unwrap();
    let (text, _) = client.get_data(&entry).await.unwrap();
    let unparsable = String::from_utf8_lossy(&text).replace("DROP TABLE", "SHRED TABLE");
    client.set_data(&entry, unparsable.as_bytes(), None).await.unwrap();
    let is_old = "SELECT arrayMap(n -> toUInt32OrZero(n), splitByChar('.', version())) < [25, 6]";
    let is_old = live.cluster.sql(0, is_old).await.unwrap().trim() == "1";
    let scan = ddl.scan(CLUSTER, &tokens).await.map(|rows| rows.len());
    assert_eq!(scan, if is_old { Err(ReadFailure::Lacks(62)) } else { Ok(2) });
    client.set_data(&entry, &text, None).await.unwrap();
}

// proves: C-5, B-5
pub async fn keeper_is_gone(live: &mut Live) {
    let authority = Authority::new(live.connection());
    let servers = live.servers();
    // Replicas that were restarted or stopped need a new Keeper session first.
    let connected = || async { Ok(authority.read_all("key").await.failures.is_empty().then_some(())) };
    eventually::<(), _, _, _>(WITHIN, "every member reads Keeper", connected).await.unwrap();
    live.zookeeper.kill9().await.unwrap();
    let other = row("other", "PREPARED", 0, "{}");
    let answer = authority.mutate(&servers[0], &update(&other, 0, &other)).await;
    assert_eq!(answer, one(MutationOutcome::Unknown));
    let answer = authority.mutate(&servers[0], &Mutation::Insert(other)).await;
    assert_eq!(answer, one(MutationOutcome::Unknown));
    let read = authority.read_all("key").await;
    assert_eq!(read.failures.len(), 2, "{read:?}");
    assert!(read.failures.iter().all(|(_, failure)| *failure == ReadFailure::KeeperUnavailable), "{read:?}");
    let ddl = DistributedDdl::new(live.connection(), clock());
    let scan = ddl.scan(CLUSTER, &[token(1, Action::Bootstrap)]).await;
    assert_eq!(scan, Err(ReadFailure::KeeperUnavailable));
}
