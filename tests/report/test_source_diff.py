"""A diff quotes no credential and no control character, and git applies it with the options that gxsim names."""

import random
import shutil
import subprocess
from pathlib import Path

import pytest

from gxsim.analysis.fixes.edits.at_source import SourceChange
from gxsim.loader.write_back.shareable_lines import find_private_change, mark_harmless_lines, split_lines
from gxsim.report.common.patch_files import diff_file, source_files
from gxsim.report.failures.source import apply_instructions
from gxsim.report.text.printable import CONTROL_CHARACTERS
from tests.support.sampling import examples

SECRET = "swordfish"  # nothing in its form gives it away
PRIVATE = (
    f"password: {SECRET}\n",
    f"dbLogin: {SECRET}\n",
    f"url: postgres://app:{SECRET}@db/shop\n",
    f"image: https://ci:{SECRET}@registry.example/web\n",
    f"auth:\n  name: {SECRET}\n",
    f"tlsKey: |\n  {SECRET}\n  # {SECRET}\n",
    f"env:\n- name: DB\n  value: {SECRET}\n",
    f"env: [{{name: DB, value: {SECRET}}}]\n",
    f"args:\n  - --password\n  - {SECRET}\n",
    f"stringData:\n  name: {SECRET}\n",
    f"users:\n  - {SECRET}\n",
    f"# The password is {SECRET}\n",
    f"port: 80  # admin/{SECRET}\n",
    "name: left\u202eright\n",
    "# \x1b[2J\n",
)
HARMLESS = ("\n", "# Serves the shop.\n", "enabled: true\n", "resources:\n  limits: {memory: 1Gi}\n", "name: web\n")
FILE_NAMES = ("values.yaml", "my values.yaml", 'a"b\\c.yaml', "tab\t\x1b[2J\u202e東京.yaml")


def draw_edit(draw: random.Random) -> tuple[str, str]:
    """Return a text, and the same text with lines changed, added and removed between its entries."""
    old, new = "", "tolerations: []\n" if draw.random() < 0.3 else ""
    for number in range(draw.randint(1, 8)):
        entry = draw.choice(draw.choice([PRIVATE, HARMLESS]))
        line = f"replicas{number}: "
        before, after = draw.choice([("", ""), (f"{line}1\n", f"{line}2\n"), ("", f"{line}2\n"), (f"{line}1\n", "")])
        old, new = old + entry + before, new + entry + after
    ending = draw.choice(["\n", "\r\n"])
    return old.replace("\n", ending), new.replace("\n", ending)


@pytest.mark.skipif(not shutil.which("git"), reason="git is not on PATH")
@pytest.mark.slow_variations
@pytest.mark.parametrize("seed", range(examples(150)))
def test_a_diff_applies_and_quotes_nothing_private(seed, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    draw = random.Random(seed)
    old, new = draw_edit(draw)
    while old == new or find_private_change(old, new):  # difflib may prefer to move a private line
        old, new = draw_edit(draw)
    file = tmp_path.resolve() / draw.choice(FILE_NAMES)
    file.write_bytes(old.encode())
    change = SourceChange(texts={file: new})
    diff = source_files(change)["source.diff"]
    assert SECRET not in diff
    assert not CONTROL_CHARACTERS.search(diff.replace("\r\n", "\n"))
    Path("source.diff").write_bytes(diff.encode())
    (instruction,) = apply_instructions(change, Path())
    subprocess.run(instruction.partition(": ")[2].split(), check=True, capture_output=True)
    assert file.read_bytes().decode() == new


@pytest.mark.parametrize(
    ("old", "needs_option"),
    [
        ("password: abc\nreplicas: 1\n", False),
        ("replicas: 1\n\npassword: abc\n", False),
        ("replicas: 1\npin: 7\n", True),
    ],
)
def test_only_a_private_line_right_below_a_change_needs_an_option(old, needs_option, tmp_path):
    file = tmp_path.resolve() / "values.yaml"
    file.write_text(old)
    (instruction,) = apply_instructions(SourceChange(texts={file: old.replace(": 1", ": 2")}), tmp_path)
    assert ("--unidiff-zero" in instruction) == needs_option


@pytest.mark.parametrize("text", ["spec:\n  # x7Kq-92mZ\n", f"tlsKey: |\n  # {SECRET}\n"])
def test_a_comment_is_context_only_if_it_is_prose_outside_a_private_value(text):
    assert not mark_harmless_lines(split_lines(text))[-1]


@pytest.mark.parametrize(("name", "header"), [("a.yaml", "b/a.yaml"), ('a "b".yaml', r'"b/a \"b\".yaml"')])
def test_a_file_name_is_quoted_as_git_does(name, header, tmp_path):
    assert f"+++ {header}\n" in diff_file(tmp_path / name, tmp_path, "replicas: 2\n").text


def test_the_usual_lines_of_a_manifest_are_context():
    text = "---\nkind: Deployment\nspec:\n  replicas: 1  # For now.\n  selector:\n    matchLabels: {tier: web}\n"
    assert all(mark_harmless_lines(split_lines(text)))


@pytest.mark.parametrize(
    ("line", "is_private"),
    [
        ("{replicas: 1, password: abc}", True),
        ('{"replicas": 1, "env": [{"name": "API_TOKEN", "value": "abc"}]}', True),
        ('[{"replicas": 1}, {"kind": "Secret", "data": {"a": "YWJj"}}]', True),
        ("replicas: 1  # the password is abc", True),
        ("replicas: 1  # \u202e", True),
        ("values: {replicas: 1, login: violet-otter}", True),
        ("replicas: 1  # violet-otter-4821", True),
        ("replicas: 1  # see https://example.com/issues/12", False),
        ("{replicas: 1, existingSecret: db, logLevel: info}", False),
        ("\ufeffreplicas: 1\t# see OPS-12\r", False),
    ],
)
def test_a_changed_line_is_private_only_on_evidence(line, is_private):
    old = f"a: b\n{line}\n" if line.isascii() else f"{line}\n"
    assert (find_private_change(old, old.replace(": 1", ": 2")) is not None) == is_private
