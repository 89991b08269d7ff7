//! The table settings that the operator sets for a while: in a rebuild (Y-2, Y-4), and around a REPLACE PARTITION (T-6).
//!
//! Their values are written as strings, which ClickHouse accepts and prints unchanged. That tells them from a user's own.

use super::parse::{Token, render, tokenize};
use super::walk::split_list;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use strum::VariantArray;

/// A setting with its value.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, VariantArray)]
#[serde(rename_all = "camelCase")]
pub enum Mark {
    /// New inserts fail with error 252.
    Pause,
    /// Merges keep each row's block number.
    Numbering,
    /// No merge begins, so the parts of a chunk stay apart until they are proved.
    Hold,
    /// An INSERT writes compact parts, which need little memory however many columns the table has.
    Compact,
    /// One part is enough to delay an insert.
    DelayAlways,
    /// That also holds if the parts are large.
    DelayAnySize,
    /// No insert is refused instead, as it would be on a table with many large parts.
    NeverRefuse,
    /// An insert sleeps for at least so long.
    #[serde(rename = "shortDelay")]
    Delay,
    /// It sleeps no longer.
    #[serde(rename = "shortDelayLimit")]
    DelayLimit,
}

impl Mark {
    pub(crate) const OF_A_REBUILD: [Self; 4] = [Self::Pause, Self::Numbering, Self::Hold, Self::Compact];
    pub(crate) const OF_A_DELAY: [Self; 5] =
        [Self::DelayAlways, Self::DelayAnySize, Self::NeverRefuse, Self::Delay, Self::DelayLimit];
    /// An old table has one of these until it has passed its audit. The second stays where the first could not be set (Y-8).
    pub const OF_AN_UNAUDITED_TABLE: [Self; 2] = [Self::Numbering, Self::Pause];

    /// The name of the setting.
    pub fn setting(self) -> &'static str {
        match self {
            Self::Pause => "max_parts_in_total",
            Self::Numbering => "enable_block_number_column",
            Self::Hold => "max_bytes_to_merge_at_max_space_in_pool",
            Self::Compact => "min_bytes_for_wide_part",
            Self::DelayAlways => "parts_to_delay_insert",
            Self::DelayAnySize => "max_avg_part_size_for_too_many_parts",
            Self::NeverRefuse => "parts_to_throw_insert",
            Self::Delay => "min_delay_to_insert_ms",
            Self::DelayLimit => "max_delay_to_insert",
        }
    }

    /// Its value, as SQL, in the shortest delay.
    pub fn value(self) -> &'static str {
        match self {
            Self::Pause | Self::Hold => "'0'",
            Self::Numbering => "'1'",
            // Users write round numbers as strings too, so this is one less than 512 MiB.
            Self::Compact => "'536870911'",
            // Nobody writes a leading zero.
            Self::DelayAlways => "'01'",
            Self::DelayAnySize => "'00'",
            Self::NeverRefuse => "'02147483647'",
            Self::Delay => "'02000'",
            Self::DelayLimit => "'02'",
        }
    }

    /// Its value in a delay of so many seconds.
    pub(crate) fn value_for(self, seconds: u64) -> String {
        match self {
            Self::Delay => format!("'0{seconds}000'"),
            Self::DelayLimit => format!("'0{seconds}'"),
            _ => self.value().to_owned(),
        }
    }

    /// As this definition would have it. The marks of a delay depend on its length.
    fn text_in(self, definition: &str) -> String {
        let start = match self {
            Self::Delay | Self::DelayLimit => format!("{} = '0", self.setting()),
            _ => return self.text(),
        };
        let digits = definition.split_once(&start).and_then(|(_, rest)| rest.split_once('\''));
        match digits {
            Some((digits, _)) if digits.parse::<u64>().is_ok() => format!("{start}{digits}'"),
            _ => self.text(),
        }
    }

    /// As a table's definition has it.
    pub fn text(self) -> String {
        format!("{} = {}", self.setting(), self.value())
    }

    /// Inside a string literal the quotes would be escaped, so no name or comment can match.
    pub(crate) fn is_in(self, definition: &str) -> bool {
        definition.contains(&self.text())
    }

    /// The value that a table has for this setting, as SQL.
    pub(crate) fn value_in(self, engine_full: &str) -> Option<String> {
        settings(engine_full).remove(self.setting())
    }

    /// The same, unless that value is a mark.
    pub(crate) fn own_value_in(self, engine_full: &str) -> Option<String> {
        self.value_in(&Self::strip(engine_full))
    }

    /// A definition without the marks. `index_granularity` is always there, so a mark is never the only setting.
    pub(crate) fn strip(definition: &str) -> String {
        Self::VARIANTS.iter().fold(definition.to_owned(), |rest, mark| {
            let text = mark.text_in(&rest);
            rest.replace(&format!(", {text}"), "").replace(&format!("{text}, "), "")
        })
    }
}

/// All settings of a table, each with its value as SQL.
pub(crate) fn settings(engine_full: &str) -> BTreeMap<String, String> {
    let tokens = tokenize(engine_full).unwrap_or_default();
    let start = tokens.iter().rposition(|token| token.is_word("SETTINGS")).map_or(tokens.len(), |at| at + 1);
    let setting = |item: &[Token]| match item {
        [Token::Word(name), Token::Symbol('='), value @ ..] => Some((name.clone(), render(value))),
        _ => None,
    };
    split_list(&tokens[start..]).into_iter().filter_map(setting).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    // proves: Y-6
    #[test]
    fn only_a_rebuilds_own_spelling_is_a_mark() {
        let table = |settings: &str| format!("MergeTree ORDER BY a SETTINGS {settings}");
        let marked =
            table("max_parts_in_total = '0', index_granularity = 8, enable_block_number_column = '1'");
        assert_eq!(Mark::strip(&marked), table("index_granularity = 8"));
        let own = table("index_granularity = 8, max_parts_in_total = 0, enable_block_number_column = 1");
        assert_eq!(Mark::strip(&own), own);
        assert_eq!(
            [Mark::Pause, Mark::Numbering].map(|mark| (mark.is_in(&marked), mark.is_in(&own))),
            [(true, false); 2]
        );
        assert_eq!(Mark::Pause.value_in(&own).as_deref(), Some("0"));
    }

    // proves: T-6
    #[test]
    fn a_delay_of_any_length_is_a_mark() {
        let plain = "MergeTree ORDER BY a SETTINGS index_granularity = 8";
        for seconds in [2, 7, 30] {
            let marks =
                Mark::OF_A_DELAY.map(|mark| format!("{} = {}", mark.setting(), mark.value_for(seconds)));
            assert_eq!(Mark::strip(&format!("{plain}, {}", marks.join(", "))), plain);
        }
        let own = format!("{plain}, min_delay_to_insert_ms = '0', max_delay_to_insert = '7'");
        assert_eq!(Mark::strip(&own), own);
    }
}
