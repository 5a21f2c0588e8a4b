"""Transcripts of failures and recoveries, showing how the control plane reacts."""

from pathlib import Path

import pytest

from tests.support.cases.recordings import played
from tests.support.paths import TESTS

TRANSCRIPTS = sorted((TESTS / "testdata" / "failures").glob("*.txt"))


@pytest.mark.parametrize("path", TRANSCRIPTS, ids=lambda p: p.stem)
def test_the_control_plane_tells_the_story_of_the_transcript(path: Path, request: pytest.FixtureRequest) -> None:
    told = played(path.read_text())
    if request.config.getoption("--rewrite", default=False):
        path.write_text(told)
    assert told == path.read_text()


def test_there_are_transcripts() -> None:
    assert len(TRANSCRIPTS) >= 8
