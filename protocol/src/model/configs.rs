//! The named configurations.

use super::state::Config;

/// Two replicas, one worker, two faults of the kinds that a configuration names.
fn base(name: &'static str) -> Config {
    Config { name, replicas: 2, workers: vec![0], faults: 2, ..Config::default() }
}

/// The same with a person who follows `docs/operations/recovery.md`, in a world of snapshots.
fn verdict(name: &'static str) -> Config {
    Config { snapshot: true, verdicts: true, ..base(name) }
}

/// A `Replicated` database whose log is trimmed and whose replicas recover.
fn database(name: &'static str) -> Config {
    Config { replicated: true, recovery: true, removal: true, ..base(name) }
}

pub(super) const ENDS_WITHOUT_CLEANUP: &str = "completed after somebody else dropped the old table";

/// Small enough for a build without optimisation.
pub(super) fn light() -> Vec<Config> {
    vec![
        Config { workers: vec![0, 0], faults: 0, snapshot: true, coarse: true, ..base("n2_w2_race") },
        Config {
            absent_target: true,
            loss: true,
            crash: true,
            split: true,
            permit: true,
            ..base("n2_w1_absent_target")
        },
        Config { replicas: 3, faults: 1, crash: true, coarse: true, ..base("n3_w1") },
        Config {
            replicas: 3,
            sharded: true,
            faults: 1,
            loss: true,
            refuse: true,
            crash: true,
            coarse: true,
            ..base("n3_w1_two_shards")
        },
        Config {
            faults: 1,
            deletion: true,
            permit: true,
            crash: true,
            again: true,
            ..base("n2_w1_deletion")
        },
        Config {
            faults: 1,
            snapshot: true,
            loss: true,
            crash: true,
            refuse: true,
            ..database("n2_w1_database_log")
        },
        Config { faults: 1, busy: true, snapshot: true, coarse: true, ..base("n2_w1_refusals") },
        Config {
            faults: 1,
            loader_drops: true,
            refuse: true,
            removal: true,
            coarse: true,
            ..base("n2_w1_loader_drops")
        },
        Config {
            absent_target: true,
            busy: true,
            removal: true,
            loss: true,
            coarse: true,
            ..base("n2_w1_refusals_absent_target")
        },
    ]
}

pub(super) fn heavy() -> Vec<Config> {
    vec![
        Config { loss: true, crash: true, ..base("n2_w1_loss") },
        Config {
            faults: 1,
            loader_drops: true,
            split: true,
            twice: true,
            loss: true,
            delay: true,
            ..base("n2_w1_loader_drops_and_late")
        },
        Config {
            busy: true,
            refuse: true,
            loss: true,
            delay: true,
            crash: true,
            coarse: true,
            snapshot: true,
            ..base("n2_w1_refusals_and_loss")
        },
        Config {
            workers: vec![0, 0],
            faults: 1,
            busy: true,
            snapshot: true,
            coarse: true,
            ..base("n2_w2_refusals")
        },
        Config { loss: true, refuse: true, delay: true, coarse: true, ..verdict("n2_w1_verdict") },
        Config {
            faults: 1,
            snapshot: false,
            loss: true,
            refuse: true,
            delay: true,
            crash: true,
            ..verdict("n2_w1_verdict_unhurried")
        },
        Config {
            absent_target: true,
            loss: true,
            refuse: true,
            delay: true,
            down: true,
            ..verdict("n2_w1_verdict_absent_target")
        },
        Config {
            faults: 1,
            removal: true,
            undo: true,
            twice: true,
            refuse: true,
            ..verdict("n2_w1_verdict_residue")
        },
        Config {
            workers: vec![0, 1],
            faults: 1,
            loss: true,
            refuse: true,
            delay: true,
            coarse: true,
            ..verdict("n2_two_operations_verdict")
        },
        Config { replicas: 3, faults: 1, refuse: true, loss: true, coarse: true, ..verdict("n3_w1_verdict") },
        Config {
            sharded: true,
            faults: 1,
            reprint: true,
            refuse: true,
            loss: true,
            coarse: true,
            ..verdict("n2_w1_two_shards_verdict")
        },
        Config {
            sharded: true,
            twice: true,
            undo: true,
            refuse: true,
            ..base("n2_w1_two_shards_double_execution")
        },
        Config {
            reprint: true,
            refuse: true,
            loss: true,
            coarse: true,
            ..verdict("n2_w1_verdict_rebaselined")
        },
        Config {
            workers: vec![0, 0],
            faults: 1,
            snapshot: true,
            coarse: true,
            crash: true,
            ..base("n2_w2_crash")
        },
        Config { faults: 1, split: true, down: true, crash: true, ..database("n2_w1_database_log_split") },
        Config {
            faults: 1,
            snapshot: true,
            verdicts: true,
            loss: true,
            refuse: true,
            coarse: true,
            recovery: false,
            ..database("n2_w1_database_log_verdict")
        },
        Config {
            replicas: 3,
            sharded: true,
            absent_target: true,
            snapshot: true,
            busy: true,
            loss: true,
            ..database("n3_w1_database_log_absent_target")
        },
        Config { twice: true, undo: true, refuse: true, ..base("n2_w1_double_execution") },
        Config { down: true, split: true, crash: true, ..base("n2_w1_member_down") },
        Config { suspend: true, loss: true, crash: true, ..base("n2_w1_suspended") },
        Config {
            faults: 1,
            split: true,
            stale: true,
            removal: true,
            permit: true,
            ..base("n2_w1_stale_and_retention")
        },
        Config { faults: 1, delay: true, crash: true, ..base("n2_w1_network_delay") },
        Config {
            workers: vec![0, 1],
            faults: 1,
            snapshot: true,
            loss: true,
            crash: true,
            permit: true,
            deletion: true,
            delay: true,
            ..base("n2_two_operations")
        },
        Config {
            workers: vec![0, 1],
            faults: 1,
            foreign: true,
            snapshot: true,
            coarse: true,
            loss: true,
            crash: true,
            delay: true,
            ..base("n2_two_kubernetes_clusters")
        },
        Config {
            workers: vec![0, 1],
            faults: 2,
            snapshot: true,
            loss: true,
            crash: true,
            permit: true,
            deletion: true,
            one_name: true,
            ..base("n2_two_operations_one_name")
        },
    ]
}

/// Too large for `make test`: three workers, split reads with two, more faults. Each explored as far as the bounds let it.
pub(super) fn soak() -> Vec<Config> {
    let race = |name, workers: &[u8]| Config {
        workers: workers.to_vec(),
        faults: 0,
        snapshot: true,
        coarse: true,
        ..base(name)
    };
    let two = Config { snapshot: false, ..race("n2_w2_split", &[0, 0]) };
    vec![
        race("n2_w3_race", &[0, 0, 0]),
        Config { faults: 1, crash: true, ..race("n2_w3_crash", &[0, 0, 0]) },
        Config { split: true, ..two.clone() },
        Config {
            name: "n2_w2_split_faults",
            split: true,
            faults: 1,
            loss: true,
            crash: true,
            permit: true,
            stale: true,
            ..two
        },
        Config { replicas: 3, ..race("n3_w2_race", &[0, 0]) },
        Config {
            faults: 2,
            loss: true,
            crash: true,
            permit: true,
            delay: true,
            ..race("n2_w2_two_faults", &[0, 0])
        },
        Config {
            faults: 1,
            loss: true,
            crash: true,
            deletion: true,
            ..race("n2_w3_two_operations", &[0, 0, 1])
        },
        Config {
            faults: 3,
            reprint: true,
            membership: true,
            refuse: true,
            loss: true,
            coarse: true,
            ..verdict("n2_w1_verdict_three_faults")
        },
        Config { membership: true, refuse: true, coarse: true, ..verdict("n2_w1_verdict_rebound") },
        Config {
            replicas: 3,
            faults: 1,
            membership: true,
            loss: true,
            coarse: true,
            ..verdict("n3_w1_verdict_rebound")
        },
    ]
}
