//! `publish --file`: each file gives the rows that plain SQL gives, or is refused with its line and the cause.

use super::desk::{Desk, candidates, ends, loads};
use crate::stage::{SOON, Stage, expect};
use publication_e2e::cluster::{COLUMNS, SHARDED};
use publication_e2e::error::Context;
use publication_e2e::{Result, paths};
use rustix::process::{Pid, Signal, kill_process};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::process::Child;

const ORDERS: &str = "id UInt32, city String, day Date, price Decimal(9, 2), weight Nullable(Float64)";
const CSV: &str = "id,city,day,price,weight\n\
                   1,Zürich,2026-01-02,1234.50,0.1\n\
                   2,\"Washington, \"\"DC\"\"\",2026-12-31,-0.99,\n\
                   3,private,2026-02-28,7,2.5\n";
const ROWS: &str = "(1, 'Zürich', '2026-01-02', 1234.5, 1 / 10), (2, 'Washington, \"DC\"', '2026-12-31', -0.99, NULL), \
                    (3, 'private', '2026-02-28', 7, 2.5)";
/// As Excel saves it in Germany.
const GERMAN: &str = "\u{feff}Bestellungen;;;;;\r\n;;;;;\r\nWeight;ID ;City;Day;Price;\r\n\
                      0,1;1;Zürich;02.01.2026;1234,50;\r\n\r\n\
                      ;2;\"Washington, \"\"DC\"\"\";31.12.2026;-0,99;\r\n\
                      2,5;3;private;28.2.2026;7;\r\n;;;;;\r\n";

/// An author, the target, and the table `expected` with the rows that the target must get.
pub(super) struct Bench<'a> {
    s: &'a Stage,
    pub desk: Desk,
}

impl<'a> Bench<'a> {
    pub async fn new(s: &'a Stage, columns: &str, rows: &str) -> Result<Self> {
        let (desk, cluster, database) = (Desk::new(s).await?, &s.env.cluster, &s.database);
        let guide =
            std::fs::read_to_string(paths::root().join("docs/guides/files.md")).context("the guide")?;
        for grant in guide.lines().filter(|line| line.starts_with("GRANT ")) {
            cluster.sql_everywhere(grant).await?;
        }
        cluster
            .create_table(database, "orders", &format!("({columns}) ENGINE = {SHARDED} ORDER BY id"))
            .await?;
        cluster
            .sql(0, &format!("CREATE TABLE {database}.expected ({columns}) ENGINE = MergeTree ORDER BY id"))
            .await?;
        cluster.sql(0, &format!("INSERT INTO {database}.expected {rows}")).await?;
        Ok(Self { s, desk })
    }

    async fn orders(s: &'a Stage) -> Result<Self> {
        Self::new(s, ORDERS, &format!("VALUES {ROWS}")).await
    }

    /// The name `-` sends the content through a pipe.
    pub async fn start(&self, name: &str, content: &[u8], options: &[&str]) -> Result<Child> {
        let path = match name {
            "-" => name.to_owned(),
            _ => {
                self.s.env.work.write(&format!("{}-{name}", self.s.database), content)?.display().to_string()
            }
        };
        let mut child = self.desk.start(self.s, &[&["--file", &path], options].concat())?;
        if name == "-" {
            child.stdin.as_mut().context("a pipe")?.write_all(content).await.context("the pipe")?;
        }
        Ok(child)
    }

    pub async fn loads(&self, name: &str, content: impl AsRef<[u8]>, options: &[&str]) -> Result<String> {
        let before = self.live().await?;
        let said =
            ends(self.start(name, content.as_ref(), options).await?, 0, "Succeeded").await.context(name)?;
        expect("a new table", &(self.live().await? != before), &true)?;
        let rows = |table| format!("SELECT * FROM {}.{table} ORDER BY id", self.s.database);
        let expected = self.s.env.cluster.sql(0, &rows("expected")).await?;
        for member in &self.s.env.cluster.members {
            expect(&format!("the rows of {name}"), &member.sql(&rows("orders")).await?, &expected)?;
        }
        Ok(said)
    }

    pub async fn refuses(
        &self,
        name: &str,
        content: impl AsRef<[u8]>,
        options: &[&str],
        words: &str,
    ) -> Result<()> {
        let before = self.live().await?;
        let said = ends(self.start(name, content.as_ref(), options).await?, 1, words).await?;
        expect(&format!("a row value in\n{said}"), &said.contains("private"), &false)?;
        self.is_untouched(&before).await
    }

    async fn live(&self) -> Result<String> {
        Ok(format!("{:?}", self.s.env.cluster.uuid_map(&self.s.database, &["orders"]).await?))
    }

    async fn is_untouched(&self, live: &str) -> Result<()> {
        expect("the live table", &self.live().await?.as_str(), &live)?;
        expect("candidates", &candidates(self.s).await?.concat(), &Vec::new())
    }

    /// The file that ClickHouse itself writes for this query. The name gives the format and the compression.
    pub async fn export(&self, name: &str, format: &str, select: &str) -> Result<Vec<u8>> {
        let (cluster, database) = (&self.s.env.cluster, &self.s.database);
        let file = format!("'{database}-{name}'");
        let write =
            format!("INSERT INTO FUNCTION file({file}, {format}) SELECT {select} FROM {database}.expected");
        cluster.sql(0, &write).await?;
        let read = format!("SELECT hex(raw) FROM file({file}, RawBLOB, 'raw String', 'none')");
        let hex = cluster.sql(0, &read).await?;
        let bytes =
            (0..hex.trim().len() / 2).map(|at| u8::from_str_radix(&hex[2 * at..][..2], 16).context("hex"));
        bytes.collect()
    }
}

fn utf16(text: &str, unit: fn(u16) -> [u8; 2]) -> Vec<u8> {
    format!("\u{feff}{text}").encode_utf16().flat_map(unit).collect()
}

pub async fn formats(s: &mut Stage) -> Result<()> {
    let bench = Bench::orders(s).await?;
    // A profile that would skip lines and hide errors.
    let lenient = [("input_format_csv_skip_first_lines", "1"), ("input_format_allow_errors_num", "9")];
    bench.desk.profile(s, &lenient).await?;
    bench.loads("-", bench.export("a.gz", "CSVWithNames", "*").await?, &[]).await?;
    bench.loads("a", bench.export("a.zst", "JSONEachRow", "*").await?, &[]).await?;
    let parquet = bench.export("a.parquet", "Parquet", "* REPLACE (toDate32(day) AS day)").await?;
    bench.loads("a.parquet", &parquet, &[]).await?;
    bench.refuses("a.parquet", &parquet[..parquet.len() - 1], &[], "cut off").await?;
    let wide = bench.export("b.parquet", "Parquet", "* REPLACE (id + 4294967295 AS id)").await?;
    bench.refuses("-", wide, &[], "the value of `id` (UInt32) does not fit").await?;

    bench.refuses("a", CSV, &["--evolve"], "takes its types from the target").await?;

    let args = ["--invocation-id", "1"];
    let tsv = bench.export("a.tsv", "TSVWithNames", "*").await?;
    bench.loads("a.tsv", &tsv, &args).await?;
    bench.refuses("a.tsv", CSV, &args, "another query or file").await?;
    ends(bench.start("a.tsv", &tsv, &args).await?, 0, "Resuming").await.map(drop)
}

pub async fn cut_streams(s: &mut Stage) -> Result<()> {
    let bench = Bench::new(s, COLUMNS, "SELECT number, hex(sipHash128(number)) FROM numbers(100000)").await?;
    let packed = bench.export("a.gz", "CSVWithNames", "*").await?;
    bench.refuses("a.gz", &packed[..packed.len() - 9], &[], "cannot read it to its end").await?;
    bench.refuses("-", "id,value\n1,a\n", &[], "Pass --rows or --min-rows").await?;
    let least = ["--min-rows", "1"];
    bench.refuses("-", "id,value\n1,a\n2,priv", &least, "line 3 has no line end").await?;
    let rows: String = (0..300_000).map(|id| format!("{id},private\n")).collect();
    // The server refuses while the client still sends.
    let early = format!("id,value\n1,a\n-1,b\n{}", rows.repeat(8));
    bench.refuses("a.csv", early, &[], "line 3: the value of `id`").await?;

    // The writer of the pipe stalls.
    let live = bench.live().await?;
    let mut child = bench.start("-", format!("id,value\n{rows}").as_bytes(), &least).await?;
    let _open = child.stdin.take();
    loads(s, 1).await?;
    let pid = child.id().and_then(|id| Pid::from_raw(id.cast_signed())).context("a process")?;
    kill_process(pid, Signal::TERM).context("SIGTERM")?;
    ends(child, 3, "").await?;
    bench.is_untouched(&live).await?;
    expect("objects", &bench.desk.objects(s).await?.len(), &0)
}

pub async fn spreadsheets(s: &mut Stage) -> Result<()> {
    let bench = Bench::orders(s).await?;
    // These values have two readings, so each refusal names the option that gets past it.
    let ambiguous = "id;city;day;price;weight\n1;Bern;02.01.2026;1,500;\n";
    bench.refuses("a.csv", ambiguous, &["--date-order", "dmy"], "or pass --decimal-mark comma").await?;
    bench.refuses("a.csv", ambiguous, &["--decimal-mark", "comma"], "pass --date-order").await?;
    for contradicting in [GERMAN.replace("28.2.2026", "2.28.2026"), GERMAN.replace("2,5;", "2.5;")] {
        bench.refuses("a.csv", contradicting, &[], "line 7").await?;
    }
    let two_forms = "id;city;day;price;weight\n1;Bern;03/14/2026;1;\n2;Bern;01.02.2026;1;\n";
    bench.refuses("a.csv", two_forms, &[], "the separator of the other dates").await?;
    let said = bench.loads("a.csv", GERMAN, &[]).await?;
    expect(&said, &["--date-order dmy", "--decimal-mark comma"].map(|it| said.contains(it)), &[true, true])?;
    expect(&format!("a warning in\n{said}"), &said.contains("2 empty row(s)"), &true)?;
    let unicode_text = CSV.replace(',', "\t").replace("\t ", ", ").replace('\n', "\r\n");
    bench.loads("a.txt", utf16(&unicode_text, u16::to_le_bytes), &[]).await?;

    for (content, words) in [
        (CSV.replace("weight", "mass"), "line 1 names the column `mass`"),
        ("id,city,day,price\n".to_owned(), "does not give the column `weight`"),
        (CSV.replace(",7,", ",7,5,"), "line 4 has 6 field(s)"),
        (CSV.replace("02-28", "02-30"), "line 4: the value of `day`"),
    ] {
        bench.refuses("a.csv", content, &[], words).await?;
    }
    bench
        .refuses(
            "a.csv",
            b"id,city,day,price,weight\n1,Z\xFCrich,2026-01-02,1,1\n",
            &[],
            "line 2 is not UTF-8",
        )
        .await
}

pub async fn variants(s: &mut Stage) -> Result<()> {
    let bench = Bench::orders(s).await?;
    let with = |delimiter: &str| {
        CSV.replace(',', delimiter).replace(&format!("Washington{delimiter}"), "Washington,")
    };
    let same: [(String, &[&str]); _] = [
        (CSV.replace('\n', "\r"), &[]),
        (CSV.replacen('\n', "\r\n", 2).trim_end().to_owned(), &[]),
        (with(", ").replace("\n3", "\n   \n3"), &[]),
        (
            with("|")
                .replace("\n3", "\n+003.0")
                .replace("2.5", "25E-1")
                .replace("2026-02-28", "2026/02/28 0:00"),
            &[],
        ),
        (with("\t"), &["--dialect", "csv"]),
        (format!("sep=;\n{}", with(";")), &["--skip-lines", "1"]),
        (CSV.replace("2026-01-02", "1/2/2026"), &["--date-order", "mdy"]),
        (CSV.replace('\n', ",it's\n"), &["--ignore-column", "it's"]),
    ];
    for (content, options) in same {
        bench.loads("a", &content, options).await.context(content)?;
    }
    bench.loads("a", utf16(CSV, u16::to_be_bytes), &[]).await?;

    let price = |price: &str| (CSV.replace(",7,", &format!(",{price},")), "line 4: the value of `price`");
    let prices =
        ["", "-", "1.2.3", "\"1,234\"", "7.001", "10000000", "1E+9", "(7)", "7-", "$7", "#DIV/0!", "\\N"];
    let day = |day: &str| (CSV.replace("2026-02-28", day), "line 4: the value of `day`");
    let days = ["01/02/2026", "46081", "9999-12-31", "0000-00-00", "2026-02-28 10:00:00", "26-02-28"];
    let refused = [
        (CSV.replace("\n3", "\n4294967299"), "line 4: the value of `id`"),
        (CSV.replace("\n3", "\n3.000"), "line 4: the value of `id`"),
        (CSV.replace("2.5", "n/a"), "line 4: the value of `weight`"),
        (CSV.replace("2.5", "1e999"), "line 4: the value of `weight`"),
        (CSV.replace("private", "\\N"), "line 4: the value of `city` (String) is NULL"),
        (CSV.replace("Zürich", "\"Zü\nrich\"").replace(",7,", ",x,"), "line 5: the value of `price`"),
        (
            with(";").replace("2.5", "2.500"),
            "line 4: the value of `weight` (Nullable(Float64)) is written like",
        ),
        (format!("{CSV}Total,,,1240.51,2.6\n"), "line 5: the value of `id`"),
        (CSV.repeat(2), "line 5 repeats the header"),
        (CSV.replace("private", "\"private"), "line 4 opens a quote"),
        (CSV.replace("private", "\"private\" road"), "line 4 has text after a closing quote"),
        (CSV.replace("private", "private\0"), "line 4 is not UTF-8 text, or has a NUL"),
        (CSV.replace('\n', ",\n").replace("2.5,", "2.5,x"), "line 4 has a value in field 6"),
        (CSV.replace("weight", "ID"), "the column `id` twice"),
        (with("\t"), "line 3 has a quote or a backslash"),
        ("3,private,2026-02-28,7,2.5\n".to_owned(), "line 1 is not a header"),
        ("id,city,day,price,weight\n".to_owned(), "--min-rows 0"),
        (String::new(), "it is empty"),
        ("PK\x03\x04".to_owned(), "a workbook"),
    ];
    for (content, words) in prices.map(price).into_iter().chain(days.map(day)).chain(refused) {
        bench.refuses("a", &content, &[], words).await.context(content)?;
    }
    let first = r#"{"ID": 1, "city": "private", "day": "2026-01-02", "price": 1}"#;
    for (second, words) in [
        (first.replace('}', r#", "mass": 1}"#), "line 3 has the key `mass`"),
        (first.replace(r#", "price": 1"#, ""), "line 3 has no key `price`"),
        (first.replace(": 1}", ": null}"), "line 3: the value of `price`"),
        (first.replace(": 1,", ": -1,"), "line 3: the value of `id`"),
        (first.replace('}', ""), "line 3 is not one JSON object"),
    ] {
        bench.refuses("a", format!("{first}\n\n{second}\n"), &[], words).await?;
    }
    Ok(())
}

pub async fn types(s: &mut Stage) -> Result<()> {
    let columns = "id Int128, `it's ``odd``` LowCardinality(Nullable(String)), ok Bool, kind Enum8('a' = 1, 'b = c' = 2), \
                   code FixedString(2), key UUID, v4 IPv4, v6 IPv6, at DateTime('Europe/Berlin'), fine Nullable(DateTime64(3)), \
                   born Date32, ratio Float32, list Array(UInt8), tags Map(String, Date) DEFAULT if(id = 1, map(), map('k', '2026-01-02')), \
                   pair Tuple(a UInt8, b String), \
                   twice Int128 DEFAULT id * 2";
    let rows = "VALUES (-170141183460469231731687303715884105727, 'a\\tb\\\\n\\n', true, 'b = c', 'ab', \
                '61f0c404-5cb3-11e7-907b-a6006ad3dba0', '10.0.0.1', '::1', '2026-07-01 12:00:00', NULL, '1901-02-03', 0.5, \
                [1, 2], {'k': '2026-01-02'}, (1, 'x'), 2), (1, NULL, false, 'a', 'cd', '61f0c404-5cb3-11e7-907b-a6006ad3dba1', \
                '10.0.0.2', '::2', '2026-01-01 00:30:00', '2026-01-02 03:04:05.120', '2026-01-02', -2, [], {}, (2, ''), 2)";
    let bench = Bench::new(s, columns, rows).await?;
    bench.desk.profile(s, &[("session_timezone", "Asia/Tokyo")]).await?;
    bench.refuses("a.csv", "id,tags\n", &[], "cannot read the Map").await?;
    let tsv = bench.export("a.tsv", "TSVWithNames", "* EXCEPT tags").await?;
    bench.loads("a.tsv", &tsv, &["--dialect", "tsv"]).await?;
    let escaped = String::from_utf8_lossy(&tsv).replace("'x'", r"'C:\\new'");
    bench.refuses("a.tsv", escaped, &["--dialect", "tsv"], "has a backslash").await?;
    let json = String::from_utf8(bench.export("a.json", "JSONEachRow", "*").await?).context("JSON")?;
    let zoned = json.replace("2026-07-01 12:00:00", "2026-07-01T15:30+05:30").replace("05.120", "05.12");
    let zoned = zoned.replace("2026-01-01 00:30:00", "2025-12-31T23:30:00.000Z").replace("dba0", "DBA0");
    bench.loads("a.json", zoned.replace("true", "\"TRUE\""), &[]).await?;
    for (good, bad, column) in [
        ("true", "2", "ok"),
        ("b = c", "b", "kind"),
        ("\"ab\"", "\"abc\"", "code"),
        ("dba0", "dbaz", "key"),
        ("10.0.0.1", "10.0.1", "v4"),
        ("::1", "::x", "v6"),
        ("2026-07-01 12:00:00", "2026-03-29 02:30:00", "at"),
        ("2026-07-01 12:00:00", "2026-10-25 02:00:00", "at"),
        ("2026-07-01 12:00:00", "2026-10-25T02:59", "at"),
        ("2026-07-01 12:00:00", "1960-07-01T12:00:00Z", "at"),
        ("2026-07-01 12:00:00", "2026-07-01 12:00:00.5", "at"),
        ("2026-07-01 12:00:00", "1782900000", "at"),
        ("\"fine\":null", "\"fine\":\"9999-12-31T00:00:00Z\"", "fine"),
        ("1901-02-03", "1801-02-03", "born"),
        ("0.5", "1e39", "ratio"),
        ("[1,2]", "[1,256]", "list"),
        ("\"k\":\"2026-01-02", "\"k\":\"2026-02-30", "tags"),
        ("\"a\":1,", "", "pair"),
    ] {
        bench.refuses("a.json", json.replace(good, bad), &[], &format!("the value of `{column}`")).await?;
    }
    let update =
        format!("ALTER TABLE {}.expected DELETE WHERE id != 1 SETTINGS mutations_sync = 1", s.database);
    s.env.cluster.sql(0, &update).await?;
    let csv = bench
        .export("a.csv", "CSVWithNames", "* EXCEPT (twice, tags) REPLACE (toString(pair) AS pair)")
        .await?;
    let said = bench.loads("a.csv", csv, &[]).await?;
    expect(&format!("a warning in\n{said}"), &said.contains("column `twice`"), &true)
}

pub async fn shards(s: &mut Stage) -> Result<()> {
    let bench = Bench::new(s, COLUMNS, "SELECT number, 'new' FROM numbers(10)").await?;
    s.env.cluster.create_distributed(&s.database, "orders_all", "orders", "id >= 3").await?;
    let csv = bench.export("a.csv", "CSVWithNames", "*").await?;
    let path = s.env.work.write(&format!("{}.csv", s.database), csv)?.display().to_string();
    bench.desk.run(s, &["--file", &path], 0, "Loaded 10 rows").await?;
    s.published_by_shard(&[3, 7]).await?;

    // A terminal shows the bar while the load waits for a slow default.
    let slow = format!(
        "ALTER TABLE {}.orders ON CLUSTER main ADD COLUMN slow UInt8 DEFAULT sleepEachRow(0.2)",
        s.database
    );
    s.env.cluster.sql(0, &slow).await?;
    let mut shown = bench.desk.start_on_a_terminal(s, &["--file", &path])?;
    let mut seen = String::new();
    let read = shown.stdout.as_mut().context("a terminal")?.read_to_string(&mut seen);
    tokio::time::timeout(SOON, read).await.context("the end")?.context("the terminal")?;
    expect(&format!("a bar in {seen}"), &seen.contains("####] 100% of 0 MiB"), &true)
}
