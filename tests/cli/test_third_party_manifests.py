"""Other people's manifests through every placement command. Transcripts pin each verdict and exit code.

``pytest --rewrite`` updates them; review what changed. The manifests are not part of this project, and are read from
a folder beside it.
"""

import re
import shlex
from pathlib import Path

import pytest
from typer.testing import CliRunner

from gxsim.cli import app
from tests.support.manifest_sets import VARIABLES
from tests.support.paths import SHARED, TESTS
from tests.support.sampling import in_turn

TRANSCRIPTS = TESTS / "testdata" / "other_peoples_manifests"
TWO_CLUSTERS = "manifests/third_party/np-guard+netpol-analyzer"  # refused as a whole: each of its folders is one
PATTERNS = ("manifests/third_party/*/", f"{TWO_CLUSTERS}/tests/*/", "truth/connectivity/*/manifests")
FOLDERS = sorted({str(path.relative_to(SHARED)) for name in PATTERNS for path in SHARED.glob(name)} - {TWO_CLUSTERS})
# These come in groups with the same transcript, whose NetworkPolicies differ. A quick run tries each group.
VARIANTS = [name for name in FOLDERS if re.search("/(multiple_topology|semanticDiff|with_end_port)", name)]
COMMANDS = (
    "place",
    "headroom",
    "survive --jobs 1 --no-score",
    "drain node-0",
    "whatif --remove-node node-0",
    "lose node-0",
)
NODES = "--node-shape count=3,cpu=8,memory=32Gi"
FIRST_LINES = 6  # the verdict and the worst rows


def transcript(folder: Path) -> str:
    """Each command about the manifests in *folder*, with its exit code and its first lines."""
    variables = [f"--set-var={pair}" for pair in VARIABLES.get(folder.name, "").split()]
    parts = []
    for command in COMMANDS:
        result = CliRunner().invoke(app, [*shlex.split(f"{command} {NODES}"), *variables, "-f", folder.name])
        assert result.exception is None or isinstance(result.exception, SystemExit), f"{command}: {result.exception}"
        assert result.exit_code in (0, 1), result.output
        lines = [line.rstrip() for line in result.stdout.splitlines() if line.strip()][:FIRST_LINES]
        parts.append("\n".join([f"$ gxsim {command}  # exit code {result.exit_code}", *lines]))
    return "\n\n".join(parts) + "\n"


@pytest.mark.slow
@pytest.mark.skipif(not FOLDERS, reason="other people's manifests are not beside this checkout")
@pytest.mark.parametrize("name", [name for name in FOLDERS if name not in VARIANTS] + in_turn(VARIANTS, 0))
def test_every_command_answers_as_in_the_transcript(
    name: str, monkeypatch: pytest.MonkeyPatch, request: pytest.FixtureRequest
) -> None:
    monkeypatch.chdir((SHARED / name).parent)
    monkeypatch.setenv("COLUMNS", "160")
    kind = "connectivity" if name.startswith("truth") else "third_party"
    file = TRANSCRIPTS / kind / f"{Path(name.removesuffix('/manifests')).name}.txt"
    now = transcript(SHARED / name)
    if request.config.getoption("--rewrite", default=False):
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(now)
    assert now == file.read_text()
