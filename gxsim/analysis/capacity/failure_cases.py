"""Choose the N-1 and N-2 node failures for which headroom is computed."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from itertools import islice

from gxsim.analysis.base.runs.control_plane_failures import ControlPlaneFailures
from gxsim.analysis.base.runs.parallel import Nodes
from gxsim.analysis.fit.placement.webhook_failures import WebhookFailures
from gxsim.analysis.fit.sampling import MAX_NODE_SETS, choose_copied_failures
from gxsim.kube.state import ClusterState
from gxsim.model.spec.model import Model


@dataclass(frozen=True, slots=True, kw_only=True)
class FailureCases:
    """The failures of ``size`` nodes to check, grouped by whether new pods can still be scheduled.

    ``schedulable`` failures leave scheduling intact. ``control_plane_down`` failures take down the control plane, and
    ``webhook_down`` failures an admission webhook that applies to the copies. ``why`` is the cause for the first
    failure of those two groups. ``bounded`` failures are not simulated, and map to the copies that certainly fit.
    ``skipped`` failures are not simulated either, although they may leave pods Pending.
    """

    size: int
    schedulable: Sequence[Nodes]
    control_plane_down: Sequence[Nodes] = ()
    webhook_down: Sequence[Nodes] = ()
    why: str = ""
    bounded: Mapping[Nodes, int] = field(default_factory=dict)
    skipped: Sequence[Nodes] = ()

    @property
    def name(self) -> str:
        """The name of the situation: ``n-1`` or ``n-2``."""
        return f"n-{self.size}"


def select_failure_cases(state: ClusterState, model: Model, webhooks: WebhookFailures) -> list[FailureCases]:
    """Return the one-node and two-node failures to check, as long as they leave a node.

    If there are too many, keep those that remove the most capacity, plus one that takes down the control plane or a
    webhook if any does.
    """
    control_plane = ControlPlaneFailures(state, model)
    return [
        _classify_failures(control_plane, webhooks, largest)
        for size in (1, 2)
        if (largest := choose_copied_failures(state, size))
    ]


def _classify_failures(
    control_plane: ControlPlaneFailures, webhooks: WebhookFailures, largest: Sequence[Nodes]
) -> FailureCases:
    """Group node failures by whether they take down the control plane, a webhook or neither.

    *largest* holds the equally large node sets whose failure removes the most capacity.
    """
    size = len(largest[0])
    control_plane_down = _find_fatal_failures(control_plane, largest)
    fatal_for_webhooks = _find_fatal_failures(webhooks, largest)
    webhook_down = [nodes for nodes in fatal_for_webhooks if not control_plane.explain_outage(nodes)]
    why = ""
    if control_plane_down:
        why = control_plane.explain_outage(control_plane_down[0])
    elif webhook_down:
        why = webhooks.explain_outage(webhook_down[0])
    return FailureCases(
        size=size,
        schedulable=[nodes for nodes in largest if nodes not in control_plane_down and nodes not in webhook_down],
        control_plane_down=control_plane_down,
        webhook_down=webhook_down,
        why=why,
    )


def _find_fatal_failures(dependency: ControlPlaneFailures | WebhookFailures, largest: Sequence[Nodes]) -> list[Nodes]:
    """Return those of the *largest* failures that take down *dependency*.

    If none does, return at most one other failure of the same size that does.
    """
    others = filter(dependency.explain_outage, islice(dependency.worst_node_sets(len(largest[0])), MAX_NODE_SETS))
    return [nodes for nodes in largest if dependency.explain_outage(nodes)] or list(islice(others, 1))
