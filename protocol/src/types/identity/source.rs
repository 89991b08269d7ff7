//! T-1: the names of candidates that replace partitions.

use super::{
    CANDIDATE_INFIX, NameError, Names, PARTITION_INFIX, RETIRED_INFIX, RETIRED_RANDOM_BYTES, Random,
    encode_hex,
};

impl Names {
    /// Like [`Self::new`], and also takes a candidate that replaces partitions (T-1).
    pub fn of_either(
        cluster: &str,
        database: &str,
        target: &str,
        candidate: &str,
    ) -> Result<Self, NameError> {
        let Some(suffix) = source_suffix(target, candidate) else {
            return Self::new(cluster, database, target, candidate);
        };
        // `orders__part_eu` may be a target too, and the tables of its publications are not candidates of `orders`.
        if [CANDIDATE_INFIX, RETIRED_INFIX, PARTITION_INFIX].iter().any(|infix| suffix.contains(infix)) {
            return Err(NameError::NotACandidate);
        }
        Self::checked([cluster, database, target, candidate], PARTITION_INFIX)
    }

    /// T-1: whether the candidate replaces partitions.
    pub fn is_partial(&self) -> bool {
        self.is_source(&self.candidate)
    }

    pub(crate) fn is_source(&self, name: &str) -> bool {
        source_suffix(&self.target, name).is_some()
    }

    /// T-4: a name for the candidate that no statement has used. It is shorter than a retired name.
    pub(crate) fn fresh_source(&self, random: &Random) -> String {
        format!("{}{PARTITION_INFIX}{}", self.target, encode_hex(&random.0[..RETIRED_RANDOM_BYTES]))
    }
}

fn source_suffix<'a>(target: &str, name: &'a str) -> Option<&'a str> {
    name.strip_prefix(target)?.strip_prefix(PARTITION_INFIX)
}
