//! The memory that the snapshots of a rebuild take. It is the only test of its process, because it reads the process's peak.

#![cfg(target_os = "linux")]
#![allow(clippy::unwrap_used)]

#[path = "clickhouse/support.rs"]
mod clickhouse_support;

use publication_operator::clickhouse::{Connection, Endpoint, ReplicaCatalog};
use publication_protocol::driver::ports::Catalog;
use publication_protocol::observation::rebuild::SnapshotRequest;
use publication_protocol::sql::parse::TableName;
use std::io::{BufWriter, Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::sync::Arc;
use std::time::Duration;

const SERVERS: u64 = 18;
const REPLICAS: u64 = 3;
const TABLES: [&str; 2] = ["events", "events__pub_new"];
const PARTS: u64 = 5_000;
const PARTITIONS: u64 = 1_666;
/// A pause holds the snapshot of its survey, and those before and after a chunk.
const SNAPSHOTS: u64 = 3;
/// The other half of 128 MiB is for the comparison, the record and the rest of the operator.
const MIB_MAX: u64 = 64;

// proves: Y-2
#[tokio::test]
async fn the_snapshots_of_a_pause_on_18_servers_fit_into_memory() {
    let urls = Vec::from_iter((0..SERVERS).map(start_server));
    let mut spec = clickhouse_support::spec(&urls[0]);
    spec.endpoints = urls.iter().map(|url| Endpoint::parse(url).unwrap()).collect();
    (spec.timeouts.connect, spec.timeouts.read) = (Duration::from_secs(600), Duration::from_secs(600));
    let catalog = ReplicaCatalog::new(Arc::new(Connection::new(spec).unwrap()));
    let ask = SnapshotRequest {
        target: TableName { database: "shop".into(), table: TABLES[0].into() },
        others: Vec::new(),
        parts_of: TABLES.map(String::from).into(),
        sources: Vec::new(),
        with_detached: false,
        hurried: false,
    };
    let (before, mut snapshots) = (peak_mib(), Vec::new());
    for _ in 0..SNAPSHOTS {
        snapshots.push(catalog.snapshot(&ask).await);
    }
    let grown = peak_mib() - before;
    eprintln!("{SNAPSHOTS} snapshots have raised the peak by {grown} MiB");
    for (round, snapshot) in (0..).zip(&snapshots) {
        assert_eq!(snapshot.failures, []);
        for (server, shown) in (0..).zip(&snapshot.servers) {
            assert_eq!(shown.tables.len(), TABLES.len());
            for table in &shown.tables {
                let found = table.parts.list.iter().map(|it| (it.min_block, it.rows));
                assert!(found.eq((0..PARTS).map(|block| (block, rows(server, round, block)))));
            }
        }
    }
    assert!(grown <= MIB_MAX, "{grown} MiB");
}

fn peak_mib() -> u64 {
    let status = std::fs::read_to_string("/proc/self/status").unwrap();
    let kib = status.lines().find_map(|line| line.strip_prefix("VmHWM:")).unwrap();
    kib.trim().trim_end_matches(" kB").parse::<u64>().unwrap() / 1_024
}

/// The newest 50 parts differ in every answer.
fn rows(server: u64, round: u64, block: u64) -> u64 {
    if block < PARTS - 50 { 4_000_000 } else { 1 + round * SERVERS + server }
}

fn start_server(server: u64) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    std::thread::spawn(move || {
        for round in 0..SNAPSHOTS {
            let (mut stream, _) = listener.accept().unwrap();
            stream.read_exact(&mut [0]).unwrap();
            answer(&stream, server, round);
            stream.shutdown(Shutdown::Write).unwrap();
            let _ = stream.read_to_end(&mut Vec::new());
        }
    });
    url
}

/// Writes each row as it is made, so that the servers take next to no memory.
fn answer(stream: &TcpStream, server: u64, round: u64) {
    let mut out = BufWriter::new(stream);
    out.write_all(b"HTTP/1.1 200 OK\r\nConnection: close\r\n\r\n\x03").unwrap();
    for text in ["of_read", "about", "as_json", "UInt8", "String", "String"] {
        write_text(&mut out, text);
    }
    let uuid = format!("00000000-0000-0000-0000-{:012}", server + 1);
    let mut row = |of_read: u8, json: &str| {
        out.write_all(&[of_read]).unwrap();
        write_text(&mut out, if of_read == u8::MAX { &uuid } else { "" });
        write_text(&mut out, json);
    };
    row(u8::MAX, "25.8.2.1");
    row(0, "[1750000000000,[]]");
    for (at, table) in (0..).zip(TABLES) {
        row(1, &format!(r#"["shop","{table}","{at}","ReplicatedMergeTree","",""]"#));
        let checksum = u64::MAX - 2 * (server / REPLICAS) - at;
        for block in (0..PARTS).rev() {
            let (id, rows) = (20_200_000 + block * PARTITIONS / PARTS, rows(server, round, block));
            let facts = format!(
                r#""{id}_{block}_{block}_5_9000","{id}",{block},{block},{rows},1000000000,{checksum},0,false,true,0"#
            );
            row(4, &format!(r#"["shop","{table}",9000,[{facts}]]"#));
        }
    }
    out.flush().unwrap();
}

fn write_text(out: &mut impl Write, text: &str) {
    let [low, high] = [text.len() % 128, text.len() / 128].map(|it| u8::try_from(it).unwrap());
    let length: &[u8] = if high == 0 { &[low] } else { &[low | 128, high] };
    out.write_all(length).unwrap();
    out.write_all(text.as_bytes()).unwrap();
}
