"""Run the examples in the README and the manual, and write their output back into the pages.

A ``console`` block holds commands after ``$`` and their output. They run in a copy of ``docs/example``, in the order of
the page. A block whose first line is a comment with a file name is saved under that name first. The ``python`` blocks
of a page run as one script. Other blocks, such as ``sh``, are not run.
"""

import os
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

DOCS = Path(__file__).resolve().parent
ROOT = DOCS.parent
BLOCK = re.compile(r"^```(?P<language>\w+)\n(?P<text>.*?)^```$", re.MULTILINE | re.DOTALL)
FILE_NAME = re.compile(r"# ([\w-]+\.\w+)\n")
ENVIRONMENT = {
    "COLUMNS": "100",
    "GIT_AUTHOR_EMAIL": "docs@example.com",
    "GIT_AUTHOR_NAME": "docs",
    "GIT_COMMITTER_EMAIL": "docs@example.com",
    "GIT_COMMITTER_NAME": "docs",
    "GIT_CONFIG_GLOBAL": os.devnull,
    "GXSIM_PROGRESS": "0",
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


def with_current_output(page: Path) -> str:
    """Return the text of *page* with the output that its commands print now."""
    with tempfile.TemporaryDirectory() as scratch:
        for name in ("example", "example-study"):
            shutil.copytree(DOCS / name, Path(scratch, name))
        folder, python_blocks = Path(scratch, "example"), []

        def run_block(block: re.Match[str]) -> str:
            if block["language"] == "console":
                commands = re.findall(r"^\$ (.*)$", block["text"], re.MULTILINE)
                return f"```console\n{''.join(_transcript(command, folder) for command in commands)}```"
            if block["language"] == "python":
                python_blocks.append(block["text"])
            elif name := FILE_NAME.match(block["text"]):
                (folder / name[1]).write_text(block["text"], "utf-8")
            return block[0]

        text = BLOCK.sub(run_block, page.read_text("utf-8"))
        if python_blocks:
            _run([sys.executable, "-c", "\n".join(python_blocks)], folder, exit_codes=(0,))
        return text


def _transcript(command: str, folder: Path) -> str:
    return f"$ {command}\n{_run(['bash', '-c', command], folder, exit_codes=(0, 1))}"


def _run(arguments: list[str], folder: Path, exit_codes: tuple[int, ...]) -> str:
    process = subprocess.run(
        arguments,
        cwd=folder,
        env=os.environ | ENVIRONMENT,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        encoding="utf-8",
        check=False,
    )
    if process.returncode not in exit_codes:
        raise RuntimeError(f"{arguments[-1]} exited with {process.returncode}:\n{process.stdout}")
    return process.stdout


if __name__ == "__main__":
    for path in [Path(name) for name in sys.argv[1:]] or pages_with_examples():
        path.write_text(with_current_output(path), "utf-8")
