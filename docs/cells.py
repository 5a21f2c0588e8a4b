"""Run Python cells as a notebook would, for ``examples.py``.

Reads a JSON list of ``[source, image]`` pairs from standard input, and prints a JSON list with the output of each cell.
If a cell has an image path, its last expression must be a figure, which is saved there.
"""

import ast
import gc
import io
import json
import sys
from contextlib import redirect_stdout
from typing import Any

IMAGE_DPI = 100


def run_cell(source: str, image: str, variables: dict[str, Any]) -> str:
    """Execute *source*, and return what it prints, followed by the value of its last expression."""
    module = ast.parse(source)
    last = module.body.pop() if isinstance(module.body[-1], ast.Expr) else None
    value = None
    with redirect_stdout(io.StringIO()) as output:
        exec(compile(module, "<cell>", "exec"), variables)
        if isinstance(last, ast.Expr):
            value = eval(compile(ast.Expression(last.value), "<cell>", "eval"), variables)
        if image:
            value.savefig(image, dpi=IMAGE_DPI)
        elif value is not None:
            print(repr(value))
    return "".join(f"{line.rstrip()}\n" for line in output.getvalue().splitlines())


if __name__ == "__main__":
    gc.set_threshold(100_000, 20, 20)  # as for a command
    notebook: dict[str, Any] = {"__name__": "__main__"}
    json.dump([run_cell(source, image, notebook) for source, image in json.load(sys.stdin)], sys.stdout)
