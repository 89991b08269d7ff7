//! The TTLs of a table that delete rows or clear a column, from its definition as the server prints it.

use super::lexer::{Token, from_first_bracket, lex, outer_parts, split_arguments};
use super::parentheses::without_redundant;
use super::shape::{column_clauses, column_name};
use super::varying::is_clock;
use super::walk::{find, functions};

/// One rule of the table's TTL, or the TTL of one column.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Ttl {
    /// None if it deletes rows.
    pub column: Option<String>,
    /// With its `WHERE` or `GROUP BY`, if it has one.
    pub sql: String,
}

impl Ttl {
    /// Leaves out the rules that only move or recompress parts.
    pub fn all_in(create_query: &str) -> Vec<Self> {
        let Some((elements, clauses)) = from_first_bracket(create_query).and_then(split_arguments) else {
            return Vec::new();
        };
        let of_columns = elements.iter().filter_map(|element| {
            let sql = column_clauses(element).into_iter().find_map(|clause| clause.strip_prefix("TTL "))?;
            Some(Self { column: Some(column_name(element)?), sql: sql.to_owned() })
        });
        let of_rows = rules(clauses).into_iter().map(|sql| Self { column: None, sql });
        of_columns.chain(of_rows.filter(|ttl| !has_word(&ttl.sql, &["TO", "RECOMPRESS"]))).collect()
    }

    /// Whether the server goes by a part's stored deadline without looking at its rows, and the rows alone decide that deadline.
    pub(crate) fn has_deadline(&self) -> bool {
        let varies = |function: &String| is_clock(function) || function.starts_with("dictGet");
        !has_word(&self.sql, &["WHERE", "GROUP"]) && !functions(&self.sql).iter().any(varies)
    }

    /// What two servers have in common when they print it.
    pub(crate) fn meaning(&self) -> (Option<&str>, Vec<Token>) {
        (self.column.as_deref(), without_redundant(&lex(&format!("TTL {}", self.sql))))
    }
}

fn has_word(sql: &str, keywords: &[&str]) -> bool {
    let tokens = lex(sql);
    keywords.iter().any(|keyword| find(&tokens, keyword).is_some())
}

/// The rules of the TTL among a table's clauses. The keys and assignments of a `GROUP BY` have commas too.
fn rules(clauses: &str) -> Vec<String> {
    let parts = outer_parts(clauses);
    let mut after = parts.iter().skip_while(|part| &clauses[(*part).clone()] != "TTL");
    let Some(start) = after.next().map(|keyword| keyword.end) else { return Vec::new() };
    let next = after.find(|part| matches!(&clauses[(*part).clone()], "SETTINGS" | "COMMENT"));
    let list = format!("({})", &clauses[start..next.map_or(clauses.len(), |part| part.start)]);
    let mut rules: Vec<String> = Vec::new();
    for item in split_arguments(&list).map(|(items, _)| items).unwrap_or_default() {
        let assigns = lex(&item).get(1) == Some(&Token::Symbol('='));
        match rules.last_mut() {
            Some(last) if has_word(last, &["GROUP"]) && (assigns || !has_word(last, &["SET"])) => {
                *last = format!("{last}, {item}");
            }
            _ => rules.push(item),
        }
    }
    rules
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of(columns: &str, ttl: &str) -> Vec<Ttl> {
        Ttl::all_in(&format!(
            "CREATE TABLE db.t (`at` Date{columns}) ENGINE = MergeTree ORDER BY at {ttl} SETTINGS a = 1, b = ' TTL '"
        ))
    }

    #[test]
    fn only_rules_that_delete_are_found_and_only_plain_ones_have_a_deadline() {
        let grouped = "at + 4 GROUP BY a, f(b, 1) SET c = max(c), d = min(d)";
        let ttl = format!(
            "TTL at + 1 TO VOLUME 'cold', at + 2 RECOMPRESS CODEC(ZSTD(1)), at + 3 WHERE a = 1, {grouped}, addDays(at, 5)"
        );
        let found = of(", `a, b` String COMMENT 'x' TTL at + 6, `c` UInt8 TTL today()", &ttl);
        assert_eq!(
            Vec::from_iter(found.iter().map(|it| (it.column.as_deref(), it.sql.as_str(), it.has_deadline()))),
            [
                (Some("a, b"), "at + 6", true),
                (Some("c"), "today()", false),
                (None, "at + 3 WHERE a = 1", false),
                (None, grouped, false),
                (None, "addDays(at, 5)", true),
            ]
        );
        assert_eq!(of("", ""), []);
    }

    #[test]
    fn redundant_parentheses_mean_nothing() {
        let [plain, bracketed, other] = ["TTL at + 1", "TTL (at + 1)", "TTL at + 2"].map(|ttl| of("", ttl));
        assert_eq!(plain[0].meaning(), bracketed[0].meaning());
        assert_ne!(plain[0].meaning(), other[0].meaning());
    }
}
