"""The manual states every named assumption, and each is in use."""

import re
from pathlib import Path

import pytest

import gxsim
from gxsim.model.base.notes import NamedAssumption

PACKAGE = Path(gxsim.__file__).parent


def test_the_manual_lists_exactly_the_named_assumptions():
    page = (PACKAGE.parent / "docs/concepts/limitations.md").read_text()
    section = page.partition("\n## Assumptions\n")[2].partition("\n## ")[0]
    _heading, *sentences = re.findall(r"^\| (.+?) \|", section, re.MULTILINE)
    assert sentences == [assumption.value for assumption in NamedAssumption]


@pytest.mark.slow
def test_every_named_assumption_is_used():
    source = "".join(path.read_text() for path in PACKAGE.rglob("*.py"))
    assert set(re.findall(r"NamedAssumption\.(\w+)", source)) == set(NamedAssumption.__members__)
