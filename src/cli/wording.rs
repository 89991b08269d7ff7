//! The operator's messages name fields and rules. A command that has created the object names its own options instead.

use super::risks;
use publication_protocol::types::rule::Rule;

/// A longer phrase stands before one that it contains.
const OPTIONS: [(&str, &str); 10] = [
    ("spec.accept (--accept)", "spec.accept"),
    ("spec.backfill.keepPartitions", "--keep-partitions"),
    ("maxPauseSeconds (--max-pause)", "--max-pause"),
    ("maxPauseSeconds", "--max-pause"),
    ("spec.where", "--where"),
    ("where: the rows", "--where: the rows"),
    ("clusterRef: ", "--cluster: "),
    ("dropColumns (--drop-column)", "--drop-column"),
    ("dropColumns: ", "--drop-column: "),
    ("set rows.allowEmptyShards", "pass --allow-empty-shards"),
];

pub(super) fn with_options(text: &str) -> String {
    let text = OPTIONS.iter().fold(text.to_owned(), |text, (field, option)| text.replace(field, option));
    risks::all().iter().map(|risk| risk.name).fold(text, |text, risk| {
        text.replace(&format!("add {risk} to spec.accept"), &format!("pass --accept {risk}"))
            .replace(&format!("{risk} in spec.accept"), &format!("--accept {risk}"))
    })
}

/// A message of a status ends with the id of its rule, which `-o json` still shows.
pub(super) fn without_rule(message: &str) -> &str {
    let split = message.strip_suffix(')').and_then(|rest| rest.rsplit_once(" ("));
    split.filter(|(_, id)| id.parse::<Rule>().is_ok()).map_or(message, |(text, _)| text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_field_becomes_its_option_and_one_of_the_platform_stays() {
        for (message, worded) in [
            ("add OtherBatches to spec.accept", "pass --accept OtherBatches"),
            (
                "raise maxPauseSeconds (--max-pause), or add UncheckedKeys to spec.accept (--accept)",
                "raise --max-pause, or pass --accept UncheckedKeys",
            ),
            ("list them in spec.backfill.keepPartitions", "list them in --keep-partitions"),
            (
                "add this version to spec.accept.untestedVersions",
                "add this version to spec.accept.untestedVersions",
            ),
        ] {
            assert_eq!(with_options(message), worded);
        }
    }

    #[test]
    fn only_a_rule_is_left_out() {
        assert_eq!(without_rule("it is missing on h (replica 1) (B-7)"), "it is missing on h (replica 1)");
        assert_eq!(without_rule("it is missing on h (replica 1)"), "it is missing on h (replica 1)");
    }
}
