"""Admission denials that a snapshot reports in a controller's status and that no quota in the input explains.

The cause is not simulated, so new pods keep being rejected. There are two exceptions. A lost pod frees its quota for a
replacement, and an operator can raise the quota. An unavailable webhook from the input can recover.
"""

from dataclasses import dataclass, field

from gxsim.kube.state import ClusterState
from gxsim.model.k8s.denial import Denial


@dataclass(frozen=True, slots=True, kw_only=True)
class RefusedTemplate:
    """The denial observed for the pods of one ``revision`` of an owner.

    ``share`` is the number of pods the owner may have at once, or None if every new pod is rejected.
    """

    namespace: str
    revision: int
    denial: Denial
    share: int | None = None


@dataclass(slots=True)
class RefusedTemplates:
    """State record of the observed denials, by owner row."""

    owners: dict[int, RefusedTemplate] = field(default_factory=dict)


def refused_template(state: ClusterState, owner: int) -> RefusedTemplate | None:
    """Return the observed denial for the current revision of *owner*, or None."""
    observed = state.records.take(RefusedTemplates).owners.get(owner)
    return observed if observed is not None and observed.revision == state.owners[owner].revision else None
