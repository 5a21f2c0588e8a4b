"""Report a change after which one node or zone failure newly takes down the control plane."""

from collections.abc import Iterator, Sequence
from dataclasses import replace

from gxsim.analysis.base.runs.control_plane_failures import ControlPlaneFailures
from gxsim.analysis.base.runs.failures import FailureKey, FailureKind, failures_by_key
from gxsim.analysis.base.runs.runner import with_leader
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.outage.outages import CONTROL_PLANE
from gxsim.analysis.fixes.edits.rollouts import loses_control_plane
from gxsim.analysis.fixes.remediation.control_plane import ETCD_SIZES, plan_control_plane
from gxsim.analysis.fixes.remediation.proposal import Proposal
from gxsim.analysis.fixes.remediation.propose import propose_control_plane, propose_control_plane_nodes
from gxsim.commands.changes.review.base.change import ClusterView, ReviewedChange
from gxsim.commands.changes.review.findings import ERROR, Finding, Key
from gxsim.simulation.raft.control_plane_roles import control_plane_roles
from gxsim.util.units import counted

UNTIL_REPAIRED = "until repaired"
NODE, ZONE = FailureKind.NODE, FailureKind.ZONE


def label_with_leader(domain: FailureKey, leader: str) -> str:
    """Return the name of *domain* for a sentence, noting if it is the node that leads the control plane."""
    return f"{leader} (control-plane leader)" if domain == (NODE, leader) else domain.label


def control_plane_leader(side: ClusterView) -> str:
    """Return the node whose controller manager and scheduler lead; empty if the control plane is external."""
    control_plane = side.placed.case.model.control_plane
    control_plane_nodes = [
        side.state.nodes[node].name for node in control_plane_roles(side.state, side.placed.case.model).api_servers
    ]
    return with_leader(control_plane, control_plane_nodes).leader or next(iter(control_plane_nodes), "")


def control_plane_node_names(side: ClusterView) -> list[str]:
    """List the names of the nodes that run kube-apiserver or etcd."""
    roles = control_plane_roles(side.state, side.placed.case.model)
    return [side.state.nodes[node].name for node in dict.fromkeys((*roles.api_servers, *roles.etcd))]


def control_plane_findings(change: ReviewedChange) -> Iterator[Finding]:
    """Report an error if the change removes the control plane, or makes one node or zone critical to it."""
    if not change.changes_model and all(kind != "Node" for kind, *_ in change.edits):
        return
    before, after = control_plane_node_names(change.old), control_plane_node_names(change.new)
    nodes = [("Node", "", name) for name in (*(name for name in before if name not in after), *after)]
    cause = change.edits.first(nodes)
    if loses_control_plane(change.old.placed, change.new.placed):
        text = "no control-plane node is left"
        if after:
            text = "the remaining nodes cannot run the control plane"
        finding = _finding(NODE, cause, f"{text} (was {counted(len(before), 'node')})", text)
        yield replace(finding, effect=Verdict.PERMANENT_OUTAGE)
        return
    old, new = _critical_domains(change.old), _critical_domains(change.new)
    for kind in (NODE, ZONE):
        if kind in old:
            return
        if kind in new:
            domain, why = new[kind]
            domain_label = label_with_leader(domain, control_plane_leader(change.new))
            message = f"losing {domain_label} now takes it down {UNTIL_REPAIRED} ({why})"
            finding = _finding(kind, cause, message, f"losing {domain.label} now takes down the control plane")
            yield replace(
                finding,
                problem=f"down until repair if {domain.label} fails",
                explanation=f"After the change, {why}.",
                fix=_propose_members(change.new, after) if kind == NODE else finding.fix,
            )
            return


def _propose_members(side: ClusterView, members: Sequence[str]) -> Proposal:
    """Propose to grow the control plane of *members*, on new nodes if *side* has too few that are eligible."""
    proposal, size = propose_control_plane(), ETCD_SIZES[0]
    if plan_control_plane(side.sweep.start, size, may_move=False):
        return proposal
    return propose_control_plane_nodes(members[0], max(1, size - len(members)), proposal)


def _critical_domains(side: ClusterView) -> dict[str, tuple[FailureKey, str]]:
    """Find the first node and the first zone whose failure takes down the control plane, each with the reason.

    The result is keyed by failure kind. The leader's node and zone are tried first.
    """
    control_plane_nodes, domains = {*control_plane_node_names(side)}, failures_by_key(side.state)
    if not control_plane_nodes:
        return {}
    failures, leader = ControlPlaneFailures(side.state, side.placed.case.model), control_plane_leader(side)
    critical = dict[str, tuple[FailureKey, str]]()
    for domain in sorted(domains, key=lambda domain: side.state.node_index.get(leader) not in domains[domain].nodes):
        failed_nodes = tuple(
            node for node in domains[domain].nodes if side.state.nodes[node].name in control_plane_nodes
        )
        if failed_nodes and domain.kind not in critical and (why := failures.root_cause(failed_nodes)):
            critical[domain.kind] = domain, why
    return critical


def _finding(kind: str, cause: Key | None, message: str, summary: str) -> Finding:
    """Build the error that one failure takes down the control plane. *kind* is the kind of failure: node or zone."""
    return Finding(
        object=CONTROL_PLANE,
        rule=f"{kind}-loss",
        severity=ERROR,
        before="none",
        after=UNTIL_REPAIRED,
        message=message,
        summary=summary,
        fix=propose_control_plane(is_zonal=kind == ZONE),
        cause=cause,
        root_cause=CONTROL_PLANE,
    )
