"""Report the nodes that Karpenter replaces because a NodePool or its node class changes."""

from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import replace

from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.drain.node_removal import find_severe_loss, list_drifted_nodes
from gxsim.analysis.edits.rollout_tables import DriftedNodeRow
from gxsim.commands.changes.review.base.change import ReviewedChange
from gxsim.commands.changes.review.findings import ERROR, NODE_DRIFT, WARNING, Finding
from gxsim.kube.node_pools.drift import DELETED, find_changed_fields
from gxsim.loader.node_pools.karpenter import KINDS
from gxsim.model.k8s.node_pool import NodePool
from gxsim.util.nested_fields import field_at
from gxsim.util.units import counted, listed

NODE_CLASSES = [kind for kind in KINDS if kind.endswith("NodeClass")]
ADD_SNAPSHOT = "Add a snapshot to see which Services go down while the nodes are drained"
TEMPLATE_ANNOTATIONS = ("spec", "template", "metadata", "annotations")


def node_drift_findings(change: ReviewedChange) -> Iterator[Finding]:
    """Report the drifted nodes of each pool, and the pools whose drift cannot be simulated."""
    by_pool = defaultdict[str, list[DriftedNodeRow]](list)
    for row in list_drifted_nodes(change.rollout):
        by_pool[row.pool].append(row)
    for name, rows in by_pool.items():
        yield from _simulated_findings(change, name, rows)
    old_pools = {pool.name: pool for pool in change.sides.old.cluster.node_pools}
    for pool in change.sides.new.cluster.node_pools:
        if pool.disruption and pool.name in old_pools and pool.name not in by_pool:
            yield from _unsimulated_findings(change, old_pools[pool.name], pool)
    for (kind, _, name), edit in change.edits.items() if change.has_assumed_nodes else ():
        if kind == "NodePool" and name in old_pools and not edit.new:
            yield _finding(name, "unknown", "Karpenter deletes all its nodes", detail=DELETED, fix=ADD_SNAPSHOT)


def _finding(pool: str, nodes: str, text: str, *, detail: str = "", fix: str = "") -> Finding:
    """Build a warning on the NodePool *pool*. *nodes* is the value of the column ``after``."""
    message, summary = f"{text} ({detail})" if detail else text, f"NodePool {pool}: {text}"
    return Finding.on(("NodePool", "", pool), NODE_DRIFT, WARNING, message, after=nodes, summary=summary, fix=fix)


def _simulated_findings(change: ReviewedChange, pool: str, rows: Sequence[DriftedNodeRow]) -> Iterator[Finding]:
    """Report the nodes of *pool* that are replaced, those that stay, and the data that is lost."""
    if replaced := [row.node for row in rows if row.replaced]:
        fields = listed([*dict.fromkeys(row.fields for row in rows)], 2)
        verb = "deletes" if fields == DELETED else "replaces"
        yield _finding(pool, str(len(replaced)), f"Karpenter {verb} {listed(replaced, 3)}", detail=fields)
    if staying := [row for row in rows if not row.replaced]:
        first = next((row for row in staying if row.replaced is None), staying[0])
        names = listed([row.node for row in staying if row.causes == first.causes], 2)
        others = sum(row.causes != first.causes for row in staying)
        detail = f"{first.why}: {first.workloads}" if first.workloads else first.why
        detail += f"; {counted(others, 'more node')} for other reasons" if others else ""
        verb = "may replace" if first.replaced is None else "cannot replace"
        fix = f"Resolve what keeps {names} on the old NodePool settings: {first.why}"
        finding = _finding(pool, "blocked", f"Karpenter {verb} the drifted {names}", detail=detail, fix=fix)
        yield replace(finding, severity=ERROR, effect=Verdict.UNKNOWN) if first.replaced is None else finding
    if losing := [row for row in rows if row.loses]:
        nodes = [row.node for row in losing]
        text = f"local data or work on {listed(nodes, 2)} is lost"
        finding = _finding(pool, "harms", text, detail=losing[0].loses, fix="Move the data or finish the work first")
        old_nodes = [node for node in nodes if node in change.old.state.node_index]
        yield finding.with_severe_harm(find_severe_loss(change.old.state, old_nodes))


def _unsimulated_findings(change: ReviewedChange, old: NodePool, new: NodePool) -> Iterator[Finding]:
    """Report a change from the pool *old* to *new* that may replace nodes, but was not simulated."""
    has_nodes = any(map(old.has, change.old.state.nodes))
    if change.has_assumed_nodes:
        fields = find_changed_fields(old, new)
        if fields or old.requirements != new.requirements:
            text = "Karpenter replaces all its nodes" if fields else "Karpenter replaces the nodes that no longer match"
            yield _finding(new.name, "unknown", text, detail=", ".join(fields) or "requirements", fix=ADD_SNAPSHOT)
            return
    elif not has_nodes:
        return
    edited = [(kind, "", new.node_class) for kind in NODE_CLASSES if _differs(change, kind, new.node_class, ("spec",))]
    edited += [("NodePool", "", new.name)] if _differs(change, "NodePool", new.name, TEMPLATE_ANNOTATIONS) else []
    for key in edited[:1]:
        subject = "its template's annotations change" if key[0] == "NodePool" else f"{key[0]} {key[2]} changes"
        fix = f"Check the effect of replacing the nodes with gxsim drain -l karpenter.sh/nodepool={new.name}"
        finding = _finding(new.name, "unknown", "Karpenter may replace all its nodes", detail=subject, fix=fix)
        yield replace(finding, cause=key)


def _differs(change: ReviewedChange, kind: str, name: str, path: tuple[str, ...]) -> bool:
    """Return True if the change edits the field at *path* of an existing cluster-scoped object."""
    old, new = change.edits.get((kind, "", name), (None, None))
    return bool(old and new and field_at(old.value, *path) != field_at(new.value, *path))
