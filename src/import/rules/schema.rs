//! Decides which objects of the source are copied, which are created and in what order, and which are left to the user.

use super::address::Address;
use super::object::{Kind, Object};
use crate::diff::{inner_names, left_out};
use publication_protocol::sql::engine::Engine;
use publication_protocol::sql::lexer::{Token, from_first_bracket, spanned};
use publication_protocol::sql::quoting::{identifier, literal};
use publication_protocol::sql::shape::Shape;
use serde::Serialize;
use std::collections::BTreeSet;

/// Which tables the user has asked for.
#[derive(Debug, Clone, Default)]
pub(crate) struct Scope {
    /// Without it, the whole database is imported.
    pub table: Option<String>,
    pub skipped: Vec<String>,
    pub replaced: Vec<String>,
}

/// An object that the import neither creates nor fills.
#[derive(Debug, Clone, Serialize)]
pub(crate) struct ByHand {
    pub name: String,
    pub reason: String,
    /// They are for the new cluster.
    pub statements: Vec<String>,
}

/// What the statements for the new cluster are made from.
pub(in crate::import) struct Schema<'a> {
    /// It is all that the source's database has.
    pub objects: &'a [Object],
    pub table_functions: BTreeSet<String>,
    /// It is the source's `non_replicated_deduplication_window`.
    pub usual_window: String,
    pub old_database: &'a str,
    pub database: &'a str,
    /// The new database has these objects.
    pub present: &'a [Object],
    pub on_cluster: String,
    pub replicates: bool,
    pub in_replicated_database: bool,
    pub address: &'a Address,
    pub user: &'a str,
}

/// An object that the new database lacks.
#[derive(Debug, Clone)]
pub(in crate::import) enum Creation {
    /// `definition` is what follows the name in CREATE TABLE.
    Table { name: String, definition: String },
    /// It is a view, a dictionary, or a table that stores nothing.
    Other { name: String, statement: String },
}

#[derive(Debug, Default)]
pub(in crate::import) struct Plan {
    pub copied: Vec<Object>,
    /// Each follows those that it needs.
    pub creations: Vec<Creation>,
    pub by_hand: Vec<ByHand>,
    pub refusals: Vec<String>,
    pub warnings: Vec<String>,
}

impl Scope {
    pub(in crate::import) fn includes(&self, object: &Object) -> bool {
        self.table.as_ref().is_none_or(|it| *it == object.name)
            && !self.skipped.contains(&object.name)
            && !is_internal(object)
    }
}

/// A refresh fills a temporary inner table.
fn is_internal(object: &Object) -> bool {
    object.is_ours
        || object.name.starts_with(".inner")
        || object.name.starts_with(".tmp")
        || object.is_beside_target
}

impl Creation {
    pub(in crate::import) fn name(&self) -> &str {
        let (Self::Table { name, .. } | Self::Other { name, .. }) = self;
        name
    }
}

impl Schema<'_> {
    pub(in crate::import) fn plan(&self, scope: &Scope) -> Plan {
        let mut plan = Plan { refusals: self.misspelt(scope), ..Plan::default() };
        let is_whole = scope.table.is_none();
        let beside_targets = self.objects.iter().filter(|it| is_whole && it.is_beside_target);
        plan.warnings.extend(left_out(beside_targets.map(|it| &it.name)));
        let mut available = BTreeSet::from_iter(self.present.iter().map(|it| it.name.as_str()));
        for object in self.in_order() {
            let (name, kind) = (object.name.as_str(), object.kind(self.objects, &self.table_functions));
            let is_missing = self.lacks(name);
            if kind == Kind::Stored && is_whole && !is_internal(object) && !object.is_detached {
                plan.by_hand.extend(self.carried_over(object));
            }
            if !scope.includes(object) {
                continue;
            }
            let needs = object.needs(self.old_database, self.objects);
            // A view that is created before its table is filled by hand would take those rows a second time.
            let is_ready = |other: &Object| {
                let feeds_it_by_hand = other.readers.contains(&object.name)
                    && plan.by_hand.iter().any(|it| it.name == other.name);
                available.contains(other.name.as_str()) && !feeds_it_by_hand
            };
            let lacking = needs.iter().find(|it| is_missing && !is_ready(it)).map(|it| it.name.as_str());
            match (kind, lacking) {
                (Kind::Stored | Kind::MergeTree, _) if object.is_detached => plan.refusals.push(format!(
                    "{name} is detached on the source, so its rows cannot be read. Run ATTACH TABLE there, or pass --skip {name}"
                )),
                (Kind::Stored, _) => {
                    plan.by_hand.extend(self.carried_over(object).filter(|_| !is_whole));
                    let what = if object.is_materialized_view() {
                        "is a view without TO"
                    } else {
                        "is no MergeTree table"
                    };
                    plan.refusals.push(format!(
                        "{name} stores rows but {what}, so it cannot be published. Pass --skip {name}. If it has no rows on the new cluster, \
                         carry it over with the statements that are printed"
                    ));
                }
                (Kind::MergeTree, _) => match self.table(object, lacking) {
                    Ok(creation) => {
                        plan.copied.push(object.clone());
                        plan.creations.extend(creation);
                        available.insert(name);
                    }
                    Err(why) => plan.refusals.push(format!("{name} {why}")),
                },
                _ if !is_whole => plan
                    .refusals
                    .push(format!("{name} stores no rows. Name a MergeTree table, or the whole database")),
                _ if !is_missing => {}
                (Kind::Active(reason), _) => plan.by_hand.push(self.by_hand(object, reason)),
                (Kind::Passive, Some(other)) => {
                    plan.by_hand.push(self.by_hand(object, &format!("it needs {other}")));
                }
                (Kind::Passive, None) => {
                    plan.creations
                        .push(Creation::Other { name: name.to_owned(), statement: self.statement(object) });
                    available.insert(name);
                }
            }
        }
        plan.copied.sort_by(|a, b| a.name.cmp(&b.name));
        plan
    }

    fn lacks(&self, name: &str) -> bool {
        self.present.iter().all(|it| it.name != name)
    }

    fn misspelt(&self, scope: &Scope) -> Vec<String> {
        let named =
            [("", scope.table.as_slice()), ("--skip: ", &scope.skipped), ("--replace: ", &scope.replaced)];
        let named =
            named.into_iter().flat_map(|(option, names)| names.iter().map(move |name| (option, name)));
        let unknown =
            named.filter(|(_, name)| self.objects.iter().all(|it| it.name != **name || is_internal(it)));
        unknown
            .map(|(option, name)| {
                format!("{option}the source's database {} has no table {name}", self.old_database)
            })
            .collect()
    }

    /// Gives each object after those that it needs. Of a circle, any comes first.
    fn in_order(&self) -> Vec<&Object> {
        let mut waiting =
            Vec::from_iter(self.objects.iter().map(|it| (it, it.needs(self.old_database, self.objects))));
        let (mut ordered, mut done) = (Vec::new(), BTreeSet::new());
        while !waiting.is_empty() {
            let next = waiting.iter().position(|(_, needs)| needs.iter().all(|it| done.contains(&it.name)));
            let (object, _) = waiting.remove(next.unwrap_or(0));
            done.insert(&object.name);
            ordered.push(object);
        }
        ordered
    }

    /// Gives the table's creation if the new database lacks it. An error continues a sentence that begins with its name.
    fn table(&self, object: &Object, lacking: Option<&str>) -> Result<Option<Creation>, String> {
        let name = object.name.clone();
        if object.has_grouping_ttl() {
            return Err(format!(
                "has a TTL with GROUP BY, which changes rows whenever they merge, so no copy can be proved. \
                 Run ALTER TABLE … REMOVE TTL on the source, and give the new table its TTL after the import. Or pass --skip {name}"
            ));
        }
        if !self.lacks(&name) {
            return Ok(None);
        }
        let why = match (self.definition(object), lacking) {
            (_, Some(other)) => format!("needs {other}, which is not created"),
            _ if object.has_secret() => "has a secret in its definition, which the source hides".to_owned(),
            (None, None) => "has a clause that this version does not know".to_owned(),
            (Some(definition), None) => return Ok(Some(Creation::Table { name, definition })),
        };
        Err(format!(
            "{why}. Create {} on the new cluster yourself, or pass --skip {name}",
            lacking.unwrap_or(&name)
        ))
    }

    /// Gives what follows the name of a MergeTree table, with the replication of the new cluster.
    fn definition(&self, object: &Object) -> Option<String> {
        let mut shape = Shape::parse(&self.moved(object, from_first_bracket(&object.create_table_query)?))?;
        if self.replicates && !shape.is_replicated {
            shape.replicate(&self.usual_window);
        }
        shape.is_replicated = self.replicates;
        Some(shape.sql_beside(&Engine::parse("MergeTree"), self.in_replicated_database))
    }

    fn moved(&self, object: &Object, text: &str) -> String {
        object.moved(text, self.old_database, self.database, self.objects)
    }

    /// Gives the source's own CREATE, for every server of the new cluster.
    fn statement(&self, object: &Object) -> String {
        let mut text = self.moved(object, &object.create_table_query);
        let tokens = spanned(&text);
        if let Some(name) = tokens.windows(2).find(|it| it[0].0 == Token::Symbol('.')) {
            text.insert_str(name[1].1.end, &self.on_cluster);
        }
        text
    }

    fn by_hand(&self, object: &Object, reason: &str) -> ByHand {
        let advice = match object.engine.as_str() {
            _ if object.has_secret() => ". Write the secret in place of [HIDDEN]",
            "Distributed" => ". It names a cluster of the source, so write the new one in its place",
            _ => "",
        };
        ByHand {
            name: object.name.clone(),
            reason: format!("{reason}{advice}"),
            statements: vec![self.statement(object)],
        }
    }

    /// Gives none if the new table has rows already. A view without TO gets a table of its own, which can be replicated and rebuilt.
    fn carried_over(&self, object: &Object) -> Option<ByHand> {
        let (name, on_cluster) = (&object.name, &self.on_cluster);
        let qualified = |name: &str| format!("{}.{}", identifier(self.database), identifier(name));
        let source = self.address.table(self.old_database, name, &literal(self.user));
        let insert = |into: &str| {
            let into = qualified(into);
            format!(
                "INSERT INTO {into} SELECT * FROM {source} WHERE (SELECT throwIf(count() > 0, 'it has rows already') FROM {into}) = 0 \
                 SETTINGS insert_deduplicate = 0"
            )
        };
        let by_hand = |reason: &str, statements| {
            Some(ByHand { name: name.clone(), reason: reason.to_owned(), statements })
        };
        let namesake = self.present.iter().find(|it| it.name == *name);
        let present = namesake.map(|it| store_of(it, self.present));
        if present.is_some_and(|it| it.stored_rows > 0) {
            return None;
        }
        let is_new_view = present.is_none() && object.is_materialized_view() && !object.is_refreshed();
        if let Some(definition) = self.definition(store_of(object, self.objects)).filter(|_| is_new_view) {
            let (table, select) = (format!("{name}_rows"), self.moved(object, &object.as_select));
            let create = format!("CREATE TABLE {}{on_cluster} {definition}", qualified(&table));
            let view = format!(
                "CREATE MATERIALIZED VIEW {}{on_cluster} TO {} AS {select}",
                qualified(name),
                qualified(&table)
            );
            return by_hand(
                "it is a view without TO. Run these on one server",
                vec![create, insert(&table), view],
            );
        }
        let mut statements = Vec::from_iter(present.is_none().then(|| self.statement(object)));
        if object.engine == "Set" {
            return by_hand("no query can read a Set, so fill it as you did before", statements);
        }
        let views =
            BTreeSet::from_iter(namesake.into_iter().chain(present).flat_map(|it| &it.all_readers).map(
                |(database, view)| format!("TABLE {}.{}{on_cluster}", identifier(database), identifier(view)),
            ));
        statements.extend(views.iter().map(|it| format!("DETACH {it} PERMANENTLY")));
        statements.push(insert(name));
        statements.extend(views.iter().map(|it| format!("ATTACH {it}")));
        let engine = &present.unwrap_or_else(|| store_of(object, self.objects)).engine;
        let reason = match engine.starts_with("Replicated") || engine == "KeeperMap" {
            true => "its rows are not copied. Run the INSERT on one server",
            false => "its rows are not copied, and it is not replicated. Run the INSERT on each replica",
        };
        let advice = match views.is_empty() {
            true => "",
            false => {
                ". DETACH keeps its views from taking the rows twice. Run ATTACH last, even if the INSERT fails"
            }
        };
        by_hand(&format!("{reason}{advice}"), statements)
    }
}

/// Gives the table that has the rows of a materialized view, and any other object itself.
fn store_of<'a>(object: &'a Object, all: &'a [Object]) -> &'a Object {
    let names = match object.leads_to() {
        Some((to, _)) => vec![to.table],
        None => inner_names(&object.name, &object.uuid).into(),
    };
    all.iter().find(|it| names.contains(&it.name)).unwrap_or(object)
}
