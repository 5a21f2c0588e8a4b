"""Run the examples in the README and the manual, and write their output back into the pages.

A ``console`` block holds commands after ``$`` and their output. They run in the folder ``example`` that ``gxsim init
--examples`` writes, in the order of the page. A block whose first line is a comment with a file name is saved under
that name first. The ``python`` blocks of a page run like the cells of one notebook. A ``text`` block right after a cell
holds its output, and an image right after a cell is the figure that it returns. Other blocks, such as ``sh``, are not
run.
"""

import gc
import io
import json
import os
import re
import shlex
import subprocess
import sys
import tempfile
from contextlib import chdir, redirect_stderr, redirect_stdout
from pathlib import Path
from unittest.mock import patch

from gxsim import cli
from gxsim.commands.inputs.init.report.scaffold import write_examples

DOCS = Path(__file__).resolve().parent
ROOT = DOCS.parent
BLOCK = re.compile(r"^```(?P<language>\w+)\n(?P<text>.*?)^```$", re.MULTILINE | re.DOTALL)
CELL = re.compile(
    r"^```python\n(?P<source>(?:(?!```).*\n)*)```\n"
    r"(?:\n```text\n(?P<output>(?:(?!```).*\n)*)```\n|\n!\[.*\]\((?P<image>.*)\)\n)?",
    re.MULTILINE,
)
FILE_NAME = re.compile(r"# ([\w-]+\.\w+)\n")
PLAIN_COMMAND = re.compile(r"gxsim (?:[\w ./,:=%+-]|'[^']*')+")  # needs nothing of a shell but its quoting
FIRST_RUN_NOTICE = re.compile(r"^warning: .*\(first run only\)\n", re.MULTILINE)  # depends on the machine's cache
ENVIRONMENT = {
    "COLUMNS": "100",
    "GIT_AUTHOR_EMAIL": "docs@example.com",
    "GIT_AUTHOR_NAME": "docs",
    "GIT_COMMITTER_EMAIL": "docs@example.com",
    "GIT_COMMITTER_NAME": "docs",
    "GIT_CONFIG_GLOBAL": os.devnull,
    "GXSIM_PROGRESS": "0",
    "LINES": "1000",  # or a tall answer repeats its verdict
    "MPLBACKEND": "Agg",
    "PATH": f"{Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}",
    "PYTHONPATH": str(ROOT),
    "PYTHONUTF8": "1",
}


def pages_with_examples() -> list[Path]:
    """List the hand-written pages that have something to run."""
    pages = [ROOT / "README.md", *sorted(DOCS.rglob("*.md"))]
    written = [page for page in pages if page.parent.name != "reference"]
    return [page for page in written if re.search("^```(console|python)$", page.read_text("utf-8"), re.MULTILINE)]


def with_current_output(page: Path, *, saves_figures: bool = False) -> str:
    """Return the text of *page* with the output that its examples print now.

    Figures are always drawn, but replace the page's images only if it *saves_figures*.
    """
    with tempfile.TemporaryDirectory() as scratch:
        folder = write_examples(Path(scratch)) / "example"

        def run_block(block: re.Match[str]) -> str:
            if block["language"] == "console":
                commands = re.findall(r"^\$ (.*)$", block["text"], re.MULTILINE)
                return f"```console\n{''.join(_transcript(command, folder) for command in commands)}```"
            if block["language"] != "python" and (name := FILE_NAME.match(block["text"])):
                (folder / name[1]).write_text(block["text"], "utf-8")
            return block[0]

        text = BLOCK.sub(run_block, page.read_text("utf-8"))
        return _with_cell_outputs(text, folder, page.resolve().parent if saves_figures else None)


def _with_cell_outputs(text: str, folder: Path, page_folder: Path | None) -> str:
    """Run the Python cells of *text* in *folder*. Their figures are saved relative to *page_folder*, or discarded."""
    cells = []
    for cell in CELL.finditer(text):
        image = ""
        if cell["image"]:
            image = str(page_folder / cell["image"] if page_folder else folder / Path(cell["image"]).name)
        cells.append((cell["source"], image))
    if not cells:
        return text
    process = subprocess.run(
        [sys.executable, str(DOCS / "cells.py")],
        input=json.dumps(cells),
        cwd=folder,
        env=os.environ | ENVIRONMENT,
        capture_output=True,
        encoding="utf-8",
        check=False,
    )
    if process.returncode:
        raise RuntimeError(f"a Python example failed:\n{process.stderr}")
    outputs = iter(json.loads(process.stdout))

    def fill_in(cell: re.Match[str]) -> str:
        output = next(outputs)
        if cell["output"] is None:
            return cell[0]
        return f"```python\n{cell['source']}```\n\n```text\n{output}```\n"

    return CELL.sub(fill_in, text)


def _transcript(command: str, folder: Path) -> str:
    """Run *command* in *folder*. Exit code 1 is an answer, such as an outage, and any other failure is an error."""
    if PLAIN_COMMAND.fullmatch(command):  # most answers take less time than importing gxsim again
        output, code = _run_gxsim(shlex.split(command), folder)
    else:
        output, code = _run_shell(command, folder)
    if code not in (0, 1):
        raise RuntimeError(f"{command} exited with {code}:\n{output}")
    return f"$ {command}\n{FIRST_RUN_NOTICE.sub('', output)}"


def _run_gxsim(words: list[str], folder: Path) -> tuple[str, int]:
    """Run the command line in this process, and return its output and exit code."""
    output = io.StringIO()
    with (
        chdir(folder),
        patch.dict(os.environ, ENVIRONMENT),
        patch.object(sys, "argv", words),
        redirect_stdout(output),
        redirect_stderr(output),
    ):
        try:
            cli.main()
        except SystemExit as end:
            return output.getvalue(), int(end.code or 0)
    return output.getvalue(), 0


def _run_shell(command: str, folder: Path) -> tuple[str, int]:
    process = subprocess.run(
        ["bash", "-c", command],
        cwd=folder,
        env=os.environ | ENVIRONMENT,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        encoding="utf-8",
        check=False,
    )
    return process.stdout, process.returncode


if __name__ == "__main__":
    gc.set_threshold(100_000, 20, 20)  # as for a command
    for path in [Path(name) for name in sys.argv[1:]] or pages_with_examples():
        path.write_text(with_current_output(path, saves_figures=True), "utf-8")
