"""Recognise and read what ``--apply`` names: a Plan, as a file or by its folder, or else manifests and patches."""

import re
from graphlib import CycleError, TopologicalSorter
from heapq import heappop, heappush
from pathlib import Path
from typing import NamedTuple

from gxsim.errors import ScenarioError
from gxsim.loader.files.documents import Document
from gxsim.loader.files.fields import nearest_name, read_fields
from gxsim.loader.files.files import decode_text, has_manifests, read_file_head
from gxsim.loader.files.reader import SUGGESTED_PATCH, read_documents
from gxsim.loader.scenario.kinds import collect_header_errors
from gxsim.model.spec.plan import KIND, Plan
from gxsim.util.memory_files import find_memory_file
from gxsim.util.output_record import PATCHES, PLAN, read_record

STEPS_FIELD = ("spec", "steps")
MAX_HEAD_BYTES = 2**20  # of a file, in which its header is looked for
OWN_API_VERSION = re.compile(r"""\bapiVersion["']?\s*:\s*["']?gxsim/""")
PLAN_KIND = re.compile(rf"""\bkind["']?\s*:\s*["']?{KIND}\b""", re.IGNORECASE)


class PlanFile(NamedTuple):
    """A *plan*, the *document* that locates its errors, and the indexes of its steps in their *order*."""

    plan: Plan
    document: Document
    order: tuple[int, ...]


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
    return PlanFile(plan, document, _order_by_needs(plan, document))


def _order_by_needs(plan: Plan, document: Document) -> tuple[int, ...]:
    """Return the indexes of the steps in their order, in which each follows its needs. Raises ScenarioError."""
    indexes: dict[str, int] = {}
    for index, step in enumerate(plan.steps):
        if step.name and indexes.setdefault(step.name, index) != index:
            raise document.error((*STEPS_FIELD, index, "name"), f"two steps are named {step.name}; rename one")
    sorter = TopologicalSorter[int]()
    for index, step in enumerate(plan.steps):
        if missing := next((name for name in step.needs if name not in indexes), None):
            subject = f"step {step.name or index + 1}"
            near = nearest_name(missing, [name for name in indexes if name != step.name])
            fix = f"restore that step, or delete {subject} too" + (f"; or did you mean {near!r}?" if near else "")
            raise document.error(
                (*STEPS_FIELD, index, "needs"), f"{subject} needs {missing}, which the plan lacks; {fix}"
            )
        sorter.add(index, *(indexes[name] for name in step.needs))
    try:
        sorter.prepare()
    except CycleError as error:
        cycle = error.args[1][::-1]
        names = " needs ".join(plan.steps[index].name for index in cycle)
        raise document.error(
            (*STEPS_FIELD, cycle[0], "needs"), f"the needs are circular: {names}; remove one"
        ) from None
    order, ready = list[int](), list[int]()
    while sorter.is_active():
        for index in sorter.get_ready():
            heappush(ready, index)
        order.append(heappop(ready))
        sorter.done(order[-1])
    return tuple(order)


def _read_head(file: Path) -> str:
    if memory_file := find_memory_file(file):
        return decode_text(memory_file.read()[:MAX_HEAD_BYTES])
    if not file.is_file():  # a pipe can be read only once
        return ""
    return decode_text(read_file_head(file, MAX_HEAD_BYTES))  # if that fails, the reader of manifests says why
