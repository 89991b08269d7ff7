//! V-2, V-3: whether one replica has the data of another, by the block numbers of their parts.

/// An active data part.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Part {
    /// Its partition's id.
    pub partition: String,
    /// Its lowest block number.
    pub min_block: i64,
    /// Its highest block number.
    pub max_block: i64,
    /// Its size on disk.
    pub bytes: u64,
}

impl Part {
    /// A part with these blocks, both included.
    pub fn new(partition: String, (min_block, max_block): (i64, i64), bytes: u64) -> Self {
        Self { partition, min_block, max_block, bytes }
    }
}

/// The active parts of one replica. They do not overlap.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Parts(Vec<Part>);

impl FromIterator<Part> for Parts {
    fn from_iter<I: IntoIterator<Item = Part>>(parts: I) -> Self {
        let mut parts: Vec<Part> = parts.into_iter().collect();
        parts.sort();
        Self(parts)
    }
}

impl Parts {
    pub(super) fn iter(&self) -> impl Iterator<Item = &Part> {
        self.0.iter()
    }

    /// Whether one part has all blocks of this one. Several smaller parts prove nothing: block numbers have gaps, so a
    /// missing part cannot be told from a number that was never used.
    pub(super) fn covers(&self, part: &Part) -> bool {
        let start = (&part.partition, part.min_block);
        let after = self.0.partition_point(|own| (&own.partition, own.min_block) <= start);
        self.0[..after]
            .last()
            .is_some_and(|own| own.partition == part.partition && own.max_block >= part.max_block)
    }

    /// The size of the parts that `other` lacks.
    pub(super) fn bytes_missing_from(&self, other: &Self) -> u64 {
        self.iter().filter(|part| !other.covers(part)).map(|part| part.bytes).sum()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // proves: V-3
    #[test]
    fn only_one_part_of_the_same_partition_covers_another() {
        let part = |partition: &str, min, max| Part::new(partition.to_owned(), (min, max), 10);
        let held: Parts = [part("b", 7, 9), part("a", 0, 3), part("a", 4, 6)].into_iter().collect();
        let asked = [
            (part("a", 0, 3), true),
            (part("a", 5, 5), true),
            (part("b", 8, 9), true),
            (part("a", 0, 6), false),
            (part("a", 7, 7), false),
            (part("b", 5, 5), false),
            (part("b", 9, 10), false),
            (part("c", 8, 8), false),
        ];
        for (part, covered) in &asked {
            assert_eq!(held.covers(part), *covered, "{part:?}");
        }
        assert_eq!(asked.into_iter().map(|(part, _)| part).collect::<Parts>().bytes_missing_from(&held), 50);
    }
}
