"""Word the impacts of a run: which fault is the root cause of each outage."""

from dataclasses import replace

from gxsim.analysis.outage.effects import Effect, OomKill
from gxsim.analysis.outage.impact import Impact, is_route
from gxsim.analysis.scenario.result import Result
from gxsim.analysis.targets.judge import Judge
from gxsim.analysis.targets.mechanisms import MechanismFinder
from gxsim.kube.state import PENDING
from gxsim.kube.state.degradation import BANDWIDTH, DELAY, LOSS, PARTITION
from gxsim.model.k8s.fit_error import FitError
from gxsim.model.k8s.node_names import with_node_noun
from gxsim.report.failures.effects import UNTIL_THE_END
from gxsim.report.failures.impact_rows import (
    ImpactRow,
    describe_row,
)
from gxsim.simulation.dependencies import graph
from gxsim.simulation.dependencies.health import Health
from gxsim.simulation.dependencies.outages import Outage
from gxsim.simulation.dependencies.propagation import FAILS
from gxsim.simulation.dependencies.root_cause import CausalStep
from gxsim.simulation.reasons import Reason, ReasonCode, brief_text
from gxsim.simulation.results.health import is_policy
from gxsim.util.units import counted

MIN_DOWN_SHARE = 0.95  # users who lose fewer of their connections are shown with that share
MIN_ERROR_SHARE = 0.01  # below it, the node that is cut off still serves its users from its own pods
STAYING_CODES = (ReasonCode.VOLUMES_AFFECTED, ReasonCode.LOCAL_VOLUME, ReasonCode.ZONAL_VOLUME, ReasonCode.NODE_NAME)
LINK_FAULTS = {
    PARTITION: "a network partition cuts off {}",
    DELAY: "the network of {} is slow",
    LOSS: "the network of {} loses packets",
    BANDWIDTH: "the network of {} has too little bandwidth",
}


class OutageWording:
    """Words the impacts of a run, and traces its outages to their faults. *judge* has its cluster at the start."""

    def __init__(self, result: Result, judge: Judge):
        self.result, self._mechanisms = result, MechanismFinder(judge)
        self._health = Health(result.timeline, result.case.model, result.services)

    def describe(self, impact: Impact) -> ImpactRow:
        """Word *impact*. An outage that begins in its own object gets its root cause."""
        mechanism, outage = self._mechanisms.of_impact(impact), impact.outage
        effect = ""
        if outage and impact.is_down and (share := self._find_failed_share(impact, outage)) < MIN_DOWN_SHARE:
            effect = f"{share:.0%} errors" if share >= MIN_ERROR_SHARE else "cut off"
        row = describe_row(impact, UNTIL_THE_END, mechanism, self.result.beginning, effect=effect)
        if outage is None or impact.effect is Effect.LOSES_MEMBER:
            return row
        if len(outage.intervals) > 2 and row.downtimes_s:
            row = replace(row, remark=f"in all ({len(outage.intervals)} times)")
        if impact.dependency or is_route(impact) or impact.root_cause is None:
            return row
        root = impact.root_cause.vertex
        if root.kind == graph.WRONG_ADDRESS:
            row = replace(row, mechanism=replace(mechanism, reasons=()))
        elif is_policy(root.qualified_name) and any(map(_names_policy, row.mechanism.reasons)):
            return row
        row = row.with_reasons(self._describe_root(impact, impact.root_cause))
        is_explained = any(reason.code in STAYING_CODES for reason in row.mechanism.reasons)
        if not is_explained and (error := self._find_fit_error(outage)):
            reasons = (*row.mechanism.reasons, Reason.unschedulable(error))
            row = replace(row, mechanism=replace(row.mechanism, reasons=reasons))
        return row

    def _find_fit_error(self, outage: Outage) -> FitError | None:
        """Return why no node fits a pod behind *outage*, if the scheduler still says so halfway through it."""
        timeline, longest = self.result.timeline, max(outage.intervals, key=lambda part: part.to_s - part.from_s)
        halfway_s = (longest.from_s + longest.to_s) / 2
        unbound = timeline.at("pod_exists", halfway_s).astype(bool) & (timeline.at("pod_node", halfway_s) == PENDING)
        keys = {timeline.state.pod_key(pod) for pod in self._health.intrinsic.pods(outage.vertex) if unbound[pod]}
        events = (event for event in timeline.list_events_about(keys) if event.time_s <= halfway_s)
        return next(filter(None, reversed([event.fit_error for event in events])), None)

    def _find_failed_share(self, impact: Impact, outage: Outage) -> float:
        """Return the share of connections that fail in *outage*. A node that is cut off may serve some of its users."""
        errors, root = self.result.errors.get(impact.object), impact.root_cause
        if not (errors and impact.object.kind == graph.ENTRY and root and root.vertex.kind == graph.LINK):
            return 1.0
        return max(errors.mean(interval.from_s, interval.to_s) for interval in outage.intervals)

    def _describe_root(self, impact: Impact, step: CausalStep) -> str:
        """Describe *step*, the root cause of *impact*. Return "" if the mechanism of *impact* includes it."""
        root = step.vertex
        if root.kind == graph.NODE:
            return _describe_node(impact, step)
        if root.kind == graph.DISK:
            return f"the disk of {root.name} is {'full' if step.state == FAILS else 'nearly full'}"
        if root.kind == graph.LINK:
            return self._describe_link(root.name)
        if root.kind == graph.WRONG_ADDRESS:
            return f"it connects to {root.name}, but there is no such Service"
        if is_policy(root.qualified_name):
            return f"NetworkPolicy {root.name} denies that connection"
        is_own = root == impact.vertex or root.kind == graph.ZONE or step.reason.code is ReasonCode.BECAUSE
        return "" if is_own or step.reason == impact.reason else f"it begins in {root.title}: {brief_text(step.reason)}"

    def _describe_link(self, fault: str) -> str:
        """Say what the network fault named *fault* does to whom."""
        timeline = self.result.timeline
        degradations = [degradation for degradation in timeline.degradations if degradation.fault == fault]
        if not degradations:
            return f"the network fault {fault} is under way"
        nodes = {timeline.node_names[node] for degradation in degradations for node in degradation.near.nodes}
        pods = {timeline.pod_names[pod] for degradation in degradations for pod in degradation.near.pods}
        names = nodes or pods
        targets = min(names) if len(names) == 1 else counted(len(names), "node" if nodes else "pod")
        return LINK_FAULTS[degradations[0].action].format(targets)


def _names_policy(reason: Reason) -> bool:
    inner = reason.details.get("reason")
    return "policy" in reason.details or (isinstance(inner, Reason) and _names_policy(inner))


def _describe_node(impact: Impact, step: CausalStep) -> str:
    """Say what happens to the node in *step*, unless it simply fails."""
    node = step.vertex.name
    if step.reason.code is ReasonCode.FAULT_UNDER_WAY and isinstance(impact.payload, OomKill):
        return f"the fault {step.reason.object} exhausts the memory of {node}"
    if step.reason.code is ReasonCode.NODE_CORDONED:
        return f"{with_node_noun(node)} is cordoned"
    return (
        f"{with_node_noun(node)} is cut off from the control plane"
        if step.reason.code is ReasonCode.NODE_PARTITIONED
        else ""
    )
