"""clients.py WAY DATABASE TABLE HTTP_PORT TCP_PORT USER PASSWORD: inserts the buyer 1 and the seller 2 with a client's defaults."""

import sys

import clickhouse_connect
import clickhouse_driver

way, database, table, http_port, tcp_port, user, password = sys.argv[1:]
if way == "driver":
    native = clickhouse_driver.Client("127.0.0.1", port=int(tcp_port), user=user, password=password, database=database)
    native.execute(f"INSERT INTO {table} (buyer, seller) VALUES", [(1, 2)])
else:
    http = clickhouse_connect.get_client(host="127.0.0.1", port=int(http_port), username=user, password=password, database=database)
    if way == "named":
        http.insert(table, [(2, 1)], column_names=["seller", "buyer"])
    else:
        http.insert(table, [(1, 2)])
