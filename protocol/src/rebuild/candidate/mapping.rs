//! Decides where each column of the new table gets its value, and rewrites expressions over one table for the other (Y-1).

use crate::rebuild::table::expression::{bare, bind, objection, reads};
use crate::rebuild::table::side::Side;
use crate::sql::data_type::type_holds;
use crate::sql::lexer::quote_dollar_names;
use crate::sql::quoting::{identifier, literal};
use crate::sql::table::column::{Column, DefaultKind};
use crate::sql::values;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::rule::Rule;
use std::collections::BTreeMap;

/// A column that the copy's INSERT names.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Inserted {
    pub column: Column,
    pub source: Source,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Source {
    /// The value comes from the old table's column of the same name. The copy fails on a value that the new type would change.
    Namesake { data_type: String },
    /// The value is this expression from `spec.columns`, over a row of the old table.
    Expression(String),
    /// The value is the view's result column of the same name. A chunk's checksum covers it only if `is_repeatable`, which means that
    /// each run of the query gives the same values.
    Output { is_repeatable: bool },
}

impl Inserted {
    /// Gives the value to insert, as SQL over a row of the old table.
    pub fn value(&self) -> String {
        match &self.source {
            Source::Namesake { data_type } if *data_type == self.column.data_type => {
                identifier(&self.column.name)
            }
            Source::Namesake { .. } | Source::Output { .. } => {
                cast(&identifier(&self.column.name), &self.column)
            }
            Source::Expression(expression) => cast(&format!("({expression})"), &self.column),
        }
    }

    pub(crate) fn is_unchanged(&self) -> bool {
        self.value() == identifier(&self.column.name)
    }

    /// Whether `spec.columns` gives it anything but its own old value.
    pub(crate) fn is_computed(&self) -> bool {
        matches!(&self.source, Source::Expression(value) if bare(value).as_ref() != Some(&self.column.name))
    }

    /// Whether it is a `JSON` column that is copied as it is.
    pub fn is_unchanged_json(&self) -> bool {
        let data_type = &self.column.data_type;
        self.is_unchanged() && (data_type == "JSON" || data_type.starts_with("JSON("))
    }

    /// Whether the column's type changes, and has values with types of their own before and after.
    pub(crate) fn may_retype_values(&self) -> bool {
        let Source::Namesake { data_type: old } = &self.source else { return false };
        let new = &self.column.data_type;
        old != new && ["JSON", "Dynamic"].iter().any(|it| old.contains(it) && new.contains(it))
    }
}

/// The old table, the new table, and how a row of the old one becomes a row of the new one.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Mapping {
    pub old: Side,
    pub new: Side,
    /// The columns that the copy's INSERT names. All other columns of the new table get their defaults.
    pub inserted: Vec<Inserted>,
}

impl Mapping {
    pub(crate) fn of(
        old: Side,
        new: Side,
        dropped: &[String],
        expressions: &BTreeMap<String, String>,
    ) -> Result<Self, Finding> {
        check_dropped(&old, &new, dropped)?;
        let expressions =
            BTreeMap::from_iter(expressions.iter().map(|(name, it)| (name, quote_dollar_names(it))));
        for (name, expression) in &expressions {
            let is_unknown = new.column(name).is_none_or(Column::is_alias);
            let why = is_unknown.then_some("the candidate stores no such column");
            if let Some(why) = why.or(objection(expression, &old.columns)) {
                return Err(invalid_expression(name, why));
            }
        }
        let inserted = new.columns.iter().filter(|it| !it.is_alias()).filter_map(|column| {
            let namesake = old.column(&column.name).filter(|it| !it.is_ephemeral());
            let source = match expressions.get(&column.name) {
                Some(expression) => Source::Expression(expression.clone()),
                None => Source::Namesake { data_type: namesake?.data_type.clone() },
            };
            Some(Inserted { column: column.clone(), source })
        });
        let inserted = Vec::from_iter(inserted);
        if inserted.is_empty() {
            let message = "candidate: it has no column of the target; use publish";
            return Err(Rule::Y1.blocks(ErrorCode::CandidateInvalid, message));
        }
        Ok(Self { old, new, inserted })
    }

    pub(crate) fn inserted(&self, name: &str) -> Option<&Inserted> {
        self.inserted.iter().find(|it| it.column.name == name)
    }

    /// Gives the old column whose values this new column holds without loss, if there is one.
    pub(crate) fn origin(&self, column: &Column) -> Option<&Column> {
        let fits = |from: &&Column| type_holds(&column.data_type, &from.data_type);
        let is_float = |it: &Column| it.data_type.contains("Float");
        match self.inserted(&column.name).map(|it| &it.source) {
            // A conversion to a float counts as lossy: the Decimal 0.29 prints the same as a float, but converts back to 0.28.
            Some(Source::Namesake { .. }) => {
                self.old.column(&column.name).filter(|it| is_float(it) || !is_float(column))
            }
            Some(Source::Expression(expression)) => self.old.column(&bare(expression)?).filter(fits),
            Some(Source::Output { .. }) => None,
            None => self.origin(self.new.column(&bare(&column.default)?).filter(fits)?),
        }
    }

    /// Whether this new column is copied and has a checksum, or gets a default that reads only such columns.
    pub(crate) fn follows_from_copied(&self, column: &Column, columns: &[Column]) -> bool {
        if self.inserted(&column.name).is_some() {
            return column.is_stored() && column.has_stable_value();
        }
        // Leave out the column itself, as in `on_old_within`.
        let others = Vec::from_iter(columns.iter().filter(|it| *it != column).cloned());
        reads(&column.default, &others).into_iter().all(|it| self.follows_from_copied(it, &others))
    }

    /// Rewrites an expression over the new table's columns so that it can be evaluated on a row of the old table.
    pub fn on_old(&self, expression: &str) -> String {
        self.on_old_within(expression, &self.new.columns)
    }

    /// Gives each value that the new table would store for a row, defaults included, as SQL over the old table. The columns in
    /// `left_out` are skipped.
    pub fn stored_values(&self, left_out: &[String]) -> Vec<String> {
        let stored = self.new.columns.iter().filter(|it| it.is_stored() && !left_out.contains(&it.name));
        stored.map(|it| self.on_old(&identifier(&it.name))).collect()
    }

    fn on_old_within(&self, expression: &str, columns: &[Column]) -> String {
        let value = |column: &Column| match self.inserted(&column.name) {
            Some(inserted) => inserted.value(),
            None if column.default.is_empty() => {
                format!("defaultValueOfTypeName({})", literal(&column.data_type))
            }
            None => {
                // Leave out the column itself, to avoid endless recursion: its default may use the same word as a keyword or a lambda
                // parameter.
                let others = Vec::from_iter(columns.iter().filter(|it| *it != column).cloned());
                cast(&self.on_old_within(&column.default, &others), column)
            }
        };
        bind(
            expression,
            reads(expression, columns).into_iter().map(|it| (it.name.as_str(), value(it))).collect(),
        )
    }

    /// Rewrites an expression over the old table's columns so that it can be evaluated on a row of the new table. Gives `None` if the
    /// new table does not keep one of those values.
    pub(crate) fn on_new(&self, expression: &str) -> Option<String> {
        let mut values = Vec::new();
        for old in reads(expression, &self.old.columns) {
            let holders = self.new.columns.iter().filter(|it| it.is_stored() && self.origin(it) == Some(old));
            let new = holders.min_by_key(|it| it.name != old.name)?;
            let name = identifier(&new.name);
            values.push((
                old.name.as_str(),
                if new.data_type == old.data_type { name } else { cast(&name, old) },
            ));
        }
        Some(bind(expression, values))
    }

    /// Refuses a MATERIALIZED column that would be copied as it is, although `spec.columns` changes what it was computed from.
    pub(crate) fn check_materialized(&self) -> Result<(), Finding> {
        let is_computed = |column: &&Column| self.inserted(&column.name).is_some_and(Inserted::is_computed);
        let copied = self.inserted.iter().filter(|it| matches!(it.source, Source::Namesake { .. }));
        for Inserted { column, .. } in copied.filter(|it| it.column.kind == DefaultKind::Materialized) {
            let Some(input) = self.new.inputs(&column.default).into_iter().find(is_computed) else {
                continue;
            };
            let name = &column.name;
            let option = format!("{name}={}", self.on_old(&column.default));
            let for_a_shell =
                ['\\', '"', '`', '$'].iter().fold(option, |text, it| text.replace(*it, &format!("\\{it}")));
            let message = format!(
                "columns: {name} would keep the values that were computed from the old {}; add it to spec.columns, \
                 to keep them (--set {name}={name}) or to compute them again (--set \"{for_a_shell}\")",
                input.name,
            );
            return Err(Rule::Y1.blocks(ErrorCode::SpecInvalid, message));
        }
        Ok(())
    }

    /// Whether an engine argument, such as the version column, is absent in both tables or names the same data in both.
    pub(crate) fn is_same_argument(&self, old: Option<&String>, new: Option<&String>) -> bool {
        let origin = |new: &String| Some(self.origin(self.new.column(&bare(new)?)?)?.name.clone());
        old.map(|it| bare(it)) == new.map(origin)
    }
}

fn cast(value: &str, to: &Column) -> String {
    values::cast(value, &to.data_type)
}

pub(crate) fn invalid_expression(column: &str, why: &str) -> Finding {
    let message = format!(
        "columns.{column}: {why}; spec.columns (--set) takes a column of the candidate and a deterministic expression over the target's row"
    );
    Rule::Y1.blocks(ErrorCode::SpecInvalid, message)
}

/// Fails unless `dropColumns` lists the old columns that the new table does not store, and no others. A column that still feeds a new
/// column's default need not be listed.
fn check_dropped(old: &Side, new: &Side, dropped: &[String]) -> Result<(), Finding> {
    let is_lost = |it: &&Column| new.column(&it.name).is_none_or(|new| it.is_stored() && !new.is_stored());
    let lost = Vec::from_iter(old.columns.iter().filter(is_lost).map(|it| &it.name));
    let feeds_a_default = |name: &str| {
        let added = new.columns.iter().filter(|it| it.is_stored() && old.column(&it.name).is_none());
        added.flat_map(|it| reads(&it.default, &new.columns)).any(|it| it.name == name && it.is_ephemeral())
    };
    if let Some(name) = lost.iter().find(|name| !dropped.contains(name) && !feeds_a_default(name)) {
        let message = format!(
            "candidate: it does not store column {name}; add the column, or list it in dropColumns (--drop-column)"
        );
        return Err(Rule::Y1.blocks(ErrorCode::CandidateInvalid, message));
    }
    if let Some(name) = dropped.iter().find(|name| !lost.contains(name)) {
        let message = format!(
            "dropColumns: the target lacks {name}, or the candidate has it too; take it off the list"
        );
        return Err(Rule::Y1.blocks(ErrorCode::SpecInvalid, message));
    }
    Ok(())
}
