//! One or two generated changes of a definition, with the spec that they need.

use super::definition::{Column, Definition, Engine, NULL, Partition, Row, number};
use rand::RngExt;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use serde_json::{Value, json};

pub struct Change {
    pub old: Definition,
    pub new: Definition,
    pub spec: Value,
}

struct Edit {
    weight: u32,
    /// It may find nothing to change.
    apply: fn(&mut Change, &mut StdRng),
}

const EDITS: &[Edit] = &[
    Edit { weight: 3, apply: |change, _| change.new.key.rotate_left(1) },
    Edit { weight: 5, apply: Change::lengthen_key },
    Edit { weight: 5, apply: Change::shorten_key },
    Edit {
        weight: 5,
        apply: |change, random| change.new.partition = *Partition::ALL.choose(random).unwrap(),
    },
    Edit { weight: 5, apply: Change::switch_engine },
    Edit { weight: 4, apply: Change::widen },
    Edit { weight: 3, apply: Change::retire_column },
    Edit { weight: 2, apply: Change::set_column },
    Edit {
        weight: 1,
        apply: |change, _| {
            change.add("twice", "UInt64 DEFAULT id * 2", |row| (number(row, "id") * 2).to_string());
        },
    },
    // The stored values stay.
    Edit { weight: 1, apply: |change, _| change.declare("bucket", "UInt8 MATERIALIZED id % 5") },
    Edit { weight: 1, apply: |change, _| change.new.has_ttl = !change.old.has_ttl },
];

impl Change {
    pub fn generate(random: &mut StdRng) -> Self {
        let old = Definition::generate(random);
        loop {
            let mut change = Self { old: old.clone(), new: old.clone(), spec: json!({}) };
            let count = random.random_range(1..=2);
            for edit in EDITS.sample_weighted(random, count, |edit| edit.weight).unwrap() {
                (edit.apply)(&mut change, random);
            }
            if change.new.to_string() == old.to_string() && change.spec == json!({}) {
                continue;
            }
            if random.random_bool(0.5) {
                change.spec["accept"] = json!(["Deduplication"]);
            }
            // A change of the TTL's column counts as a new TTL.
            if change.new.has_ttl {
                change.accept("LostHistory");
            }
            // The expected rows are those of each partition by itself.
            if change.new.engine == Engine::Plain {
                change.accept("RepeatedRows");
            }
            if random.random_bool(0.25) {
                change.spec["maxChunkRows"] = json!(random.random_range(5..15));
            }
            return change;
        }
    }

    pub fn accepts_deduplication(&self) -> bool {
        self.spec["accept"].as_array().is_some_and(|risks| risks.contains(&json!("Deduplication")))
    }

    fn accept(&mut self, risk: &str) {
        let mut risks = self.spec["accept"].as_array().cloned().unwrap_or_default();
        risks.retain(|accepted| accepted != risk);
        risks.push(json!(risk));
        self.spec["accept"] = json!(risks);
    }

    pub fn copy_only(&mut self, condition: &str) {
        self.accept("LostHistory");
        self.spec["where"] = json!(condition);
    }

    fn lengthen_key(&mut self, random: &mut StdRng) {
        let absent =
            Vec::from_iter(["account", "day"].into_iter().filter(|name| !self.new.key.contains(name)));
        if let Some(name) = absent.choose(random) {
            self.new.key.insert(random.random_range(0..=1), name);
        }
    }

    fn shorten_key(&mut self, random: &mut StdRng) {
        let optional = Vec::from_iter(self.old.key.iter().filter(|name| **name != "id"));
        if let Some(removed) = optional.choose(random) {
            self.new.key.retain(|name| name != *removed);
        }
    }

    fn switch_engine(&mut self, random: &mut StdRng) {
        use Engine::*;
        let choices: &[Engine] = match self.old.engine {
            Plain => &[Replacing, ReplacingByVersion, ReplacingByVersion, ReplacingWithTombstones, Summing],
            ReplacingByVersion => &[Plain, ReplacingWithTombstones, ReplacingWithTombstones],
            Collapsing => &[Plain, VersionedCollapsing, VersionedCollapsing],
            Summing => &[Plain, Plain, Replacing],
            Replacing | ReplacingWithTombstones | Aggregating | VersionedCollapsing => &[Plain],
        };
        self.new.engine = *choices.choose(random).unwrap();
    }

    fn widen(&mut self, random: &mut StdRng) {
        let wider = [("id", "UInt64"), ("account", "Int64"), ("day", "Date32")];
        let (name, declaration) = wider.choose(random).unwrap();
        self.declare(name, declaration);
    }

    /// `plan` is dropped, or is renamed in one of two ways.
    fn retire_column(&mut self, random: &mut StdRng) {
        self.spec["dropColumns"] = json!(["plan"]);
        if random.random_bool(0.5) {
            self.declare("plan", "String EPHEMERAL");
            self.add("tier", "String DEFAULT plan", |row| row["plan"].clone());
            return;
        }
        self.new.columns.retain(|column| column.name != "plan");
        if random.random_bool(0.5) {
            self.add("tier", "LowCardinality(String)", |row| row["plan"].clone());
            self.spec["columns"]["tier"] = json!("plan");
        }
    }

    fn set_column(&mut self, random: &mut StdRng) {
        if random.random_bool(0.5) {
            self.declare("note", "String");
            self.set("note", "ifNull(note, 'none')", |row| row["note"].replace(NULL, "none"));
        } else {
            // This can join identities although the keys read the same.
            self.set("account", "account % 2", |row| (number(row, "account") % 2).to_string());
        }
    }

    fn add(&mut self, name: &'static str, declaration: &'static str, value: fn(&Row) -> String) {
        self.new.columns.push(Column { name, declaration, value: Some(value) });
    }

    fn declare(&mut self, name: &str, declaration: &'static str) {
        if let Some(column) = self.new.columns.iter_mut().find(|column| column.name == name) {
            column.declaration = declaration;
        }
    }

    fn set(&mut self, name: &str, expression: &str, value: fn(&Row) -> String) {
        self.spec["columns"][name] = json!(expression);
        self.new.columns.iter_mut().find(|column| column.name == name).unwrap().value = Some(value);
    }
}
