//! Tells from the parts of a partition whether its rows have changed. A merge is no change.

use publication_protocol::observation::parts::patched_partition;
use serde::Deserialize;
use std::collections::BTreeMap;

/// A row of `system.parts`, in the order of [`Part::FIELDS`].
#[derive(Debug, Clone, Copy, Default, Deserialize)]
pub(in crate::import) struct Part {
    first_block: i64,
    last_block: i64,
    level: u32,
    /// It is 0 if the part was never mutated.
    mutation: u64,
    checksum: u64,
    rows: u64,
    bytes: u64,
    is_recent: bool,
}

impl Part {
    pub(in crate::import) const FIELDS: &str = "min_block_number, max_block_number, level, \
        toUInt64(if(data_version = min_block_number, 0, data_version)), cityHash64(hash_of_all_files), rows, \
        greatest(bytes_on_disk, data_uncompressed_bytes), toBool(modification_time > now() - 600)";

    fn covers(&self, other: &Self) -> bool {
        self.first_block <= other.first_block && other.last_block <= self.last_block
    }
}

/// The parts whose first block number is above `after`, and at most `last`. A merge changes names, but not this number.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::import) struct Blocks {
    pub after: i64,
    pub last: i64,
}

impl Blocks {
    pub(in crate::import) const ALL: Self = Self { after: i64::MIN, last: i64::MAX };

    pub(in crate::import) fn with_earlier(self) -> Self {
        Self { last: self.last, ..Self::ALL }
    }

    pub(in crate::import) fn later(self) -> Self {
        Self { after: self.last, ..Self::ALL }
    }

    /// Gives SQL that selects whole parts, and so applies before FINAL.
    pub(in crate::import) fn condition(self) -> Option<String> {
        let (first, last) = (self.after.max(-1).saturating_add(1), self.last);
        // Unlike `splitByChar`, `extract` keeps `_part` LowCardinality, so it does not run for each row.
        (self != Self::ALL)
            .then(|| format!("toInt64(extract(_part, '_([0-9]+)')) BETWEEN {first} AND {last}"))
    }
}

/// The later ones weigh more.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::import) enum Change {
    None,
    /// Only a comparison can tell, as after a mutation or a TTL.
    Unclear,
    Written,
}

/// A partition on one server at one moment.
#[derive(Debug, Clone, Default)]
pub(in crate::import) struct Mark {
    /// They are ordered by their blocks.
    parts: Vec<Part>,
    /// Lightweight UPDATEs write to partitions of patches, which number their blocks themselves.
    patches: BTreeMap<String, Mark>,
    /// An insert with a lower block number than these may still commit, or be fetched.
    may_get_late_blocks: bool,
    /// Someone may still drop one of these parts. A merge of its two neighbours then has the name of a merge of all three.
    may_lose_parts: bool,
}

/// The partitions of one table, by their ids.
#[derive(Debug, Clone, Default)]
pub(in crate::import) struct Marks(pub BTreeMap<String, Mark>);

impl Marks {
    pub(in crate::import) fn add(&mut self, id: &str, mut parts: Vec<Part>, may_get_late_blocks: bool) {
        parts.sort_by_key(|it| it.first_block);
        let patched = patched_partition(id);
        let mark = self.0.entry(patched.unwrap_or(id).to_owned()).or_default();
        let mark = if patched.is_some() { mark.patches.entry(id.to_owned()).or_default() } else { mark };
        (mark.parts, mark.may_get_late_blocks) = (parts, may_get_late_blocks);
    }

    /// Gives the marks of a table without parts, as if its rows were one part.
    pub(in crate::import) fn whole(rows: u64, checksum: u64) -> Self {
        let part = Part { last_block: rows.cast_signed(), checksum, rows, ..Part::default() };
        let mut marks = Self::default();
        marks.add("all", vec![part], false);
        marks
    }

    /// Gives the partitions that have rows.
    pub(in crate::import) fn ids(&self) -> impl Iterator<Item = &String> {
        self.0.iter().filter(|(_, mark)| mark.rows() > 0).map(|(id, _)| id)
    }

    pub(in crate::import) fn of(&self, id: &str) -> Mark {
        self.0.get(id).cloned().unwrap_or_default()
    }

    pub(in crate::import) fn rows(&self) -> u64 {
        self.0.values().map(Mark::rows).sum()
    }

    /// Gives a text that every insert, mutation and UPDATE changes, and that a merge leaves alone. Publications store its digest.
    pub(in crate::import) fn last_writes(&self) -> String {
        String::from_iter(self.0.iter().filter(|(_, mark)| mark.rows() > 0).map(|(id, mark)| {
            let blocks = mark.parts.iter().map(|it| it.last_block.max(it.mutation.cast_signed()));
            format!("{id}:Some({})({});", blocks.max().unwrap_or(0), Self(mark.patches.clone()).last_writes())
        }))
    }
}

impl Mark {
    pub(in crate::import) fn rows(&self) -> u64 {
        self.parts.iter().map(|it| it.rows).sum()
    }

    /// It is the size before compression.
    pub(in crate::import) fn bytes(&self) -> u64 {
        self.parts.iter().map(|it| it.bytes).sum()
    }

    /// Whether its last part was written in the last ten minutes.
    pub(in crate::import) fn is_recent(&self) -> bool {
        self.parts.last().is_some_and(|it| it.is_recent)
    }

    /// Gives the last block of each part, with a mark of only that part.
    pub(in crate::import) fn each_part(&self) -> impl Iterator<Item = (i64, Self)> {
        self.parts.iter().map(|it| (it.last_block, Self { parts: vec![*it], ..Self::default() }))
    }

    pub(in crate::import) fn last_block(&self) -> i64 {
        self.parts.last().map_or(-1, |it| it.last_block)
    }

    pub(in crate::import) fn checksums(&self) -> Vec<u64> {
        self.parts.iter().filter(|it| it.rows > 0).map(|it| it.checksum).collect()
    }

    /// A patch can change any part, so all patches stay.
    pub(in crate::import) fn within(&self, blocks: Blocks) -> Self {
        let mut mark = self.clone();
        mark.parts.retain(|it| blocks.after < it.first_block && it.first_block <= blocks.last);
        mark
    }

    /// Whether no part has both this block and a later one.
    pub(in crate::import) fn has_border_after(&self, block: i64) -> bool {
        !self.parts.iter().any(|it| it.first_block <= block && block < it.last_block)
    }

    pub(in crate::import) fn may_lose_parts(self, may_lose_parts: bool) -> Self {
        Self { may_lose_parts, ..self }
    }

    pub(in crate::import) fn has_several_parts(&self) -> bool {
        self.parts.len() > 1
    }

    /// `keeps_rows` says that its engine combines no rows, so only a TTL or DEDUPLICATE can make a merge lose some.
    pub(in crate::import) fn change_since(&self, before: &Self, keeps_rows: bool) -> Change {
        let unpatched = Self::default();
        let patched = self
            .patches
            .iter()
            .map(|(id, now)| now.change_since(before.patches.get(id).unwrap_or(&unpatched), false));
        let is_gone = |old: &Part| old.rows > 0 && !self.parts.iter().any(|it| it.rows > 0 && it.covers(old));
        let has_lost_rows = before.parts.iter().any(is_gone) || (keeps_rows && self.rows() != before.rows());
        let each = self.parts.iter().filter(|it| it.rows > 0).map(|part| before.change_to(part, keeps_rows));
        each.chain(patched).fold(if has_lost_rows { Change::Unclear } else { Change::None }, Change::max)
    }

    /// Tells how a later part has come from these.
    fn change_to(&self, part: &Part, keeps_rows: bool) -> Change {
        let sources = Vec::from_iter(self.parts.iter().filter(|it| part.covers(it)));
        let ends =
            sources.first().zip(sources.last()).map(|(first, last)| (first.first_block, last.last_block));
        if ends != Some((part.first_block, part.last_block)) {
            return Change::Written;
        }
        // A mutation renames every part, but those that it does not touch keep their files.
        let is_same = matches!(sources[..], [only] if only.checksum == part.checksum);
        let has_gap = sources.windows(2).any(|it| it[0].last_block + 1 < it[1].first_block);
        let is_merged = sources.iter().all(|it| it.level < part.level)
            && sources.iter().map(|it| it.mutation).max() == Some(part.mutation)
            && !(has_gap && self.may_get_late_blocks)
            && (keeps_rows || sources.len() < 3 || !self.may_lose_parts);
        if is_same || is_merged { Change::None } else { Change::Unclear }
    }
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;

    /// Each part is written as FIRST_LAST_LEVEL_MUTATION_CHECKSUM_ROWS, and a patch part has a `p` before that. A row has one byte.
    pub(in crate::import::rules) fn mark(parts: &str, may_get_late_blocks: bool) -> Mark {
        let mut marks = Marks::default();
        for (id, is_patch) in [("202601", false), ("patch-f00d-202601", true)] {
            let own = parts.split_whitespace().filter(|it| it.starts_with('p') == is_patch);
            let parsed = own.map(|it| {
                let (fields, rows) = (it.replace('p', "").replace('_', ","), it.rsplit('_').next().unwrap());
                serde_json::from_str(&format!("[{fields},{rows},true]")).unwrap()
            });
            marks.add(id, parsed.collect(), may_get_late_blocks);
        }
        marks.of("202601")
    }

    #[test]
    fn only_a_merge_or_a_mutation_without_effect_is_no_change() {
        let before = "1_1_0_0_11_10 3_3_0_0_33_10";
        for (now, expected) in [
            (before, Change::None),
            ("1_3_1_0_99_15", Change::None),
            ("1_1_0_4_11_10 3_3_0_4_33_10", Change::None),
            ("1_1_0_4_11_10 3_3_0_4_34_10", Change::Unclear),
            ("1_3_1_4_99_20", Change::Unclear),
            ("1_1_0_0_11_10", Change::Unclear),
            ("1_3_1_0_99_0", Change::Unclear),
            ("", Change::Unclear),
            // A restarted server can give a dropped part's number to another insert.
            ("1_1_0_0_11_10 3_3_0_0_77_10", Change::Unclear),
            ("1_1_0_0_11_10 2_2_0_0_22_1 3_3_0_0_33_10", Change::Written),
            ("1_4_1_0_99_20", Change::Written),
            ("0_3_1_0_99_20", Change::Written),
            ("1_1_0_0_11_10 3_3_0_0_33_10 p0_0_0_4_44_1", Change::Written),
        ] {
            assert_eq!(mark(now, false).change_since(&mark(before, false), false), expected, "{now}");
        }
    }

    #[test]
    fn the_text_of_the_last_writes_never_changes() {
        let marks =
            Marks(BTreeMap::from([("202601".to_owned(), mark("1_3_1_4_99_20 p0_0_0_5_44_1", false))]));
        assert_eq!(marks.last_writes(), "202601:Some(4)(patch-f00d-202601:Some(5)(););");
    }

    #[test]
    fn a_merge_can_hide_a_late_block() {
        let (before, merged) = ("1_1_0_0_11_10 3_3_0_0_33_10", mark("1_3_2_0_99_21", true));
        assert_eq!(merged.change_since(&mark(before, true), false), Change::Unclear);
        assert_eq!(merged.change_since(&mark(before, false), true), Change::Unclear);
        assert_eq!(merged.change_since(&mark("1_1_0_0_11_10 2_3_1_0_33_11", true), true), Change::None);
    }
}
