//! A generated `where`, and the rows of a history that it selects.

use super::change::Change;
use super::definition::{Definition, EXPIRED_DAY, Engine, NULL, Partition, Row};
use super::history::History;
use super::merge::visible;
use super::theme;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;

/// Some histories have no filter that keeps their theme.
const ATTEMPTS: usize = 50;

/// How the condition says that the column has none of the excluded values. An index treats each in its own way.
#[derive(Clone, Copy)]
enum Form {
    Unequal,
    NotIn,
    NotMatched,
}

pub struct Filter {
    column: &'static str,
    excluded: Vec<String>,
    form: Form,
}

impl Filter {
    /// Every third seed has one. The selected rows still meet the seed's theme.
    pub fn generate(seed: u64, change: &Change, history: &History, random: &mut StdRng) -> Option<Self> {
        if seed % 3 != 2 {
            return None;
        }
        let form = [Form::Unequal, Form::NotMatched, Form::NotIn][seed as usize / 3 % 3];
        (0..ATTEMPTS).map(|_| Self::draw(&change.old, history, form, random)).find(|filter| {
            let selected = filter.select(history);
            starts_with_a_row(&change.old, &selected) && theme::is_met(seed, change, &selected)
        })
    }

    fn draw(table: &Definition, history: &History, form: Form, random: &mut StdRng) -> Self {
        let mut columns = table.key.clone();
        match table.partition {
            _ if table.engine == Engine::Plain => columns.extend(["account", "day", "plan", "note"]),
            Partition::Day if table.engine.sums() => columns.push("day"),
            Partition::Account if table.engine.sums() => columns.push("account"),
            _ => {}
        }
        let column = *columns.choose(random).unwrap();
        let rows = history.inserted.sample(random, 3);
        Self { column, excluded: rows.map(|row| row[column].replace(NULL, "")).collect(), form }
    }

    pub fn sql(&self) -> String {
        let column = self.column;
        let each = self.excluded.iter().map(|value| match self.form {
            Form::Unequal => format!("{column} != '{value}'"),
            Form::NotIn => format!("{column} NOT IN ('{value}') AND {column} IS NOT NULL"),
            Form::NotMatched => format!("NOT match(toString({column}), '^{value}$')"),
        });
        Vec::from_iter(each).join(" AND ")
    }

    /// The result has only rows, and no statements.
    pub fn select(&self, history: &History) -> History {
        History {
            writes: Vec::new(),
            inserted: self.matching(&history.inserted),
            bulk_rows: self.matching(&history.inserted[..history.bulk_rows]).len(),
            kept: self.matching(&history.kept),
        }
    }

    fn matching(&self, rows: &[Row]) -> Vec<Row> {
        let matches = |row: &&Row| row[self.column] != NULL && !self.excluded.contains(&row[self.column]);
        rows.iter().filter(matches).cloned().collect()
    }
}

/// A filter that matches no row at the start is refused.
fn starts_with_a_row(table: &Definition, history: &History) -> bool {
    let mut rows = history.inserted[..history.bulk_rows].to_vec();
    rows.retain(|row| history.kept.contains(row) && row["day"] != EXPIRED_DAY);
    !visible(table, &rows).is_empty()
}
