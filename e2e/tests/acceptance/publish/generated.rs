//! Seeded tables, profiles and queries. It knows nothing of how `publish` treats them.

use rand::RngExt;
use rand::rngs::StdRng;
use rand::seq::{IndexedRandom, SliceRandom};

type Settings = Vec<(&'static str, &'static str)>;

/// A column's type, values of other types that it can hold, and values that it cannot. `n` counts the rows from 0.
pub const TYPES: &[(&str, &[&str], &[&str])] = &[
    (
        "UInt8",
        &["n", "toString(n)", "toFloat64(n)", "toNullable(n)"],
        &["n + 299", "-n", "toString(n + 299)", "nan"],
    ),
    (
        "Int32",
        &["-n", "toDecimal64(n, 2)", "toLowCardinality(toString(-n))"],
        &["3000000000", "n * 1e10", "2.7", "nullIf(n, 1)"],
    ),
    ("UInt64", &["toInt8(n % 100)", "'18446744073709551615'"], &["toInt64(n) - 1", "'18446744073709551617'"]),
    ("Bool", &["n % 2", "'true'"], &["n", "2.0"]),
    (
        "Float32",
        &["n / 4", "n", "nan", "-inf", "1 / 10", "toDecimal64('19.99', 2)"],
        &["16777217", "16777217.0", "1e300", "'1e40'", "1 / 3", "1e-300", "toDecimal64('1234567.89', 2)"],
    ),
    ("Float64", &["toDecimal128(n, 18) / 3", "'0.1'"], &["'9007199254740993'"]),
    (
        "Decimal(9, 2)",
        &["n", "n / 4", "toString(n / 2)", "toDecimal64(n, 4)", "round(n % 9 / 4 + 0.001, 2)"],
        &["19.999", "'0.001'", "toDecimal64('1.001', 3)"],
    ),
    ("Nullable(Int16)", &["nullIf(n, 1)", "NULL", "toString(nullIf(n, 1))"], &["n * 40000", "'none'"]),
    ("LowCardinality(UInt16)", &["n"], &["n + 65535"]),
    ("LowCardinality(Nullable(String))", &["toString(nullIf(n, 2))", "n"], &[]),
    (
        "Date",
        &["toDate32('2026-01-01') + n", "'2026-02-28'", "toStartOfDay(toDateTime(1767297600))"],
        &[
            "toDate32('1950-06-01')",
            "'1950-06-01'",
            "'2026-02-30'",
            "20260101",
            "toDateTime('2026-01-01 10:00:00')",
            "20000.5",
        ],
    ),
    (
        "DateTime",
        &[
            "1767297600 + n",
            "'2026-01-01 20:00:00'",
            "toDate('2026-01-01')",
            "toDateTime64(1767297600 + n, 9)",
        ],
        &[
            "toDateTime64('1950-06-01 00:00:00', 3)",
            "1767297600000",
            "'2200-01-01 00:00:00'",
            "4294967296",
            "fromUnixTimestamp64Milli(toInt64(1767297600000 + n * 250))",
            "1767297600.5",
        ],
    ),
    (
        "DateTime64(3, 'America/New_York')",
        &["toDateTime(1767297600 + n)", "'1950-06-01 10:00:00.5'", "toDate32('1950-06-01')"],
        &[
            "'2026-03-08 02:30:00'",
            "'2026-01-01 00:00:00.1234'",
            "toDateTime64('2026-01-01 00:00:00.1234', 6)",
        ],
    ),
    ("Array(Nullable(DateTime))", &["[toDateTime64(n, 3), NULL]"], &["[NULL, toDateTime64(1.5, 3)]"]),
    ("Map(String, Decimal(9, 2))", &["map('k', n / 4)"], &["map('k', 29 / 100)"]),
    ("Enum8('a' = 1, 'it\\'s, = ' = -2)", &["'a'", "-2", "CAST('a', 'Enum8(\\'a\\' = 1)')"], &["5", "257"]),
    ("IPv4", &["n", "'10.0.0.1'"], &["5000000000"]),
    ("Nullable(UUID)", &["'61F0C404-5CB3-11E7-907B-A6006AD3DBA0'"], &["'none'"]),
    ("Array(Array(UInt8))", &["[range(n % 3)]", "[]", "'[[1, 2]]'"], &["[[1], [n + 299]]", "'[[300]]'"]),
    ("Map(String, Nullable(Int8))", &["map('k', n % 100)", "[('k', 1)]"], &["map('k', n + 127)"]),
    (
        "Tuple(a UInt8, `b c` String)",
        &["(n, 'x')", "CAST(('x', n), 'Tuple(`b c` String, a UInt64)')"],
        &["(n + 299, 'x')", "CAST((1, 'x'), 'Tuple(a UInt8, other String)')"],
    ),
    ("SimpleAggregateFunction(max, Int8)", &["n % 100"], &["n + 127"]),
];

/// What the tables are created with.
pub const UNUSUAL: &[(&str, &str)] = &[
    ("allow_suspicious_low_cardinality_types", "1"),
    ("allow_suspicious_codecs", "1"),
    ("flatten_nested", "0"),
];

const PROFILES: &[(&str, &str)] = &[
    ("session_timezone", "Asia/Tokyo"),
    ("data_type_default_nullable", "1"),
    ("join_use_nulls", "1"),
    ("aggregate_functions_null_for_empty", "1"),
    ("empty_result_for_aggregation_by_empty_set", "1"),
    ("prefer_column_name_to_alias", "1"),
    ("cast_keep_nullable", "1"),
    ("allow_experimental_analyzer", "0"),
    ("max_block_size", "7"),
    ("async_insert", "1"),
    ("output_format_json_array_of_rows", "1"),
];
const ELEMENTS: &[&str] = &[
    "twice UInt64 MATERIALIZED id * 2",
    "day Date DEFAULT toDate(at) COMMENT 'it\\'s the day'",
    "half ALIAS id / 2",
    "raw String EPHEMERAL 'x', upper String MATERIALIZED upper(raw)",
    "packed UInt32 DEFAULT 7 CODEC(LZ4, LZ4)",
    "lines Nested(price UInt8) DEFAULT []",
    "note String DEFAULT 'x' TTL at + INTERVAL 50 YEAR",
    "INDEX by_time at TYPE minmax GRANULARITY 2",
    "CONSTRAINT small CHECK id < 1000",
];
const KEYS: &[&str] = &[
    "ORDER BY id",
    "PRIMARY KEY id ORDER BY (id, at)",
    "ORDER BY (toDate(at), id)",
    "ORDER BY id SAMPLE BY id",
];
const TAILS: &[&str] = &[
    "",
    "TTL at + INTERVAL 50 YEAR",
    "SETTINGS index_granularity = 16, min_bytes_for_wide_part = 0",
    "SETTINGS disk = disk(type = encrypted, disk = 'default', path = 'secret/', key_hex = '00112233445566778899aabbccddeeff')",
    "COMMENT 'Orders'",
];

#[derive(Debug)]
pub struct Generated {
    /// What follows the name in a CREATE TABLE. `NAME` stands for that name.
    pub definition: String,
    pub profile: Settings,
    pub columns: Vec<String>,
    pub query: String,
    /// What people leave at the end of a file.
    pub ending: &'static str,
    /// The column that cannot hold one of the query's values.
    pub lossy: Option<String>,
}

/// Has 72 hourly rows, and an outdated version of each.
pub const SOURCE: &str = "(n UInt64, v UInt8) ENGINE = ReplacingMergeTree(v) ORDER BY n";

pub fn generate(random: &mut StdRng) -> Generated {
    let mut elements = vec!["id UInt64".to_owned(), "at DateTime".to_owned(), "v UInt8".to_owned()];
    let mut values = [("id", "n"), ("at", "toDateTime(1767225600 + n * 3600)"), ("v", "v")]
        .map(|(name, value)| (name.to_owned(), value))
        .to_vec();
    let mut lossy = None;
    for (at, (data_type, fitting, unfit)) in TYPES.sample(random, 4).enumerate() {
        let name = format!("`c {at}`");
        let unfit = unfit.choose(random).filter(|_| lossy.is_none() && random.random_bool(0.06));
        lossy = lossy.or(unfit.map(|_| name.clone()));
        elements.push(format!("{name} {data_type}"));
        values.push((name, *unfit.or(fitting.choose(random)).unwrap()));
    }
    elements.extend(ELEMENTS.sample(random, 3).map(|element| (*element).to_owned()));
    let tail = *TAILS.choose(random).unwrap();
    let path = if tail.contains("key_hex") || random.random() { "{uuid}" } else { "NAME" };
    let engine = ["", "Replacing"].choose(random).unwrap();
    let partitions =
        ["toYYYYMMDD(at)", "toYYYYMMDD(at)", "id % 3", "(toDate(at), id % 2)"].choose(random).unwrap();
    let definition = format!(
        "({}) ENGINE = Replicated{engine}MergeTree('/generated/{path}/{{shard}}', '{{replica}}') PARTITION BY {partitions} {} {tail}",
        elements.join(", "),
        KEYS.choose(random).unwrap()
    );

    values.shuffle(random);
    let list: Vec<String> = values.iter().map(|(name, value)| format!("{value} AS {name}")).collect();
    let select = format!("SELECT {} FROM", list.join(", "));
    let query = match random.random_range(0..4) {
        0 => format!("{select} source FINAL"),
        1 => {
            format!("{select} source WHERE n < 30 UNION ALL {select} source WHERE n >= 30 SETTINGS final = 1")
        }
        2 => format!(
            "WITH latest AS (SELECT n, max(v) AS v FROM source GROUP BY n) {select} latest -- no SETTINGS a = 1\n"
        ),
        _ => format!(
            "{select} source LEFT JOIN (SELECT 5 AS five) AS other ON n = toUInt64(five) SETTINGS final = 1"
        ),
    };
    let mut profile: Settings = PROFILES[1..].sample(random, 2).copied().collect();
    profile.extend(random.random::<bool>().then_some(PROFILES[0]));
    let ending = ["", ";", "; -- done\n", " FORMAT CSV"].choose(random).unwrap();
    Generated {
        definition,
        profile,
        columns: values.into_iter().map(|(name, _)| name).collect(),
        query,
        ending,
        lossy,
    }
}
