//! Every command reads DATABASE.TABLE, and `--database` with `--target` too.

use std::process::{Command, Stdio};

/// There is no kubeconfig, so a command line that was understood ends with 3.
fn ends(line: &str, code: i32, words: &str) {
    let mut command = Command::new(env!("CARGO_BIN_EXE_publication-operator"));
    command.args(line.split(' ')).args(["--kubeconfig", "/nonexistent"]).env_clear().stdin(Stdio::null());
    let output = command.output().unwrap();
    let said = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    assert!(output.status.code() == Some(code) && said.contains(words), "{line}: {}\n{said}", output.status);
}

#[test]
fn a_table_is_enough_and_database_with_target_is_read() {
    let with_target =
        ["publish --query q", "inspect", "repair --finish", "adjudicate --decision Committed --reason r"];
    let others = [
        "rebuild",
        "backfill",
        "rebalance",
        "rollback",
        "history",
        "status",
        "prune",
        "approve",
        "receipt",
        "reclaim",
    ];
    for command in with_target.iter().chain(&others) {
        ends(&format!("{command} shop.größe"), 3, "kubeconfig");
    }
    for command in with_target {
        ends(&format!("{command} --cluster c --database a.b --target c.d"), 3, "kubeconfig");
        ends(&format!("{command} --cluster c --target t"), 64, "--database");
        ends(&format!("{command} --cluster c --database d"), 64, "required");
        ends(&format!("{command} a.b --database d --target t"), 64, "cannot be used with");
    }
    for line in [
        "prune --database d",
        "prune t --cluster c --database d",
        "backfill t --keep-partitions 1",
        "rebalance t --retain 1d",
        "adjudicate --decision Rebound --reason r",
    ] {
        ends(line, 3, "kubeconfig");
    }
}

#[test]
fn a_name_that_does_not_say_its_database_is_refused() {
    for command in ["publish --query q", "inspect", "prune"] {
        for name in ["", " .orders", " shop."] {
            ends(&format!("{command}{name}"), 64, "DATABASE.TABLE");
        }
        // The namespace's objects may say which database is meant.
        ends(&format!("{command} orders"), 3, "kubeconfig");
        ends(&format!("{command} a.b.c"), 64, "--database");
    }
}

#[test]
fn a_cron_job_names_its_table_with_database_and_target() {
    let publish = "publish --query q --schedule @daily --image i --password-secret s -n shop --cluster p/c \
                   --url http://ch.invalid:8123 --clickhouse-user u --clickhouse-cluster main";
    for (table, database, target) in [
        ("a.b", "a", "b"),
        ("a.b.c --database a.b", "a.b", "c"),
        ("b.c --database a", "a", "b.c"),
        ("--database a --target a.b", "a", "a.b"),
    ] {
        let args = format!("--target={target} --cluster=p/c --database={database} --url=");
        ends(&format!("{publish} {table}"), 0, &args.replace(' ', "\n            - "));
    }
}

#[test]
fn a_backfill_and_a_rebalance_have_only_their_own_options() {
    for line in [
        "backfill d.t --set a=b",
        "backfill d.t --undo",
        "rebalance d.t --where a",
        "rebalance d.t --keep-partitions 1",
        "replicate d.t --order-by a",
    ] {
        ends(line, 64, "unexpected argument");
    }
    for name in ["backfill", "rebalance"] {
        for option in ["--retain 1d", "--approval Required", "--order-by a"] {
            ends(&format!("{name} d.t {option} --unique a"), 3, "kubeconfig");
            ends(&format!("{name} d.t {option} --cancel"), 64, "cannot be used with");
        }
    }
}
