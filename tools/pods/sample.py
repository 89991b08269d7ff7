"""The table, its rollup, the candidate and the rights that `make kind-up` offers for a first publication and a first rebuild."""

import json
import secrets
from itertools import count
from pathlib import Path

from beds import SPACE, Bed
from cluster import STATE
from kube import ROOT

MANIFEST = Path("kind/orders.yaml")
DEFINITION = "(id UInt64, day Date, amount UInt64) ENGINE = ReplicatedMergeTree PARTITION BY toYYYYMM(day) ORDER BY id"
ROLLUP = "(day Date, orders UInt64, revenue UInt64) ENGINE = ReplicatedSummingMergeTree PARTITION BY toYYYYMM(day) ORDER BY day"
VIEW = "SELECT day, count() AS orders, sum(amount) AS revenue FROM shop.orders GROUP BY day"
LIVE_ROWS, CANDIDATE_ROWS = 1000, 1200


def rows(how_many: int) -> str:
    return f"SELECT number AS id, toDate('2026-11-01') + number % 30 AS day, number * 10 AS amount FROM numbers({how_many})"


def prepare(bed: Bed) -> Path:
    """Creates the tables that are missing, and returns the manifest that publishes the candidate.

    A publication runs once and a candidate's name is used once, so both get the next number after each publication.
    Each candidate has more rows than the one before, so that its publication shows.
    """
    applied = {found["metadata"]["name"] for found in bed.get("clusterpublications", "-n", SPACE)["items"]}
    number = next(number for number in count(1) if f"orders-{number}" not in applied)
    for kind, name, definition in (("TABLE", "orders", DEFINITION), ("TABLE", "daily_orders", ROLLUP),
                                   ("MATERIALIZED VIEW", "daily_orders_view", f"TO shop.daily_orders AS {VIEW}")):
        bed.members.sql("ch-0", f"CREATE {kind} IF NOT EXISTS shop.{name} ON CLUSTER main {definition}")
    create(bed, "orders", LIVE_ROWS)
    how_many = CANDIDATE_ROWS + 100 * (number - 1)
    create(bed, f"orders__pub_{number}", how_many)
    if number == 1:
        return MANIFEST
    text = (ROOT / MANIFEST).read_text(encoding="utf-8")
    text = text.replace("orders-1", f"orders-{number}").replace("orders__pub_1", f"orders__pub_{number}")
    renumbered = STATE / f"orders-{number}.yaml"
    renumbered.write_text(text.replace(f"exact: {CANDIDATE_ROWS}", f"exact: {how_many}"), encoding="utf-8")
    return renumbered.relative_to(ROOT)


def allow_rebuilds(bed: Bed) -> None:
    """Adds the user and the rights of `init --rebuilds`."""
    password = secrets.token_hex(16)
    bed.members.everywhere(f"CREATE USER OR REPLACE rebuilder IDENTIFIED BY '{password}'")
    bed.secret("platform", "ch-rebuilder", username="rebuilder", password=password)
    user = [{"op": "add", "path": "/spec/access/0/rebuildUser", "value": {"secretRef": {"name": "ch-rebuilder"}}}]
    bed.kubectl("-n", "platform", "patch", "publicationcluster/analytics", "--type=json", "-p", json.dumps(user))
    bed.grant("--rollups", "--rebalance")
    bed.ready()


def create(bed: Bed, table: str, how_many: int) -> None:
    members = bed.members
    members.sql("ch-0", f"CREATE TABLE IF NOT EXISTS shop.{table} ON CLUSTER main {DEFINITION}")
    if members.sql("ch-0", f"SELECT count() FROM shop.{table}") == "0":
        members.sql("ch-0", f"INSERT INTO shop.{table} {rows(how_many)}", insert_deduplicate=0)
    members.everywhere(f"SYSTEM SYNC REPLICA shop.{table}")
