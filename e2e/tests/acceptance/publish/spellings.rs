//! Unix times, exponents, month names and titles load with their exact values, and no option is dropped.

use super::desk::rows;
use super::file::Bench;
use crate::case::{Case, case};
use crate::stage::{Stage, expect};
use publication_e2e::Result;
use publication_e2e::error::Context;

pub const CASES: &[Case] = &[
    case("publish_file_with_unix_times", 2, |s| Box::pin(unix_times(s))),
    case("publish_file_with_unix_times_at_their_limits", 2, |s| Box::pin(unix_limits(s))),
    case("publish_file_with_exponents", 2, |s| Box::pin(exponents(s))),
    case("publish_file_with_month_names", 2, |s| Box::pin(month_names(s))),
    case("publish_file_with_a_title", 2, |s| Box::pin(titles(s))),
    case("publish_file_obeys_or_refuses_each_option", 2, |s| Box::pin(options(s))),
];

/// A file with these columns after `id`, which counts the rows.
fn numbered<'a>(names: &str, rows: impl Iterator<Item = &'a str>) -> String {
    let lines = rows.enumerate().map(|(id, row)| format!("{id};{row}\n"));
    format!("id;{names}\n{}", lines.collect::<Vec<_>>().concat())
}

/// The same rows for an INSERT.
fn values<'a>(rows: impl Iterator<Item = &'a str>) -> String {
    let rows: Vec<String> = rows.enumerate().map(|(id, row)| format!("({id}, {row})")).collect();
    format!("VALUES {}", rows.join(", "))
}

async fn unix_times(s: &mut Stage) -> Result<()> {
    let columns = "id UInt32, at DateTime('Europe/Berlin'), fine Nullable(DateTime64(3, 'UTC')), day Date, \
                   list Array(DateTime('UTC')) DEFAULT [toDateTime(1773482400)]";
    // Berlin's clocks show the first time twice, which is no doubt for a Unix time.
    let rows = "(id, at, fine, day) VALUES (1, 1792888200, '2026-03-14 10:00:00.123', '2026-03-14'), \
                (2, 0, NULL, '1970-01-01'), (3, '2026-07-01 12:00:00', '1960-01-01 00:00:00', '2026-07-01')";
    let bench = Bench::new(s, columns, rows).await?;
    bench.desk.profile(s, &[("session_timezone", "Asia/Tokyo")]).await?;
    for (unit, zeros, fine) in [
        ("s", "", "1773482400.123"),
        ("ms", "000", "1773482400123.0"),
        ("us", "000000", "1.773482400123000E+15"),
        ("ns", "000000000", "1773482400123000000"),
    ] {
        let csv = format!(
            "id,at,fine,day\n1,1792888200{zeros},{fine},1773446400{zeros}\n2,0,,0\n\
             3,2026-07-01 12:00:00,-315619200{zeros},2026-07-01\n"
        );
        bench.refuses("a", &csv, &[], &format!("pass --unix-time {unit}")).await?;
        bench.loads("a", &csv, &["--unix-time", unit]).await.context(unit)?;
    }

    let ms = ["--unix-time", "ms"];
    let numbers = "id, toInt64(at) * 1000 AS at, toUnixTimestamp64Milli(fine) AS fine, \
                   toInt64(day) * 86400000 AS day";
    let listed = format!("{numbers}, arrayMap(t -> toInt64(t) * 1000, list) AS list");
    for (format, select) in [("TSVWithNames", numbers), ("JSONEachRow", &listed), ("Parquet", &listed)] {
        let file = bench.export(format, format, select).await?;
        bench.refuses("a", &file, &[], "pass --unix-time ms").await?;
        bench.loads("a", &file, &ms).await.context(format)?;
    }

    // As pandas writes it, but `fine` has seconds.
    let mixed = "{\"id\":1,\"at\":1792888200000,\"fine\":1773482400.123,\"day\":1773446400000}\n\
                 {\"id\":2,\"at\":0,\"fine\":null,\"day\":0}\n\
                 {\"id\":3,\"at\":1782900000000,\"fine\":-315619200,\"day\":1782864000000}\n";
    bench.refuses("a", mixed, &ms, "--unix-time COLUMN=UNIT").await?;
    let both = ["--unix-time", "ms", "--unix-time", "Fine=s", "--invocation-id", "1"];
    bench.loads("a", mixed, &both).await?;
    bench.refuses("a", mixed, &both[2..], "another query or file").await
}

async fn unix_limits(s: &mut Stage) -> Result<()> {
    let columns = "id UInt32, at DateTime('UTC'), fine DateTime64(3, 'UTC'), finest DateTime64(9, 'UTC'), \
                   day Date, born Date32";
    let limits = [
        (
            "0;-2208988800;-0.000000001;0;-2208988800",
            "0, '1900-01-01 00:00:00', fromUnixTimestamp64Nano(toInt64(-1)), '1970-01-01', '1900-01-01'",
        ),
        (
            "4294967295;10413791999.999;9223372036.854775807;5662224000;10413705600",
            "'2106-02-07 06:28:15', '2299-12-31 23:59:59.999', fromUnixTimestamp64Nano(toInt64(9223372036854775807)), \
             '2149-06-06', '2299-12-31'",
        ),
    ];
    let bench = Bench::new(s, columns, &values(limits.iter().map(|(_, stored)| *stored))).await?;
    let csv = numbered("at;fine;finest;day;born", limits.iter().map(|(written, _)| *written));
    let seconds = ["--unix-time", "s", "--unix-time", "finest=s"];
    bench.loads("a", &csv, &seconds).await?;
    for (good, bad, column) in [
        ("4294967295", "4294967296", "at"),
        ("4294967295", "-315619200", "at"),
        ("4294967295", "1773482400.5", "at"),
        ("4294967295", "1773482400000", "at"),
        ("4294967295", "20260314", "at"),
        ("10413791999.999", "10413792000", "fine"),
        ("10413791999.999", "1773482400.1234", "fine"),
        ("854775807", "854775808", "finest"),
        ("854775807", "0000000001", "finest"),
        ("5662224000", "5662310400", "day"),
        ("5662224000", "1773482400", "day"),
        ("10413705600", "-2209075200", "born"),
    ] {
        let words = format!("line 3: the value of `{column}`");
        bench.refuses("a", csv.replace(good, bad), &seconds, &words).await.context(bad)?;
    }
    Ok(())
}

async fn exponents(s: &mut Stage) -> Result<()> {
    let columns = "id UInt32, price Decimal(9, 2), count Int64, long Nullable(Decimal(38, 20))";
    let numbers = [
        (
            "1.23450E+03;1.23400E+03;1.23456789012345678901234567E+10",
            "'1234.5', 1234, '12345678901.23456789012345670'",
        ),
        (
            "-9.99999999e6;-9.223372036854775808E+18;1e-20",
            "'-9999999.99', -9223372036854775808, '0.00000000000000000001'",
        ),
        ("+5E-2;1e+05;", "'0.05', 100000, NULL"),
        ("0.00000E+00;0E-10;1.23456789012E+011", "0, 0, '123456789012'"),
        ("1200e-2;1200e-2;-1.E0", "12, 12, -1"),
        ("7.50;+003.0;0.1", "'7.5', 3, '0.1'"),
    ];
    let bench = Bench::new(s, columns, &values(numbers.iter().map(|(_, stored)| *stored))).await?;
    let csv = numbered("price;count;long", numbers.iter().map(|(written, _)| *written));
    bench.loads("a", &csv, &[]).await?;
    bench.loads("a", csv.replace('.', ","), &[]).await?;
    bench.loads("a", csv.replace('.', ","), &["--decimal-mark", "comma"]).await?;
    let json = String::from_utf8(bench.export("a.json", "JSONEachRow", "*").await?).context("JSON")?;
    bench.loads("a", json.replace(":1234.5,", ":1.2345e3,"), &[]).await?;
    for (good, bad, words) in [
        ("1.23450E+03", "1.234567E+03", "`price`"),
        ("1.23450E+03", "1E+07", "`price`"),
        ("1.23450E+03", "1E-100", "`price`"),
        ("1.23450E+03", "1E", "`price`"),
        ("1.23400E+03", "1.2345E+03", "`count`"),
        ("1.23400E+03", "9.223372036854775808E+18", "`count`"),
        ("1.23400E+03", "1.23457E+11", "Write all of its digits"),
        ("1e-20", "1.23457E+11", "Write all of its digits"),
    ] {
        bench.refuses("a", csv.replace(good, bad), &[], words).await.context(bad)?;
    }
    Ok(())
}

async fn month_names(s: &mut Stage) -> Result<()> {
    let dates = [
        ("14 Mar 2026;14 Mar 2026 9:05", "'2026-03-14', '2026-03-14 09:05:00'"),
        ("14-Mar-2026;14-MAR-2026 10:00:01 +01:00", "'2026-03-14', '2026-03-14 09:00:01'"),
        ("4 january 2026;4/Feb/2026 23:59:59 UTC", "'2026-01-04', '2026-02-04 23:59:59'"),
        ("April 1, 2026;May 2nd, 2026, 10:00", "'2026-04-01', '2026-05-02 10:00:00'"),
        ("30JUN2026;Jul 31 2026", "'2026-06-30', '2026-07-31 00:00:00'"),
        ("1st August 2026;Sept. 9, 2026", "'2026-08-01', '2026-09-09 00:00:00'"),
        ("2026-Oct-5;30. Nov. 2026", "'2026-10-05', '2026-11-30 00:00:00'"),
        ("31 December 2026 00:00;2026-12-31T10:00:00Z", "'2026-12-31', '2026-12-31 10:00:00'"),
    ];
    let rows = values(dates.iter().map(|(_, stored)| *stored));
    let bench = Bench::new(s, "id UInt32, day Date, at DateTime('UTC')", &rows).await?;
    let csv = numbered("day;at", dates.iter().map(|(written, _)| *written));
    bench.loads("a", &csv, &[]).await?;
    bench.loads("a", &csv, &["--date-order", "mdy"]).await?;
    for bad in ["30 Feb 2026", "14 Mai 2026", "14 Marc 2026", "Mar 2026", "14 Mar 20261", "14 Mar 2026 10:00"]
    {
        let content = csv.replace("14-Mar-2026", bad);
        bench.refuses("a", content, &[], "line 3: the value of `day`").await.context(bad)?;
    }
    bench.refuses("a", csv.replace("14-Mar-2026", "14-Mar-26"), &[], "A year needs four digits").await
}

async fn titles(s: &mut Stage) -> Result<()> {
    const CSV: &str = "id;city;day;note\n1;Bern;2026-01-02;\n";
    let columns = "id UInt32, city String, day Date, note Nullable(String)";
    let bench = Bench::new(s, columns, "VALUES (1, 'Bern', '2026-01-02', NULL)").await?;
    for (title, words) in [
        ("sep=;\r\n", "line 1 was skipped"),
        ("Orders 2026;;;\n;;;\n", "lines 1 to 2 were skipped"),
        ("\n[private] Orders, by city\n\nDay;2026-01-02\n\"City; all\"\n", "lines 2 to 5 were skipped"),
    ] {
        let said = bench.loads("a", format!("{title}{CSV}"), &[]).await.context(title)?;
        expect(
            &format!("{words} in {said}"),
            &(said.contains(words), said.contains("private")),
            &(true, false),
        )?;
    }
    // A whole row, a row with a faulty value, a short row, and one whose text goes on in the next line.
    for row in ["2;private;2026-01-03;", "x;private;2026-01-03;a", "2;private;2026-01-03", "2;\"private"] {
        let words = "line 2 could be a row. Move the header to the top, or pass --skip-lines 2";
        bench.refuses("a", format!("Orders\n{row}\n{CSV}"), &[], words).await.context(row)?;
    }
    bench.loads("a", format!("Orders\n2;private;2026-01-03;\n{CSV}"), &["--skip-lines", "2"]).await?;
    bench.refuses("a", format!("Orders\n{CSV}2;private;x;\n"), &[], "line 4: the value of `day`").await?;
    bench.refuses("a", "id;city\n1;private\n", &[], "does not give the column `day`").await
}

async fn options(s: &mut Stage) -> Result<()> {
    let columns = "id UInt32, value Nullable(String), at DateTime('UTC') DEFAULT 0";
    let bench = Bench::new(s, columns, "VALUES (1, 'NA', 0)").await?;
    let json = bench.export("a.json", "JSONEachRow", "*").await?;
    let parquet =
        bench.export("a.parquet", "Parquet", "* REPLACE (toDateTime64(at, 3, 'UTC') AS at)").await?;
    let refused: [(&[u8], &[&str], &str); _] = [
        (&json, &["--null", "NA"], "--null is only for CSV and TSV"),
        (&json, &["--dialect", "csv"], "--dialect is only for CSV and TSV"),
        (&parquet, &["--null", "NA"], "--null is only for CSV and TSV"),
        (&parquet, &["--skip-lines", "1"], "--skip-lines is only for text"),
        (&parquet, &["--unix-time", "s"], "--unix-time has no effect"),
        (&json, &["--unix-time", "id=s"], "--unix-time names `id`, which is not"),
        (&json, &["--unix-time", "at=s", "--unix-time", "at=ms"], "names `at` twice"),
        (&json, &["--unix-time", "s", "--unix-time", "ms"], "twice without a column"),
        (
            b"{\"id\":1}\n{\"id\":2,\"value\":\"private\"}\n",
            &["--ignore-column", "value"],
            "the column `value`",
        ),
    ];
    for (content, options, words) in refused {
        bench.refuses("a", content, options, words).await?;
    }
    let said = bench.loads("a", &json, &["--ignore-column", "vlaue"]).await?;
    expect(&format!("a warning in {said}"), &said.contains("`vlaue`, which the file does not have"), &true)?;

    let query = rows(1);
    let conflicting: [&[&str]; _] = [
        &["--query", &query, "--unix-time", "s"],
        &["--file", "a", "--from-job", "--invocation-id", "1", "--time-zone", "Asia/Tokyo"],
    ];
    for args in conflicting {
        bench.desk.run(s, args, 64, "cannot be used with").await?;
    }
    bench.desk.run(s, &["--file", "a", "--unix-time", "minutes"], 64, "write s, ms, us or ns").await?;
    bench
        .desk
        .run(s, &["--query", &query, "--param", "day=1"], 0, "--param day has no effect")
        .await
        .map(drop)
}
