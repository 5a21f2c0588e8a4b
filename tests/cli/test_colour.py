"""Severities are coloured on a terminal, unless NO_COLOR is set."""

import os
import re
import subprocess
import sys
from contextlib import suppress

import pytest

from tests.support.cases.shop import CLUSTER

pty = pytest.importorskip("pty")
STYLE = re.compile(r"\x1b\[([\d;]*)m")
RED = "31"


def on_terminal(command, environment):
    """Run *command* with a pseudo-terminal as its standard output, and return what it printed."""
    reader, writer = pty.openpty()
    chunks = []
    with subprocess.Popen(command, stdout=writer, env=environment):
        os.close(writer)
        with suppress(OSError):  # Linux reports the end of a pty as EIO
            while chunk := os.read(reader, 4096):
                chunks.append(chunk)
    os.close(reader)
    return b"".join(chunks).decode().replace("\r\n", "\n")


@pytest.mark.slow
def test_an_outage_is_red_only_on_a_terminal_without_no_color(tmp_path):
    (file := tmp_path / "cluster.yaml").write_text(CLUSTER)
    command = [sys.executable, "-m", "gxsim", "lose", "node-1", "-f", file, "--for", "10m", "--no-advise"]
    environment = os.environ | {"TERM": "xterm", "COLUMNS": "100", "NO_COLOR": ""}
    coloured = on_terminal(command, environment)
    plain = on_terminal(command, environment | {"NO_COLOR": "1"})
    piped = subprocess.run(command, env=environment, capture_output=True, text=True, check=False).stdout
    assert RED in STYLE.match(coloured)[1].split(";")
    assert plain.startswith("OUTAGE")
    assert STYLE.sub("", coloured) == plain == piped
