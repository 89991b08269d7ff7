//! Names as an author may choose them, quoted by us and read by the engines' own parsers.

use publication_e2e::cluster::{ClickHouseCluster, Lane};
use publication_e2e::keeper_server::KeeperServer;
use publication_e2e::workdir::WorkDir;
use publication_operator::clickhouse::sql::statement;
use publication_protocol::sql::parse::{Ddl, Statement, TableName, parse_statement};
use publication_protocol::sql::quoting::{identifier, literal};
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use std::collections::BTreeSet;

const NAMES: usize = 6_000;
const A_QUERY: usize = 200;
const PIECES: &[&str] = &[
    "`",
    "``",
    "'",
    "''",
    "\"",
    "\\",
    "\\\\",
    "\\`",
    "\\'",
    "\\n",
    ".",
    "-",
    "--",
    "/*",
    "*/",
    "#",
    ";",
    " ",
    "  ",
    "$$",
    "{",
    "}",
    "{x}",
    "%s",
    "?",
    "(",
    ")",
    "=",
    "@",
    "NULL",
    "select",
    "ON CLUSTER",
    "AND",
    "orders",
    "Orders",
    "__x",
    "0",
    "1e9",
    "\u{e9}",
    "\u{65e5}\u{672c}",
    "\u{1f600}",
    "\u{200b}",
    "\u{a0}",
    "\u{feff}",
    "\u{2028}",
    "\u{202e}",
    "\t",
    "\n",
    "\r",
    "\0",
    "\u{1}",
    "\u{7f}",
    "\u{8}",
];

/// Names of the kinds that go wrong somewhere, no two alike.
fn names() -> Vec<String> {
    let mut rng = StdRng::seed_from_u64(1);
    let mut names = BTreeSet::new();
    while names.len() < NAMES {
        let pieces = rng.random_range(1..7);
        names.insert((0..pieces).map(|_| *PIECES.choose(&mut rng).unwrap()).collect::<String>());
    }
    names.into_iter().collect()
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|b| format!("{b:02X}")).collect()
}

/// As columns, the engine gives back the very names; as literals, the very bytes.
async fn identifiers_and_literals(cluster: &ClickHouseCluster, names: &[String]) {
    let columns: Vec<String> = names.iter().map(|name| format!("1 AS {}", identifier(name))).collect();
    let text = format!("SELECT {} FORMAT JSONCompact", columns.join(", "));
    let answer: serde_json::Value = serde_json::from_str(&cluster.sql(0, &text).await.unwrap()).unwrap();
    let meta = answer["meta"].as_array().unwrap();
    let read: Vec<&str> = meta.iter().map(|column| column["name"].as_str().unwrap()).collect();
    assert_eq!(read, names);
    let literals: Vec<String> = names.iter().map(|name| format!("hex({})", literal(name))).collect();
    let read = cluster.sql(0, &format!("SELECT arrayJoin([{}])", literals.join(", "))).await.unwrap();
    let wanted: Vec<String> = names.iter().map(|name| hex(name.as_bytes())).collect();
    assert_eq!(read.lines().collect::<Vec<_>>(), wanted);
}

/// As the engine prints it after parsing, each statement is the one that was meant.
async fn statements(cluster: &ClickHouseCluster, names: &[String]) {
    let table = |database: &str, table: &str| TableName { database: database.into(), table: table.into() };
    let meant = |(at, name): (usize, &String)| {
        let other = &names[(at + 1) % names.len()];
        let ddl = match at % 3 {
            0 => Ddl::Exchange { target: table(other, name), candidate: table(name, other) },
            1 => Ddl::Rename { from: table(name, other), to: table(name, name) },
            _ => Ddl::DropIfExists { table: table(other, name) },
        };
        Statement { ddl, cluster: name.clone() }
    };
    let meant: Vec<Statement> = names.iter().enumerate().map(meant).collect();
    let sent: Vec<String> = meant.iter().map(|s| literal(statement(s).unwrap().text())).collect();
    let printed = format!("SELECT hex(formatQuerySingleLine(arrayJoin([{}])))", sent.join(", "));
    let printed = cluster.sql(0, &printed).await.unwrap();
    let printed: Vec<String> = printed.lines().map(unhex).collect();
    assert_eq!(printed.len(), meant.len());
    for (printed, meant) in printed.iter().zip(meant) {
        let read = parse_statement(printed);
        // 26.x prints a name like @`` bare. It is not read then, and the operation fails closed (ForeignStatement).
        let bare = read.is_none() && printed.contains(".@`");
        assert!(bare || read.as_ref() == Some(&meant), "{printed}");
    }
}

fn unhex(text: &str) -> String {
    let digits: Vec<u8> = text.bytes().map(|d| char::from(d).to_digit(16).unwrap() as u8).collect();
    String::from_utf8(digits.chunks(2).map(|pair| pair[0] << 4 | pair[1]).collect()).unwrap()
}

async fn on_a_server(name: &str, lane: Lane) {
    let work = WorkDir::new(name).unwrap();
    let zookeeper = KeeperServer::start(&work.subdir("keeper").unwrap()).await.unwrap();
    let cluster = ClickHouseCluster::start(1, lane, zookeeper.address(), work.path()).await.unwrap();
    agree(name, &cluster).await;
}

async fn agree(name: &str, cluster: &ClickHouseCluster) {
    for names in names().chunks(A_QUERY) {
        identifiers_and_literals(cluster, names).await;
        statements(cluster, names).await;
    }
    println!("{name}: {NAMES} names");
}

// proves: K01, D-3
#[tokio::test(flavor = "multi_thread")]
async fn names_on_the_newest_engine() {
    on_a_server("quoting-26-9", Lane::engine().unwrap()).await;
}

// proves: K01, D-3
#[tokio::test(flavor = "multi_thread")]
async fn names_on_25_8() {
    on_a_server("quoting-25-8", Lane::V25_8).await;
}

// proves: K01, D-3
#[tokio::test(flavor = "multi_thread")]
async fn names_on_24_8() {
    on_a_server("quoting-24-8", Lane::V24_8).await;
}
