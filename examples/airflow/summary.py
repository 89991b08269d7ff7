"""Airflow: rebuilds shop.summary from a query each day.

Workers need kubectl with the plugin, and CLICKHOUSE_URL, CLICKHOUSE_CLUSTER, CLICKHOUSE_USER and CLICKHOUSE_PASSWORD.
"""
import subprocess
from datetime import UTC, datetime

from airflow.sdk import dag, get_current_context, task
from airflow.sdk.exceptions import AirflowFailException

QUERY = "SELECT id, any(value) AS value FROM staged GROUP BY id"
WORTH_A_RETRY = (2, 3)  # not finished yet; a server was unavailable


@task(retries=2)
def publish() -> None:
    """Every try of a run has the same id, so a retry resumes the publication and does not load again."""
    table = ["-n", "shop", "--cluster", "platform/analytics", "--database", "shop", "--target", "summary"]
    terms = ["--unique", "id", "--retain", "1d", "--deadline", "6h", "--timeout", "30m"]
    run = ["--invocation-id", get_current_context()["run_id"]]
    code = subprocess.call(["kubectl", "publication", "publish", *table, "--query", QUERY, *terms, *run])
    if code in WORTH_A_RETRY:
        raise RuntimeError(f"publish ended with exit code {code}")
    if code:
        raise AirflowFailException(f"publish ended with exit code {code}, and a retry would too")


@dag(schedule="@daily", start_date=datetime(2026, 11, 30, tzinfo=UTC), catchup=False, max_active_runs=1)
def summary() -> None:
    publish()


summary()
