//! N-10: whether the partitions that a set replaces in a view's table have all that the view gives for the replaced rows of its source.
//!
//! The two partition keys and the view's query tell. Whatever they leave open counts as not covered.

use super::Definition;
use super::columns::zone_of;
use super::usage::Usage;
use crate::sql::parse::{TableName, Token, begins_with_table, tokenize};
use crate::sql::shape::Shape;
use crate::sql::table::column::Column;
use crate::sql::walk::{called, find, inside, name, split_list};
use std::collections::BTreeSet;

/// The result of each of these is on the same day as its argument.
const WITHIN_A_DAY: [&str; 9] = [
    "toDate",
    "toYYYYMMDD",
    "toStartOfDay",
    "toStartOfHour",
    "toStartOfFifteenMinutes",
    "toStartOfTenMinutes",
    "toStartOfFiveMinutes",
    "toStartOfMinute",
    "toStartOfSecond",
];
/// Each use of an alias can double an expression.
const ALIASES_DEEP: usize = 8;

/// A table, and the partitions of it that are replaced. Without any, the whole table is.
pub(super) struct Replaced<'a> {
    pub(super) definition: &'a Definition,
    pub(super) partitions: &'a [String],
}

impl Replaced<'_> {
    pub(super) fn covers(&self, source: &Replaced<'_>, view: &Usage<'_>) -> bool {
        let needed = self.needed(source, view);
        needed.is_some_and(|needed| needed.iter().all(|id| self.partitions.contains(id)))
    }

    /// The ids of this table's partitions in which the replaced rows of the source can count.
    fn needed(&self, source: &Replaced<'_>, view: &Usage<'_>) -> Option<BTreeSet<String>> {
        let (own_key, source_key) = (self.key()?, source.key()?);
        if own_key.is_empty() {
            return Some(["all".to_owned()].into());
        }
        if source.partitions.is_empty() || !self.zones(&own_key)?.is_subset(&source.zones(&source_key)?) {
            return None;
        }
        let results = Results::of(view, &source.definition.name)?;
        let key: Vec<_> =
            own_key.iter().map(|element| results.over_source(element)).collect::<Option<_>>()?;
        if key == source_key {
            return Some(source.partitions.iter().cloned().collect());
        }
        let ([own], [of_source]) = (&key[..], &source_key[..]) else { return None };
        let (own, of_source) = (Period::of(own)?, Period::of(of_source)?);
        let days: Vec<_> = source.partitions.iter().map(|id| of_source.days(id)).collect::<Option<_>>()?;
        (own.column == of_source.column).then(|| days.into_iter().flatten().map(|day| own.id(day)).collect())
    }

    /// The elements of the partition key.
    fn key(&self) -> Option<Vec<Vec<Token>>> {
        let elements = Shape::parse(&self.definition.create_query)?.key("PARTITION BY");
        elements.iter().map(|element| tokenize(element)).collect()
    }

    /// The time zone of each time that the key reads. It is empty for the server's.
    fn zones(&self, key: &[Vec<Token>]) -> Option<BTreeSet<String>> {
        let mut columns = Column::all_of(&self.definition.create_query)?;
        columns.retain(|column| key.iter().flatten().any(|token| name(token) == Some(&column.name)));
        Some(columns.iter().filter_map(zone_of).collect())
    }
}

/// The result columns of a view that selects from its source itself.
struct Results<'a> {
    aliases: Vec<(&'a str, &'a [Token])>,
    /// The items without an alias.
    unnamed: Vec<&'a [Token]>,
}

impl<'a> Results<'a> {
    fn of(view: &'a Usage<'_>, source: &TableName) -> Option<Self> {
        let body = view.body.as_slice();
        let (select, from) = (find(body, "SELECT")?, find(body, "FROM")?);
        if !begins_with_table(&body[from + 1..], source)
            || ["UNION", "REPLACE"].iter().any(|word| view.has(word))
        {
            return None;
        }
        let with = find(body, "WITH").and_then(|at| body.get(at + 1..select)).unwrap_or_default();
        let mut results = Self { aliases: Vec::new(), unnamed: Vec::new() };
        for item in [with, body.get(select + 1..from)?].into_iter().flat_map(split_list) {
            match item {
                [expression @ .., word, alias] if word.is_word("AS") => {
                    results.aliases.push((name(alias)?, expression));
                }
                _ => results.unnamed.push(item),
            }
        }
        Some(results)
    }

    /// Writes an expression over the result's columns as one over the source's.
    fn over_source(&self, expression: &[Token]) -> Option<Vec<Token>> {
        let is_result = |column: &str| {
            let gives_it = |item: &&[Token]| matches!(item, [one] if *one == Token::Symbol('*') || name(one) == Some(column));
            self.aliases.iter().any(|(alias, _)| *alias == column) || self.unnamed.iter().any(gives_it)
        };
        let mut columns = (0..expression.len()).filter_map(|at| column_at(expression, at));
        columns.all(is_result).then(|| self.without_aliases(expression, &[]))?
    }

    /// Inside an alias, its own name is a column of the source.
    fn without_aliases(&self, expression: &[Token], within: &[&str]) -> Option<Vec<Token>> {
        let mut tokens = Vec::new();
        for (at, token) in expression.iter().enumerate() {
            let column = column_at(expression, at).filter(|column| !within.contains(column));
            match self.aliases.iter().find(|(alias, _)| Some(*alias) == column) {
                Some(_) if within.len() == ALIASES_DEEP => return None,
                Some((alias, value)) => {
                    tokens.extend(self.without_aliases(value, &[within, &[alias]].concat())?);
                }
                None => tokens.push(token.clone()),
            }
        }
        Some(tokens)
    }
}

fn column_at(tokens: &[Token], at: usize) -> Option<&str> {
    name(&tokens[at]).filter(|_| called(&tokens[at..]).is_none())
}

/// A year, a month and a day.
type Day = (u32, u32, u32);

/// A partition key that is the day, the month or the year of one column.
struct Period<'a> {
    column: &'a str,
    /// How many digits of YYYYMMDD tell its partitions apart.
    digits: usize,
    /// Its value is the period's first day, and not a number.
    is_date: bool,
}

impl<'a> Period<'a> {
    fn of(expression: &'a [Token]) -> Option<Self> {
        if let [column] = expression {
            return Some(Self { column: name(column)?, digits: 8, is_date: true });
        }
        let inner = Self::of(inside(expression.get(1..)?)?)?;
        let (digits, is_date) = match called(expression)? {
            "toYYYYMM" => (6, false),
            "toStartOfMonth" => (6, true),
            "toYear" => (4, false),
            "toStartOfYear" => (4, true),
            function if WITHIN_A_DAY.contains(&function) => return Some(inner),
            _ => return None,
        };
        (digits <= inner.digits).then_some(Self { digits, is_date, ..inner })
    }

    fn id(&self, (year, month, day): Day) -> String {
        let (date, first) = (format!("{year:04}{month:02}{day:02}"), format!("{year:04}0101"));
        format!("{}{}", &date[..self.digits], if self.is_date { &first[self.digits..] } else { "" })
    }

    /// The days of a partition. It is `None` if the id is of another form, such as that of an hour.
    fn days(&self, id: &str) -> Option<Vec<Day>> {
        let year: u32 = id.get(..4)?.parse().ok()?;
        let is_leap = year.is_multiple_of(4) && (!year.is_multiple_of(100) || year.is_multiple_of(400));
        let lengths = [31, 28 + u32::from(is_leap), 31, 30, 31, 30, 31, 31, 30, 31, 30, 31];
        let all =
            (1..).zip(lengths).flat_map(|(month, length)| (1..=length).map(move |day| (year, month, day)));
        let days = Vec::from_iter(all.filter(|day| self.id(*day) == id));
        (!days.is_empty()).then_some(days)
    }
}
