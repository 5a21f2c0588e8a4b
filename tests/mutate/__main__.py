"""Change one decision at a time, and list the changes that no quick test notices.

A mutant changes a comparison, ``and`` or ``or``, ``not``, ``min`` or ``max``, ``any`` or ``all``, or drops a guard. The
quick tests that execute its line then run in a copy of the checkout. By default, only the mirror folder and the tests
that import the module count; ``--tests tests`` tries all, which takes far longer. Code that runs only during import, in
another process or compiled by numba is listed as "not executed".

The exit code is 0 even if mutants survive, because some do not change what the code does.
"""

import argparse
import os
import pickle
import random
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Sequence
from pathlib import Path

from tests.mutate.mutants import Mutant
from tests.mutate.selection import find_mutants, plan_tests
from tests.support.paths import ROOT

NOT_COPIED = {".git", ".venv", ".hypothesis", ".mypy_cache", ".ruff_cache", "build", "dist", "out"}


def parse_arguments(arguments: Sequence[str] | None, root: Path) -> argparse.Namespace:
    def existing_path(text: str) -> str:
        path = (root / text).resolve()
        if not (path.is_relative_to(root) and (path.is_dir() or (path.is_file() and path.suffix == ".py"))):
            raise argparse.ArgumentTypeError(f"{text} is not a Python file or a folder in {root}")
        return path.relative_to(root).as_posix()

    parser = argparse.ArgumentParser(prog="python -m tests.mutate", description=__doc__)
    parser.add_argument("paths", nargs="*", type=existing_path, help="source files and folders (default: gxsim)")
    parser.add_argument("--since", metavar="COMMIT", help="only lines changed since then (default without paths: main)")
    parser.add_argument("--count", type=int, default=20, help="number of mutants to draw (default: 20)")
    parser.add_argument("--seed", type=int, default=0, help="seed of the draw (default: 0)")
    parser.add_argument(
        "--tests",
        nargs="+",
        default=[],
        type=existing_path,
        metavar="PATH",
        help="test files and folders, or `tests` for all (default: the mirror folder, and tests that import the file)",
    )
    options = parser.parse_args(arguments)
    if options.count < 1:
        parser.error("--count must be at least 1")
    if not options.paths:
        options.paths, options.since = ["gxsim"], options.since or "main"
    return options


def try_in_copy(root: Path, plan: dict[str, set[str]], mutants: Sequence[Mutant]) -> int:
    """Run the tests in a copy of *root*, so that mutants write nothing there and its files may change meanwhile."""
    with tempfile.TemporaryDirectory(prefix="mutate-") as folder:
        copy, scratch = Path(folder).resolve() / "checkout", Path(folder) / "tmp"
        shutil.copytree(root, copy, symlinks=True, ignore=lambda parent, _: NOT_COPIED if parent == str(root) else ())
        scratch.mkdir()
        # PYTHONPATH comes before the editable install.
        environment = {"GXSIM_FEW_EXAMPLES": "1", **os.environ, "PYTHONPATH": str(copy), "TMPDIR": str(scratch)}
        command = [sys.executable, "-m", "tests.mutate.runner"]
        job = pickle.dumps((plan, mutants))
        return subprocess.run(command, input=job, cwd=copy, env=environment, check=False).returncode


def main(arguments: Sequence[str] | None = None, root: Path = ROOT) -> int:
    root = root.resolve()
    options = parse_arguments(arguments, root)
    try:
        candidates = find_mutants(root, options.paths, options.since)
    except subprocess.CalledProcessError as error:
        print(f"Cannot list the changes since {options.since}: {error.stderr.strip()}", file=sys.stderr)
        return 2
    except SyntaxError as error:
        print(f"{error.filename}:{error.lineno}: {error.msg}", file=sys.stderr)
        return 2
    if not candidates:
        print("These lines hold no decision. Name other paths, or an earlier commit with --since.")
        return 0
    mutants = sorted(random.Random(options.seed).sample(candidates, min(options.count, len(candidates))))
    plan = plan_tests(root, {mutant.path for mutant in mutants}, options.tests)
    print(f"Trying {len(mutants)} of {len(candidates)} mutants with up to {len(plan)} test files.", file=sys.stderr)
    return try_in_copy(root, plan, mutants)


if __name__ == "__main__":
    sys.exit(main())
