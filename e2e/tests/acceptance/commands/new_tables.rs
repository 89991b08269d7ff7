//! A new table from a file is the table that the file's author sees.

use super::spellings::User;
use crate::case::{Case, case};
use crate::shapes::ONE_SERVER;
use crate::stage::{Stage, expect};
use publication_e2e::Result;
use publication_e2e::error::Context;
use std::cell::Cell;

pub const CASES: &[Case] = &[
    case("new_table_without_a_header", ONE_SERVER, |s| Box::pin(without_a_header(s))),
    case("new_table_with_unusual_names", ONE_SERVER, |s| Box::pin(unusual_names(s))),
    case("new_table_below_a_title", ONE_SERVER, |s| Box::pin(titles(s))),
    case("new_table_with_fractions", ONE_SERVER, |s| Box::pin(fractions(s))),
    case("new_table_with_local_spellings", ONE_SERVER, |s| Box::pin(spellings(s))),
    case("new_table_with_a_few_odd_values", ONE_SERVER, |s| Box::pin(odd_values(s))),
];

const COLUMNS: &str =
    "SELECT name, type FROM system.columns WHERE database = '{db}' AND table = '{table}' ORDER BY position";
const ROWS: &str = "SELECT * FROM {db}.{table} ORDER BY 1";

/// Publishes each file into a table of its own.
struct Files<'a> {
    s: &'a Stage,
    user: User<'a>,
    count: Cell<u32>,
}

impl<'a> Files<'a> {
    async fn new(s: &'a Stage) -> Result<Self> {
        Ok(Self { s, user: User::administrator(s).await?, count: Cell::new(0) })
    }

    async fn publish(&self, content: &str, options: &str, code: i32, words: &str) -> Result<()> {
        self.count.update(|count| count + 1);
        let table = format!("t{}", self.count.get());
        let file = self.s.env.work.write(&format!("{}-{table}.csv", self.s.database), content)?;
        let line = format!("publish {{db}}.{table} --order-by tuple() --file {} {options}", file.display());
        self.user.run(line.trim_end(), code, words).await.context(content.to_owned()).map(drop)
    }

    async fn refuses(&self, content: &str, words: &str) -> Result<()> {
        self.publish(content, "", 1, words).await?;
        self.gives(COLUMNS, "").await
    }

    async fn loads(&self, content: &str, options: &str, columns: &str, rows: &str) -> Result<()> {
        self.publish(content, options, 0, "Succeeded").await?;
        self.gives(COLUMNS, columns).await?;
        self.gives(ROWS, rows).await
    }

    /// Of the last table, with a blank between values and a bar between rows.
    async fn gives(&self, query: &str, wanted: &str) -> Result<()> {
        let query = query.replace("{table}", &format!("t{}", self.count.get()));
        let found = self.s.on_first(&format!("{query} FORMAT TSVRaw")).await?;
        expect(&query, &found.trim().replace('\t', " ").replace('\n', "|").as_str(), &wanted)
    }
}

async fn without_a_header(s: &mut Stage) -> Result<()> {
    let files = Files::new(s).await?;
    for content in [
        "oak,0.45,12.75,2026-03-01\nash,0.5,9.25,2026-03-02\nelm,0.61,14.5,2026-03-03\n",
        "oak;14 Mar 2026\nash;15 Mar 2026\n",
        "oak,1,1,\nash,2,2,x\n",
        "Bonn,053\nJena,077\n",
        "Berlin,n/a\nLyon,10.5\nRome,11.5\n",
        "Berlin,-\nLyon,10.5\nRome,11.5\n",
        "A-1,Berlin,\nA-2,Lyon,10.5\nA-3,Rome,11.5\n",
    ] {
        files.refuses(content, "line 1 is not a header").await?;
    }
    let years = "country,2024,2025\nChile,1,2\nPeru,3,4\n";
    files.refuses(years, "pass --skip-lines 0").await?;
    files
        .loads(years, "--skip-lines 0", "country String|2024 Int64|2025 Int64", "Chile 1 2|Peru 3 4")
        .await?;
    files.refuses(&format!("Exports\n{years}"), "If line 2 does name them, pass --skip-lines 1").await
}

async fn unusual_names(s: &mut Stage) -> Result<()> {
    let files = Files::new(s).await?;
    files
        .loads(
            "5 min average,station\n1.5,Bonn\n",
            "",
            "5 min average Decimal(18, 4)|station String",
            "1.5 Bonn",
        )
        .await?;
    files.loads("[STRIKE],[BID]\n100,2\n", "", "[STRIKE] Int64|[BID] Int64", "100 2").await?;
    files.loads("city\nBonn\nJena; Gera\nKiel\n", "", "city String", "Bonn|Jena; Gera|Kiel").await?;
    files
        .loads("id,note\n1,\"a; b\nc; d\ne; f\ng; h\"\n", "", "id Int64|note String", "1 a; b|c; d|e; f|g; h")
        .await?;
    // pandas writes its index without a name.
    files.refuses(",sold\n0,5\n1,6\n", "--ignore-column ''").await?;
    files.loads(",sold\n0,5\n1,6\n", "--ignore-column=", "sold Int64", "5|6").await?;
    files.refuses("[{\"id\": 1},\n{\"id\": 2}]\n", "a JSON array").await
}

async fn titles(s: &mut Stage) -> Result<()> {
    const TABLE: &str = "branch;month;sold\nBonn;2026-01-01;5\nJena;2026-02-01;7\n";
    let files = Files::new(s).await?;
    let (columns, rows) = ("branch String|month Date|sold Int64", "Bonn 2026-01-01 5|Jena 2026-02-01 7");
    let with_commas = TABLE.replace(';', ",");
    for content in [
        format!("Sales by branch\n{TABLE}"),
        format!("sep=;\r\n{TABLE}"),
        format!("Home game,,\n,,\n{with_commas}"),
        format!("Source: Office of Statistics, Bonn\nLicence: CC BY 4.0\n\n{with_commas}"),
    ] {
        files.loads(&content, "", columns, rows).await?;
    }
    for (content, words) in [
        (format!("Source;Office;Bonn\n{TABLE}"), "--skip-lines 1 for line 2"),
        (
            format!("\"Data Source\",\"Office\",\n\n\"Updated\",\"2026-03-01\",\n\n{with_commas}"),
            "--skip-lines 4 for line 5",
        ),
        (format!("{}{TABLE}", "A note\n".repeat(40)), "--skip-lines 40 for line 41"),
        (format!("Kiel;2026-03-01;9;x\n{TABLE}"), "line 1 could be a row"),
        // Nothing tells this title from the name of a single column.
        (
            "Staff\nname;city\nAda;Bonn\n".to_owned(),
            "--skip-lines 0 for line 1, or --skip-lines 1 for line 2",
        ),
    ] {
        files.refuses(&content, words).await?;
    }
    files.loads("Staff\nname;city\nAda;Bonn\n", "--skip-lines 1", "name String|city String", "Ada Bonn").await
}

/// The files are as pandas writes them.
async fn fractions(s: &mut Stage) -> Result<()> {
    let files = Files::new(s).await?;
    let prices = "price,x,tiny,ok,at\n9.94,76.42299999999999,1e-07,True,2026-03-14 10:00:00+01:00\n\
                  3.0,0.1,inf,False,2026-07-01 00:00:00+02:00\n50.81,,-0.0,True,\n";
    let columns =
        "price Decimal(18, 4)|x Nullable(Float64)|tiny Float64|ok Bool|at Nullable(DateTime('UTC'))";
    let rows = r"3 0.1 inf false 2026-06-30 22:00:00|9.94 76.42299999999999 1e-7 true 2026-03-14 09:00:00|50.81 \N -0 true \N";
    files.loads(prices, "", columns, rows).await?;
    files
        .gives("SELECT max(price), sum(price), countIf(x < 10000) FROM {db}.{table}", "50.81 63.75 2")
        .await?;
    files.publish("qty,price\n25.0,1124.54\n", "", 0, "Succeeded").await?;
    files.gives("SELECT qty / price, price / qty FROM {db}.{table}", "0.0222 44.9816").await?;
    files.publish("a,b\n98765432109.25,0.1234567890123456789\n", "", 0, "Succeeded").await?;
    let exact = "9754610579726870903935.5625 0.1234567890123456789 1";
    files.gives("SELECT a * a, b, b * b < 10000 FROM {db}.{table}", exact).await?;

    let versions = "python\n3.9\n3.10\n";
    files.publish(versions, "", 0, "If they are numbers, pass --decimal-mark point").await?;
    files.gives(ROWS, "3.10|3.9").await?;
    files.loads(versions, "--decimal-mark point", "python Decimal(18, 4)", "3.1|3.9").await
}

async fn spellings(s: &mut Stage) -> Result<()> {
    let files = Files::new(s).await?;
    let german = "day;named;price;large;at\n14.03.2026;14 Mar 2026;1234,50;1,2345E+03;14.03.2026 9:05\n\
                  01.04.2026;April 1, 2026;2,5;5;01.04.2026\n";
    let columns = "day Date|named Date|price Decimal(18, 4)|large Float64|at DateTime('UTC')";
    let rows = "2026-03-14 2026-03-14 1234.5 1234.5 2026-03-14 09:05:00|2026-04-01 2026-04-01 2.5 5 2026-04-01 00:00:00";
    files.loads(german, "", columns, rows).await?;
    let days = "day\tlarge\n14-Mar-2026\t1.2345E+03\n1st August 2026\t1\nSept. 9, 2026\t2\n30JUN2026\t3\n2026-Oct-5\t4\n2026/11/30\t.5\n";
    let rows = "2026-03-14 1234.5|2026-06-30 3|2026-08-01 1|2026-09-09 2|2026-10-05 4|2026-11-30 0.5";
    files.loads(days, "", "day Date|large Float64", rows).await?;
    files.refuses("id,day\n1,01/02/2026\n", "pass --date-order").await?;
    files.loads("id,day\n1,01/02/2026\n", "--date-order mdy", "id Int64|day Date", "1 2026-01-02").await?;
    files.refuses("id;price\n1;1,234\n", "--decimal-mark comma").await
}

async fn odd_values(s: &mut Stage) -> Result<()> {
    let files = Files::new(s).await?;
    let missing = "id,sold\n1,5\n2,n/a\n3,\"n/a\"\n4,7\n";
    files.refuses(missing, "line 3: `sold` has a word such as NA, n/a").await?;
    files
        .refuses("age,share\n12,0.5\n13,-\n", "line 3: `share` has a word such as NA, n/a, #N/A or a dash")
        .await?;
    files.refuses("Item,\"Order\nDate\",Qty\noak,2026-03-01,2\n", "a name with a line break").await?;
    files.loads(missing, "--null n/a", "id Int64|sold Nullable(Int64)", r"1 5|2 \N|3 \N|4 7").await?;
    files.loads(missing, r"--null \N", "id Int64|sold String", "1 5|2 n/a|3 n/a|4 7").await?;
    let totals = "day,sold\n2026-03-01,5\n2026-03-02,7\nTotal,12\n";
    files.publish(totals, "", 0, "`day` is text, because its value in line 4 is not a date").await
}
