"""Findings about the control plane: that the loss of one node or zone stops it after a change, and did not before."""

from collections.abc import Iterator
from dataclasses import replace

from gxsim.analysis.core.control_plane_losses import ControlPlaneLosses
from gxsim.analysis.core.failures import FailureKey, failures_by_key
from gxsim.analysis.core.runner import with_leader
from gxsim.analysis.core.verdict import Verdict
from gxsim.analysis.edits.rollouts import loses_control_plane
from gxsim.analysis.outage.outages import CONTROL_PLANE
from gxsim.analysis.review.base.change import Change, Side
from gxsim.analysis.review.diff_rules.loss_areas import NODE, ZONE, label_with_leader
from gxsim.analysis.review.findings import ERROR, Finding, Key
from gxsim.simulation.raft.control_plane_roles import control_plane_roles
from gxsim.util.units import counted

STOPPED = "until repaired"


def leader_of(side: Side) -> str:
    """The node whose controllers and scheduler lead; empty where the control plane runs on none of the nodes."""
    control_plane = side.placed.case.model.control_plane
    servers = [
        side.state.nodes[node].name for node in control_plane_roles(side.state, side.placed.case.model).api_servers
    ]
    return with_leader(control_plane, servers).leader or next(iter(servers), "")


def servers_of(side: Side) -> list[str]:
    """The nodes with an API server or a member of its etcd."""
    roles = control_plane_roles(side.state, side.placed.case.model)
    return [side.state.nodes[node].name for node in dict.fromkeys((*roles.api_servers, *roles.etcd))]


def control_plane_findings(change: Change) -> Iterator[Finding]:
    """An error where no node runs the control plane any more, or one loss stops it."""
    if not change.has_other_model and all(kind != "Node" for kind, *_ in change.edits):
        return
    before, after = servers_of(change.old), servers_of(change.new)
    nodes = [("Node", "", name) for name in (*(name for name in before if name not in after), *after)]
    cause = change.edits.first(nodes)
    if loses_control_plane(change.old.placed, change.new.placed):
        text = "no control-plane node is left"
        if after:
            text = "the remaining nodes cannot run the control plane"
        yield replace(
            _finding(NODE, cause, f"{text} (was {counted(len(before), 'node')})", text), effect=Verdict.PERMANENT_OUTAGE
        )
        return
    old, new = _stopping(change.old), _stopping(change.new)
    for kind in (NODE, ZONE):
        if kind in old:
            return
        if kind in new:
            area, why = new[kind]
            message = f"losing {label_with_leader(area, leader_of(change.new))} now takes it down {STOPPED} ({why})"
            yield _finding(kind, cause, message, f"losing {area.label} takes down the control plane")
            return


def _stopping(side: Side) -> dict[str, tuple[FailureKey, str]]:
    """For nodes and for zones the first whose loss stops the control plane, the leader's before others, and why."""
    servers, areas = {*servers_of(side)}, failures_by_key(side.state)
    if not servers:
        return {}
    losses, leader = ControlPlaneLosses(side.state, side.placed.case.model), leader_of(side)
    stopping = dict[str, tuple[FailureKey, str]]()
    for area in sorted(areas, key=lambda area: side.state.node_index.get(leader) not in areas[area].nodes):
        lost = tuple(node for node in areas[area].nodes if side.state.nodes[node].name in servers)
        if lost and area.kind not in stopping and (why := losses.root_cause(lost)):
            stopping[area.kind] = area, why
    return stopping


def _finding(kind: str, cause: Key | None, message: str, summary: str) -> Finding:
    return Finding(
        object=CONTROL_PLANE,
        rule=f"{kind}-loss",
        severity=ERROR,
        before="none",
        after=STOPPED,
        message=message,
        summary=summary,
        fix=f"Keep at least three control-plane nodes{' in separate zones' if kind == ZONE else ''}",
        cause=cause,
    )
