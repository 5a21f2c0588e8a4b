"""Notebooks run from top to bottom, use public names only, and are stored with their outputs."""

import re
from pathlib import Path

import nbformat
import pytest
from nbclient import NotebookClient

import gxsim
from tests.support.paths import ROOT

NOTEBOOKS = sorted((ROOT / "notebooks").glob("*.ipynb"))
MAX_IMAGE_BYTES = 150_000  # in Base64
# Collect garbage as rarely as a command does, and repeat a node failure in one other scheduling order only.
KERNEL_SETUP = (
    "import gc; gc.set_threshold(100_000, 20, 20); import gxsim.analysis.base.runs.order_search as s; s.MAX_RUNS = 2"
)


@pytest.fixture(params=NOTEBOOKS, ids=lambda path: path.name)
def notebook(request: pytest.FixtureRequest) -> nbformat.NotebookNode:
    return nbformat.read(request.param, as_version=4)


def test_it_is_stored_with_figures_and_without_errors(notebook: nbformat.NotebookNode) -> None:
    nbformat.validate(notebook)
    code = [cell for cell in notebook.cells if cell.cell_type == "code"]
    outputs = [output for cell in code for output in cell.outputs]
    assert [cell.execution_count for cell in code] == list(range(1, len(code) + 1))
    assert not [output for output in outputs if output.output_type == "error" or output.get("name") == "stderr"]
    images = [output.data["image/png"] for output in outputs if "image/png" in output.get("data", {})]
    assert 0 < max(map(len, images)) < MAX_IMAGE_BYTES


def test_it_is_stored_without_traces_of_the_machine(notebook: nbformat.NotebookNode) -> None:
    assert set(notebook.metadata) == {"kernelspec"}
    assert not any(cell.metadata for cell in notebook.cells)
    text = nbformat.writes(notebook)
    assert not re.search(r"(?<![\w+/])/(?:tmp|home|Users)/|0x[0-9a-f]{12}\b|model_id", text)
    assert str(ROOT) not in text


def test_it_uses_public_names_only(notebook: nbformat.NotebookNode) -> None:
    source = "\n".join(cell.source for cell in notebook.cells if cell.cell_type == "code")
    assert set(re.findall(r"\bgxsim\.(\w+)", source)) <= set(gxsim.__all__)
    assert not re.search(r"\bfrom gxsim\.|matplotlib", source)


def test_it_links_only_to_files_that_init_writes_beside_it(notebook: nbformat.NotebookNode) -> None:
    text = "\n".join(cell.source for cell in notebook.cells if cell.cell_type == "markdown")
    links = {link for link in re.findall(r"\]\(([^)#]+)", text) if "://" not in link}
    assert links <= {path.name for path in NOTEBOOKS}


def test_it_has_no_output_widget(notebook: nbformat.NotebookNode) -> None:
    """Such a cell can stall nbclient until the cell's timeout (https://github.com/jupyter/nbclient/issues/312)."""
    source = "\n".join(cell.source for cell in notebook.cells if cell.cell_type == "code")
    assert not re.search(r"\binteract(ive)?\b|\bOutput\(", source)


@pytest.mark.slow
def test_it_runs_from_top_to_bottom(notebook: nbformat.NotebookNode, tmp_path: Path) -> None:
    notebook.cells.insert(0, nbformat.v4.new_code_cell(KERNEL_SETUP))
    client = NotebookClient(notebook, timeout=120, resources={"metadata": {"path": str(tmp_path)}})
    client.execute()
    shown = [output for cell in notebook.cells if cell.cell_type == "code" for output in cell.outputs]
    assert any("image/png" in output.get("data", {}) for output in shown)
    assert any("text/html" in output.get("data", {}) for output in shown)
