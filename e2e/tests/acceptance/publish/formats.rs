//! A value gets the same treatment whichever format or program has written it, and the advice for a refused one works.

use super::desk::ends;
use super::file::Bench;
use super::meaning::on_every_replica;
use crate::case::{Case, case};
use crate::stage::{Stage, expect};
use publication_e2e::cluster::literal;
use publication_e2e::error::Context;
use publication_e2e::{Result, paths};

pub const CASES: &[Case] = &[
    case("publish_file_formats_agree", 2, |s| Box::pin(formats_agree(s))),
    case("publish_file_from_other_parquet_writers", 2, |s| Box::pin(other_writers(s))),
    case("publish_file_advice_works", 2, |s| Box::pin(advice(s))),
    case("publish_file_splits_csv_as_clickhouse_does", 2, |s| Box::pin(splitting(s))),
];

/// A column's type, typed values that it can hold, and some that it cannot. `id` counts the rows.
const VALUES: &[(&str, &[&str], &[&str])] = &[
    (
        "Decimal(10, 2)",
        &["(id * 10 + 9) / 100", "toFloat32(id / 100)", "-9999999999 / 100", "toDecimal64(id, 4)", "id"],
        &["19.999", "1e8", "toDecimal64('0.001', 3)"],
    ),
    ("Nullable(Decimal(18, 9))", &["nullIf(id, 1) / 1e9"], &["1e-10"]),
    (
        "Int32",
        &["toFloat64(id - 2147483648)", "toDecimal64(2147483647 - id, 2)"],
        &["2.7", "2147483648", "nan"],
    ),
    ("UInt64", &["18446744073709551615", "toString(id)"], &["-1"]),
    ("Float64", &["toFloat32(id / 100)", "id / 7", "9007199254740992", "pow(2, 60)"], &["9007199254740993"]),
    ("Float32", &["id / 4", "16777216"], &["1e39", "toFloat64(16777217)", "123456789.25"]),
    ("Bool", &["id % 2", "true"], &["2"]),
    (
        "Date",
        &["toDate32('2149-06-06') - id", "toDate('1970-01-01') + id"],
        &["toDate32('1969-12-31')", "toInt64(46081)"],
    ),
    (
        "DateTime('UTC')",
        &["toDateTime(4294967295 - id, 'UTC')", "toDate32('2026-01-02')"],
        &["toDateTime64(1.5, 3, 'UTC')"],
    ),
    (
        "DateTime64(3, 'UTC')",
        &["toDateTime64(1767297600 + id / 4, 6, 'UTC')", "toDateTime64('1900-01-01', 3, 'UTC')"],
        &[],
    ),
    ("Array(Decimal(9, 2))", &["[id / 100, 1999 / 100]"], &["[19.999]"]),
    ("Array(Array(Nullable(UInt8)))", &["[[toFloat64(id % 256), NULL], []]"], &["[[256]]"]),
    ("Array(LowCardinality(String))", &["[toString(id)]"], &[]),
];

async fn formats_agree(s: &mut Stage) -> Result<()> {
    let fitting: Vec<_> =
        VALUES.iter().flat_map(|(of, fitting, _)| fitting.iter().map(move |value| (*of, *value))).collect();
    let (mut columns, mut typed, mut printed) =
        ("id UInt64".to_owned(), "id".to_owned(), "number AS id".to_owned());
    for (at, (of, value)) in fitting.iter().enumerate() {
        columns += &format!(", c{at} {of} DEFAULT defaultValueOfTypeName({})", literal(of));
        typed += &format!(", {value} AS c{at}");
        printed += &format!(", CAST(toString({value}), {})", literal(of));
    }
    let plain = format!("SELECT {printed} FROM numbers(300) SETTINGS precise_float_parsing = 1");
    let bench = Bench::new(s, &columns, &plain).await?;
    let mut failures = Vec::new();
    for format in ["CSVWithNames", "JSONEachRow", "Parquet"] {
        failures.extend(bench.loads(format, bench.export(format, format, &typed).await?, &[]).await.err());
        for (of, _, unfit) in VALUES {
            let at = fitting.iter().position(|(its, _)| its == of).context("a column")?;
            for (n, value) in unfit.iter().enumerate() {
                let file = bench
                    .export(&format!("{format}-{at}-{n}"), format, &format!("id, {value} AS c{at}"))
                    .await?;
                let refused = bench.refuses("a", file, &[], &format!("the value of `c{at}`")).await;
                failures.extend(refused.context(format!("{value} in {format}")).err());
            }
        }
    }
    expect("failures", &Vec::from_iter(failures.iter().map(ToString::to_string)), &Vec::new())
}

/// The client takes the quotes and spaces off a field. The server's own parser says what is right.
async fn splitting(s: &mut Stage) -> Result<()> {
    const COLUMNS: &str = "id UInt32, maybe Nullable(String), text String";
    let long = "é".repeat(10_000);
    let values = [
        "",
        "a",
        "\\N",
        "\\Nx",
        "NULL",
        "'a'",
        "a\"b",
        "a\\",
        "\u{c}",
        "\"\"",
        "\"\\N\"",
        "\"\"\"\"",
        "\" a\"\"\r\n,\t\"",
        &long,
    ];
    let bench = Bench::new(s, COLUMNS, "SELECT 0, '', ''").await?;
    for (delimiter, pads) in [(",", ["", " ", "\t "]), ("\t", ["", " ", "  "])] {
        let has_tabs = delimiter == "\t";
        let mut fields = Vec::new();
        for value in values {
            let pads = if has_tabs && value.starts_with('"') { &pads[..1] } else { &pads };
            fields.extend(
                pads.iter().flat_map(|left| pads.iter().map(move |right| format!("{left}{value}{right}"))),
            );
        }
        let mut csv = ["id", "maybe", "text\n"].join(delimiter);
        // Enough for several blocks.
        for (id, field) in fields.iter().cycle().take(1_000).enumerate() {
            csv += &format!("{id}{delimiter}{field}{delimiter}{}\n", field.replace("\\N", "N"));
        }
        let insert = format!(
            "INSERT INTO {}.expected SETTINGS format_csv_delimiter = '{delimiter}', input_format_csv_trim_whitespaces = {}, \
             input_format_csv_allow_whitespace_or_tab_as_delimiter = {has_tabs} FORMAT CSVWithNames\n{csv}",
            s.database, !has_tabs
        );
        s.env.cluster.sql(0, &format!("TRUNCATE TABLE {}.expected", s.database)).await?;
        s.env.cluster.sql(0, &insert).await?;
        bench.loads("a.csv", csv, &["--trim-spaces", "--null", "unused"]).await?;
    }
    Ok(())
}

async fn other_writers(s: &mut Stage) -> Result<()> {
    const KEY: &str = "61f0c404-5cb3-11e7-907b-a6006ad3dba0";
    let read = |name: &str| {
        std::fs::read(paths::root().join("e2e/fixtures/parquet").join(name)).context("a fixture")
    };
    let columns = "id UInt8, clock TIME DEFAULT 0, clocks Array(TIME) DEFAULT [], pair Tuple(t TIME) DEFAULT tuple(0), instant TIME, \
                   key Nullable(UUID) DEFAULT NULL, key_text String DEFAULT '', skipped TIME DEFAULT 0, far DateTime64(3) DEFAULT 0";
    let row = format!(
        "SELECT 1, '2026-01-02 23:30:00' AS t, [t], tuple(t), '2026-01-03 00:30:00', '{KEY}', '{KEY}', 0, 0"
    );
    let mut bench = Bench::new(s, &columns.replace("TIME", "DateTime('Europe/Berlin')"), &row).await?;
    let (duckdb, sound) = (read("duckdb.parquet")?, ["--ignore-column", "skipped", "--ignore-column", "far"]);
    bench.refuses("a", &duckdb, &sound[..2], "the value of `far`").await?;
    bench.refuses("a", &duckdb, &sound[2..], "the value of `skipped`").await?;
    let said = bench.loads("a", &duckdb, &sound).await?;
    expect(&format!("a warning in {said}"), &said.contains("decimal places"), &false)?;
    ends(bench.start("a", &read("int96.parquet")?, &[]).await?, 0, "Succeeded").await?;
    on_every_replica(s, "SELECT instant FROM orders", "2026-01-03 00:30:00").await?;

    bench.desk.target = "fresh".to_owned();
    let design = [&sound[..], &["--order-by", "id"]].concat();
    bench.refuses("-", "id\n1\n2\n3\n4\n", &design, "a pipe cannot be read twice").await?;
    ends(bench.start("-", &duckdb, &design).await?, 0, "key UUID").await?;
    on_every_replica(s, "SELECT clock, key FROM fresh", &format!("2026-01-02 23:30:00.000000 {KEY}")).await
}

async fn advice(s: &mut Stage) -> Result<()> {
    const CSV: &str = "id,name,rate,at,list\n1,\"a \",0.00005,2026-01-02 03:04:05,\"[1,2]\"\n2,\\N,,2026-01-02 11:04:05,[]\n";
    let columns = "id UInt8, name Nullable(String), rate Nullable(Decimal(9, 6)), at DateTime('UTC'), list Array(UInt8)";
    let rows = "VALUES (1, 'a ', '0.00005', '2026-01-02 03:04:05', [1, 2]), (2, NULL, NULL, '2026-01-02 11:04:05', [])";
    let bench = Bench::new(s, columns, rows).await?;
    let zoned = CSV.replace("03:04:05", "03:04:05 UTC").replace("11:04:05", "03:04:05 -0800");
    bench.loads("a", zoned.replace("0.00005", "5e-05"), &[]).await?;

    let indexed = format!(",{}", CSV.replace("\n1", "\n0,1").replace("\n2", "\n1,2"));
    let helped: [(String, &[&str]); _] = [
        (CSV.replace("\\N,", "NA,NA"), &["--null", "NA"]),
        (CSV.replace(",,", ",\"#N/A\","), &["--null", "#N/A"]),
        (CSV.replace("\\N", "NULL"), &["--null", "NULL"]),
        (CSV.replace("\"a \"", "a "), &["--keep-spaces"]),
        (CSV.replace("\\N", " \\N"), &["--trim-spaces"]),
        (CSV.replace("0.00005", "\"0,00005\""), &["--decimal-mark", "comma"]),
        (CSV.replace("2026-01-02", "2.1.2026"), &["--date-order", "dmy"]),
        (indexed, &["--ignore-column", ""]),
    ];
    for (content, option) in helped {
        ends(bench.start("a", content.as_bytes(), &[]).await?, 1, option[0]).await?;
        let said = bench.loads("a", &content, option).await.context(content)?;
        expect(&format!("a warning in {said}"), &said.contains("warning"), &false)?;
    }
    let headless = CSV.split_once('\n').context("a header")?.1;
    for (content, words) in [
        (CSV.replace("0.00005", "5e-07"), "6 decimal places. Correct the value"),
        (CSV.replace("01-02 03", "02-30 03"), "can hold. Correct the value"),
        (CSV.replace("\n2", "\nNULL"), "make the column Nullable"),
        (
            CSV.replace("a ", r#"a \"b\""#),
            "line 2 has text after a closing quote in `name`. CSV has no backslash",
        ),
        (
            CSV.replace("[1,2]", "{1,2}"),
            "line 2: the value of `list` (Array(UInt8)) is not in square brackets",
        ),
        (headless.replace("\\N", "rate"), "Add a first line"),
        (headless.replace("a ", "name"), "Add a first line"),
    ] {
        bench.refuses("a", &content, &[], words).await.context(content)?;
    }

    let piped = ["--rows", "2", "--invocation-id", "1"];
    bench.loads("-", CSV, &piped).await?;
    ends(bench.start("-", zoned.as_bytes(), &piped).await?, 0, "the input was not loaded").await.map(drop)
}
