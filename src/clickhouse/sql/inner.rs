//! One SELECT, and how several of them become one request.

use super::{SERVER, Sql, literal, literals};
use std::collections::BTreeSet;
use std::fmt;

/// Stands for the list of names in a read that is [about](Inner::about) some. No quoted text has this character.
pub(super) const NAMES: &str = "\0";

/// The position of the row that says who answers a stack.
pub(in crate::clickhouse) const OF_THE_SERVER: u8 = u8::MAX;

/// A read that can be asked of one server or, as it is, of every replica.
#[derive(Clone, PartialEq, Eq)]
pub struct Inner {
    template: String,
    /// The expression for the names that a row is about, with zero bytes between them. It is empty if the read takes no names.
    about: String,
    pub(in crate::clickhouse) names: BTreeSet<String>,
}

impl fmt::Debug for Inner {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Inner({} bytes)", self.template.len())
    }
}

impl Inner {
    pub(super) fn new(text: String) -> Self {
        Self { template: text, about: String::new(), names: BTreeSet::new() }
    }

    /// Puts these names in place of [`NAMES`]. Reads that differ only in their names can then be one, whose rows are told apart by
    /// this column. So a row must not depend on which other names are in the list.
    pub(super) fn about(self, column: &str, names: &[impl AsRef<str>]) -> Self {
        let names = names.iter().map(|name| name.as_ref().to_owned()).collect();
        Self { about: column.to_owned(), names, ..self }
    }

    /// The same where a row is about each name, called `wanted`, for which this condition holds.
    pub(super) fn about_each(self, condition: &str, names: &[impl AsRef<str>]) -> Self {
        self.about(&format!(r"arrayStringConcat(arrayFilter(wanted -> {condition}, [{NAMES}]), '\0')"), names)
    }

    /// All that the read depends on besides its names.
    pub(in crate::clickhouse) fn kind(&self) -> (&str, &str) {
        (&self.template, &self.about)
    }

    /// Whether a row about these names is one of this read's.
    pub(in crate::clickhouse) fn wants(&self, about: &str) -> bool {
        self.about.is_empty() || about.split('\0').any(|name| self.names.contains(name))
    }

    fn with_names(&self, template: &str) -> String {
        template.replace(NAMES, &literals(self.names.iter().map(String::as_str)))
    }

    pub(super) fn text(&self) -> String {
        self.with_names(&self.template)
    }

    /// Of the server that is asked.
    pub fn here(&self) -> Sql {
        Sql(self.text())
    }

    /// Of every replica of the cluster, evaluated there. No aggregation, order or limit above it.
    pub fn everywhere(&self, cluster: &str) -> Sql {
        Sql(format!("SELECT * FROM clusterAllReplicas({}, view({}))", literal(cluster), self.text()))
    }

    /// The columns, and the rest. Only for a single SELECT whose columns have no subquery and no name of the user's.
    pub(super) fn split(&self) -> (&str, &str) {
        let select = self.template.trim_start_matches("SELECT ");
        select.split_at(select.find(" FROM ").unwrap_or(select.len()))
    }

    /// The same rows with other columns.
    pub(super) fn with_columns(&self, columns: &str) -> Self {
        Self { template: format!("SELECT {columns}{}", self.split().1), ..self.clone() }
    }

    /// Each row as a pair: this read's columns, and more of the same table.
    pub(super) fn beside(&self, more: &str) -> Self {
        self.with_columns(&format!("tuple({}), tuple({more})", self.split().0))
    }
}

/// Several reads as one UNION ALL, which the server runs in any order. Their rows differ in type, so each is a JSON array.
///
/// A server pays for each function call in the text. So only one row names the server and its version, and that column is empty in the others.
pub(in crate::clickhouse) fn stacked(reads: &[Inner]) -> Sql {
    let mut branches: Vec<Branch> = Vec::new();
    for (at, read) in reads.iter().enumerate() {
        let (columns, rest) = read.split();
        let row =
            format!("toJSONString(tuple({}))", read.with_names(columns).replace(SERVER, "'' AS server"));
        let about = if read.about.is_empty() { "''".to_owned() } else { read.with_names(&read.about) };
        let rest = read.with_names(rest);
        match branches.iter_mut().find(|it| it.rest == rest && it.about == about && it.can_be_shared()) {
            Some(branch) => branch.reads.push((at, row)),
            None => branches.push(Branch { rest, about, reads: vec![(at, row)] }),
        }
    }
    let server = SERVER.trim_end_matches(" AS server");
    let identity = format!("(SELECT {OF_THE_SERVER} AS of_read, {server} AS about, version() AS as_json)");
    Sql(Vec::from_iter(branches.iter().map(Branch::text).chain([identity])).join(" UNION ALL "))
}

/// One SELECT of a stack. Reads that want the same rows of a system table share one, because a server pays for each.
struct Branch {
    /// The text from FROM on.
    rest: String,
    about: String,
    /// The position of each read, and the expression for its rows.
    reads: Vec<(usize, String)>,
}

impl Branch {
    fn can_be_shared(&self) -> bool {
        let mut sources = [" FROM system.tables WHERE ", " FROM system.replicas WHERE "].into_iter();
        sources.any(|it| self.rest.starts_with(it))
            && !self.rest.contains(" BY ")
            && !self.rest.contains(" LIMIT ")
    }

    fn text(&self) -> String {
        let (of_read, row) = match self.reads.as_slice() {
            [(at, row)] => (at.to_string(), row.clone()),
            reads => {
                let positions = Vec::from_iter(reads.iter().map(|(at, _)| at.to_string())).join(", ");
                let rows = Vec::from_iter(reads.iter().map(|(_, row)| row.as_str())).join(", ");
                (format!("arrayJoin([{positions}])"), format!("[{rows}][indexOf([{positions}], of_read)]"))
            }
        };
        format!("(SELECT {of_read} AS of_read, {} AS about, {row} AS as_json{})", self.about, self.rest)
    }
}

/// [`stacked`] with the rows about each name as the lines of one row.
pub(in crate::clickhouse) fn stacked_in_few_rows(reads: &[Inner]) -> Sql {
    Sql(format!(
        "SELECT of_read, about, arrayStringConcat(groupArray(as_json), '\\n') AS as_json FROM ({}) GROUP BY of_read, about",
        stacked(reads).0
    ))
}
