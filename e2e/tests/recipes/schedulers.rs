//! The Airflow and dlt examples on the real tools, which only `make test-full` installs.

use crate::{Bed, Case, SOON, SPACE, case};
use publication_e2e::{Result, paths};

pub const CASES: &[Case] = &[case!(real_dlt_runs_both_examples), case!(real_airflow_runs_both_examples)];

/// The shell of [`Bed::sh`], with the real tools in place of the stand-ins, and with the kubectl plugin.
async fn sh(bed: &Bed, text: &str) -> Result<String> {
    let venv = paths::existing(paths::root().join(".tools/venv-schedulers/bin"), "tools/setup schedulers")?;
    let (venv, operator) = (venv.display(), paths::operator()?);
    let (operator, native_port) = (operator.display(), bed.env.cluster.member(0)?.spec.tcp_port);
    let dlt = "DESTINATION__CLICKHOUSE__CREDENTIALS_";
    let settings = format!(
        r#"unset PYTHONPATH PYTHONDONTWRITEBYTECODE
        mkdir -p "$HOME/bin"; ln -sf '{operator}' "$HOME/bin/kubectl-publication"
        export PATH="{venv}:$HOME/bin:$PATH" PYTHONPYCACHEPREFIX="$PWD/target/pycache"
        export CLICKHOUSE_URL="http://$CLICKHOUSE_HOST:$CLICKHOUSE_PORT" CLICKHOUSE_CLUSTER=main
        export {dlt}_HOST="$CLICKHOUSE_HOST" {dlt}_PORT={native_port} {dlt}_HTTP_PORT="$CLICKHOUSE_PORT" {dlt}_SECURE=0
        export {dlt}_USERNAME="$CLICKHOUSE_USER" {dlt}_PASSWORD="$CLICKHOUSE_PASSWORD" {dlt}_DATABASE=shop
        export RUNTIME__DLTHUB_TELEMETRY=false DLT_DATA_DIR="$HOME/dlt"
        export AIRFLOW__CORE__DAGS_FOLDER="$PWD/examples/airflow" AIRFLOW__CORE__LOAD_EXAMPLES=False"#
    );
    bed.sh(&format!("{settings}\n{text}")).await
}

async fn real_dlt_runs_both_examples(bed: &Bed) -> Result<()> {
    let cluster = &bed.env.cluster;
    let created =
        sh(bed, "python examples/dlt/orders.py | kubectl apply -o 'jsonpath={.metadata.name}' -f -").await?;
    bed.env.wait_outcome(SPACE, &created, "Succeeded", SOON).await?;
    cluster.table_with_rows(SPACE, "customers", 3, 0).await?;
    sh(bed, "python examples/dlt/customers.py >&2").await?;
    for table in ["orders", "customers"] {
        assert_eq!(
            cluster.sql(1, &format!("SELECT * FROM shop.{table}")).await?.trim(),
            "1\tfrom your source"
        );
    }
    Ok(())
}

async fn real_airflow_runs_both_examples(bed: &Bed) -> Result<()> {
    let cluster = &bed.env.cluster;
    cluster.table_with_rows(SPACE, "summary", 3, 0).await?;
    bed.stage(5).await?;
    sh(bed, "airflow db migrate >&2; airflow dags test orders >&2; airflow dags test summary >&2").await?;
    assert_eq!(cluster.counts(SPACE, "orders").await?, [5, 5]);
    assert_eq!(cluster.counts(SPACE, "summary").await?, [1, 1]);

    bed.stage(0).await?;
    let said = sh(bed, "! airflow dags test summary 2>&1").await?;
    assert_eq!(said.matches("the load returned no rows").count(), 1, "a refusal is not retried: {said}");
    assert_eq!(cluster.counts(SPACE, "summary").await?, [1, 1]);
    Ok(())
}
