//! The condition of `--where`, and the partitions that it lets a read leave out.

use super::pair::Pair;
use super::table::{Column, Table};
use super::text::rewritten;
use publication_protocol::sql::data_type::{Kind, Type};
use publication_protocol::sql::lexer::{Token, bracketed, outer_parts, spanned, unquoted};
use publication_protocol::sql::outer::{has_outer, split};
use publication_protocol::sql::quoting::literal;

/// Each level of brackets is read once more, and the server's own parser stops at about 300.
const DEPTH_MAX: usize = 100;
/// Two times with the same result of one of these functions are on the same day.
const DAY_OR_LESS: [&str; 5] = ["toStartOfMinute", "toStartOfHour", "toStartOfDay", "toDate", "toYYYYMMDD"];
/// Two times of the same day have the same result of each of these.
const DAY_OR_MORE: [&str; 9] = [
    "toStartOfDay",
    "toDate",
    "toYYYYMMDD",
    "toMonday",
    "toStartOfWeek",
    "toYYYYMM",
    "toStartOfMonth",
    "toYear",
    "toStartOfYear",
];

/// One SQL expression, which cannot reach outside of its brackets.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Filter(String);

impl Filter {
    pub(crate) fn parse(text: &str) -> Result<Self, &'static str> {
        if depth(text) > DEPTH_MAX {
            return Err("it has more than 100 levels of brackets. Write it with fewer");
        }
        let is_more = has_outer(text, &[",", ";", "SELECT", "SETTINGS", "UNION"]);
        let is_empty = outer_parts(text).is_empty();
        if is_more || is_empty || bracketed(text).is_none() {
            return Err(
                "it is not one SQL expression. Write a condition such as \"day >= '2026-01-01'\", without WHERE",
            );
        }
        if changes_rows(text, 0) {
            return Err("an alias or arrayJoin would change the rows that are compared. Leave it out");
        }
        Ok(Self(text.to_owned()))
    }

    /// Gives `now()` one value, and each time the zone of the right side, so that every read of both sides selects the same rows.
    pub(super) fn for_both(&self, tables: Pair<&Table>, now_seconds: u64) -> Self {
        Self(rewritten(&tables.right.in_own_zones(&self.0, tables.left), &mut |name, bracket| {
            (name.eq_ignore_ascii_case("now") && bracket == Some("()"))
                .then(|| format!("toDateTime({now_seconds}, {})", literal(&tables.right.zone)))
        }))
    }

    /// Gives the conditions for a read of the table. No index judges the user's condition, and it applies after FINAL.
    /// `local` is the table's name for SQL.
    pub(super) fn conditions(&self, table: &Table, local: &str) -> Vec<String> {
        let mut conditions = vec![format!("identity{}", in_brackets(&self.0))];
        let of_partitions = table.columns_in(&table.partition_key);
        let pruning = self.conjuncts().into_iter().filter_map(|conjunct| {
            let read = table.columns_in(&[conjunct.to_owned()]);
            // The index misjudges some conditions, such as NOT match(…). Those are evaluated on the partition key's columns instead.
            let is_time =
                |it: &&Column| matches!(Type::parse(&it.data_type).kind(), Kind::Date | Kind::DateTime);
            let is_range = read.iter().all(is_time)
                && has_outer(conjunct, &["<", ">", "=", "BETWEEN", "IN"])
                && !has_outer(conjunct, &["!", "%", "/"])
                && !has_outer(conjunct, &["NOT", "OR", "CASE", "?"]);
            let is_usable = !read.is_empty() && read.iter().all(|it| of_partitions.contains(it));
            is_usable.then(|| format!("{}{}", if is_range { "" } else { "identity" }, in_brackets(conjunct)))
        });
        let pruning = Vec::from_iter(pruning).join(" AND ");
        // Partitions are left out before FINAL. A row's newer version or its tombstone must not be in one of them.
        if !pruning.is_empty() && (!table.is_final() || keeps_keys_together(table)) {
            conditions.push(format!(
                "_partition_id IN (SELECT DISTINCT _partition_id FROM {local} WHERE {pruning})"
            ));
        }
        conditions
    }

    /// Gives the parts of the condition that must all hold.
    fn conjuncts(&self) -> Vec<&str> {
        if has_outer(&self.0, &["OR", "?", "CASE"]) {
            return vec![&self.0];
        }
        let mut is_in_between = false;
        split(&self.0, |word| {
            is_in_between |= word.eq_ignore_ascii_case("BETWEEN");
            word.eq_ignore_ascii_case("AND") && !std::mem::take(&mut is_in_between)
        })
    }
}

fn depth(text: &str) -> usize {
    let depths = spanned(text).into_iter().scan(0_usize, |depth, (token, _)| {
        match token {
            Token::Symbol('(' | '[' | '{') => *depth += 1,
            Token::Symbol(')' | ']' | '}') => *depth = depth.saturating_sub(1),
            _ => {}
        }
        Some(*depth)
    });
    depths.max().unwrap_or(0)
}

/// Whether the text has an alias, which would replace a column in the whole query, or repeats rows. A subquery may do both.
/// The bracket of a CAST has one `AS` of its own.
fn changes_rows(text: &str, own_as: usize) -> bool {
    let parts = Vec::from_iter(outer_parts(text).into_iter().map(|it| &text[it]));
    let is = |at: usize, word: &str| parts.get(at).is_some_and(|it| unquoted(it).eq_ignore_ascii_case(word));
    let in_bracket = |at: usize| {
        let inside = parts[at].strip_prefix(['(', '[']).and_then(|it| it.strip_suffix([')', ']']));
        inside.is_some_and(|inside| changes_rows(inside, usize::from(at > 0 && is(at - 1, "CAST"))))
    };
    let aliases = (0..parts.len()).filter(|at| is(*at, "AS")).count();
    !is(0, "SELECT")
        && !is(0, "WITH")
        && (aliases > own_as || (0..parts.len()).any(|at| is(at, "arrayJoin") || in_bracket(at)))
}

/// A final comment ends with its line.
fn in_brackets(text: &str) -> String {
    format!("({text}\n)")
}

/// Whether all rows with one sorting key are in one partition.
fn keeps_keys_together(table: &Table) -> bool {
    let argument_of = |call: &str, functions: &[&str]| {
        let (function, argument) = call.split_once('(')?;
        functions.contains(&function).then(|| argument.to_owned())
    };
    table.partition_key.iter().all(|element| {
        let period = argument_of(element, &DAY_OR_MORE);
        table
            .sorting_key
            .iter()
            .any(|it| it == element || (period.is_some() && argument_of(it, &DAY_OR_LESS) == period))
            || table.columns_in(std::slice::from_ref(element)).iter().all(|it| table.is_sorted_by(it))
    })
}

#[cfg(test)]
mod tests {
    use super::super::table::tests::table;
    use super::*;

    #[test]
    fn only_one_expression_is_a_filter() {
        for good in ["a", "a IN (SELECT 1 AS b)", "a = ') --' -- why", "CAST(a AS UInt8) = 1"] {
            assert!(Filter::parse(good).is_ok(), "{good}");
        }
        for bad in [
            "",
            "-- a",
            "a, b",
            "a) OR (b",
            "(a",
            "'a",
            "a; DROP TABLE t",
            "SELECT 1",
            "f(1 AS a)",
            "CAST(1 AS a AS UInt8)",
            "arrayJoin(a)",
            "a SETTINGS limit = 1",
        ] {
            assert!(Filter::parse(bad).is_err(), "{bad}");
        }
    }

    #[test]
    fn deep_brackets_are_refused_before_they_are_read() {
        let nested = |depth| Filter::parse(&format!("{}a{}", "(".repeat(depth), ")".repeat(depth)));
        assert!(nested(DEPTH_MAX).is_ok());
        assert!(nested(20_000).unwrap_err().contains("100 levels"));
    }

    #[test]
    fn partitions_are_left_out_only_where_no_key_spans_two() {
        let pruned = |engine: &str, key: &str, filter: &str| {
            let table = table(&[("id", "UInt8"), ("at", "DateTime")], engine, [key, "toYYYYMM(at)"]);
            let conditions = Filter::parse(filter).unwrap().conditions(&table, "t");
            conditions.get(1).map(|it| it.split_once("WHERE ").unwrap().1.replace('\n', ""))
        };
        let between = "at BETWEEN 1 AND 2 AND id = 3";
        assert_eq!(pruned("MergeTree", "id", between).as_deref(), Some("(at BETWEEN 1 AND 2 ))"));
        assert_eq!(pruned("MergeTree", "id", "at > 1 AND id = 3 OR id = 4"), None);
        assert_eq!(pruned("MergeTree", "id", "NOT at > 1").as_deref(), Some("identity(NOT at > 1))"));
        assert_eq!(pruned("ReplacingMergeTree", "id", between), None);
        assert_eq!(pruned("ReplacingMergeTree", "id, toYear(at)", between), None);
        for key in ["id, at", "toDate(at), id", "toYYYYMM(at)"] {
            assert!(pruned("ReplacingMergeTree", key, between).is_some(), "{key}");
        }
    }
}
