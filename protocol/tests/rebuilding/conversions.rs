//! A materialized view without `TO` gets a table of its own (Y-23). The old table is its inner table, and the new one the target.

use super::servers::{Servers, number_of};
use super::table::PARTITIONS;
use super::task::{FEEDER, SOURCE, VIEW};
use crate::support::build::{NEW, OLD, TARGET};
use crate::support::facts::table;
use crate::support::world::Inner;
use publication_protocol::admission::activity::Forwarder;
use publication_protocol::driver::rebuild::port::Statement;
use publication_protocol::observation::rebuild::Table;
use publication_protocol::sql::marks::Mark;
use publication_protocol::types::server_error::UNKNOWN_TABLE;
use std::collections::BTreeMap;

pub const INNER: &str = ".inner_id.old";

#[derive(Debug, Clone)]
pub struct View {
    uuid: String,
    /// What follows its name in the CREATE.
    definition: String,
}

impl View {
    pub fn has_to(&self) -> bool {
        self.definition.starts_with("TO")
    }

    /// The name of the table that it writes to.
    pub fn table(&self) -> &'static str {
        if self.has_to() { TARGET } else { INNER }
    }

    pub fn shown(&self, name: &str) -> Table {
        Table {
            name: table("db", name),
            uuid: self.uuid.clone(),
            engine: "MaterializedView".into(),
            create_query: format!("CREATE MATERIALIZED VIEW db.{name} {}", self.definition),
            ..Table::default()
        }
    }

    pub fn forwarder(&self, name: &str) -> Forwarder {
        let Table { name, uuid, create_query, .. } = self.shown(name);
        Forwarder::new(name, create_query.split_once(" (").unwrap().0.to_owned(), &uuid)
    }
}

/// The views of one server by their names. All of them read the feeder.
pub type Views = BTreeMap<String, View>;

pub fn first_views() -> Views {
    let definition = format!(
        "(`id` UInt64, `day` UInt8) ENGINE = ReplicatedMergeTree ORDER BY id AS SELECT id, day FROM db.{FEEDER}"
    );
    [(VIEW.to_owned(), View { uuid: "old".into(), definition })].into()
}

impl Servers {
    pub fn convert(&mut self, world: &mut Inner, at: usize, statement: &Statement) -> Result<(), u32> {
        let (views, tables) = (&mut self.clients.views[at], &mut world.replicas[at].tables);
        match statement {
            Statement::Create(new) if new.is_view => {
                let view =
                    View { uuid: new.uuid.clone().unwrap(), definition: new.definition.replace('`', "") };
                views.entry(new.name.table.clone()).or_insert(view);
            }
            Statement::Create(new) => {
                self.created_uuid.clone_from(&new.uuid);
                tables.insert(new.name.table.clone(), NEW);
            }
            Statement::Drop(name) => {
                let has_inner_table = views.remove(&name.table).is_some_and(|view| !view.has_to());
                if let Some(number) = tables.remove(if has_inner_table { INNER } else { &name.table }) {
                    self.tables.replica_mut(number, at).settings.clear();
                }
            }
            Statement::Rename { from, to } => {
                let view = views.remove(&from.table).ok_or(UNKNOWN_TABLE)?;
                views.insert(to.table.clone(), view);
            }
            Statement::Exchange(one, other) => {
                let [first, second] = [one, other].map(|name| views.get(&name.table).cloned());
                let (first, second) = first.zip(second).ok_or(UNKNOWN_TABLE)?;
                views.extend([(one.table.clone(), second), (other.table.clone(), first)]);
                if one.table == VIEW && !self.tables.replica(SOURCE, at).has(Mark::Pause) {
                    self.violation = Some("the live view is exchanged while its source takes inserts".into());
                }
            }
            Statement::Link { table, from, partitions } => {
                let number = number_of(world, at, table)?;
                let from = from.as_ref().map(|name| number_of(world, at, name)).transpose()?;
                let parts = from.map_or_else(Vec::new, |from| self.tables.replica(from, at).parts.clone());
                for partition in (0..PARTITIONS).filter(|id| partitions.contains(&id.to_string())) {
                    self.tables.on(number, at).replace(at, partition, &parts);
                }
            }
            _ => panic!("{statement:?} is no step of a conversion"),
        }
        match self.clients.views[at].get(VIEW) {
            Some(view) if world.replicas[at].tables.contains_key(view.table()) => {}
            _ => self.violation = Some(format!("after {statement:?}, the readers of the view get an error")),
        }
        Ok(())
    }

    /// The table that the view of this server writes to.
    pub fn behind_the_view(&self, at: usize) -> u64 {
        if self.clients.views[at][VIEW].has_to() { NEW } else { OLD }
    }

    /// Only the live view and its table are left.
    pub fn check_leftovers(&self, world: &Inner, at: usize) -> Result<(), String> {
        let views = &self.clients.views[at];
        let is_wanted = |name: &&String| [FEEDER, VIEW, views[VIEW].table()].contains(&name.as_str());
        match views.keys().chain(world.replicas[at].tables.keys()).find(|name| !is_wanted(name)) {
            Some(name) => Err(format!("server {at} is left with {name}")),
            None => Ok(()),
        }
    }
}
