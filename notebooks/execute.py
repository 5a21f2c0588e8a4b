"""Execute notebooks and store their outputs: ``python notebooks/execute.py [NOTEBOOK ...]``, by default all."""

import io
import sys
from base64 import b64decode, b64encode
from pathlib import Path
from tempfile import TemporaryDirectory

import nbformat
from nbclient import NotebookClient
from PIL import Image

ROOT = Path(__file__).resolve().parent.parent
CELL_TIMEOUT_S = 600
PALETTE_SIZE = 48  # enough for the flat colours of charts, at a fraction of the file size
WIDGET_VIEW = "application/vnd.jupyter.widget-view+json"


def execute(path: Path) -> None:
    """Run the notebook at *path*, and save it without anything that differs between runs or machines."""
    notebook = nbformat.read(path, as_version=4)
    with TemporaryDirectory() as folder:
        resources = {"metadata": {"path": folder}}
        options = {"timeout": CELL_TIMEOUT_S, "record_timing": False, "coalesce_streams": True}
        NotebookClient(notebook, resources=resources, **options).execute()
    notebook.metadata = {"kernelspec": notebook.metadata.kernelspec}
    for cell in notebook.cells:
        cell.metadata = {}
        if cell.cell_type == "code":
            cell.outputs = [_for_storage(output) for output in cell.outputs if not _needs_kernel(output)]
    text = nbformat.writes(notebook).replace(f"{ROOT.as_posix()}/", "")  # findings name the bundled manifests
    path.write_text(f"{text}\n", encoding="utf-8")


def _needs_kernel(output: nbformat.NotebookNode) -> bool:
    """Return True for a widget that has no static view."""
    data = output.get("data", {})
    return WIDGET_VIEW in data and "text/html" not in data


def _for_storage(output: nbformat.NotebookNode) -> nbformat.NotebookNode:
    data = output.get("data", {})
    data.pop(WIDGET_VIEW, None)
    if "image/png" in data:
        image, compressed = Image.open(io.BytesIO(b64decode(data["image/png"]))), io.BytesIO()
        image = image.convert("RGB").quantize(PALETTE_SIZE, Image.Quantize.MAXCOVERAGE, dither=Image.Dither.NONE)
        image.save(compressed, "png", optimize=True)
        data["image/png"] = b64encode(compressed.getvalue()).decode()
    return output


if __name__ == "__main__":
    for file in [*map(Path, sys.argv[1:])] or sorted(Path(__file__).parent.glob("*.ipynb")):
        execute(file)
        print(f"Executed {file.name}")
