"""How an edit is found in the source, and how several edits combine."""

import unittest

from planting.bugs import FOLDER, Bug, Edit, PlantingError
from planting.patch import SOURCE, Code, apply, locate


def planted(source: str, **edits: tuple[str, str]) -> str:
    files = {SOURCE / "a.rs": Code(source)}
    bugs = [Bug(FOLDER / "a.toml", name, "G-3", "a bug", (Edit(*edit),)) for name, edit in edits.items()]
    return apply(source, [locate(bug, bug.edits[0], files)[1] for bug in bugs])


class Patching(unittest.TestCase):
    def assert_same_code(self, left: str, right: str) -> None:
        self.assertEqual(Code(left).words, Code(right).words)

    def test_layout_comments_and_trailing_commas_are_ignored(self) -> None:
        result = planted("if f(\n    a, // why\n    b,\n) { x }", A=("if f(a, b)", "if f(a, b) && !PLANTED"))
        self.assert_same_code(result, 'if f(a, b) && !crate::planted("A") { x }')

    def test_match_arms_keep_their_commas(self) -> None:
        result = planted(
            "match a { B => 1, C => 2, }", A=("match a {", "match a { _ if PLANTED => 0,"), B=("C => 2,", "C if PLANTED => 3, C => 2,")
        )
        self.assert_same_code(result, 'match a { _ if crate::planted("A") => 0, B => 1, C if crate::planted("B") => 3, C => 2 }')

    def test_two_bugs_share_an_anchor(self) -> None:
        result = planted("if a { x }", A=("if a {", "if a || PLANTED {"), B=("if a {", "if PLANTED { y } if a {"))
        self.assert_same_code(result, 'if crate::planted("B") { y } if a || crate::planted("A") { x }')

    def test_two_bugs_cannot_change_the_same_code(self) -> None:
        with self.assertRaisesRegex(PlantingError, "A and B change the same code"):
            planted("f(a)", A=("f(a)", "f(PLANTED)"), B=("f(a)", "f(!PLANTED)"))

    def test_an_anchor_must_occur_once_as_whole_tokens(self) -> None:
        for source, times in [("f(a); f(a);", 2), ("of(a);", 0), ('g("f(a)"); // f(a)', 0)]:
            with self.subTest(source), self.assertRaisesRegex(PlantingError, f"occurs {times} times"):
                planted(source, A=("f(a)", "f(a || PLANTED)"))
