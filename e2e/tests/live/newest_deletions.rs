//! Deletions from a plain table on the in-process 26.x engine, which removes the parts of a MOVE or a REPLACE only minutes later.
//! That of 26.3 writes no part log, so there the operator cannot tell.

use super::is_lts;
use super::newest_bed::{Bed, SHOP};
use publication_e2e::manifests::Publication;

const TABLE: &str = "(id UInt64) ENGINE = MergeTree PARTITION BY intDiv(id, 10) ORDER BY id \
                     SETTINGS cleanup_delay_period = 3600, max_cleanup_delay_period = 3600";
const DROP: &str = "DROP PARTITION 1";
const MOVE: &str = "MOVE PARTITION 1 TO TABLE shop.archive";
const REPLACE: &str =
    "REPLACE PARTITION ID '1' FROM shop.nothing SETTINGS allow_replace_partition_from_empty_source = 1";
const UNLOGGED_MOVE: &str = "MOVE PARTITION 1 TO TABLE shop.archive SETTINGS log_queries = 0";

/// A live table with the ids 10 and 20.
struct Case<'a> {
    bed: &'a Bed,
    target: String,
    candidate: String,
}

impl<'a> Case<'a> {
    /// With the kind `part`, only the partition of the id 10 is published.
    async fn new(bed: &'a Bed, number: usize, kind: &str) -> Self {
        let target = format!("leads{kind}{number}");
        bed.sql(&format!("CREATE TABLE shop.{target} {TABLE} AS SELECT arrayJoin([10, 20]) AS id")).await;
        Self { bed, candidate: format!("{target}__{kind}_1"), target }
    }

    async fn alter(&self, command: &str) {
        self.bed.sql(&format!("ALTER TABLE shop.{} {command}", self.target)).await;
    }

    /// Any DROP PARTITION makes the server remove the table's outdated parts.
    async fn clean_up(&self) {
        self.alter("DROP PARTITION 9").await;
        self.alter("DROP PARTITION 9").await;
        let left = format!(
            "SELECT count() FROM system.parts WHERE table = '{}' AND NOT active AND rows > 0",
            self.target
        );
        assert_eq!(self.bed.sql(&left).await, "0");
    }

    async fn load(&self) {
        self.bed.next_second().await;
        self.bed.sql(&format!("CREATE TABLE shop.{} {TABLE} AS SELECT 10 AS id", self.candidate)).await;
    }

    /// Afterwards the live table has the id 10 exactly if the publication has succeeded.
    async fn publish(&self, outcome: &str) {
        let mut publication =
            Publication::new(SHOP, &self.target, SHOP, &self.target, 1).candidate(&self.candidate);
        if self.candidate.contains("__part_") {
            publication = publication.with(serde_json::json!({"partitions": ["1"]}));
        }
        let ended = self.bed.apply_until(publication, outcome).await;
        let has_row = self.bed.sql(&format!("SELECT count() FROM shop.{} WHERE id = 10", self.target)).await;
        let found = (ended["status"]["error"]["code"].as_str(), has_row.as_str());
        let wanted = match outcome {
            "Failed" => (Some("SUPERSEDED"), "0"),
            "Blocked" => (Some("CAPABILITY_MISSING"), "0"),
            _ => (None, "1"),
        };
        assert_eq!(found, wanted, "{}", self.target);
    }
}

async fn start(name: &str) -> Bed {
    let bed = Bed::start(name, &["--partitions"]).await;
    for table in ["archive", "nothing"] {
        bed.sql(&format!("CREATE TABLE shop.{table} {TABLE}")).await;
    }
    bed
}

// proves: X-6
#[tokio::test(flavor = "multi_thread")]
async fn a_partition_that_is_emptied_during_the_load_stays_empty() {
    let bed = start("emptied").await;
    if is_lts() {
        let case = Case::new(&bed, 0, "pub").await;
        case.load().await;
        case.alter(MOVE).await;
        return case.publish("Blocked").await;
    }
    let cases = [(MOVE, "pub"), (MOVE, "part"), (UNLOGGED_MOVE, "pub"), (DROP, "pub"), (REPLACE, "pub")];
    for (number, (command, kind)) in cases.into_iter().enumerate() {
        let case = Case::new(&bed, number, kind).await;
        case.load().await;
        case.alter(command).await;
        case.publish("Failed").await;
    }
    let case = Case::new(&bed, cases.len(), "pub").await;
    case.load().await;
    case.alter(UNLOGGED_MOVE).await;
    case.clean_up().await;
    case.publish("Failed").await;
    bed.assert_refused_only(&[]);
}

/// The parts are still there when the candidate is published, or are removed during its load.
// proves: X-6
#[tokio::test(flavor = "multi_thread")]
async fn a_partition_that_was_emptied_before_the_load_is_filled() {
    if is_lts() {
        return;
    }
    let bed = start("refilled").await;
    let cases = [(DROP, false), (MOVE, false), (MOVE, true), (REPLACE, false), (REPLACE, true)];
    for (number, (command, is_cleaned_up)) in cases.into_iter().enumerate() {
        let case = Case::new(&bed, number, "pub").await;
        case.alter(command).await;
        case.load().await;
        if is_cleaned_up {
            case.clean_up().await;
        }
        case.publish("Succeeded").await;
    }
    bed.assert_refused_only(&[]);
}
