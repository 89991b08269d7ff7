"""Applies the edits of all bugs to the protocol's source text, in memory."""

import re
from dataclasses import dataclass
from itertools import pairwise
from pathlib import Path

from planting.bugs import ROOT, SWITCH, Bug, Edit, PlantingError

SOURCE = ROOT / "protocol" / "src"
VARIABLE = "PUBLICATION_PLANTED_BUG"
TOKEN = re.compile(r"""//[^\n]*|\br(#*)".*?"\1|"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])'|\w+|\S""", re.S)

# Appended to lib.rs. The variable is read once, so that a step of the driver stays a function of its input.
RUN_TIME_SWITCH = f"""
fn planted(bug: &str) -> bool {{
    static ACTIVE: std::sync::OnceLock<String> = std::sync::OnceLock::new();
    ACTIVE.get_or_init(|| std::env::var("{VARIABLE}").unwrap_or_default()) == bug
}}
"""


class Code:
    """Rust text as tokens, without comments and trailing commas."""

    def __init__(self, text: str) -> None:
        self.text = text
        found = [token for token in TOKEN.finditer(text) if not token[0].startswith("//")]
        trailing = {index for index, (token, following) in enumerate(pairwise(found)) if token[0] == "," and following[0] in ")]}"}
        self.tokens = [token for index, token in enumerate(found) if index not in trailing]
        self.words = [token[0] for token in self.tokens]
        self.joined = "\0" + "\0".join(self.words) + "\0"

    def occurrences(self, part: Code) -> list[int]:
        """The index of the first token of each occurrence."""
        return [self.joined.count("\0", 0, found.start()) for found in re.finditer(re.escape(part.joined), self.joined)]


@dataclass(frozen=True, order=True)
class Change:
    start: int
    end: int
    bug: str
    text: str


def common_prefix(left: list[str], right: list[str]) -> int:
    return next((index for index, (a, b) in enumerate(zip(left, right, strict=False)) if a != b), min(len(left), len(right)))


def locate(bug: Bug, edit: Edit, files: dict[Path, Code]) -> tuple[Path, Change]:
    """Only the tokens that differ are changed, so that several bugs can share an anchor."""
    # A comma at the end of the anchor may be a trailing one in the source. It stays there either way.
    comma = "," if edit.find.strip().endswith(",") else ""
    find, replace = (Code(text.strip().removesuffix(comma)) for text in (edit.find, edit.replace))
    places = [(path, index) for path, code in files.items() for index in code.occurrences(find)]
    if len(places) != 1:
        where = "".join(f"\n    in {path.relative_to(ROOT)}" for path, _ in places)
        problem = f"must occur once in protocol/src, but occurs {len(places)} times"
        raise PlantingError(f"{bug.file.relative_to(ROOT)}: {bug.name}: `{edit.find.strip()}` {problem}{where}")
    path, first = places[0]
    old = files[path].tokens[first : first + len(find.words)]
    # An insertion in front of the anchor can begin with the same tokens as the anchor. Keep it in one piece.
    prepends = replace.words[-len(old) :] == find.words
    head = 0 if prepends else common_prefix(find.words, replace.words)
    tail = common_prefix(find.words[head:][::-1], replace.words[head:][::-1])
    start = old[head - 1].end() if head else old[0].start()
    end = old[-tail].start() if tail else old[-1].end()
    text = replace.text[replace.tokens[head - 1].end() if head else 0 : replace.tokens[-tail].start() if tail else None]
    return path, Change(start, end, bug.name, re.sub(rf"\b{SWITCH}\b", f'crate::planted("{bug.name}")', text))


def apply(text: str, changes: list[Change]) -> str:
    ordered = sorted(changes)
    for before, after in pairwise(ordered):
        if after.start < before.end:
            raise PlantingError(f"{before.bug} and {after.bug} change the same code: `{text[after.start : before.end]}`")
    for change in reversed(ordered):
        text = text[: change.start] + change.text + text[change.end :]
    return text


def patched_files(bugs: list[Bug]) -> dict[Path, str]:
    """The new text of each file that changes."""
    paths = [path for path in sorted(SOURCE.rglob("*.rs")) if not path.is_relative_to(SOURCE / "model")]
    files = {path: Code(path.read_text(encoding="utf-8")) for path in paths}
    changes: dict[Path, list[Change]] = {SOURCE / "lib.rs": []}
    problems = []
    for bug in bugs:
        for edit in bug.edits:
            try:
                path, change = locate(bug, edit, files)
                changes.setdefault(path, []).append(change)
            except PlantingError as error:
                problems.append(str(error))
    if problems:
        raise PlantingError("\n".join(problems))
    patched = {path: apply(files[path].text, its) for path, its in changes.items()}
    patched[SOURCE / "lib.rs"] += RUN_TIME_SWITCH
    return patched
