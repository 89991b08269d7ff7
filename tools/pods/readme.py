"""The first screen of the README, on the cluster and the tables of `make kind-up`."""

import os
import re

import sample
import snippets
from beds import Bed
from kube import ROOT, TOOLS, check, run
from members import PODS


def words(output: str) -> list[str]:
    """Leaves out what differs from run to run: the widths of columns, and an object's age."""
    return [word for word in output.split() if not re.fullmatch(r"\d+s", word)]


def first_screen(bed: Bed) -> list[str]:
    """The README's manifest and commands give the output that it shows, and the candidate's rows on every replica"""
    manifest = sample.prepare(bed)
    check(f"the README's manifest, against {manifest}", snippets.README_MANIFEST, (ROOT / manifest).read_text(encoding="utf-8"))
    seen = []
    for step in snippets.README_COMMANDS.split("$ ")[1:]:
        command, _, output = step.partition("\n")
        said = run("sh", "-c", command, env=bed.env | {"PATH": f"{TOOLS}:{os.environ['PATH']}"})
        check(command, words(said), words(output))
        seen.append(said.strip())
    expected = bed.members.sql("ch-0", sample.rows(sample.CANDIDATE_ROWS))
    same = [bed.members.sql(pod, "SELECT * FROM shop.orders ORDER BY id") == expected for pod in PODS]
    return [*seen, check("whether each pod has the candidate's rows", same, [True] * 2)]
