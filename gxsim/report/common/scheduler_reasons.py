"""Abbreviate why a pod is Pending or rejected, as in ``no node fits (CPU)``."""

from collections.abc import Iterable

from gxsim.analysis.fit.placement.blocker_labels import (
    constraint_label,
    list_blockers,
    resource_label,
    without_minor_shortages,
)
from gxsim.kube.state.usage import Overuse
from gxsim.model.k8s.fit_error import FitError, Violation
from gxsim.report.text.formatting import listed
from gxsim.simulation.reasons import Reason, ReasonCode, brief_text


def overuse_sentences(overuse: Overuse | None) -> list[str]:
    """Warn if a plan that fits by requests overloads a node by actual usage."""
    if overuse is None:
        return []
    effect = "throttled" if overuse.resource == "cpu" else "killed or evicted"
    nodes = overuse.node if overuse.nodes == 1 else f"{overuse.node} (worst of {overuse.nodes})"
    return [f"Pods would use {overuse.share:.0%} of the {resource_label(overuse.resource)} of {nodes} and be {effect}."]


def violation_labels(violations: Iterable[Violation]) -> str:
    """Name the constraints that one node violates, as in ``CPU, memory``."""
    return ", ".join(dict.fromkeys(map(constraint_label, violations)))


def short_limits(*limits: Reason | str, all_nodes: bool = False) -> str:
    """Summarise what limits the number of pods, as in ``CPU and memory``.

    Ineligible nodes count only with ``all_nodes``, or if there are no others.
    """
    counts = [count for limit in limits if isinstance(limit, Reason) for count in limit.details["counts"]]
    others = dict.fromkeys(limit for limit in limits if isinstance(limit, str))
    return listed([*list_blockers(counts, all_nodes=all_nodes), *others])


def short_refusal(why: Reason | str, *, all_nodes: bool = True) -> str:
    """Summarise why a pod is Pending or rejected, as in ``no node fits (CPU and taints)``."""
    if isinstance(why, Reason) and why.code is ReasonCode.REJECTED_BY_QUOTA and why.denial:
        return why.denial.summary
    if (error := filter_error(why)) is None:
        return brief_text(why)
    blockers = list_blockers(without_minor_shortages(error), all_nodes=all_nodes)
    return f"no node fits ({error.pod_violation or listed(blockers)})"


def filter_error(why: Reason | str) -> FitError | None:
    """Return the scheduling attempt behind a ``why`` cell, if the filters rejected every node."""
    error = why.fit_error if isinstance(why, Reason) else None
    return error if error and error.node_count and not error.is_gated else None
