//! `system.tables.engine_full`, split so that each part keeps the server's own text.

use super::lexer::{Token, inside, split_arguments, tokenize};
use super::marks::Mark;
use super::parse::TableName;
use super::quoting::literal;
use super::table::class::EngineClass;
use super::table::graph::destination;

/// From 26.7 an AggregatingMergeTree with a plain column outside its key needs this table setting, which an older table lacks.
pub(crate) const LOOSE_DIMENSIONS: &str = "allow_dimensions_outside_sorting_key";
/// From 26.11 an engine that merges rows needs this table setting for a vector index, which an older table lacks.
pub(crate) const MERGED_VECTORS: &str = "allow_vector_similarity_index_in_specialized_merge_tree";
/// All that [`Engine::settings_for_a_copy`] can give. They allow a definition, and change no row.
pub const SETTINGS_FOR_COPIES: [&str; 2] = [LOOSE_DIMENSIONS, MERGED_VECTORS];

/// With `{uuid}`, the table can be renamed and each copy has a path of its own.
const REPLICATION: [&str; 2] = ["'/clickhouse/tables/{uuid}/{shard}'", "'{replica}'"];

/// What the name of a table's engine says, as in `system.tables.engine`.
pub trait EngineName: AsRef<str> {
    fn class(&self) -> EngineClass {
        EngineClass::of(self.as_ref())
    }

    fn is_merge_tree(&self) -> bool {
        self.class() == EngineClass::MergeTree
    }

    fn is_replicated(&self) -> bool {
        self.as_ref().starts_with("Replicated")
    }

    fn without_replicated(&self) -> &str {
        self.as_ref().trim_start_matches("Replicated")
    }

    /// Whether a merge can turn several rows into one. It is true for an engine of another family too.
    fn merges_rows(&self) -> bool {
        self.without_replicated() != "MergeTree"
    }

    /// Whether it is a view of any kind.
    fn is_view(&self) -> bool {
        use EngineClass::{LiveView, MaterializedView, View, WindowView};
        matches!(self.class(), View | MaterializedView | LiveView | WindowView)
    }

    fn is_materialized_view(&self) -> bool {
        self.class() == EngineClass::MaterializedView
    }

    fn is_distributed(&self) -> bool {
        self.class() == EngineClass::Distributed
    }

    fn is_buffer(&self) -> bool {
        self.class() == EngineClass::Buffer
    }

    fn is_dictionary(&self) -> bool {
        self.class() == EngineClass::Dictionary
    }
}

impl EngineName for str {}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Engine {
    pub name: String,
    pub arguments: Vec<String>,
    /// Keys, TTL and settings.
    clauses: String,
}

impl Engine {
    pub fn parse(text: &str) -> Self {
        // A table that is made from this one must not inherit the pause of a rebuild.
        let text = &Mark::strip(text);
        let (name, rest) = text.split_at(text.find(['(', ' ']).unwrap_or(text.len()));
        let (arguments, clauses) = split_arguments(rest).unwrap_or((Vec::new(), rest));
        Self { name: name.to_owned(), arguments, clauses: clauses.to_owned() }
    }

    /// The engine that an author names, without its replication.
    pub fn named(text: &str) -> Result<Self, &'static str> {
        let text = text.trim();
        let mut engine = Self::parse(text);
        let arguments = text.strip_prefix(&engine.name).unwrap_or(text).trim_start();
        let is_named = engine.name.is_merge_tree() && engine.name.bytes().all(|b| b.is_ascii_alphabetic());
        if !is_named
            || engine.keeper_path().is_some()
            || !(arguments.is_empty() || inside(arguments).is_some())
        {
            return Err(
                "name an engine of the MergeTree family without a Keeper path or clauses, such as 'ReplacingMergeTree(version)'. It is replicated as the cluster needs",
            );
        }
        engine.name = engine.name.without_replicated().to_owned();
        Ok(engine)
    }

    /// The engine of a table. A replica that an installer has copied has `{uuid}` written out, and gets the macro back.
    pub fn of_table(engine_full: &str, uuid: &str) -> Self {
        Self::parse(&engine_full.replace(uuid, "{uuid}"))
    }

    /// This engine with the replication of a new table. A Replicated database chooses the path itself.
    #[must_use]
    pub fn replicated(mut self, in_replicated_database: bool) -> Self {
        self.name.insert_str(0, "Replicated");
        if !in_replicated_database {
            self.arguments.splice(0..0, REPLICATION.map(str::to_owned));
        }
        self
    }

    pub(crate) fn keeper_path(&self) -> Option<String> {
        self.text(0).filter(|_| !self.replication().is_empty())
    }

    /// The arguments that say how rows are merged.
    pub fn own_arguments(&self) -> &[String] {
        &self.arguments[self.replication().len()..]
    }

    pub fn is_replicated(&self) -> bool {
        self.name.is_replicated()
    }

    /// The Keeper path and the replica's name, if the arguments have them.
    fn replication(&self) -> &[String] {
        let is_named = self.is_replicated() && self.arguments.first().is_some_and(|it| it.starts_with('\''));
        self.arguments.get(..2).filter(|_| is_named).unwrap_or_default()
    }

    /// The name and the arguments that say how rows are merged.
    pub fn without_replication(&self) -> String {
        let (name, own) = (self.name.without_replicated(), self.own_arguments());
        if own.is_empty() { name.to_owned() } else { format!("{name}({})", own.join(", ")) }
    }

    /// This engine, which has no replication, with that of the other.
    pub(crate) fn replicated_like(mut self, other: &Self) -> Self {
        if other.is_replicated() {
            self.name.insert_str(0, "Replicated");
            self.arguments = [other.replication(), &self.arguments].concat();
        }
        self
    }

    /// The table to which this engine or table function passes its rows.
    pub fn destination(&self) -> Option<TableName> {
        destination(&format!("{}({})", self.name, self.arguments.join(", ")))
    }

    /// The value of an argument that is one string or one name.
    pub fn text(&self, argument: usize) -> Option<String> {
        match tokenize(self.arguments.get(argument)?)?.as_slice() {
            [Token::Text(text) | Token::Word(text) | Token::Quoted(text)] => Some(text.clone()),
            _ => None,
        }
    }

    /// Whether `count()` stays the same through every merge.
    pub fn keeps_rows(&self) -> bool {
        let has_ttl =
            tokenize(&self.clauses).is_none_or(|tokens| tokens.contains(&Token::Word("TTL".into())));
        !self.name.merges_rows() && !has_ttl
    }

    /// The table settings without which a newer server may refuse to copy a table with this engine and this definition.
    pub fn settings_for_a_copy(&self, definition: &str) -> Vec<&'static str> {
        let merges_rows = self.name.merges_rows();
        let has_vector_index = definition.contains(" TYPE vector_similarity(");
        let dimensions = self.name.ends_with("AggregatingMergeTree").then_some(LOOSE_DIMENSIONS);
        dimensions.into_iter().chain((merges_rows && has_vector_index).then_some(MERGED_VECTORS)).collect()
    }

    /// The engine of a copy that has this table setting on. None if it needs no change, or has a hidden secret.
    pub fn with_setting(&self, name: &str) -> Option<String> {
        // The settings are the last clause, and always have `index_granularity`.
        (!self.clauses.contains(name) && !self.clauses.contains("'[HIDDEN]'"))
            .then(|| format!("{}, {name} = 1", self.with_fresh_path()))
    }

    /// Whether another table with this engine would get the same Keeper path.
    pub fn needs_fresh_path(&self) -> bool {
        self.keeper_path().is_some_and(|path| !path.contains("{uuid}"))
    }

    /// The same engine for another table. The Keeper path keeps its macros, so the same servers replicate each other.
    pub fn with_fresh_path(&self) -> String {
        let mut arguments = self.arguments.clone();
        if let Some(path) = self.text(0).filter(|_| self.needs_fresh_path()) {
            // Beside the old path: dropping the old table removes everything below it.
            arguments[0] = literal(&format!("{}_{{uuid}}", path.trim_end_matches('/')));
        }
        let arguments =
            if arguments.is_empty() { String::new() } else { format!("({})", arguments.join(", ")) };
        format!("{}{arguments}{}", self.name, self.clauses)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_path_without_uuid_changes() {
        let fresh = |text: &str| Engine::parse(text).with_fresh_path();
        for same in
            ["MergeTree ORDER BY (a, b)", "ReplicatedMergeTree('/t/{uuid}/{shard}', '{replica}') ORDER BY a"]
        {
            assert_eq!(fresh(same), same);
        }
        assert_eq!(
            fresh(r"ReplicatedReplacingMergeTree('/t/{shard}/it\'s, (odd/', '{replica}', v) ORDER BY (a, b)"),
            r"ReplicatedReplacingMergeTree('/t/{shard}/it\'s, (odd_{uuid}', '{replica}', v) ORDER BY (a, b)"
        );
        for pathless in [
            "ReplacingMergeTree(v) ORDER BY a",
            "ReplicatedReplacingMergeTree(v) ORDER BY a",
            "ReplicatedGraphiteMergeTree('rollup') ORDER BY a",
        ] {
            assert_eq!(fresh(pathless), pathless);
        }
    }

    #[test]
    fn only_what_a_newer_server_refuses_gets_a_setting() {
        let (plain, indexed) =
            ("(e Array(Float32))", "(e Array(Float32), INDEX i e TYPE vector_similarity('hnsw'))");
        let needed = |engine: &str, definition| Engine::parse(engine).settings_for_a_copy(definition);
        assert_eq!(needed("AggregatingMergeTree", plain), [LOOSE_DIMENSIONS]);
        assert_eq!(needed("ReplacingMergeTree(v)", indexed), [MERGED_VECTORS]);
        assert!(needed("SummingMergeTree", plain).is_empty() && needed("MergeTree", indexed).is_empty());

        let older = "AggregatingMergeTree ORDER BY a SETTINGS index_granularity = 8";
        let newer = format!("{older}, allow_dimensions_outside_sorting_key = 1");
        assert_eq!(Engine::parse(older).with_setting(LOOSE_DIMENSIONS).as_ref(), Some(&newer));
        assert_eq!(Engine::parse(&newer).with_setting(LOOSE_DIMENSIONS), None);
    }

    #[test]
    fn a_sharding_key_keeps_its_text() {
        let engine =
            Engine::parse("Distributed('main', 'shop', 't', cityHash64(`a)`, [1, 2], ','), 'policy')");
        assert_eq!(engine.arguments[3], "cityHash64(`a)`, [1, 2], ',')");
        assert_eq!(engine.text(2).as_deref(), Some("t"));
    }

    #[test]
    fn merges_and_ttls_can_remove_rows() {
        let keeps = |text: &str| Engine::parse(text).keeps_rows();
        assert!(keeps("MergeTree ORDER BY a SETTINGS storage_policy = ' TTL '"));
        assert!(!keeps("MergeTree ORDER BY a TTL d + toIntervalDay(1)"));
        assert!(!keeps("SummingMergeTree ORDER BY a"));
    }
}
