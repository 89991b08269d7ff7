//! Checks the condition in `spec.where`, which selects the rows to copy (Y-18).

use crate::rebuild::table::expression::{bare, objection, reads};
use crate::rebuild::table::side::{Family, Side};
use crate::sql::parse::{Token, render, tokenize};
use crate::sql::walk::parenthesised;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::rule::Rule;

pub(crate) fn invalid(why: &str) -> Finding {
    Rule::Y18.blocks(ErrorCode::SpecInvalid, format!("where: {why}"))
}

/// Fails unless the condition selects the same rows of this table before and after any merge.
pub(crate) fn check(condition: &str, table: &Side) -> Result<(), Finding> {
    if let Some(why) = objection(condition, &table.columns) {
        return Err(invalid(&format!("{why}; give one condition over the columns of {}", table.name.table)));
    }
    let tokens = tokenize(condition).unwrap_or_default();
    // An alias applies to the whole statement, so one with a column's name would replace the values that are copied.
    let hides_a_column =
        |pair: &[Token]| pair[0].is_word("AS") && !reads(&render(&pair[1..]), &table.columns).is_empty();
    if tokens.windows(2).any(hides_a_column) {
        return Err(invalid("it has the name of a column after AS; leave that out"));
    }
    if let Some(column) = reads(condition, &table.columns).into_iter().find(|it| !it.is_stored()) {
        return Err(invalid(&format!(
            "it reads {}, which is not stored; write out its expression",
            column.name
        )));
    }
    let (key, allowed) = match table.family {
        Family::Plain => return Ok(()),
        Family::Summing | Family::Aggregating => (table.identity(), "the sorting key and the partition key"),
        // The partition key is not allowed here, because a row that deletes or cancels another may be in a different partition.
        _ => (table.sorting_key.clone(), "the sorting key"),
    };
    let rest = render(&without_calls(&tokens, &key));
    let in_key = Vec::from_iter(key.iter().filter_map(|it| bare(it)));
    let Some(column) = reads(&rest, &table.columns).into_iter().find(|it| !in_key.contains(&it.name)) else {
        return Ok(());
    };
    Err(invalid(&format!(
        "it reads {}, but on a {}MergeTree it may read only {allowed}, so that it keeps all rows of a key or none; use {}",
        column.name,
        table.family,
        key.join(", ").replace(" (", "(").replace("( ", "(").replace(" )", ")"),
    )))
}

/// Removes from the tokens each function call that is itself an element of `key`, such as `toDate(at)`.
fn without_calls(mut tokens: &[Token], key: &[String]) -> Vec<Token> {
    let mut rest = Vec::new();
    while let Some((first, after)) = tokens.split_first() {
        let call = parenthesised(after).and_then(|arguments| tokens.get(..arguments.len() + 3));
        if let Some(call) = call.filter(|it| matches!(first, Token::Word(_)) && key.contains(&render(it))) {
            tokens = &tokens[call.len()..];
        } else {
            rest.push(first.clone());
            tokens = after;
        }
    }
    rest
}

/// Gives the error for a condition that is not deterministic. If the condition calls `now()` or the like, the message suggests the same
/// condition with `today` as a constant.
pub(crate) fn unsteady(condition: &str, today: &str) -> Finding {
    let (date, time) = (format!("toDate('{today}')"), format!("toDateTime('{today} 00:00:00')"));
    let yesterday = format!("({date} - 1)");
    let mut constant = condition.to_owned();
    for (clock, value) in [
        ("now()", &time),
        ("now64()", &time),
        ("now64(3)", &time),
        ("today()", &date),
        ("yesterday()", &yesterday),
    ] {
        constant = constant.replace(clock, value).replace(&clock.to_uppercase(), value);
    }
    if constant == condition {
        return invalid(&format!(
            "it is not deterministic; use only columns and constants, such as {time} for the clock"
        ));
    }
    invalid(&format!("it reads the clock; write a constant instead: {constant}"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sql::table::column::Column;

    // proves: Y-18
    #[test]
    fn where_rows_merge_it_reads_only_what_they_share() {
        let element = |text: &str| render(&tokenize(text).unwrap());
        let table = |family| Side {
            family,
            columns: ["id", "at", "day", "value"]
                .map(|it| Column { name: it.into(), ..Column::default() })
                .into(),
            sorting_key: vec![element("id"), element("toDate(at)")],
            partition_key: vec![element("day")],
            ..Side::default()
        };
        for (condition, passes) in [
            ("id > 5 AND toDate(at) >= '2026-01-01'", [true, true, true]),
            ("day > 5", [true, true, false]),
            ("at >= '2026-01-01 12:00:00'", [true, false, false]),
            ("toDate(at + value) > 5", [true, false, false]),
            ("(1 AS value) = 1", [false, false, false]),
            ("id > 5; SELECT 1", [false, false, false]),
        ] {
            let each = [Family::Plain, Family::Summing, Family::Replacing];
            assert_eq!(each.map(|it| check(condition, &table(it)).is_ok()), passes, "{condition}");
        }
    }
}
