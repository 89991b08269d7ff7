//! Finds the tables that a Merge table or a `merge()` call reads. Its pattern may also match candidates and retired tables (B-9).

use crate::sql::parse::{TableName, Token, tokenize};
use crate::sql::walk::{name_or_text, parenthesised, split_list};
use crate::types::identity::{CANDIDATE_INFIX, Names, PARTITION_INFIX, REPAIR_INFIX, RETIRED_INFIX};
use regex::Regex;

/// They stand for the random endings of our names.
const ENDINGS: [&str; 5] =
    ["0123456789abcdef", "abcdef0123456789", "0000000000000000", "9999999999999999", "aaaaaaaaaaaaaaaa"];

/// The arguments of one call.
pub(super) struct Pattern {
    databases: Option<Regex>,
    /// None: an expression, or a pattern that only ClickHouse can read.
    tables: Option<Regex>,
}

impl Pattern {
    /// `own` is the database of a call that names none.
    pub(super) fn all_in(tokens: &[Token], own: &str) -> Vec<Self> {
        let calls = (0..tokens.len()).filter(|at| tokens[*at].is_word("merge"));
        let compiled = |argument: &[Token]| match argument {
            [Token::Text(pattern)] => Regex::new(pattern).ok(),
            _ => None,
        };
        let exactly = |name: &str| Regex::new(&format!("^{}$", regex::escape(name))).ok();
        let pattern = |arguments: Vec<&[Token]>| {
            let (tables, database) = arguments.split_last()?;
            let databases = match database {
                [[regexp, rest @ ..]] if regexp.is_word("REGEXP") => parenthesised(rest).and_then(compiled),
                [[name]] => exactly(name_or_text(name).filter(|name| !name.is_empty()).unwrap_or(own)),
                _ => exactly(own),
            };
            Some(Self { databases, tables: compiled(tables) })
        };
        calls.filter_map(|at| pattern(split_list(parenthesised(&tokens[at + 1..])?))).collect()
    }

    fn searches(&self, database: &str) -> bool {
        self.databases.as_ref().is_none_or(|databases| databases.is_match(database))
    }

    pub(super) fn matches(&self, name: &TableName) -> bool {
        self.searches(&name.database) && self.tables.as_ref().is_some_and(|its| its.is_match(&name.table))
    }

    /// Whether it may match anything in this database.
    pub(super) fn is_unreadable(&self, database: &str) -> bool {
        self.searches(database) && self.tables.is_none()
    }

    /// If it matches a name of ours: that name, and a pattern that matches none. Our names all have a double underscore.
    pub(super) fn overreach(&self, names: &Names) -> Option<(String, String)> {
        let tables = self.tables.as_ref().filter(|_| self.searches(&names.database))?;
        let name = first_of_ours(tables, names)?;
        let text = tables.as_str().trim_end_matches('$');
        let start = [".*", ".+"].iter().find_map(|any| text.strip_suffix(any)).unwrap_or(text);
        let start = if start.contains('|') { format!("({start})") } else { start.to_owned() };
        let start = if start.is_empty() { "^".to_owned() } else { start };
        let is_safe = |pattern: &String| {
            Regex::new(pattern).is_ok_and(|safe| {
                first_of_ours(&safe, names).is_none()
                    && safe.is_match(&names.target) == tables.is_match(&names.target)
            })
        };
        let narrowed = ["(_?[^_])*$", "[^_](_?[^_])*$"].map(|end| format!("{start}{end}"));
        let listed = if tables.is_match(&names.target) { &names.target } else { "one_table" };
        let listed = format!("^({}|another_table)$", regex::escape(listed));
        Some((name, narrowed.into_iter().find(is_safe).unwrap_or(listed)))
    }
}

/// If a pattern in the definition matches a table beside one of these targets, gives a pattern that does not.
pub fn narrower_pattern(create_query: &str, database: &str, publications: &[Names]) -> Option<String> {
    let patterns = Pattern::all_in(&tokenize(create_query)?, database);
    patterns.iter().find_map(|it| publications.iter().find_map(|names| Some(it.overreach(names)?.1)))
}

fn first_of_ours(pattern: &Regex, names: &Names) -> Option<String> {
    let Names { target, candidate, .. } = names;
    let matches = |infix: &&str| ENDINGS.iter().any(|end| pattern.is_match(&format!("{target}{infix}{end}")));
    let infix = [RETIRED_INFIX, CANDIDATE_INFIX, PARTITION_INFIX, REPAIR_INFIX].into_iter().find(matches);
    infix.map(|infix| format!("{target}{infix}*")).or(pattern.is_match(candidate).then(|| candidate.clone()))
}
