"""Recognise and read what ``--apply`` names: a Plan, as a file or by its folder, or else manifests and patches."""

import re
from pathlib import Path
from typing import NamedTuple

from gxsim.errors import ScenarioError
from gxsim.loader.files.documents import Document
from gxsim.loader.files.fields import read_fields
from gxsim.loader.files.files import decode_text, has_manifests
from gxsim.loader.files.reader import SUGGESTED_PATCH, read_documents
from gxsim.loader.scenario.kinds import collect_header_errors
from gxsim.model.spec.plan import KIND, Plan
from gxsim.util.memory_files import find_memory_file
from gxsim.util.output_record import PATCHES, PLAN, read_record

MAX_HEAD_BYTES = 2**20  # of a file, in which its header is looked for
OWN_API_VERSION = re.compile(r"""\bapiVersion["']?\s*:\s*["']?gxsim/""")
PLAN_KIND = re.compile(rf"""\bkind["']?\s*:\s*["']?{KIND}\b""", re.IGNORECASE)


class PlanFile(NamedTuple):
    """A *plan*, and the *document* that locates its errors."""

    plan: Plan
    document: Document


def find_plan_file(path: str | Path) -> Path | None:
    """Return the file of the Plan that *path* stands for, or None if it stands for manifests.

    The text decides, so that a plan with a syntax error is still reported as a plan. Other programs have a kind Plan
    too, such as Rancher's system-upgrade-controller.
    """
    file = Path(path, PLAN) if Path(path).is_dir() else Path(path)
    text = _read_head(file)
    is_generated = file.name == PLAN and text.startswith(SUGGESTED_PATCH)
    return file if is_generated or (OWN_API_VERSION.search(text) and PLAN_KIND.search(text)) else None


def list_paths_to_apply(path: str) -> list[str]:
    """Return the paths with the manifests that *path* stands for. An output folder adds its patches to any others."""
    files = (Path(path, name) for name in sorted(read_record(Path(path))))
    patches = [str(file) for file in files if file.parent.name == PATCHES and file.exists()]
    return patches if patches and not has_manifests(Path(path)) else [path, *patches]


def read_plan(file: Path) -> PlanFile:
    """Read the Plan in *file*. Raises ScenarioError with file, line and field."""
    documents = read_documents([file])
    if len(documents) != 1:
        problem = f"expected one Plan, found {len(documents)} documents; keep the Plan in a file of its own"
        raise ScenarioError(str(file), problem)
    [document] = documents
    errors = collect_header_errors(document, KIND)
    with errors:
        plan = read_fields(Plan, document, ("spec",))
    errors.raise_if_any()
    return PlanFile(plan, document)


def _read_head(file: Path) -> str:
    if memory_file := find_memory_file(file):
        return decode_text(memory_file.read()[:MAX_HEAD_BYTES])
    if not file.is_file():  # a pipe can be read only once
        return ""
    try:
        with file.open("rb") as stream:
            return decode_text(stream.read(MAX_HEAD_BYTES))
    except OSError:  # the reader of manifests says why
        return ""
