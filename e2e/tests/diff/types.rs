//! Every kind of type, with values that are easy to confuse.

use crate::database::Database;
use crate::expected::all;
use publication_e2e::Result;
use serde_json::json;

pub struct Kind {
    pub name: &'static str,
    /// Each of these types holds each value.
    pub types: &'static [&'static str],
    /// These values differ from each other. They are in TSV, and ` = ` joins two spellings of one value.
    pub values: &'static [&'static str],
}

impl Kind {
    /// Side 0 is the left one.
    pub fn spelling(&self, value: usize, side: usize) -> &'static str {
        let text = self.values[value];
        text.split_once(" = ").map_or(text, |(left, right)| [left, right][side])
    }
}

const fn kind(name: &'static str, types: &'static [&'static str], values: &'static [&'static str]) -> Kind {
    Kind { name, types, values }
}

#[rustfmt::skip]
pub const KINDS: &[Kind] = &[
    kind("small", &["Int8", "Int64", "Nullable(Int16)", "Int256"], &["0", "-1", "1", "127", "-128"]),
    kind("unsigned", &["UInt64", "Int128", "UInt256"], &["0", "4294967296", "18446744073709551615", "18446744073709551614"]),
    kind("huge", &["Int256"], &["0", "-1", "18446744073709551616", "340282366920938463463374607431768211456"]),
    kind("flag", &["Bool", "Nullable(Bool)"], &["true", "false"]),
    kind("ratio", &["Float32", "Float64", "Nullable(Float64)"], &["0", "0.75", "-0.75", "nan = -nan", "inf", "-inf"]),
    kind("precise", &["Float64"], &["0.1", "0.10000000000000002", "1e300", "1e-30", "0"]),
    kind("price", &["Decimal(9, 2)", "Decimal(18, 4)", "Decimal(38, 10)", "Decimal(76, 20)"], &["0", "1.5", "0.15", "15", "-1.5"]),
    kind("text", &["String", "LowCardinality(String)", "Nullable(String)"], &["", "a", "A", "a ", r"a\0", r"\\N", "NULL", "007", "7", "é", r"\xff", r"\xfe"]),
    kind("optional", &["Nullable(String)", "LowCardinality(Nullable(String))"], &[r"\N", "", r"\\N", "NULL", "ᴺᵁᴸᴸ", "0"]),
    kind("amount", &["Nullable(Int32)", "Nullable(Int64)"], &[r"\N", "0", "1", "-1"]),
    kind("country", &["FixedString(2)", "LowCardinality(FixedString(2))"], &["DE", "ED", r"D\0", r"\0D", r"\0\0"]),
    kind("born", &["Date", "Date32", "Nullable(Date)"], &["1970-01-01", "2026-10-25", "2149-06-06"]),
    // The second and the third are 02:30 in Berlin, before and after the clocks go back.
    kind("seen", &["DateTime", "DateTime('Europe/Berlin')", "DateTime64(3, 'Asia/Tokyo')"], &["1000000000", "1792888200", "1792891800", "4000000000"]),
    kind("instant", &["DateTime64(3)", "DateTime64(6, 'Europe/Berlin')", "DateTime64(9, 'UTC')"], &["1792888200.001", "1792888200.002", "1792891800.001"]),
    kind("session", &["UUID", "Nullable(UUID)"], &["00000000-0000-0000-0000-000000000000", "00000000-0000-0001-0000-000000000000", "00000000-0000-0000-0000-000000000001"]),
    kind("ip4", &["IPv4"], &["0.0.0.0", "192.0.2.1", "1.2.0.192"]),
    kind("ip6", &["IPv6", "Nullable(IPv6)"], &["::", "2001:db8::1", "::ffff:192.0.2.1"]),
    kind("level", &["Enum8('info' = 1, 'warn' = 2)", "Enum16('warn' = 1, 'info' = 2, 'error' = 300)", "String"], &["info", "warn"]),
    kind("tags", &["Array(String)", "Array(LowCardinality(String))"], &["[]", "['']", "['','']", "['ab','c']", "['a','bc']", "['c','ab']"]),
    kind("gaps", &["Array(Nullable(Int32))", "Array(Nullable(Int64))"], &["[]", "[NULL]", "[0]", "[NULL,0]", "[0,NULL]", "[NULL,NULL]"]),
    kind("matrix", &["Array(Array(UInt8))", "Array(Array(Int32))"], &["[]", "[[]]", "[[],[]]", "[[1],[2]]", "[[1,2]]", "[[1,2],[]]", "[[],[1,2]]"]),
    kind("samples", &["Array(Float32)", "Array(Float64)"], &["[nan] = [-nan]", "[0]", "[0.5]", "[]"]),
    kind("times", &["Array(DateTime)", "Array(DateTime('Europe/Berlin'))"], &["[]", "[1792888200]", "[1792891800]"]),
    kind("pair", &["Tuple(String, Nullable(String))", "Tuple(a String, b Nullable(String))"], &["('ab','c')", "('a','bc')", "('c','ab')", "('',NULL)", "('','')"]),
    kind("labels", &["Map(String, String)", "Map(LowCardinality(String), String)"], &["{}", "{'':''}", "{'a':'1','b':'2'} = {'b':'2','a':'1'}", "{'a':'2','b':'1'}", "{'a':'1'}"]),
    kind("gauges", &["Map(UInt8, Nullable(Float32))", "Map(UInt32, Nullable(Float64))"], &["{1:NULL}", "{1:0}", "{1:nan,2:0} = {2:0,1:-nan}", "{}"]),
    kind("events", &["Array(Map(String, UInt8))", "Array(Map(String, UInt64))"], &["[]", "[{}]", "[{'a':1,'b':2}] = [{'b':2,'a':1}]", "[{'a':1},{'b':2}]"]),
    kind("links", &["Array(Tuple(id UInt8, attributes Map(String, Array(Nullable(String)))))"], &["[(1,{})]", "[(1,{'a':[NULL],'b':[]})] = [(1,{'b':[],'a':[NULL]})]", "[(1,{'a':[''],'b':[]})]"]),
    kind("place", &["Point", "Tuple(Float64, Float64)"], &["(0,0)", "(1,2)", "(2,1)"]),
    kind("area", &["Polygon"], &["[]", "[[(0,0),(1,1)]]", "[[(0,0)],[(1,1)]]"]),
    kind("peak", &["SimpleAggregateFunction(max, UInt32)", "UInt64"], &["0", "1", "4294967295"]),
    kind("either", &["Variant(Array(UInt8), String, UInt64)"], &[r"\N", "0", "1", "text", "[1]", "[]"]),
    kind("anything", &["Dynamic"], &[r"\N", "0", "20", "20.5", "text", "[1,2]", "2026-10-25"]),
    kind("document", &["JSON"], &["{}", r#"{"a":1,"b":"x"} = {"b":"x","a":1}"#, r#"{"a":2,"b":"x"}"#, r#"{"a":{"b":1}}"#, r#"{"a":[1,2]}"#, r#"{"a":[{"b":1}]}"#, r#"{"a":[{"b":2}]}"#]),
];

/// Row `i * n + j` has value `i` on the left and value `j` on the right, so each value meets each other one.
async fn fill(db: &Database, table: &str, kind: &Kind, of_type: &str, side: usize) -> Result<()> {
    let n = kind.values.len();
    // The last column keeps an empty value from being trimmed off the end of the statement.
    let row = |id: usize| format!("{id}\t{}\t0\n", kind.spelling([id / n, id % n][side], side));
    let rows = String::from_iter((0..n * n).map(row));
    db.sql(&format!(
        "CREATE TABLE {table} (id UInt32, value {of_type}, last UInt8) ENGINE = MergeTree ORDER BY id"
    ))
    .await?;
    db.sql(&format!("INSERT INTO {table} FORMAT TSV\n{rows}")).await.map(drop)
}

/// Compares each kind's first type with each of its types. `ours` runs the command, and may be `theirs` too.
pub async fn tell_apart(theirs: &Database, ours: &Database) -> Result<()> {
    let mut results = Vec::new();
    for kind in KINDS {
        let (left, n) = (format!("{}_old", kind.name), kind.values.len());
        fill(theirs, &left, kind, kind.types[0], 0).await?;
        for (index, of_type) in kind.types.iter().enumerate() {
            let right = format!("{}_{index}", kind.name);
            fill(ours, &right, kind, of_type, 1).await?;
            let line = format!("{}.{left} $db.{right}", theirs.name);
            let changed = json!({"exit": 1, "counts": [0, 0, n * n - n], "table": {"couldNotTell": []}});
            results.push(ours.diff(&format!("{line} --show 3"), changed).await);
        }
    }
    all(results)
}

pub async fn on_one_server(db: Database) -> Result<()> {
    tell_apart(&db, &db).await
}
