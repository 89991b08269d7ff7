//! Plays the case files in `e2e/diffs/`. A file is a list of steps, its path is its name, and `$db` is its database and its login.
//!
//! ```yaml
//! - since: "25.8"   # An older server skips the remaining steps.
//! - sql: |
//!     CREATE TABLE a ENGINE = MergeTree ORDER BY id AS SELECT 1 AS id;
//!     CREATE TABLE b AS a;
//! - diff: $db.a $db.b --where "id > 0"
//!   exit: 1
//!   counts: [1, 0, 0]
//! ```
//!
//! [`Expected`] has the other fields of a `diff` step.

use crate::database::{Database, version};
use crate::expected::{Expected, all as all_of};
use publication_e2e::cluster::Lane;
use publication_e2e::error::Context;
use publication_e2e::{Error, Result, paths};
use serde_json::{Map, Value};
use std::path::{Path, PathBuf};

pub struct File {
    pub name: String,
    text: String,
}

impl File {
    fn read(path: &Path) -> Self {
        let name = path.strip_prefix(paths::root().join("e2e")).unwrap().with_extension("");
        Self { name: name.display().to_string(), text: std::fs::read_to_string(path).unwrap() }
    }

    /// No engine has row policies, or can create a queue after its first restart. That of 26.3 has no profiles either.
    /// The files that revoke a grant expect what 25.8 then hides.
    pub fn runs_on(&self, engine: Lane) -> bool {
        let of_users: &[&str] = if engine == Lane::Engine26_3 { &["ALTER USER"] } else { &[] };
        !["ROW POLICY", "Kafka(", "REVOKE"]
            .iter()
            .chain(of_users)
            .any(|statement| self.text.contains(statement))
    }

    pub async fn play(&self, db: &Database) -> Result<()> {
        let steps: Vec<Map<String, Value>> =
            serde_yaml::from_str(&db.fill(&self.text)).context(&self.name)?;
        let mut results = Vec::new();
        for (number, mut step) in (1..).zip(steps) {
            let at = format!("step {number}");
            if let Some(Value::String(line)) = step.remove("diff") {
                let expected: Expected = serde_json::from_value(step.into()).context(&at)?;
                results.push(expected.check(db, &line).await.context(at));
                continue;
            }
            match Vec::from_iter(step.iter().map(|(name, value)| (name.as_str(), value.as_str())))[..] {
                [("sql", Some(statements))] => drop(db.sql(statements).await.context(at)?),
                [("since", Some(line))] if db.version < version(line)? => break,
                [("since", Some(_))] => {}
                _ => return Err(Error::other(at, "expected one text in sql, diff or since")),
            }
        }
        all_of(results)
    }
}

fn folder() -> PathBuf {
    paths::root().join("e2e/diffs")
}

/// `make test` plays this file. It has a name of its own, and is not among [`all`].
fn main_file() -> PathBuf {
    folder().join("main_path.yaml")
}

pub async fn main_path(db: Database) -> Result<()> {
    File::read(&main_file()).play(&db).await
}

pub fn all() -> Vec<File> {
    let (mut folders, mut files) = (vec![folder()], Vec::new());
    while let Some(folder) = folders.pop() {
        for path in folder.read_dir().unwrap().map(|entry| entry.unwrap().path()) {
            if path.is_dir() {
                folders.push(path);
            } else if path.extension().is_some_and(|it| it == "yaml") && path != main_file() {
                files.push(File::read(&path));
            }
        }
    }
    files.sort_by(|a, b| a.name.cmp(&b.name));
    files
}
