//! The entry points through which `make fuzz` reaches the private readers of SQL. Each must return, whatever the text.

use crate::observation::generation::EngineFull;
use crate::observation::mutation::Mutation;
use crate::observation::rebuild::Table;
use crate::rebuild::candidate::filter;
use crate::rebuild::candidate::mapping::Mapping;
use crate::rebuild::candidate::redesign::difference::{alter_instead, difference};
use crate::rebuild::candidate::redesign::{Redesign, ttl};
use crate::rebuild::method::Method;
use crate::rebuild::table::expression::names;
use crate::rebuild::table::query;
use crate::rebuild::table::side::{Side, Structure};
use crate::rebuild::variants::backfill::{Backfill, View, check_text};
use crate::record::rebuild::Route;
use crate::sql::data_type::{Type, type_holds};
use crate::sql::distributed::Distributed;
use crate::sql::engine::Engine;
use crate::sql::lexer::{quote_dollar_names, tokenize};
use crate::sql::parentheses::without_redundant;
use crate::sql::parse::{TableName, parse_logged, table_elements};
use crate::sql::refreshable::Refreshable;
use crate::sql::shape::Shape;
use crate::sql::sharding_key::ShardingKey;
use crate::sql::table::column::Column;
use crate::sql::values::canonical;
use crate::types::code::ErrorCode;
use crate::types::identity::TableUuid;
use std::collections::BTreeSet;
use std::hint::black_box;

const CREATE: &str = "CREATE TABLE db.t (`k` UInt64, `at` DateTime, `n` Nullable(UInt16)) ENGINE = MergeTree ORDER BY k \
                      TTL at + toIntervalDay(30) SETTINGS index_granularity = 8192";
/// The names in a text become columns of these types, in turn.
const TYPES: [&str; 8] = [
    "UInt64",
    "DateTime",
    "UInt16",
    "Float64",
    "AggregateFunction(uniq, UInt64)",
    "Date",
    "SimpleAggregateFunction(sum, Int32)",
    "Decimal(9, 2)",
];
const AGGREGATES: [&str; 9] =
    ["sum", "sumwithoverflow", "count", "min", "max", "uniq", "avg", "any", "argmax"];

/// Reads the text as a type, an expression, an engine and a statement.
pub fn sql(text: &str) {
    data_type(text);
    expression(text);
    engine(text);
    definition(text);
    black_box((Distributed::of_create(text), Refreshable::of(text), parse_logged(text, "db")));
    black_box((query::text_of(text), query::tables(text)));
    black_box(Mutation { command: text.to_owned(), ..Mutation::default() }.deletes());
}

/// Plans a backfill. The lines are the source's engine, the target's engine, and the view's query over `db.t`.
pub fn view(lines: &str) {
    let [source, target, text] = Vec::from_iter(lines.splitn(3, '\n'))[..] else { return };
    let (source, structure) = (table(source), structure(text));
    let Some(new) = side(&table(target), &structure) else { return };
    let route = Route { view: TableName::default(), source: source.name.clone(), through: None };
    black_box(check_text(&route, text, &TableName::default()).is_ok());
    let view = View {
        route: &route,
        text,
        source: &source,
        structure: &structure,
        output: structure.columns.clone(),
        through: None,
        zones: [].into(),
    };
    let aggregates = &AGGREGATES.map(str::to_owned).into();
    let mut method = Method { mapping: Mapping { new, ..Mapping::default() }, ..Method::default() };
    Backfill {
        kept: &[].into(),
        aggregates,
        accepted: &[].into(),
        lookups: &[],
        replaced: Vec::new(),
        refusals: Vec::new(),
    }
    .extend(&mut method, &[view]);
}

fn data_type(text: &str) {
    let (one, other) = text.split_once('\n').unwrap_or((text, text));
    let parsed = Type::parse(one);
    black_box((parsed.scale(), parsed.elements(), canonical("x", one), type_holds(one, other)));
    assert!(type_holds(one, one), "a type holds its own values");
}

fn expression(text: &str) {
    black_box(quote_dollar_names(text));
    if let Some(side) = side(&table("MergeTree"), &structure(text)) {
        let zones = side.zones();
        black_box((zones.decide(text), zones.decide_ttl(text), filter::check(text, &side).is_ok()));
    }
    let tokens = tokenize(text).unwrap_or_default();
    black_box(without_redundant(&tokens));
    if let Ok(key) = ShardingKey::parse(&tokens) {
        let again = tokenize(key.sql()).map(|tokens| ShardingKey::parse(&tokens));
        assert_eq!(again, Some(Ok(key)), "a sharding key is sent as it was read");
    }
}

fn engine(text: &str) {
    let engine = Engine::parse(text);
    black_box((engine.with_fresh_path(), engine.without_replication(), engine.keeps_rows()));
    black_box((Engine::named(text).is_ok(), Distributed::of_engine(text)));
    black_box(
        TableUuid::parse("11111111-0000-0000-0000-000000000001").map(|it| EngineFull::parse(text, &it)),
    );
    let structure = structure(text);
    if let Some(new) = side(&table(text), &structure)
        && let Some(old) = side(&table("MergeTree TTL at + toIntervalDay(30)"), &structure)
    {
        black_box((ttl::expires_sooner(&old, &new), new.arbitrary_columns()));
    }
}

fn definition(text: &str) {
    black_box(table_elements(text));
    let Some(old) = Shape::parse(CREATE) else { return };
    let given = || Some(text.to_owned());
    let key = Redesign { order_by: given(), ..Redesign::default() };
    for redesign in [&key, &Redesign { sql: given(), ..Redesign::default() }] {
        black_box(redesign.draft(&old, &[]).and_then(|draft| redesign.shape(&draft)).is_ok());
    }
    if let Some(new) = Shape::parse(text) {
        black_box((difference(&old, &new), alter_instead("t", &old, &new), alter_instead("t", &new, &old)));
        black_box((
            new.flattens_nested(),
            old.has_ttls_of(&new),
            new.sql_beside(&Engine::parse(text), false),
        ));
    }
}

fn table(engine_full: &str) -> Table {
    Table {
        name: TableName { database: "db".into(), table: "t".into() },
        engine: Engine::parse(engine_full).name,
        engine_full: engine_full.into(),
        create_query: "CREATE TABLE db.t (`k` UInt64)".into(),
        ..Table::default()
    }
}

/// The first names of the text that are no keywords become the columns, and the very first is the key.
fn structure(text: &str) -> Structure {
    let mut seen = BTreeSet::new();
    let names =
        names(text).into_iter().filter(|it| it.starts_with(char::is_lowercase) && seen.insert(it.clone()));
    let column =
        |(name, data_type): (String, &str)| Column { name, data_type: data_type.into(), ..Column::default() };
    let columns = Vec::from_iter(names.zip(TYPES).map(column));
    let sorting_key = columns.first().map(|it| it.name.clone()).unwrap_or_default();
    Structure { columns, sorting_key, ..Structure::default() }
}

fn side(table: &Table, structure: &Structure) -> Option<Side> {
    Side::of(table, structure, ErrorCode::TargetInvalid).ok()
}
