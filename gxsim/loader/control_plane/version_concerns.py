"""Decide whether a rule in ``versions.RULES`` affects an input, so that answers mention only relevant rules."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from gxsim.kube.apiserver.cron import EVERY
from gxsim.kube.decode.pods import RESIZING
from gxsim.loader.control_plane.nodes import has_control_plane_label
from gxsim.loader.control_plane.releases import node_releases
from gxsim.loader.files.documents import Document, PodDocument, describe_document
from gxsim.model.base.notes import ABOUT_PRESSURE, ABOUT_RUN_TIMES
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.k8s.release import NEWEST_KNOWN_MINOR
from gxsim.model.spec.fault import Fault
from gxsim.model.spec.scenario import Scenario
from gxsim.util.nested_fields import field_at, list_at

# Substrings of fault actions that also match their aliases. gxsim.simulation.faults declares the actions.
REBOOTS = ("reboot", "node-restart")
ROLLOUTS = ("roll", "undo")
SHORTAGES = ("fill", "memory")
OUTAGES = ("partition", "component-stop", "quorum-loss", "zone", "region")
NODE_STOPS = ("node-stop", "node_stop", "node-crash", "node_crash", "poweroff", "kubelet", *REBOOTS)


@dataclass(frozen=True, slots=True, kw_only=True)
class RuleContext:
    """The input that version rules are checked against: the cluster, its documents and any Scenario."""

    cluster: Cluster = field(default_factory=Cluster)
    documents: Sequence[Document] = ()
    scenario: Scenario | None = None

    def faults(self, *words: str) -> list[Fault]:
        """Return the faults and workflow steps whose action contains any of *words*."""
        faults = list(self.scenario.faults) if self.scenario else []
        for fault in faults:
            faults += fault.steps
        return [fault for fault in faults if any(word in fault.action for word in words)]


class VersionConcern(NamedTuple):
    """The fields of a Note about a rule. An empty ``subject`` refers to the rule's own values."""

    subject: str = ""
    source: str = ""
    about: str = ""
    first: bool = False


ConcernFinder = Callable[[RuleContext], list[VersionConcern]]


def answers_about(about: str) -> ConcernFinder:
    """Return a function for ``VersionRule.concerns`` that applies to any input.

    The rule's note is then shown only in output on the topic *about*.
    """
    return lambda context: [VersionConcern(about=about)]


def newer_versions(context: RuleContext) -> list[VersionConcern]:
    """Return a Concern that leads every answer, because any rule may have changed."""
    return [VersionConcern(f"what changed after Kubernetes 1.{NEWEST_KNOWN_MINOR}", first=True)]


def shortages(context: RuleContext) -> list[VersionConcern]:
    """Return a Concern for all output if a fault consumes memory or disk, else for output on node pressure only."""
    return [VersionConcern(about="" if context.faults(*SHORTAGES) else ABOUT_PRESSURE)]


def kubelet_restarts(context: RuleContext) -> list[VersionConcern]:
    """Return one Concern if a fault affects a kubelet, otherwise []."""
    return [VersionConcern()] if context.faults("kubelet") else []


def reboots(context: RuleContext) -> list[VersionConcern]:
    """Return one Concern if a fault reboots a node, otherwise []."""
    return [VersionConcern()] if context.faults(*REBOOTS) else []


def local_schedules(context: RuleContext) -> list[VersionConcern]:
    """Return one Concern if an active CronJob without a time zone runs only at certain hours or on certain days."""
    for cron in (workload.cron for workload in context.cluster.workloads):
        if cron is None or cron.time_zone or cron.suspend or cron.schedule.startswith((EVERY, "@hourly")):
            continue
        if cron.schedule.split()[1:] != ["*"] * 4:
            return [VersionConcern(about="" if context.scenario else ABOUT_RUN_TIMES)]
    return []


def storage_capacities(context: RuleContext) -> list[VersionConcern]:
    """Return one Concern if the cluster has CSIStorageCapacity objects, otherwise []."""
    return [VersionConcern()] if context.cluster.csi_storage_capacities else []


def parallel_rollouts(context: RuleContext) -> list[VersionConcern]:
    """Return a Concern per StatefulSet with ``podManagementPolicy: Parallel`` that a manifest or fault may roll out."""
    return [
        VersionConcern(f"StatefulSet {workload.key}", workload.source)
        for workload in context.cluster.workloads
        if workload.kind == "StatefulSet"
        and workload.pod_management_policy == "Parallel"
        and (workload.live or context.faults(*ROLLOUTS))
    ]


def wide_outages(context: RuleContext) -> list[VersionConcern]:
    """Return one Concern if a fault partitions the network or may stop the control plane, a zone or a region."""
    control_plane_nodes = {node.name for node in context.cluster.nodes if has_control_plane_label(node.labels)}
    named = {node.name for node in context.cluster.nodes}
    targets = [set(fault.selector.nodes) for fault in context.faults(*NODE_STOPS)]
    # Labels, pools and patterns may select any node.
    may_stop = (nodes if nodes and nodes <= named else named for nodes in targets)
    stops_control_plane = any(control_plane_nodes & nodes for nodes in may_stop)
    return (
        [VersionConcern("NodeControllerLeaseCircuitBreaker")] if stops_control_plane or context.faults(*OUTAGES) else []
    )


def resizing_pods(context: RuleContext) -> list[VersionConcern]:
    """Return a Concern for each pod of the snapshot with an unfinished in-place resize."""
    pods = (document for document in context.documents if document.kind == "Pod")
    undecoded = (pod for pod in pods if not isinstance(pod, PodDocument))  # no decoded pod is being resized
    return [VersionConcern(describe_document(pod), pod.source) for pod in undecoded if _is_resizing(pod.value)]


def _is_resizing(obj: Any) -> bool:
    """Return True if the unvalidated pod *obj* has a resize condition."""
    return any(field_at(condition, "type") in RESIZING for condition in list_at(obj, "status", "conditions"))


def features_of_newer_nodes(context: RuleContext) -> list[VersionConcern]:
    """Return a Concern for each workload with ``restartPolicyRules`` if node versions differ.

    Older nodes may lack the feature.
    """
    if len({release.minor for _, release in node_releases(context.cluster.nodes)}) < 2:
        return []
    return [
        VersionConcern(f"{workload.kind} {workload.key}", workload.source)
        for workload in context.cluster.workloads
        if workload.owner is None
        and any(c.get("restartPolicyRules") for c in workload.template.manifest.get("spec", {}).get("containers") or ())
    ]
