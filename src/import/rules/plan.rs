//! Decides which objects of the source are copied, which are created and when, and which are left out or left to the user.

use super::by_hand::ByHand;
use super::drift::Drift;
use super::mention::moved;
use super::names;
use super::object::{Kind, Object};
use super::schema::Schema;
use crate::diff::left_out;
use publication_protocol::admission::preflight::merge::narrower_pattern;
use publication_protocol::sql::engine::EngineName;
use publication_protocol::sql::lexer::{Token, spanned};
use publication_protocol::sql::outer::split;
use publication_protocol::sql::quoting::literal;
use publication_protocol::sql::shape::Shape;
use publication_protocol::types::identity::Names;
use std::collections::{BTreeMap, BTreeSet};

/// With a column of one of these names, the server cannot read a single partition.
const VIRTUAL_COLUMNS: [&str; 2] = ["_part", "_partition_id"];

/// Which tables the user has asked for.
#[derive(Debug, Clone, Default)]
pub(crate) struct Scope {
    /// Without it, the whole database is imported.
    pub table: Option<String>,
    pub skipped: Vec<String>,
    pub replaced: Vec<String>,
}

/// An object that the import creates.
#[derive(Debug, Clone)]
pub(in crate::import) struct Creation {
    pub name: String,
    pub sql: Sql,
    /// The new database has it already, so it is dropped first.
    pub is_again: bool,
}

#[derive(Debug, Clone)]
pub(in crate::import) enum Sql {
    /// It is a table that is copied. `definition` is what follows the name in CREATE TABLE.
    Table {
        definition: String,
        uuid: String,
    },
    Statement(String),
    /// It is sent to one replica of each of these shards.
    OnShards {
        statement: String,
        shards: BTreeSet<u32>,
    },
    /// It creates a view that fills this table at once.
    Refresh {
        statement: String,
        table: String,
    },
}

#[derive(Debug, Default)]
pub(in crate::import) struct Plan<'a> {
    /// These are tables, and views without TO.
    pub copied: Vec<&'a Object>,
    /// Refreshable views replace the rows of these tables.
    pub refreshed: BTreeSet<String>,
    /// These are the MergeTree tables among them that the new database has already.
    pub refilled: Vec<&'a Object>,
    /// Each follows those that it needs.
    pub creations: Vec<Creation>,
    /// These would write by themselves, or need one that does. They are created when all is published.
    pub last: Vec<Creation>,
    pub by_hand: Vec<ByHand>,
    pub refusals: Vec<String>,
    /// Each is a refusal if the new server finds its statements different.
    pub redefined: Vec<Drift>,
    pub warnings: Vec<String>,
}

impl Scope {
    pub(in crate::import) fn includes(&self, object: &Object) -> bool {
        self.table.as_ref().is_none_or(|it| *it == object.name)
            && !self.skipped.contains(&object.name)
            && !object.is_internal()
    }

    /// Whether this table of the new cluster may still get the source's rows.
    pub(in crate::import) fn fills(&self, present: &Object) -> bool {
        present.stored_rows == 0 || self.replaced.contains(&present.name)
    }
}

/// The plan so far.
struct Planner<'a> {
    schema: &'a Schema<'a>,
    scope: &'a Scope,
    plan: Plan<'a>,
    /// The new database has these, or will have them.
    available: BTreeSet<&'a str>,
    /// Each of these views lacks a table on the source, whose name it has.
    broken: BTreeMap<&'a str, String>,
    /// These publications are still to come.
    publications: Vec<Names>,
    all_tables: Vec<Names>,
}

impl<'a> Schema<'a> {
    pub(in crate::import) fn plan(&'a self, scope: &'a Scope) -> Plan<'a> {
        let (ordered, is_whole) = (self.in_order(), scope.table.is_none());
        let broken = self.broken(&ordered);
        let works =
            |it: &&Object| scope.includes(it) && !it.is_detached && !broken.contains_key(it.name.as_str());
        let refreshed =
            self.objects.iter().filter(works).filter_map(|it| it.replaced_table(self.old_database)).collect();
        let mut planner = Planner {
            schema: self,
            scope,
            plan: Plan { refusals: self.misspelt(scope), refreshed, ..Plan::default() },
            available: self.present.iter().map(|it| it.name.as_str()).collect(),
            broken,
            publications: self.publications(|table| {
                scope.includes(table) && self.namesake(&table.name).is_none_or(|it| scope.fills(it))
            }),
            all_tables: self.publications(|_| true),
        };
        let beside_targets = self.objects.iter().filter(|it| is_whole && it.is_beside_target);
        planner.plan.warnings.extend(left_out(beside_targets.map(|it| &it.name)));
        for Object { listed, .. } in self.present {
            planner.plan.refusals.extend(planner.narrower(&listed.create_table_query).map(|pattern| {
                format!(
                    "{} would read the working tables too. Give it the pattern {pattern} on the new cluster",
                    listed.name
                )
            }));
        }
        planner.plan.refusals.extend(self.surplus_views(scope));
        planner.plan.refusals.extend(self.incremental_readers(&planner.publications));
        for object in ordered {
            if let Err(why) = planner.add(object) {
                planner.plan.refusals.push(format!("{} {why}", object.name));
            }
        }
        planner.plan.copied.sort_by(|a, b| a.name.cmp(&b.name));
        planner.plan
    }

    /// Gives the names of the chosen tables, with their working tables as candidates.
    fn publications(&self, is_chosen: impl Fn(&Object) -> bool) -> Vec<Names> {
        let is_copied = |it: &&Object| it.is_merge_tree() || it.is_log() || it.has_inner_table();
        Vec::from_iter(self.objects.iter().filter(is_copied).filter(|it| is_chosen(it)).map(|it| Names {
            cluster: String::new(),
            database: self.database.to_owned(),
            target: it.name.clone(),
            candidate: names::working(&it.name),
        }))
    }

    fn misspelt(&self, scope: &Scope) -> Vec<String> {
        let named =
            [("", scope.table.as_slice()), ("--skip: ", &scope.skipped), ("--replace: ", &scope.replaced)];
        let named =
            named.into_iter().flat_map(|(option, names)| names.iter().map(move |name| (option, name)));
        let unknown = named.filter(|(option, name)| {
            let only_new =
                self.present.iter().filter(|it| option.starts_with("--skip") && it.is_materialized_view());
            self.objects.iter().chain(only_new).all(|it| it.name != **name || it.is_internal())
        });
        unknown
            .map(|(option, name)| {
                format!("{option}the source's database {} has no table {name}", self.old_database)
            })
            .collect()
    }

    /// Gives each object after those that it needs, and a refreshable view after those that fill what it reads.
    /// Of a circle, any comes first.
    fn in_order(&self) -> Vec<&'a Object> {
        let (database, all) = (self.old_database, self.objects);
        let fillers = Vec::from_iter(all.iter().filter_map(|it| Some((it.replaced_table(database)?, it))));
        let mut waiting = Vec::from_iter(all.iter().map(|object| {
            let mut needs = object.needs(database, all);
            if object.is_refreshed() {
                let read = object.needs_in_the_end(database, all);
                let fills = |table: &String| read.iter().any(|it| it.name == *table);
                let others = fillers.iter().filter(|(table, view)| view.name != object.name && fills(table));
                needs.extend(others.map(|(_, view)| view));
            }
            (object, needs)
        }));
        let (mut ordered, mut done) = (Vec::new(), BTreeSet::new());
        while !waiting.is_empty() {
            let next = waiting.iter().position(|(_, needs)| needs.iter().all(|it| done.contains(&it.name)));
            let (object, _) = waiting.remove(next.unwrap_or(0));
            done.insert(&object.name);
            ordered.push(object);
        }
        ordered
    }

    /// Gives each view that cannot work on the source, with the table that is gone.
    fn broken(&self, ordered: &[&'a Object]) -> BTreeMap<&'a str, String> {
        let names = BTreeSet::from_iter(self.objects.iter().map(|it| it.name.as_str()));
        let mut broken = BTreeMap::<&str, String>::new();
        for view in ordered {
            let mut used = view.tables_used().into_iter().filter(|it| it.database == self.old_database);
            let gone = used.find_map(|it| match names.contains(it.table.as_str()) {
                true => broken.get(it.table.as_str()).cloned(),
                false => Some(it.table),
            });
            broken.extend(gone.map(|table| (view.name.as_str(), table)));
        }
        broken
    }
}

/// An error continues a sentence that begins with the object's name.
type Added = Result<(), String>;

impl<'a> Planner<'a> {
    fn add(&mut self, object: &'a Object) -> Added {
        let (schema, name, is_whole) = (self.schema, object.name.as_str(), self.scope.table.is_none());
        let kind = object.kind(schema.objects, &schema.surroundings);
        let is_refreshed = !object.is_materialized_view() && self.plan.refreshed.contains(name);
        // The rows of a Log table can be published only into a MergeTree.
        let is_stored = (kind == Kind::Stored
            || (object.is_log() && schema.namesake(name).is_some_and(Object::is_log)))
            && !is_refreshed;
        let is_shown = if is_whole { !object.is_internal() } else { self.scope.includes(object) };
        if is_stored && is_shown && !object.is_detached && !object.is_refreshed() {
            self.plan.by_hand.extend(schema.carried_over(object));
        }
        if !self.scope.includes(object) {
            return Ok(());
        }
        if let Some(table) = self.broken.get(name) {
            if object.store(schema.objects).has_rows() {
                return Err(format!(
                    "has rows, but cannot be created, because its table {table} is gone. Create an empty {table} on the source, or pass --skip {name}"
                ));
            }
            self.plan.warnings.push(format!(
                "{name} is left out, because it cannot work on the source, which has no table {table}"
            ));
            return Ok(());
        }
        schema.check_position(object, self.scope)?;
        match kind {
            Kind::Stored | Kind::Copied if object.is_detached => Err(format!(
                "is detached on the source, so its rows cannot be read. Run ATTACH TABLE there, or pass --skip {name}"
            )),
            _ if is_refreshed => self.add_refreshed_table(object),
            Kind::Stored | Kind::Copied if object.is_refreshed() => Err(format!(
                "appends to its inner table, so it would run before that has the source's rows. Give it a table with TO on the source, or pass --skip {name}"
            )),
            _ if is_stored => Err(format!(
                "has the engine {}{}, so its rows cannot be published. Pass --skip {name}. If it has no rows on the new cluster, \
                 carry it over with the statements that are printed",
                schema
                    .namesake(name)
                    .filter(|_| object.is_log())
                    .unwrap_or(object.store(schema.objects))
                    .engine,
                if object.is_log() { " on the new cluster" } else { "" }
            )),
            Kind::Copied | Kind::Stored => self.add_copied(object),
            _ if !is_whole => Err("stores no rows. Name a table that does, or the whole database".to_owned()),
            Kind::Active(reason) => {
                self.plan
                    .by_hand
                    .extend(schema.namesake(name).is_none().then(|| schema.by_hand(object, reason)));
                Ok(())
            }
            Kind::Passive => {
                self.add_passive(object);
                Ok(())
            }
        }
    }

    fn add_copied(&mut self, object: &'a Object) -> Added {
        let (schema, name) = (self.schema, &object.name);
        let store = object.store(schema.objects);
        if store.has_grouping_ttl() {
            return Err(format!(
                "has a TTL with GROUP BY, which changes rows whenever they merge, so no copy can be proved. \
                 Run ALTER TABLE … REMOVE TTL on the source, and give the new table its TTL after the import. Or pass --skip {name}"
            ));
        }
        if store.has_deprecated_syntax() {
            return Err(format!(
                "has the deprecated syntax of MergeTree. Move its rows into a table with ORDER BY on the source, or pass --skip {name}"
            ));
        }
        if let Some(column) =
            schema.columns.of(&store.name).iter().find(|it| VIRTUAL_COLUMNS.contains(&it.name.as_str()))
        {
            return Err(format!(
                "has a column {}, which hides one of ClickHouse's own, so its partitions cannot be read. Rename it on the source, or pass --skip {name}",
                column.name
            ));
        }
        let (definition, present) = (schema.definition(store), schema.namesake(name));
        let is_again = present.zip(definition.as_ref()).is_some_and(|(present, it)| follows(present, it));
        if present.is_none() || is_again {
            let definition = self.creatable(object, definition)?;
            let sql = match object.is_materialized_view() {
                true => Sql::Statement(schema.statement(object)),
                false if schema.unsharded.contains(name) => {
                    Sql::Statement(schema.create_table(name, &definition))
                }
                false => Sql::Table { uuid: names::uuid(rand::random(), &essence(&definition)), definition },
            };
            self.create(object, sql, is_again);
            self.plan.warnings.extend(store.is_log().then(|| {
                format!("{name} has the engine {}, and becomes a MergeTree without a key, so that it can be replicated", store.engine)
            }));
            self.plan.warnings.extend(is_again.then(|| {
                format!("{name} has changed on the source, so it is created and copied again. The same ALTER of {name} and {} would keep the copy", names::working(name))
            }));
        } else if object.is_materialized_view() {
            self.plan.redefined.extend(schema.redefined(object));
        }
        self.plan.copied.push(object);
        Ok(())
    }

    /// Gives the definition back if the object, which must exist before its rows are copied, can be created then.
    fn creatable(&self, object: &Object, definition: Option<String>) -> Result<String, String> {
        let name = &object.name;
        let obstacle = match object.is_materialized_view() {
            true => object.obstacle(&self.schema.surroundings),
            false => object.has_secret().then_some("its definition has a secret, which the source hides"),
        };
        if object.is_materialized_view() && self.feeders(object).any(is_queue) {
            return Err(format!(
                "would start to consume its queue before it has the source's rows. Give it a table with TO on the source, or pass --skip {name}"
            ));
        }
        let (why, first) = match (self.lacking(object).or_else(|| self.late(object)), obstacle, definition) {
            (Some(other), ..) => (format!("needs {other}, which is not created before the copy"), other),
            (_, Some(obstacle), _) => (format!("is not created, because {obstacle}"), name.as_str()),
            (_, _, None) => ("has a clause that this version does not know".to_owned(), name.as_str()),
            (None, None, Some(definition)) => match self.schema.table_settings.unknown(&definition) {
                Some(setting) => (
                    format!("has the setting {setting}, which the new cluster's version lacks"),
                    name.as_str(),
                ),
                None => return Ok(definition),
            },
        };
        Err(format!("{why}. Create {first} on the new cluster yourself, or pass --skip {name}"))
    }

    fn add_refreshed_table(&mut self, table: &'a Object) -> Added {
        let (schema, name) = (self.schema, &table.name);
        let copies = match schema.in_replicated_database {
            true => "",
            false => {
                ". ClickHouse cannot replicate such a table in this database, so each server refreshes its own copy"
            }
        };
        self.plan
            .warnings
            .push(format!("{name} is not copied, because a refreshable view replaces its rows{copies}"));
        let Some(present) = schema.namesake(name) else {
            let statement = match table.is_merge_tree() {
                true => {
                    schema.create_table(name, &self.creatable(table, schema.refreshed_definition(table))?)
                }
                false => self.creatable(table, Some(schema.statement(table)))?,
            };
            self.create(table, Sql::Statement(statement), false);
            return Ok(());
        };
        if present.is_merge_tree() && present.engine.is_replicated() != schema.in_replicated_database {
            return Err(format!(
                "has the engine {} on the new cluster, whose rows no refreshable view can replace in this database. Drop it there, and the import creates it",
                present.engine
            ));
        }
        self.plan.refilled.extend(table.is_merge_tree().then_some(table));
        Ok(())
    }

    fn add_passive(&mut self, object: &'a Object) {
        let (schema, name) = (self.schema, &object.name);
        let statement = schema.statement(object);
        let filled = object.replaced_table(schema.old_database);
        let lacking_shards = schema.appending.get(name).filter(|_| !schema.in_replicated_database).cloned();
        let on_shards = lacking_shards.map(|shards| Sql::OnShards { statement: statement.clone(), shards });
        if let Some(present) = schema.namesake(name) {
            self.plan.last.extend(on_shards.map(|sql| Creation { name: name.clone(), sql, is_again: false }));
            // The user has been told to change such a pattern.
            if narrower_pattern(&statement, schema.database, &self.all_tables).is_none() {
                self.plan.redefined.extend(schema.redefined(object));
            }
            // No statement refreshes a view on another server than that of the URL, but its creation does.
            self.plan.last.extend(filled.map(|table| {
                let statement = schema.for_every_server(present.create_table_query.clone());
                Creation { name: name.clone(), sql: Sql::Refresh { statement, table }, is_again: true }
            }));
            return;
        }
        let reason = self.lacking(object).map(|other| format!("it needs {other}")).or_else(|| {
            let pattern = self.narrower(&statement)?;
            Some(format!("it would read working tables and old tables too. Give it the pattern {pattern}"))
        });
        if let Some(reason) = reason {
            return self.plan.by_hand.push(schema.by_hand(object, &reason));
        }
        // A queue, or a table of another database, may get rows at any time.
        let is_fed_from_outside = object.is_materialized_view()
            && (self.feeders(object).next().is_none() || self.feeders(object).any(is_queue));
        let sql = match filled {
            Some(table) => Sql::Refresh { statement, table },
            None => on_shards.unwrap_or(Sql::Statement(statement)),
        };
        if object.is_refreshed() || is_fed_from_outside || self.late(object).is_some() {
            self.available.insert(name);
            self.plan.last.push(Creation { name: name.clone(), sql, is_again: false });
        } else {
            self.create(object, sql, false);
        }
    }

    fn create(&mut self, object: &'a Object, sql: Sql, is_again: bool) {
        let Schema { old_database, database, objects, .. } = *self.schema;
        let qualified = format!("{old_database}.");
        let text = moved(&object.create_table_query, old_database, database, objects);
        // A Keeper path often has the name, but the new table gets another path.
        let is_left = |(token, _): &(Token, _)| matches!(token, Token::Text(text) if text.contains(&qualified) && !text.starts_with('/'));
        if old_database != database && spanned(&text).iter().any(is_left) {
            self.plan.warnings.push(format!(
                "{} has `{qualified}` in a text, which stays as it is. If that names the old database, change it on the new cluster",
                object.name
            ));
        }
        self.available.insert(&object.name);
        self.plan.creations.push(Creation { name: object.name.clone(), sql, is_again });
    }

    fn feeders(&self, view: &Object) -> impl Iterator<Item = &'a Object> {
        let read = view.tables_used().into_iter().next().filter(|it| it.database == self.schema.old_database);
        // A detached table lists no readers.
        self.schema.objects.iter().filter(move |it| {
            it.readers.contains(&view.name)
                || (it.is_detached && read.as_ref().is_some_and(|read| read.table == it.name))
        })
    }

    /// Gives an object that this one needs, and that the import does not provide.
    fn lacking(&self, object: &Object) -> Option<&'a str> {
        // A view that is created before its table is filled by hand would take those rows a second time.
        let is_ready = |other: &Object| {
            let feeds_it_by_hand = other.readers.contains(&object.name)
                && self.plan.by_hand.iter().any(|it| it.name == other.name);
            self.available.contains(other.name.as_str()) && !feeds_it_by_hand
        };
        let needs = object.needs(self.schema.old_database, self.schema.objects);
        needs.into_iter().find(|it| !is_ready(it)).map(|it| it.name.as_str())
    }

    /// Gives an object that this one needs, and that exists only after the publications.
    fn late(&self, object: &Object) -> Option<&'a str> {
        let is_late = |name: &&str| self.plan.last.iter().any(|it| it.name == *name && !it.is_again);
        let needs = object.needs(self.schema.old_database, self.schema.objects);
        needs.into_iter().map(|it| it.name.as_str()).find(is_late)
    }

    fn narrower(&self, create: &str) -> Option<String> {
        narrower_pattern(create, self.schema.database, &self.publications).map(|it| literal(&it))
    }
}

fn is_queue(object: &Object) -> bool {
    object.engine.class().is_queue()
}

/// Gives what counts of a definition when a table follows the source. Of its settings, only the deduplication does, which is altered.
fn essence(definition: &str) -> String {
    let plain = Shape::parse(definition).map(|it| it.sql()).unwrap_or_default();
    split(&plain, |word| ["SETTINGS", "COMMENT"].contains(&word))[0].trim_end().to_owned()
}

/// Whether an import has created this table, which is still empty, from another definition than the source has now.
fn follows(present: &Object, definition: &str) -> bool {
    let wanted = essence(definition);
    present.stored_rows == 0
        && names::is_outdated(&present.uuid, &wanted)
        && essence(&present.create_table_query) != wanted
}
