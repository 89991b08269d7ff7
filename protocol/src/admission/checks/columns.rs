//! How the candidate's columns differ from the target's.

/// One row of `system.columns`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct Column {
    pub name: String,
    /// Its type, as the server prints it.
    pub data_type: String,
    /// Empty, `DEFAULT`, `MATERIALIZED`, `ALIAS` or `EPHEMERAL`.
    pub default_kind: String,
}

impl Column {
    /// From the catalog.
    pub fn new(name: String, data_type: String, default_kind: String) -> Self {
        Self { name, data_type, default_kind }
    }

    /// 0: no query can read it; 1: only by name; 2: `SELECT *` returns it.
    fn visibility(&self) -> u8 {
        match self.default_kind.as_str() {
            "EPHEMERAL" => 0,
            "MATERIALIZED" | "ALIAS" => 1,
            _ => 2,
        }
    }

    pub(super) fn is_readable(&self) -> bool {
        self.visibility() > 0
    }

    pub(crate) fn is_stored(&self) -> bool {
        self.is_readable() && self.default_kind != "ALIAS"
    }

    fn is_like(&self, other: &Self) -> bool {
        (&self.name, &self.data_type, self.visibility())
            == (&other.name, &other.data_type, other.visibility())
    }

    fn shown_type(&self) -> String {
        if self.visibility() == 2 {
            self.data_type.clone()
        } else {
            format!("{} {}", self.data_type, self.default_kind)
        }
    }
}

/// What the publication would change, for the person who approves it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct Change {
    /// Rows of the candidate.
    pub rows: u64,
    /// Rows of the target; none = it does not exist.
    pub previous_rows: Option<u64>,
    /// `name Type` of each column that only the candidate has.
    pub added: Vec<String>,
    /// `name Type` of each column that only the target has.
    pub removed: Vec<String>,
    /// `name Old -> New`.
    pub changed: Vec<String>,
}

impl Change {
    pub(super) fn of(new: (u64, &[Column]), old: Option<(u64, &[Column])>) -> Self {
        let (rows, new) = new;
        let Some((previous, old)) = old else { return Self { rows, ..Self::default() } };
        let only_in = |these: &[Column], others: &[Column]| {
            let only = these.iter().filter(|column| named(others, &column.name).is_none());
            only.map(|column| format!("{} {}", column.name, column.shown_type())).collect()
        };
        let changed = old.iter().filter_map(|before| {
            let after = named(new, &before.name).filter(|after| !after.is_like(before))?;
            Some(format!("{} {} -> {}", before.name, before.shown_type(), after.shown_type()))
        });
        Self {
            rows,
            previous_rows: Some(previous),
            added: only_in(new, old),
            removed: only_in(old, new),
            changed: changed.collect(),
        }
    }
}

pub(super) fn named<'a>(columns: &'a [Column], name: &str) -> Option<&'a Column> {
    columns.iter().find(|column| column.name == name)
}

/// How many of the target's columns a query would no longer find as they were.
pub(super) fn incompatible(old: &[Column], new: &[Column]) -> usize {
    let kept = |before: &Column| {
        named(new, &before.name).is_some_and(|after| {
            after.data_type == before.data_type && after.visibility() >= before.visibility()
        })
    };
    old.iter().filter(|before| before.is_readable() && !kept(before)).count()
}

/// At how many positions the two lists differ.
pub(super) fn different(old: &[Column], new: &[Column]) -> usize {
    old.len().max(new.len()) - old.iter().zip(new).filter(|(before, after)| before.is_like(after)).count()
}
