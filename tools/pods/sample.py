"""The table and the candidate that `make kind-up` offers for a first publication."""

from itertools import count
from pathlib import Path

from beds import SPACE, Bed
from cluster import STATE
from kube import ROOT

MANIFEST = Path("kind/orders.yaml")
DEFINITION = "(id UInt64, day Date, amount UInt64) ENGINE = ReplicatedMergeTree ORDER BY id"
LIVE_ROWS, CANDIDATE_ROWS = 1000, 1200


def rows(how_many: int) -> str:
    return f"SELECT number AS id, toDate('2026-11-01') + number % 30 AS day, number * 10 AS amount FROM numbers({how_many})"


def prepare(bed: Bed) -> Path:
    """Creates the tables that are missing, and returns the manifest that publishes the candidate.

    A publication runs once and a candidate's name is used once, so both get the next number after each publication.
    """
    applied = {found["metadata"]["name"] for found in bed.get("clusterpublications", "-n", SPACE)["items"]}
    number = next(number for number in count(1) if f"orders-{number}" not in applied)
    create(bed, "orders", LIVE_ROWS)
    create(bed, f"orders__pub_{number}", CANDIDATE_ROWS)
    if number == 1:
        return MANIFEST
    text = (ROOT / MANIFEST).read_text(encoding="utf-8")
    renumbered = STATE / f"orders-{number}.yaml"
    renumbered.write_text(text.replace("orders-1", f"orders-{number}").replace("orders__pub_1", f"orders__pub_{number}"), encoding="utf-8")
    return renumbered.relative_to(ROOT)


def create(bed: Bed, table: str, how_many: int) -> None:
    members = bed.members
    members.sql("ch-0", f"CREATE TABLE IF NOT EXISTS shop.{table} ON CLUSTER main {DEFINITION}")
    if members.sql("ch-0", f"SELECT count() FROM shop.{table}") == "0":
        members.sql("ch-0", f"INSERT INTO shop.{table} {rows(how_many)}", insert_deduplicate=0)
    members.everywhere(f"SYSTEM SYNC REPLICA shop.{table}")
