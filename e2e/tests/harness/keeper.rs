//! The harness's Keeper client, on a real Keeper.

use publication_e2e::keeper::{DDL_QUEUE, KEEPER_MAP_PREFIX};
use publication_e2e::keeper_server::KeeperServer;
use publication_e2e::workdir::WorkDir;

/// The Keeper of the tests serves 64 connections, so clients that stayed would lock the later ones out.
#[tokio::test(flavor = "multi_thread")]
async fn reads_leave_no_client_behind() {
    let work = WorkDir::new("keeper-clients").unwrap();
    let server = KeeperServer::start(work.path()).await.unwrap();
    for _ in 0..200 {
        assert_eq!(server.keeper().ddl_entries().await.unwrap(), []);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restore_brings_back_the_nodes_of_the_backup() {
    let work = WorkDir::new("keeper-restore").unwrap();
    let mut server = KeeperServer::start(work.path()).await.unwrap();
    let rows = async |server: &KeeperServer| {
        let rows = server.keeper().keeper_map_rows("/map").await.unwrap();
        Vec::from_iter(rows.into_iter().map(|row| row.znode))
    };
    server.keeper().create(&format!("{KEEPER_MAP_PREFIX}/map/data/before"), "").await.unwrap();
    server.back_up().await.unwrap();
    server.keeper().create(&format!("{KEEPER_MAP_PREFIX}/map/data/since"), "").await.unwrap();
    server.kill9().await.unwrap();
    server.restart().await.unwrap();
    assert_eq!(rows(&server).await, ["before", "since"]);
    server.restore().await.unwrap();
    assert_eq!(rows(&server).await, ["before"]);
    server.empty().await.unwrap();
    assert_eq!(rows(&server).await, [""; 0]);
}

#[tokio::test(flavor = "multi_thread")]
async fn nodes_are_created_read_and_deleted() {
    let work = WorkDir::new("keeper-nodes").unwrap();
    let server = KeeperServer::start(work.path()).await.unwrap();
    let keeper = server.keeper();
    let entry = "version: 1\nquery: DROP TABLE a.b\nhosts: ['h:1']\ninitiator: h:1\n";
    keeper.create(&format!("{DDL_QUEUE}/query-0000000000"), entry).await.unwrap();
    keeper.create(&format!("{DDL_QUEUE}/query-0000000000/finished/h:1"), "0\n").await.unwrap();
    let entries = keeper.ddl_entries().await.unwrap();
    let read: Vec<_> = entries.iter().map(|it| (it.query.as_str(), it.is_terminal_everywhere())).collect();
    assert_eq!(read, [("DROP TABLE a.b", true)]);
    keeper.forget_entries().await.unwrap();
    assert_eq!(keeper.ddl_entries().await.unwrap(), []);

    keeper.create(&format!("{KEEPER_MAP_PREFIX}/map/metadata"), "").await.unwrap();
    keeper.create(&format!("{KEEPER_MAP_PREFIX}/map/data/row"), "value").await.unwrap();
    assert_eq!(keeper.keeper_map_roots().await.unwrap(), ["/map"]);
    let rows = keeper.keeper_map_rows("/map").await.unwrap();
    assert_eq!(rows[0].data, b"value");
    keeper.forget_row("/map", &rows[0]).await.unwrap();
    assert_eq!(keeper.keeper_map_rows("/map").await.unwrap(), []);
}
