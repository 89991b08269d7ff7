//! The TTLs of a table and of its columns, from its definition as the server prints it.

use crate::sql::lexer::{Token, from_first_bracket, lex, outer_parts, split_arguments, unquoted};
use crate::sql::outer::split;
use crate::sql::parentheses::without_redundant;
use crate::sql::varying::is_clock;
use crate::sql::walk::{find, functions};

/// One rule of the table's TTL, or the TTL of one column.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Ttl {
    /// None for a rule of the table.
    pub column: Option<String>,
    /// With its `WHERE` or `GROUP BY`, if it has one.
    pub sql: String,
}

impl Ttl {
    /// Those of the columns, and then those of the table. Leaves out the rules that only move or recompress parts.
    pub fn all_in(create_query: &str) -> Vec<Self> {
        let (elements, clauses) =
            from_first_bracket(create_query).and_then(split_arguments).unwrap_or_default();
        let of_columns = elements.iter().filter_map(|element| {
            let name = outer_parts(element).into_iter().next()?;
            Some(Self { sql: clause(element)?.to_owned(), column: Some(unquoted(&element[name])) })
        });
        let of_rows = Self::rules(clause(clauses).unwrap_or_default());
        of_columns.chain(of_rows.into_iter().filter(Self::changes_rows)).collect()
    }

    /// All rules of a [`clause`]. The keys and assignments of a `GROUP BY` have commas too.
    pub(crate) fn rules(clause: &str) -> Vec<Self> {
        let mut rules: Vec<Self> = Vec::new();
        for item in
            split(clause, |part| part == ",").into_iter().map(str::trim_end).filter(|item| !item.is_empty())
        {
            let assigns = lex(item).get(1) == Some(&Token::Symbol('='));
            match rules.last_mut() {
                Some(last) if last.groups() && (assigns || !last.has("SET")) => {
                    last.sql += &format!(", {item}");
                }
                _ => rules.push(Self { column: None, sql: item.to_owned() }),
            }
        }
        rules
    }

    /// The expression for the time at which the rule applies to a row.
    pub fn at(&self) -> &str {
        split(&self.sql, |word| ["DELETE", "WHERE", "GROUP", "TO", "RECOMPRESS"].contains(&word))[0]
            .trim_end()
    }

    /// What follows its `WHERE`.
    pub fn condition(&self) -> Option<&str> {
        split(&self.sql, |word| word == "WHERE").get(1).copied()
    }

    /// Whether it aggregates rows, with `GROUP BY`.
    pub fn groups(&self) -> bool {
        self.has("GROUP")
    }

    /// Whether it moves parts to a disk or a volume.
    pub(crate) fn moves(&self) -> bool {
        self.has("TO")
    }

    pub(crate) fn changes_rows(&self) -> bool {
        !self.moves() && !self.has("RECOMPRESS")
    }

    /// Whether the server goes by a part's stored deadline without looking at its rows, and the rows alone decide that deadline.
    pub(crate) fn has_deadline(&self) -> bool {
        let varies = |function: &String| is_clock(function) || function.starts_with("dictGet");
        self.condition().is_none() && !self.groups() && !functions(&self.sql).iter().any(varies)
    }

    /// What two servers have in common when they print it.
    pub(crate) fn meaning(&self) -> (Option<&str>, Vec<Token>) {
        (self.column.as_deref(), without_redundant(&lex(&format!("TTL {}", self.sql))))
    }

    fn has(&self, keyword: &str) -> bool {
        find(&lex(&self.sql), keyword).is_some()
    }
}

/// What follows the keyword TTL in the clauses of a table, or in the declaration of a column.
pub(crate) fn clause(definition: &str) -> Option<&str> {
    let keyword = outer_parts(definition).into_iter().find(|part| &definition[part.clone()] == "TTL")?;
    Some(split(&definition[keyword.end..], |word| ["SETTINGS", "COMMENT"].contains(&word))[0].trim_end())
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
    fn neither_a_lower_case_keyword_nor_a_setting_nor_a_missing_quote_changes_a_rule() {
        let found = of(", b UInt8 TTL at + 1 SETTINGS (x = 1)", "TTL f(at, 2) WHERE settings = ' TO '");
        assert_eq!(
            Vec::from_iter(found.iter().map(|ttl| (ttl.column.as_deref(), ttl.at(), ttl.condition()))),
            [(Some("b"), "at + 1", None), (None, "f(at, 2)", Some("settings = ' TO '"))]
        );
    }

    #[test]
    fn redundant_parentheses_mean_nothing() {
        let [plain, bracketed, other] = ["TTL at + 1", "TTL (at + 1)", "TTL at + 2"].map(|ttl| of("", ttl));
        assert_eq!(plain[0].meaning(), bracketed[0].meaning());
        assert_ne!(plain[0].meaning(), other[0].meaning());
    }
}
