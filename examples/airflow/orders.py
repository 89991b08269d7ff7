"""Airflow: a new generation of shop.orders each day, built by dbt and published. Workers need dbt-clickhouse and kubectl."""
import os
import subprocess
from datetime import datetime, timezone

from airflow.sdk import dag, task

PROJECT = os.environ["DBT_PROJECT_DIR"]  # such as examples/dbt


@task(retries=2)
def build() -> str:
    """Each try builds a candidate of its own; what dbt prints is the manifest."""
    # With the dbt package, use "build", which also tests the candidate.
    command = ["dbt", "--quiet", "run", "--select", "orders"]
    done = subprocess.run(command, cwd=PROJECT, check=False, stdout=subprocess.PIPE, text=True)
    if done.returncode:
        raise RuntimeError(f"dbt failed:\n{done.stdout}")  # dbt prints its errors there too
    return done.stdout


@task(retries=2)
def publish(manifest: str) -> None:
    """Each try goes on with the same object."""
    for command in (
        ["apply", "--validate=strict"],  # an outdated CRD must refuse a check, not drop it
        ["wait", "--for=jsonpath={.status.outcome}", "--timeout=30m"],
        ["wait", "--for=jsonpath={.status.outcome}=Succeeded", "--timeout=0"],
    ):
        subprocess.run(["kubectl", *command, "-f", "-"], input=manifest, check=True, text=True)


@dag(schedule="@daily", start_date=datetime(2026, 11, 30, tzinfo=timezone.utc), catchup=False, max_active_runs=1)
def orders():
    publish(build())


orders()
