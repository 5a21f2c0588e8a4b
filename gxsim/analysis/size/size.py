"""Find the cheapest nodes to add for a set of workloads, or the existing nodes that can be removed."""

import re
from collections.abc import Mapping, Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path

from gxsim.analysis.binpacking.kinds import FailureTolerance
from gxsim.analysis.core.case import Input, resolve_case
from gxsim.analysis.core.rollout import roll_out
from gxsim.analysis.size.changes import ChangedInput, change_input, without_new_nodes
from gxsim.analysis.size.feasibility import find_overload
from gxsim.analysis.size.pools import load_shapes
from gxsim.analysis.size.problem import NO_ZONE, SizingProblem
from gxsim.analysis.size.resilience_table import add_resilience_table
from gxsim.analysis.size.result import Sizing
from gxsim.errors import Argument, ScenarioError
from gxsim.loader.case import Case
from gxsim.loader.files.fields import as_list
from gxsim.loader.files.in_memory import accepts_in_memory
from gxsim.util.gc_tuning import collector_paused


@collector_paused()
@accepts_in_memory("apply", tables=("shapes_file",))
def size(
    paths: Input,
    shapes: str | Sequence[str] = (),
    *,
    shapes_file: str | Path | None = None,
    survive: str | Sequence[str] = (),
    growth: str | Sequence[str] = (),
    scale: str | Sequence[str] = (),
    load: str | Sequence[str] = (),
    apply: str | Path | Sequence[str | Path] = (),
    set: str | Sequence[str] = (),
    add_node: str | Sequence[str] = (),
    remove_node: str | Sequence[str] = (),
    usage: bool = False,
    max_replicas: bool = False,
    new_nodes: bool = False,
    resilience: bool = False,
    node_shapes: str | Sequence[str] = (),
    scheduler: str | Path | None = None,
    variables: Mapping[str, str] | None = None,
    strict: bool = False,
    autoscaling: bool = True,
) -> Sizing:
    """Find the cheapest nodes on which the scheduler places every pod.

    If the input's nodes are enough, find those that can be removed instead. If prices are missing or in different
    currencies, the number of nodes is minimised.

    Parameters
    ----------
    paths : path, list of paths or Case
        Manifests, a snapshot or a loaded Case.
    shapes : str or sequence of str, optional
        Machine types or node shapes to choose from, optionally with ``price``, ``zone`` and ``max``. Defaults to the
        most common shapes in the cluster.
    shapes_file : path, optional
        CSV file of further machine types.
    survive : str or sequence of str, optional
        Failure after which every pod must still fit: ``"node"``, ``"node=2"`` or ``"zone"``.
    growth : str or sequence of str, optional
        Add replicas first, like ``grow`` in ``whatif``. The plan holds all of them, even above an HPA's maxReplicas.
    load : str or sequence of str, optional
        Multiply the CPU load first, as in ``whatif``. The plan holds all replicas that HPAs then want.
    scale, apply, set, add_node, remove_node : str or sequence of str, optional
        Change the cluster first, as in ``whatif``.
    usage : bool, default False
        Right-size requests from measured usage first. The table ``requests`` lists the new values.
    max_replicas : bool, default False
        Scale every HPA to its maxReplicas first.
    new_nodes : bool, default False
        Plan a new cluster, without the input's nodes.
    resilience : bool, default False
        Add the ``resilience`` table and its plot: the cost of surviving no failure, one node, two nodes and a zone.
    node_shapes, scheduler, variables, strict : optional
        See ``place``.
    autoscaling : bool, default True
        Keep the plan within the limits of the node pools. With False, they are ignored.

    Returns
    -------
    Sizing
        The nodes to add or remove, their cost, and what limits the result.

    Raises
    ------
    ScenarioError
        If the input is invalid, or has neither nodes nor shapes.

    Examples
    --------
    >>> result = gxsim.size("shop.yaml", "m5.xlarge", new_nodes=True)
    >>> sum(row["nodes"] for row in result.rows_of("scheduler"))
    2
    >>> result.is_proven
    True
    """
    tolerance = _parse_survive(as_list(survive))
    texts, notes = load_shapes(shapes_file, as_list(shapes)) if shapes_file else (as_list(shapes), [])
    case = resolve_case(
        paths, node_shapes, variables, scheduler, strict=strict, rolls_out=False, autoscaling=autoscaling
    )
    is_loaded = isinstance(getattr(paths, "case", paths), Case)
    case = replace(case, notes=(*case.notes, *notes))
    case = case if is_loaded else without_new_nodes(case, roll_out)
    given = {
        "apply": apply,
        "set": set,
        "scale": scale,
        "grow": growth,
        "load": load,
        "add_node": add_node,
        "remove_node": remove_node,
    }
    changes = {name: as_list(value) for name, value in given.items()}
    change = partial(change_input, case, changes, variables, max_replicas=max_replicas, strict=strict)

    def solve(changed: ChangedInput, *, with_levels: bool) -> Sizing:
        if not (texts or changed.case.cluster.nodes):
            example = Argument("shape", "m6i.xlarge")
            raise ScenarioError("size", "the input has no node; give a shape, such as ", example)
        problem = SizingProblem(changed.case, texts, new_nodes=new_nodes)
        if (answer := problem.solve(tolerance)) is None:
            raise ScenarioError(Argument("survive", "zone"), f"{NO_ZONE}; give one, such as zone=a")
        answer = replace(answer, grown=changed.grown, replica_caps=changed.caps, is_loss_asked=any(tolerance))
        answer = _with_overload(answer, changed.case)
        return add_resilience_table(answer, problem) if with_levels and not answer.is_interrupted else answer

    changed = change(right_size=usage)
    answer = replace(solve(changed, with_levels=resilience), case=case)
    if (right_sizing := changed.right_sizing) is None:
        return answer
    is_compared = right_sizing.resizes and not answer.is_interrupted
    unchanged = solve(change(), with_levels=False) if is_compared else None
    return replace(answer, requests=right_sizing.table, usage=right_sizing.usage, with_old_requests=unchanged)


def _with_overload(answer: Sizing, case: Case) -> Sizing:
    """Check the plan against a changed load. Nodes are chosen by requests, which do not rise with it."""
    return replace(answer, overload=find_overload(answer.state, case, answer.survive)) if answer.state else answer


def _parse_survive(texts: Sequence[str]) -> FailureTolerance:
    """Combine the values of ``--survive``, such as ``node=2`` and ``zone``. Raises ScenarioError."""
    survive = FailureTolerance()
    for text in texts:
        if not (match := re.fullmatch(r"(zone)|nodes?(?:=([0-3]))?", text.strip().lower())):
            raise ScenarioError(Argument("survive", text), "expected node, node=2, node=3 or zone")
        survive = survive._replace(zone=True) if match[1] else survive._replace(nodes=int(match[2] or 1))
    return survive
