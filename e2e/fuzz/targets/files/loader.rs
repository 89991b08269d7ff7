//! Stands in for the loader around the real file readers: one fixed target, and a server that takes any rows.

#[path = "../../../../src/loader/file/mod.rs"]
mod file;
#[path = "../../../../src/loader/statement.rs"]
mod statement;

pub(crate) use file::File;

use http_body_util::BodyExt;
use http_body_util::combinators::UnsyncBoxBody;
use hyper::body::Bytes;
use target::Column;

/// The name, the type and the kind of default. The tests' files have these names.
const COLUMNS: [(&str, &str, &str); 9] = [
    ("id", "UInt64", ""),
    ("city", "LowCardinality(String)", "DEFAULT"),
    ("day", "Date", "DEFAULT"),
    ("price", "Decimal(18, 2)", "DEFAULT"),
    ("weight", "Nullable(Float64)", "DEFAULT"),
    ("value", "Nullable(String)", "DEFAULT"),
    ("at", "DateTime64(3)", "DEFAULT"),
    ("note", "Array(Tuple(a Bool, b IPv4))", "DEFAULT"),
    ("tags", "Map(String, UInt8)", "DEFAULT"),
];

pub(crate) async fn load(file: File) -> Result<()> {
    let column = |(name, data_type, kind): (&str, &str, &str)| Column::of(name, data_type, kind);
    let target = Target { columns: COLUMNS.map(column).into() };
    let query = file.open(&Session).await?.check(&Session, &target).await?;
    query.upload.expect("an upload").send(&Session, "INSERT", &[], &target.columns, false).await
}

pub(crate) struct Session;

impl Session {
    /// Only ClickHouse reads the footer of a Parquet file, so such a file has no columns here.
    async fn rows<T>(&self, _sql: &str, _settings: &[(&str, &str)]) -> Result<Vec<T>> {
        Ok(Vec::new())
    }

    async fn load(
        &self,
        body: UnsyncBoxBody<Bytes, std::io::Error>,
        _settings: &[(&str, &str)],
        _columns: &[Column],
        _with_values: bool,
    ) -> Result<()> {
        body.collect().await.map(drop).map_err(|error| Error::Unavailable(error.to_string()))
    }
}

pub(crate) struct Target {
    columns: Vec<Column>,
}

impl Target {
    fn shown(&self) -> String {
        "db.t".to_owned()
    }
}

pub(crate) struct Query {
    statement: statement::Statement,
    columns: Vec<String>,
    values: Vec<String>,
    warnings: Vec<String>,
    upload: Option<file::Upload>,
}

#[derive(serde::Deserialize)]
pub(crate) struct Field {
    name: String,
    r#type: String,
}

pub(crate) struct Loaded {
    rows: u64,
    exact: bool,
}

#[derive(Debug, PartialEq)]
pub(crate) enum Error {
    Refused(String),
    Unavailable(String),
}

impl Error {
    fn within(self, _step: &str) -> Self {
        self
    }
}

type Result<T> = std::result::Result<T, Error>;

mod definition {
    use super::{Result, Session, Target};

    pub(super) async fn settings_of_a_copy(_: &Session, _: &Target) -> Result<Vec<(String, String)>> {
        Ok(Vec::new())
    }
}

mod session {
    pub(super) const OWN_MESSAGE: &str = "<publish>";
}

mod target {
    use publication_protocol::sql::table::column;

    #[derive(Clone, PartialEq)]
    pub(super) struct Column(column::Column);

    impl Column {
        pub(super) fn of(name: &str, data_type: &str, kind: &str) -> Self {
            Self(column::Column::new(name.into(), data_type.into(), kind.to_owned().into()))
        }

        pub(super) fn new(field: &super::Field) -> Self {
            Self::of(&field.name, &field.r#type, "")
        }
    }

    impl std::ops::Deref for Column {
        type Target = column::Column;

        fn deref(&self) -> &column::Column {
            &self.0
        }
    }
}
