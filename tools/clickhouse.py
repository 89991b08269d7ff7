"""clickhouse.py PACKAGE_DIR server [ARGUMENT...]: runs the ClickHouse server that a chDB wheel contains.

The arguments after PACKAGE_DIR are those of the `clickhouse` program, so the tests start either in the same way.
"""

import ctypes
import os
import sys
from pathlib import Path
from typing import NoReturn

# int mainEntryClickHouseServer(int, char **)
ENTRY_POINT = "_Z25mainEntryClickHouseServeriPPc"


def serve(package: Path, arguments: list[str]) -> NoReturn:
    library = next((package / "chdb").glob("_chdb*.so"), None)
    if library is None:
        sys.exit(f"{package} has no chDB library: run tools/setup")
    # The watchdog forks, and a signal for this process would then miss the server.
    os.environ["CLICKHOUSE_WATCHDOG_ENABLE"] = "0"
    words = [b"clickhouse-server", *map(os.fsencode, arguments)]
    argv = (ctypes.c_char_p * (len(words) + 1))(*words, None)
    # Importing chdb would need pandas and would start its in-process engine.
    os._exit(ctypes.CDLL(str(library))[ENTRY_POINT](len(words), argv))


if __name__ == "__main__":
    if sys.argv[2:3] != ["server"]:
        sys.exit(__doc__)
    serve(Path(sys.argv[1]), sys.argv[3:])
