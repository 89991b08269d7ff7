//! Decides which objects of the source are copied, which are created and in what order, and which are left to the user.

use super::address::Address;
use super::by_hand::ByHand;
use super::drift::Drift;
use super::fit::Column;
use super::mention::moved;
use super::names;
use super::object::{Kind, Object};
use crate::diff::left_out;
use publication_protocol::admission::preflight::merge::narrower_pattern;
use publication_protocol::sql::engine::Engine;
use publication_protocol::sql::lexer::{Token, from_first_bracket, spanned};
use publication_protocol::sql::quoting::literal;
use publication_protocol::sql::shape::Shape;
use publication_protocol::types::identity::Names;
use std::collections::BTreeSet;

/// Which tables the user has asked for.
#[derive(Debug, Clone, Default)]
pub(crate) struct Scope {
    /// Without it, the whole database is imported.
    pub table: Option<String>,
    pub skipped: Vec<String>,
    pub replaced: Vec<String>,
}

/// What the statements for the new cluster are made from.
pub(in crate::import) struct Schema<'a> {
    /// It is all that the source's database has.
    pub objects: &'a [Object],
    /// These are the columns of `objects`.
    pub columns: &'a [Column],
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
    /// Each is a refusal if the new server finds its statements different.
    pub redefined: Vec<Drift>,
    pub warnings: Vec<String>,
}

impl Scope {
    pub(in crate::import) fn includes(&self, object: &Object) -> bool {
        self.table.as_ref().is_none_or(|it| *it == object.name)
            && !self.skipped.contains(&object.name)
            && !is_internal(object)
    }

    /// Whether this table of the new cluster may still get the source's rows.
    pub(in crate::import) fn fills(&self, present: &Object) -> bool {
        present.stored_rows == 0 || self.replaced.contains(&present.name)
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
        let publications = self.publications(|table| {
            scope.includes(table) && self.present.iter().all(|it| it.name != table.name || scope.fills(it))
        });
        let narrower =
            |create: &str| narrower_pattern(create, self.database, &publications).map(|it| literal(&it));
        plan.refusals.extend(self.present.iter().filter_map(|it| {
            let (name, pattern) = (&it.name, narrower(&it.create_table_query)?);
            Some(format!(
                "{name} would read the working tables too. Give it the pattern {pattern} on the new cluster"
            ))
        }));
        plan.refusals.extend(self.surplus_views(scope));
        let all_tables = self.publications(|_| true);
        // The user has been told to change such a pattern.
        let has_wide_pattern =
            |it: &Object| narrower_pattern(&self.statement(it), self.database, &all_tables).is_some();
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
                        "is a view without TO".to_owned()
                    } else {
                        format!("has the engine {}, which is no MergeTree", object.engine)
                    };
                    plan.refusals.push(format!(
                        "{name} {what}, so its rows cannot be published. Pass --skip {name}. If it has no rows on the new cluster, \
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
                (Kind::Passive, _) if !is_missing && !has_wide_pattern(object) => plan.redefined.extend(self.redefined(object)),
                _ if !is_missing => {}
                (Kind::Active(reason), _) => plan.by_hand.push(self.by_hand(object, reason)),
                (Kind::Passive, Some(other)) => {
                    plan.by_hand.push(self.by_hand(object, &format!("it needs {other}")));
                }
                (Kind::Passive, None) => {
                    let statement = self.statement(object);
                    if let Some(pattern) = narrower(&statement) {
                        let reason = format!("it would read working tables and old tables too. Give it the pattern {pattern}");
                        plan.by_hand.push(self.by_hand(object, &reason));
                    } else {
                        plan.creations.push(Creation::Other { name: name.to_owned(), statement });
                        available.insert(name);
                    }
                }
            }
        }
        plan.copied.sort_by(|a, b| a.name.cmp(&b.name));
        plan
    }

    /// Gives the names of the chosen MergeTree tables, with their working tables as candidates.
    fn publications(&self, is_chosen: impl Fn(&Object) -> bool) -> Vec<Names> {
        Vec::from_iter(self.objects.iter().filter(|it| it.is_merge_tree() && is_chosen(it)).map(|it| Names {
            cluster: String::new(),
            database: self.database.to_owned(),
            target: it.name.clone(),
            candidate: names::working(&it.name),
        }))
    }

    fn lacks(&self, name: &str) -> bool {
        self.present.iter().all(|it| it.name != name)
    }

    fn misspelt(&self, scope: &Scope) -> Vec<String> {
        let named =
            [("", scope.table.as_slice()), ("--skip: ", &scope.skipped), ("--replace: ", &scope.replaced)];
        let named =
            named.into_iter().flat_map(|(option, names)| names.iter().map(move |name| (option, name)));
        let unknown = named.filter(|(option, name)| {
            let only_new =
                self.present.iter().filter(|it| option.starts_with("--skip") && it.is_materialized_view());
            self.objects.iter().chain(only_new).all(|it| it.name != **name || is_internal(it))
        });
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
        if object.has_deprecated_syntax() {
            return Err(format!(
                "has the deprecated syntax of MergeTree. Move its rows into a table with ORDER BY on the source, or pass --skip {name}"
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
    pub(super) fn definition(&self, object: &Object) -> Option<String> {
        let mut shape = Shape::parse(&self.moved(from_first_bracket(&object.create_table_query)?))?;
        if self.replicates && !shape.is_replicated {
            shape.replicate(&self.usual_window);
        }
        shape.is_replicated = self.replicates;
        Some(shape.sql_beside(&Engine::parse("MergeTree"), self.in_replicated_database))
    }

    pub(super) fn moved(&self, text: &str) -> String {
        moved(text, self.old_database, self.database, self.objects)
    }

    /// Gives the source's own CREATE, for every server of the new cluster.
    pub(super) fn statement(&self, object: &Object) -> String {
        let mut text = self.moved(&object.create_table_query);
        let tokens = spanned(&text);
        if let Some(name) = tokens.windows(2).find(|it| it[0].0 == Token::Symbol('.')) {
            text.insert_str(name[1].1.end, &self.on_cluster);
        }
        text
    }
}
