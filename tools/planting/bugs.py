"""Reads the bugs in protocol/planted/. The README there describes the format."""

import tomllib
from collections import Counter
from dataclasses import dataclass
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
FOLDER = ROOT / "protocol" / "planted"
SWITCH = "PLANTED"

# Each of these rules must have a bug that removes its guard.
REQUIRED_RULES = [
    *["A-8", "B-6", "B-7", "C-3", "C-4", "C-5", "C-6", "C-7", "C-8", "C-11", "C-12", "C-14", "D-3", "D-4", "D-5", "F"],
    *["G-1", "G-2", "G-3", "G-4", "G-5", "H-2", "J-1", "J-2", "J-3", "N-2", "N-4", "N-5", "N-6", "N-7"],
]


class PlantingError(Exception):
    """A problem that the tool reports without a traceback."""


@dataclass(frozen=True)
class Edit:
    find: str
    replace: str


@dataclass(frozen=True)
class Bug:
    file: Path
    name: str
    rule: str
    description: str
    edits: tuple[Edit, ...]
    caught_by: str | None = None
    model: str | None = None

    def __str__(self) -> str:
        return f"{self.rule:5} {self.name}: {self.description}"


def read(file: Path) -> list[Bug]:
    try:
        tables = tomllib.loads(file.read_text(encoding="utf-8"))["bug"]
        return [Bug(file, edits=tuple(Edit(**edit) for edit in table.pop("edit")), **table) for table in tables]
    except (tomllib.TOMLDecodeError, KeyError, TypeError) as error:
        raise PlantingError(f"{file.relative_to(ROOT)} does not have the format of protocol/planted/README.md: {error!r}") from error


def load() -> list[Bug]:
    bugs = [bug for file in sorted(FOLDER.glob("*.toml")) for bug in read(file)]
    problems = [f"{count} bugs are named {name}" for name, count in Counter(bug.name for bug in bugs).items() if count > 1]
    problems += [f"{bug.name}: no replacement uses {SWITCH}" for bug in bugs if not any(SWITCH in edit.replace for edit in bug.edits)]
    problems += [f"rule {rule} has no bug" for rule in REQUIRED_RULES if all(bug.rule != rule for bug in bugs)]
    if problems:
        raise PlantingError("\n".join(problems))
    return bugs
