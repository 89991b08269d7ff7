"""The first screen of the README, on the cluster and the tables of `make kind-up`."""

import os
import re

import sample
import snippets
from beds import SPACE, Bed
from kube import ROOT, TOOLS, check, run
from members import PODS


def words(output: str) -> list[str]:
    """Leaves out what differs from run to run: the widths of columns, and an object's age."""
    return [word for word in output.split() if not re.fullmatch(r"\d+s", word)]


def first_screen(bed: Bed) -> list[str]:
    """The README's manifest and commands give the output that it shows, and a rollback takes the table and its rollup back"""
    sample.allow_rebuilds(bed)
    manifest = sample.prepare(bed)
    check(f"the README's manifest, against {manifest}", snippets.README_MANIFEST, (ROOT / manifest).read_text(encoding="utf-8"))
    seen = []
    for step in snippets.README_COMMANDS.split("$ ")[1:]:
        command, _, output = step.partition("\n")
        said = run("sh", "-c", command, env=bed.env | {"PATH": f"{TOOLS}:{os.environ['PATH']}"})
        check(command, words(said), words(output))
        seen.append(said.strip())
    seen.append(has_rows(bed, sample.CANDIDATE_ROWS))
    run("target/image/publication-operator", "rollback", "shop.orders", "-n", SPACE, env=bed.env)
    seen.append(has_rows(bed, sample.LIVE_ROWS))
    # The other cases have no rollup, and only the user and the rights of a plain `init`.
    bed.members.sql("ch-0", "DROP VIEW shop.daily_orders_view ON CLUSTER main")
    bed.register()
    bed.ready()
    return seen


def has_rows(bed: Bed, how_many: int) -> str:
    rows = sample.rows(how_many)
    totals = f"SELECT day, count(), sum(amount) FROM ({rows}) GROUP BY day ORDER BY day"
    expected = [bed.members.sql("ch-0", query) for query in (rows, totals)]
    queries = ("SELECT * FROM shop.orders ORDER BY id", "SELECT * FROM shop.daily_orders FINAL ORDER BY day")
    same = [[bed.members.sql(pod, query) for query in queries] == expected for pod in PODS]
    return check(f"whether each pod has {how_many} orders and their totals", same, [True] * 2)
