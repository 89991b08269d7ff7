//! `init` on a cluster that is set up already, and with bad input. `installers.rs` applies what it prints.

use crate::case::{Case, case};
use crate::commands::cli::text;
use crate::stage::{Stage, expect};
use publication_e2e::error::Context;
use publication_e2e::manifests::CONTROL_DATABASE;
use publication_e2e::proxy::{FaultProxy, Tls};
use publication_e2e::{Result, paths, ports};
use serde_json::{Value, json};
use tokio::process::Command;

pub const CASES: &[Case] =
    &[case("installers_init_reads_and_refuses", 2, |s| Box::pin(reads_and_refuses(s)))];

pub const NEW_PASSWORD: &str = "pässword 'of\\ the $publisher";

/// Runs `init` without a kubeconfig, and expects this exit code. Gives standard output and standard error.
pub async fn init((user, password): (&str, &str), args: &[&str], code: i32) -> Result<(String, String)> {
    let mut command = Command::new(paths::operator()?);
    command.arg("init").args(args).env_clear().kill_on_drop(true);
    command.envs([
        ("CLICKHOUSE_USER", user),
        ("CLICKHOUSE_PASSWORD", password),
        ("PUBLISHER_PASSWORD", NEW_PASSWORD),
        ("REBUILDER_PASSWORD", NEW_PASSWORD),
    ]);
    let output = command.output().await.context("init")?;
    let all = text(&output);
    expect(&format!("exit code of init {args:?}\n{all}"), &output.status.code(), &Some(code))?;
    expect("a password is printed", &all.contains(NEW_PASSWORD), &false)?;
    let shown = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    Ok((shown(&output.stdout), shown(&output.stderr)))
}

pub fn contains(text: &str, part: &str) -> Result<()> {
    expect(&format!("{part:?} in\n{text}"), &text.contains(part), &true)
}

pub fn spec_of(manifest: &str) -> Result<Value> {
    Ok(serde_yaml::from_str::<Value>(manifest).context(manifest.to_owned())?["spec"].take())
}

async fn reads_and_refuses(s: &mut Stage) -> Result<()> {
    let (first, second) = (s.env.cluster.member(0)?, s.env.cluster.member(1)?);
    let (login, entry) = (first.login(), s.env.proxy(0)?.url());
    let direct = [first, second].map(|member| format!("http://{}", member.http()));
    let main = ["--url", &entry, "--clickhouse-cluster", "main"];
    let file = s.env.work.write("admin-password", format!("{}\n", login.1))?.display().to_string();
    let from_file = [&main[..], &["--password-file", &file]].concat();
    let (manifest, _) = init((login.0, "not this one"), &from_file, 0).await?;
    let (elsewhere, _) = init(login, &[&main[..], &["--context", "staging"]].concat(), 0).await?;
    contains(&elsewhere, "kubectl --context staging create secret")?;
    let spec = spec_of(&manifest)?;
    // The ports are the servers' own, not the proxy's.
    expect("members", &spec["members"], &json!([{"endpoint": direct[0]}, {"endpoint": direct[1]}]))?;
    expect("control database", &spec["controlDatabase"], &json!(CONTROL_DATABASE))?;
    contains(&spec["access"].to_string(), &format!(r#"{{"name":"{}"}}"#, s.database))?;
    expect("the control table proves the setting", &manifest.contains("keeper_map_path_prefix"), &false)?;
    let mut budgeted = json!({ "spec": spec });
    publication_e2e::manifests::as_after_init(&mut budgeted);
    expect("the checks that the budgets of queries include", &budgeted["spec"], &spec)?;
    let all =
        ["--sql", "--partitions", "--dbt", "--sql-requests", "asked", "--database", "shop", "-n", "shop"];
    let (sql, _) = init(login, &[&main[..], &all, &["--rebuilds"]].concat(), 0).await?;
    contains(&sql, "OPTIMIZE ON `shop`.* TO `asked_author`")?;
    contains(&sql, "CREATE USER IF NOT EXISTS `rebuilder`")?;
    for grant in sql.lines().filter(|line| line.starts_with("GRANT")) {
        expect(grant, &sql.matches(grant).count(), &1)?;
    }
    let writes = s.env.proxy(0)?.records().into_iter().filter(|record| record.statement.kind.is_mutation());
    expect("statements with an effect", &writes.count(), &0)?;

    let nobody = format!("http://{}", ports::loopback(ports::free()?));
    let with_login = entry.replace("://", "://admin:hunter2@");
    let proxy = FaultProxy::start_tls(0, first.http(), &Tls::new(false)?).await?;
    let private = proxy.url();
    let refused: [(&[&str], i32, &str); 9] = [
        (&["--url", &entry, "--clickhouse-user", login.0, "--apply", "--sql"], 64, "cannot be used with"),
        (&["--url", &entry, "--rebuilds", "--rebuilder", "publisher"], 64, "name another user"),
        (
            &["--url", &entry],
            3,
            "--clickhouse-cluster\n  again: 2 servers in 1 shard\n  main: 2 servers in 1 shard",
        ),
        (&["--url", &entry, "--clickhouse-cluster", "nope"], 3, "has no cluster nope\n  again"),
        (&["--url", &nobody], 3, "the connection is refused"),
        (&["--url", &private], 3, "not trusted, or is for another host; check --ca-file"),
        (&["--url", &with_login], 64, "--url: give http://HOST:PORT"),
        (&[&main[..], &["--member", &entry, "--member", &direct[0]]].concat(), 3, "is the same server as"),
        (&[&main[..], &["--control-database", "other"]].concat(), 3, "already has a control table"),
    ];
    for (args, code, why) in refused {
        let (printed, said) = init(login, args, code).await?;
        contains(&said, why)?;
        expect(
            "output, and a password in the error",
            &(printed.as_str(), said.contains("hunter2")),
            &("", false),
        )?;
    }
    let (_, said) = init((login.0, "wrong"), &main, 3).await?;
    contains(
        &said,
        "refused the user harness or its password; check CLICKHOUSE_USER or --clickhouse-user, and CLICKHOUSE_PASSWORD",
    )
}
