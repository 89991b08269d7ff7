"""Inserts with clickhouse-connect, and in one session of the native protocol, until standard input ends.

No insert is repeated, and an error ends the process. The ids count from 0, and the last line has their number.
"""
import itertools
import select
import sys
from concurrent.futures import ThreadPoolExecutor

import clickhouse_connect
import clickhouse_driver

PACE_SECONDS = 2
AT = 1_774_000_000

database, user, http_port, tcp_port = sys.argv[1:]
http = clickhouse_connect.get_client(host="127.0.0.1", port=int(http_port), username=user, database=database, query_retries=0)
native = clickhouse_driver.Client("127.0.0.1", port=int(tcp_port), user=user, database=database)
native.execute("CREATE TEMPORARY TABLE same_session (id UInt8)")

with ThreadPoolExecutor() as pool:
    for first in itertools.count(step=2):
        over_http = pool.submit(http.insert, "events", [(first, 1, AT)])
        native.execute("INSERT INTO events VALUES", [(first + 1, 2, AT)])
        over_http.result()
        if first == 0:
            print("started", flush=True)
        if select.select([sys.stdin], [], [], PACE_SECONDS)[0]:
            break
native.execute("SELECT * FROM same_session")
print(first + 2)
