"""dlt loads the rows into a table of its own, ClickHouse copies them into a candidate, and the manifest is printed:

    python orders.py > orders.json && kubectl apply -f orders.json
"""
import json
from datetime import datetime, timezone

import dlt

DATABASE, TARGET, CLUSTER = "shop", "orders", "main"
ALLOW_EMPTY = False  # whether an empty load may replace the live table


@dlt.resource(name=TARGET, primary_key="id", write_disposition="replace")  # a key is not Nullable, as ORDER BY wants it
def rows():
    yield {"id": 1, "value": "from your source"}


def candidate(client) -> dict:
    """Builds it under a new name for each run."""
    suffix = datetime.now(timezone.utc).strftime("%Y%m%d%H%M%S")
    name = f"{TARGET}__pub_{suffix}"
    table = f"{DATABASE}.{name}"
    columns = "id, value"  # without dlt's own
    select = f"SELECT {columns} FROM {client.make_qualified_table_name(TARGET)}"
    client.execute_sql(
        f"CREATE TABLE {table} ON CLUSTER {CLUSTER} "
        "ENGINE = ReplicatedMergeTree('/clickhouse/tables/{uuid}/{shard}', '{replica}') ORDER BY id "
        f"EMPTY AS {select}"
    )
    # A replicated table drops an inserted block that equals an earlier one, even within one INSERT.
    # Where the server has the newer settings, they override insert_deduplicate.
    newer = client.execute_sql("SELECT name FROM system.settings WHERE name IN ('deduplicate_insert', 'deduplicate_insert_select')")
    settings = ", ".join(["insert_deduplicate = 0", *(f"{setting} = 'disable'" for [setting] in newer)])
    client.execute_sql(f"INSERT INTO {table} ({columns}) SETTINGS {settings} {select}")
    [[count]] = client.execute_sql(f"SELECT count() FROM {table}")
    if count == 0 and not ALLOW_EMPTY:
        raise ValueError(f"{table} has no rows, and publishing it would empty {DATABASE}.{TARGET}. Check the source, or set ALLOW_EMPTY.")
    return {
        "apiVersion": "clickhouse.dpone.dev/v1alpha1",
        "kind": "ClusterPublication",
        "metadata": {"name": f"{TARGET}-{suffix}", "namespace": "shop"},
        "spec": {
            "clusterRef": {"name": "analytics", "namespace": "platform"},
            "database": DATABASE,
            "target": TARGET,
            "candidate": name,
            "rows": {"exact": count},
            "invocationId": f"dlt:{table}",
        },
    }


if __name__ == "__main__":
    pipeline = dlt.pipeline("orders", destination="clickhouse", dataset_name="staging")
    pipeline.run(rows())
    with pipeline.sql_client() as sql:
        print(json.dumps(candidate(sql)))
