//! The application: it inserts, deletes and drops partitions on the source until it is told to stop.

use crate::side::Side;
use publication_e2e::Result;
use publication_e2e::error::Context;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::task::JoinHandle;

const BETWEEN_WRITES: Duration = Duration::from_millis(250);
const KEYS: u64 = 40;
const TABLES: [&str; 9] =
    ["events", "users", "names", "sessions", "carts", "metrics", "daily", "visitors", "by_user"];

/// One insert for each table that no view fills. `turn` is the version, and must grow.
pub fn inserts(turn: u64) -> [String; 7] {
    let key = format!("cityHash64({turn}, number) % {KEYS}");
    let day = format!("toDate('2026-01-01') + cityHash64({turn}, intDiv(number, 8)) % 3");
    let keys = format!("(SELECT DISTINCT {key} AS id FROM numbers(10))");
    // A new state follows the row that cancels the old one.
    let states = |table: &str, value: &str, old_version: &str, new_version: &str| {
        format!(
            "INSERT INTO {table} SELECT * FROM (
                SELECT id, {value}, toInt8(-1) AS new_sign {old_version} FROM {table} FINAL WHERE id IN {keys} AND sign = 1
                UNION ALL SELECT id, toUInt64({turn}), toInt8(1) {new_version} FROM {keys} WHERE (id + {turn}) % 4 > 0
            ) ORDER BY new_sign"
        )
    };
    [
        format!(
            "INSERT INTO events (id, day, user, cents, note, tags) \
             SELECT {turn} * 100 + number, {day}, {key}, 1 + number, nullIf(toString(number % 3), '0'), map('turn', {turn} % 200) \
             FROM numbers(24)"
        ),
        format!(
            "INSERT INTO users SELECT {key}, {day}, 'user {turn}', {turn} * 100 + number, number % 4 = 0 FROM numbers(16)"
        ),
        format!("INSERT INTO names SELECT id, 'name {turn}' FROM {keys}"),
        states("sessions", "hits", "", ""),
        states("carts", "items", ", version", &format!(", toUInt64({turn})")),
        format!(
            "INSERT INTO metrics SELECT toString(id % 4), 1767225600 + id * 60, {turn}, {turn} FROM {keys}"
        ),
        format!("INSERT INTO ledger VALUES ({turn}, 'applied')"),
    ]
}

/// One write of each other kind. None of them waits for its effect.
pub fn changes(random: &mut StdRng) -> [String; 7] {
    let day = format!("'2026-01-0{}'", random.random_range(1..=3));
    let key = random.random_range(0..KEYS);
    let table = ["events", "users"][random.random_range(0..2)];
    let [merged, whole] = [(); 2].map(|()| TABLES[random.random_range(0..TABLES.len())]);
    [
        format!("DELETE FROM events WHERE user = {key} SETTINGS lightweight_deletes_sync = 0"),
        format!("ALTER TABLE {table} DELETE WHERE id % {KEYS} = {key} + 1"),
        format!("ALTER TABLE events UPDATE cents = cents + 1 WHERE user = {key} + 2"),
        format!("ALTER TABLE {table} DROP PARTITION {day} SETTINGS alter_sync = 0"),
        format!("OPTIMIZE TABLE {table} SETTINGS alter_sync = 0"),
        format!("OPTIMIZE TABLE {merged} SETTINGS alter_sync = 0"),
        format!("OPTIMIZE TABLE {whole} FINAL SETTINGS alter_sync = 0"),
    ]
}

fn write(random: &mut StdRng, turn: u64) -> String {
    let mut writes = Vec::from_iter(inserts(turn).into_iter().chain(changes(random)));
    writes.swap_remove(random.random_range(0..writes.len()))
}

pub struct Writer {
    is_stopping: Arc<AtomicBool>,
    task: Option<JoinHandle<()>>,
}

impl Writer {
    pub fn start(side: Side, seed: u64, first_turn: u64) -> Self {
        let is_stopping = Arc::new(AtomicBool::new(false));
        let stop = Arc::clone(&is_stopping);
        let task = tokio::spawn(async move {
            let mut random = StdRng::seed_from_u64(seed);
            for turn in (first_turn..).take_while(|_| !stop.load(Ordering::SeqCst)) {
                let (statement, server) =
                    (write(&mut random, turn), random.random_range(0..side.servers.len()));
                // These tables' inserts read their earlier rows, and only one replica of a shard has the ledger.
                let first = side.firsts().into_iter().rfind(|first| *first <= server).unwrap_or(0);
                let server = if statement.contains(" FINAL ") || statement.contains(" ledger ") {
                    first
                } else {
                    server
                };
                // A write fails while its server is down. Whatever it left is a part of the source.
                let _ = side.sql(server, &statement).await;
                tokio::time::sleep(BETWEEN_WRITES).await;
            }
        });
        Self { is_stopping, task: Some(task) }
    }

    /// Its last mutations and fetches may still be on their way afterwards.
    pub async fn stop(&mut self) -> Result<()> {
        self.is_stopping.store(true, Ordering::SeqCst);
        // The handle stays until the task has ended, because a caller may drop this future.
        if let Some(task) = &mut self.task {
            task.await.context("the writer")?;
            self.task = None;
        }
        Ok(())
    }
}

impl Drop for Writer {
    fn drop(&mut self) {
        self.is_stopping.store(true, Ordering::SeqCst);
    }
}
