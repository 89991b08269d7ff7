"""`certify` on the cluster that `init --apply` has set up. Its report is kept."""

import json

from beds import SPACE, Bed
from first_rebuild import INIT, command, unregistered
from kube import ROOT, check, run
from members import HTTP

REPORT = ROOT / "target/certify-report.json"


def certified(bed: Bed) -> list[str]:
    """After init --apply, certify passes every feature that one shard has, and leaves no table"""
    REPORT.unlink(missing_ok=True)
    login = {"CLICKHOUSE_URL": f"http://127.0.0.1:{HTTP[0]}", "CLICKHOUSE_USER": "harness", "CLICKHOUSE_PASSWORD": bed.members.admin}
    with unregistered(bed):
        bed.install()
        command(bed, *INIT, "--partitions")
        said = run("target/image/publication-operator", "certify", "shop", "-n", SPACE, "--yes", "--report", REPORT, env=bed.env | login)
    features = json.loads(REPORT.read_text(encoding="utf-8"))["features"]
    return [
        said.rstrip(),
        check("what has not passed", [it["feature"] for it in features if it["result"] != "Passed"], ["rebalance"]),
        check("tables left", bed.members.tables("publication_certify_"), [{}, {}]),
    ]
