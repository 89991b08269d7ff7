//! Generated writes to the old table. What a reader sees of them never depends on when the server merges.

use super::definition::{Definition, EXPIRED_DAY, Engine, NULL, Row, number};
use super::merge::visible;
use rand::RngExt;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;

const IDS: usize = 16;
const DAYS: [&str; 3] = ["2026-01-05", "2026-01-20", "2026-02-03"];

#[derive(Clone, Copy, Debug, PartialEq, PartialOrd)]
pub enum Moment {
    BeforeTheCopy,
    DuringTheCopy,
    CaughtUp,
    /// These rows are left for the pause.
    BeforeThePause,
}

pub struct Write {
    pub moment: Moment,
    pub replica: usize,
    pub statement: String,
}

#[derive(Default)]
pub struct History {
    pub writes: Vec<Write>,
    /// Every row, oldest first.
    pub inserted: Vec<Row>,
    /// How many of them arrive before the copy.
    pub bulk_rows: usize,
    /// The rows that no DELETE has removed.
    pub kept: Vec<Row>,
}

impl History {
    pub fn generate(table: &Definition, random: &mut StdRng) -> Self {
        use Moment::*;
        let onsets = [
            None,
            Some(BeforeTheCopy),
            Some(BeforeTheCopy),
            Some(DuringTheCopy),
            Some(CaughtUp),
            Some(BeforeThePause),
        ];
        let mut client = Client {
            accounts_vary_from: *onsets.choose(random).unwrap(),
            days_vary_from: *onsets.choose(random).unwrap(),
            cancels_by_key_only: random.random_bool(0.3),
            repeats_ids: table.engine != Engine::Plain || random.random_bool(0.6),
            has_ties: random.random_bool(0.3),
            moment: BeforeTheCopy,
            history: Self::default(),
            table,
            random,
        };
        client.insert(16);
        client.work();
        client.history.bulk_rows = client.history.inserted.len();
        for moment in [DuringTheCopy, CaughtUp, BeforeThePause] {
            client.moment = moment;
            client.work();
        }
        client.history
    }
}

struct Client<'a> {
    table: &'a Definition,
    random: &'a mut StdRng,
    history: History,
    moment: Moment,
    /// Until then an id has one account, so that some faults first show in a remainder.
    accounts_vary_from: Option<Moment>,
    days_vary_from: Option<Moment>,
    /// Otherwise a cancelling row is a copy of its row.
    cancels_by_key_only: bool,
    repeats_ids: bool,
    has_ties: bool,
}

impl Client<'_> {
    fn work(&mut self) {
        if self.random.random_bool(0.8) {
            self.insert(5);
        }
        // The operator's statement is held meanwhile, and must not time out.
        if self.moment == Moment::BeforeThePause {
            return;
        }
        if self.random.random_bool(0.12) {
            self.delete();
            self.insert(4);
        }
        if self.random.random_bool(0.15) {
            self.send("OPTIMIZE TABLE {table}".to_owned());
        }
    }

    fn send(&mut self, statement: String) {
        let replica = self.random.random_range(0..2);
        self.history.writes.push(Write { moment: self.moment, replica, statement });
    }

    fn insert(&mut self, events: usize) {
        let first = self.history.inserted.len();
        for _ in 0..events {
            let row = self.draw_row();
            match self.table.engine {
                engine if engine.sums() => self.add_to_sum(row),
                engine if engine.collapses() => self.change_state(row),
                Engine::Plain if self.repeats_ids && self.random.random_bool(0.1) => {
                    self.store(row.clone());
                    self.store(row);
                }
                _ => self.store(row),
            }
        }
        let values =
            Vec::from_iter(self.history.inserted[first..].iter().map(|row| self.table.values_sql(row)));
        let merges = u8::from(self.random.random_bool(0.7));
        self.send(format!(
            "INSERT INTO {{table}} SETTINGS optimize_on_insert = {merges} VALUES {}",
            values.join(" ")
        ));
    }

    /// Removes whole identities, because a merge decides whether an older version is still there.
    fn delete(&mut self) {
        let Some(row) = self.history.kept.choose(self.random) else { return };
        let columns = if self.table.engine == Engine::Plain {
            &["id", "account", "revision"][..]
        } else {
            &self.table.key
        };
        let column = *columns.choose(self.random).unwrap();
        let value = row[column].clone();
        self.history.kept.retain(|row| row[column] != value);
        let delete = ["DELETE FROM {table}", "ALTER TABLE {table} DELETE"].choose(self.random).unwrap();
        self.send(format!("{delete} WHERE {column} = '{value}'"));
    }

    fn store(&mut self, row: Row) {
        self.history.inserted.push(row.clone());
        self.history.kept.push(row);
    }

    fn draw_row(&mut self) -> Row {
        let serial = self.history.inserted.len();
        let random = &mut *self.random;
        // An expired row may vanish at any time, so it shares its id with no other.
        let is_expired = random.random_bool(0.03);
        let id = if self.repeats_ids && !is_expired { random.random_range(0..IDS) } else { IDS + serial };
        let mut one_of_three = |usual: usize, varies_from: Option<Moment>| {
            if varies_from.is_some_and(|from| from <= self.moment) {
                random.random_range(0..3)
            } else {
                usual % 3
            }
        };
        let account = 1 + one_of_three(id, self.accounts_vary_from);
        let day = if is_expired { EXPIRED_DAY } else { DAYS[one_of_three(id / 3, self.days_vary_from)] };
        let revision = if self.has_ties && !self.table.engine.collapses() {
            random.random_range(1..4)
        } else if random.random_bool(0.2) {
            // An old version that arrives late.
            serial
        } else {
            1000 + serial
        };
        self.table.convert(&Row::from([
            ("id", id.to_string()),
            ("account", account.to_string()),
            ("day", day.to_owned()),
            ("plan", format!("p{serial}")),
            ("note", (*[NULL, "", "trial"].choose(random).unwrap()).to_owned()),
            ("amount", random.random_range(1..100).to_string()),
            ("revision", revision.to_string()),
            ("gone", u8::from(!is_expired && random.random_bool(0.25)).to_string()),
            ("sign", "1".to_owned()),
            ("users", random.random_range(0..50).to_string()),
            ("bucket", (id % 7).to_string()),
        ]))
    }

    fn present_row(&self, like: &Row) -> Option<Row> {
        let key = self.table.key_of(like);
        let same_id = self.history.kept.iter().filter(|row| row["id"] == like["id"]);
        visible(self.table, &Vec::from_iter(same_id.filter(|row| self.table.key_of(row) == key).cloned()))
            .pop()
    }

    fn add_to_sum(&mut self, mut row: Row) {
        // A merge keeps any one value of a column that it does not sum, so all rows of a key agree in those.
        let key = self.table.key_of(&row);
        if let Some(first) = self.history.inserted.iter().find(|earlier| self.table.key_of(earlier) == key) {
            row.extend(["account", "day", "plan", "note"].map(|name| (name, first[name].clone())));
        }
        if let Some(total) = self.present_row(&row).filter(|_| self.random.random_bool(0.15)) {
            row.insert("amount", (-number(&total, "amount")).to_string());
        }
        self.store(row);
    }

    fn change_state(&mut self, row: Row) {
        if let Some(present) = self.present_row(&row) {
            let mut cancelling = if self.cancels_by_key_only { row.clone() } else { present.clone() };
            if self.table.engine == Engine::VersionedCollapsing {
                cancelling.insert("revision", present["revision"].clone());
            }
            cancelling.insert("sign", "-1".to_owned());
            self.store(cancelling);
            if self.random.random_bool(0.3) {
                return;
            }
        }
        self.store(row);
    }
}
