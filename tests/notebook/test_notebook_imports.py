"""The first lines of a notebook import only what they need."""

import subprocess
import sys
from pathlib import Path

import pytest

from tests.support.small_runs import app, node, write

UNNEEDED = ("pandas", "networkx", "gxsim.analysis.questions.drain.drain", "gxsim.commands.failures.run.report.screen")
PROGRAM = f"""
import sys, gxsim
print("numpy" in sys.modules)
c = gxsim.cluster(sys.argv[1])
c.headroom()._repr_html_()
print("matplotlib" in sys.modules)
c._repr_html_()
print([name for name in {UNNEEDED} if name in sys.modules])
"""


@pytest.mark.slow
def test_a_cluster_and_its_headroom_load_nothing_that_they_do_not_need(tmp_path: Path) -> None:
    write(tmp_path, [node("a"), node("b"), *app("web", 2)], [], "1h")
    ended = subprocess.run([sys.executable, "-c", PROGRAM, tmp_path / "cluster.yaml"], capture_output=True, text=True)
    assert ended.stdout == "False\nFalse\n[]\n", ended.stderr
