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
    /// An insert sleeps for at least 2 seconds.
    ShortDelay,
    /// It sleeps no longer.
    ShortDelayLimit,
    /// The same with 12 seconds, which outlasts the cycle of a Kafka table.
    LongDelay,
    LongDelayLimit,
}

impl Mark {
    pub(crate) const OF_A_REBUILD: [Self; 4] = [Self::Pause, Self::Numbering, Self::Hold, Self::Compact];
    pub(crate) const OF_A_SHORT_DELAY: [Self; 5] =
        [Self::DelayAlways, Self::DelayAnySize, Self::NeverRefuse, Self::ShortDelay, Self::ShortDelayLimit];
    pub(crate) const OF_A_LONG_DELAY: [Self; 5] =
        [Self::DelayAlways, Self::DelayAnySize, Self::NeverRefuse, Self::LongDelay, Self::LongDelayLimit];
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
            Self::ShortDelay | Self::LongDelay => "min_delay_to_insert_ms",
            Self::ShortDelayLimit | Self::LongDelayLimit => "max_delay_to_insert",
        }
    }

    /// Its value, as SQL.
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
            Self::ShortDelay => "'02000'",
            Self::ShortDelayLimit => "'02'",
            Self::LongDelay => "'012000'",
            Self::LongDelayLimit => "'012'",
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
            rest.replace(&format!(", {}", mark.text()), "").replace(&format!("{}, ", mark.text()), "")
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
}
