"""dlt loads the rows into a table of its own, and `publish` makes them the new shop.customers, which must exist.

Besides dlt's credentials it needs CLICKHOUSE_URL, CLICKHOUSE_CLUSTER, CLICKHOUSE_USER and CLICKHOUSE_PASSWORD. The URL must be
that of the server that dlt writes to.
"""
import subprocess
import sys
from collections.abc import Iterator

import dlt


@dlt.resource(name="customers", primary_key="id", write_disposition="replace")
def rows() -> Iterator[dict[str, object]]:
    yield {"id": 1, "value": "from your source"}


if __name__ == "__main__":
    pipeline = dlt.pipeline("customers", destination="clickhouse", dataset_name="staging")
    pipeline.run(rows())
    with pipeline.sql_client() as sql:
        query = f"SELECT id, value FROM {sql.make_qualified_table_name('customers')}"  # without dlt's own columns
    table = ["-n", "shop", "--cluster", "platform/analytics", "--database", "shop", "--target", "customers"]
    sys.exit(subprocess.call(["kubectl", "publication", "publish", *table, "--query", query, "--unique", "id", "--retain", "1d"]))
