"""A copy of the sources that has all mutants at once: each function chooses, when it is called, which of its bodies it
runs. One build serves for all, where cargo-mutants builds once for each."""
import bisect
import json
import os
import pathlib
import re
import shutil
import subprocess

ROOT = pathlib.Path(__file__).resolve().parent.parent.parent
WORK = ROOT / "target" / "mutants"
TREE = WORK / "tree"
PACKAGE = "publication-protocol"
SWITCH = pathlib.Path(__file__).with_name("switch.rs")
# Of the others some compile programs, and some explore for long: what these catch is enough.
TESTS = ["rules", "fuzz"]

MARK = re.compile(r"/\*mutant (\d+):\*/|/\*:mutant\*/")


class Source:
    """A file, with the places that cargo-mutants names by line and column."""

    def __init__(self, name):
        self.text = (ROOT / name).read_text(encoding="utf-8")
        self.lines = line_starts(self.text)

    def span(self, span):
        return [self.lines[span[end]["line"] - 1] + span[end]["column"] - 1 for end in ("start", "end")]

    def body(self, function):
        """Where a function's statements begin and end, without the braces."""
        start, end = self.span(function["span"])
        name = function["function_name"].rsplit("::", 1)[-1]
        # A comment may name it too, or have a brace.
        code = re.sub(r"^\s*//.*$", lambda found: " " * len(found[0]), self.text[start:end], flags=re.M)
        head = re.search(rf"\bfn\s+{re.escape(name)}\b", code).end()
        return start + code.index("{", head) + 1, end - 1

    def mutated(self, mutant, start, end):
        left, right = self.span(mutant["span"])
        return self.text[start:left] + mutant["replacement"] + self.text[right:end]


def line_starts(text):
    return [0, *(found.end() for found in re.finditer("\n", text))]


def functions(mutants):
    """The numbers of the mutants of each function, the first of which stands for the function."""
    found = {}
    for number, mutant in mutants.items():
        found.setdefault((mutant["file"], *mutant["function"]["span"]["start"].values()), []).append(number)
    return list(found.values())


def switched(source, mutants):
    """The file's text with these mutants behind switches."""
    edits = []
    for numbers in functions(mutants):
        function = mutants[numbers[0]]["function"]
        start, end = source.body(function)
        # `impl Iterator` is one type, and each body returns another.
        several = "-> impl Iterator" in function["return_type"]
        other, this, close = ("crate::mutated::Chosen::Other(", "crate::mutated::Chosen::This(", ")") if several else ("", "", "")
        head = f"match crate::mutated::here({numbers[0]}, {numbers[-1]}) {{\n"
        for depth, number in enumerate(numbers):
            body = source.mutated(mutants[number], start, end)
            head += f"{number} => {other * depth}{this}{{/*mutant {number}:*/{body}\n/*:mutant*/}}{close * (depth + 1)}\n"
        edits += [(start, f"{head}_ => {other * len(numbers)}{{"), (end, f"\n}}{close * len(numbers)} }}")]
    text, last = "", 0
    for place, insertion in sorted(edits):
        text += source.text[last:place] + insertion
        last = place
    return text + source.text[last:]


def copy():
    """The sources as they are, and the switch. Times of change stay, so that cargo builds again only what changed."""
    shutil.rmtree(TREE, ignore_errors=True)
    files = subprocess.run(["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"], cwd=ROOT, check=True,
                           stdout=subprocess.PIPE, text=True)
    for name in filter(None, files.stdout.split("\0")):
        if (ROOT / name).is_file():
            (TREE / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy2(ROOT / name, TREE / name)
    source = TREE / "protocol" / "src"
    shutil.copy2(SWITCH, source / "mutated.rs")
    with open(source / "lib.rs", "r+", encoding="utf-8") as file:
        text = file.read()
        file.seek(0)
        file.write(f"#![allow(warnings)]\n{text}\n#[allow(missing_docs)]\npub mod mutated;\n")


def write(files, mutants):
    """Writes these files with their mutants; gives the lines of each in it."""
    places = {}
    for name in files:
        text = switched(Source(name), {number: mutant for number, mutant in mutants.items() if mutant["file"] == name})
        (TREE / name).write_text(text, encoding="utf-8")
        starts, marks = line_starts(text), list(MARK.finditer(text))
        lines = [bisect.bisect_right(starts, mark.start()) for mark in marks]
        places[name] = list(zip(lines[::2], lines[1::2], (int(mark[1]) for mark in marks[::2])))
    return places


def cargo(command, *arguments):
    """Runs cargo in the copy, in a target directory of its own; gives its messages, and whether it went well."""
    command = ["cargo", command, "--locked", "--profile", "mutants", "--target-dir", str(WORK / "build"), "-p", PACKAGE,
               "--message-format=json", *arguments]
    done = subprocess.run(command, cwd=TREE, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True)
    return [json.loads(line) for line in done.stdout.splitlines() if line.startswith("{")], done.returncode == 0


def build_tests():
    """Gives the messages, whether it went well, and the executable of each test."""
    messages, good = cargo("test", "--no-run", "--lib", *(f"--test={name}" for name in TESTS))
    return messages, good, {message["target"]["name"]: message["executable"] for message in messages
                            if message.get("executable") and message["profile"]["test"]}


def to_blame(messages, places):
    """The mutants that the compiler's errors are in, and the errors."""
    errors = [message["message"] for message in messages
              if message["reason"] == "compiler-message" and message["message"]["level"] == "error"]
    found = set()
    for error in errors:
        for span in sorted(error["spans"], key=lambda span: not span["is_primary"]):
            inside = [number for first, last, number in places.get(span["file_name"], ())
                      if first <= span["line_start"] <= last]
            if inside:
                found.add(inside[0])
                break
    return found, errors


def build(mutants):
    """Builds the tests, and takes out, round by round, the mutants that do not compile. Gives the others and the executables."""
    mutants, files = dict(mutants), sorted({mutant["file"] for mutant in mutants.values()})
    while True:
        places = write(files, mutants)
        # Checking finds nearly all of them, in a fraction of the time.
        messages, good = cargo("check", "--lib")
        if good:
            messages, good, executables = build_tests()
        if good:
            return mutants, executables
        wrong, errors = to_blame(messages, places)
        if not wrong:
            raise SystemExit("\n".join(error["rendered"] for error in errors) + "\ntools/mutants: the build failed")
        print(f"{len(wrong)} mutants do not compile", flush=True)
        mutants = {number: mutant for number, mutant in mutants.items() if number not in wrong}
