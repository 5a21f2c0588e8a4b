"""Check the manual's Python examples and ``tests/project/typed_api.py`` with ``mypy --strict`` (``make check``).

The source keeps the settings of ``pyproject.toml``, so that mypy's cache of it stays valid.
"""

import subprocess
import sys
import tempfile
from pathlib import Path

from examples import BLOCK, ROOT, pages_with_examples

# What --strict adds to pyproject.toml. It cannot be given by name for a single file.
STRICT = (
    "# mypy: disallow-any-generics, disallow-subclassing-any, disallow-untyped-calls, disallow-untyped-decorators, "
    "warn-return-any, no-implicit-reexport, strict-equality, extra-checks"
)


def extract_python(page: Path) -> str:
    """Return the Python blocks of *page* as one program with the same line numbers."""
    text, program = page.read_text("utf-8"), ""
    for block in BLOCK.finditer(text):
        if block["language"] == "python":
            program += "\n" * (text.count("\n", 0, block.start("text")) - program.count("\n")) + block["text"]
    return program


def main() -> int:
    programs = {"_".join(page.relative_to(ROOT).parts): extract_python(page) for page in pages_with_examples()}
    programs["typed_api.py"] = (ROOT / "tests" / "project" / "typed_api.py").read_text("utf-8")
    with tempfile.TemporaryDirectory() as folder:
        for name, program in programs.items():
            Path(folder, name).with_suffix(".py").write_text(f"{program}{STRICT}\n", "utf-8")
        return subprocess.run([sys.executable, "-m", "mypy", "gxsim", folder], cwd=ROOT, check=False).returncode


if __name__ == "__main__":
    sys.exit(main())
