"""What ``size`` shows."""

import math
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

import numpy as np

from gxsim.loader.node_shape import LABEL
from gxsim.loader.prices import HOURS_PER_MONTH, money
from gxsim.plan.scale_down import belongs_to_node
from gxsim.plan.scheduled import losses_of
from gxsim.plan.size import MIXES, NEXT, PACKED, REMOVED, SCHEDULED, Sizing
from gxsim.report.answer import Answer
from gxsim.report.document import tables_document
from gxsim.report.grid import Grid, headings, row
from gxsim.report.limits import short_refusal
from gxsim.state import PENDING
from gxsim.study.node_loss_headroom import may_move
from gxsim.units import counted, human_bytes, human_cpu, listed

Rows = Sequence[Mapping[str, Any]]
MOST_NAMED = 4
RESOURCES = {"cpu": "CPU", "ephemeral-storage": "disk", "pods": "pods per node"}


def size_answer(answer: Sizing) -> Answer:
    """The nodes to add or to remove, how far that is from the best packing, and what limits it."""
    first = _fewer if answer.is_enough else _not_enough if answer.state is None else _more
    sentences = [*first(answer), *_refused(answer)]
    sentences += ["The search was stopped; this is the best answer so far."] * answer.is_interrupted
    bound = answer.bound if math.isfinite(answer.bound) else None
    return Answer(
        sentences=sentences,
        lines=[*_lines(answer)],
        grids=lambda: _grids(answer),
        document=lambda: tables_document(
            "SizeResult", answer.tables.values(), passed=answer.passed, bound=bound, mostSaved=answer.most_saved
        ),
        main_table=MIXES.name,
        beginning=answer.beginning,
        closing=[*_closing(answer)],
    )


def _of(answer: Sizing, plan: str) -> Rows:
    return [one for one in answer.mixes.rows() if one["plan"] == plan]


def _cost(answer: Sizing, rows: Rows) -> float:
    """In the unit of the bound."""
    return float(sum(one["cost_per_month"] / HOURS_PER_MONTH if answer.is_priced else one["nodes"] for one in rows))


def _is_at(cost: float, bound: float) -> bool:
    return math.isclose(cost, bound, rel_tol=1e-5, abs_tol=1e-6)


def _hourly(amount: float) -> str:
    return f"{amount:,.{2 if amount >= 0.1 else 4}f}"


def _price(rows: Rows) -> str:
    """``2.94 USD an hour, 2,146 USD a month``; empty where it is not known."""
    if not rows or any(one["cost_per_month"] is None for one in rows) or len({one["currency"] for one in rows}) > 1:
        return ""
    month, currency = sum(one["cost_per_month"] for one in rows), rows[0]["currency"]
    return f"{f'{_hourly(month / HOURS_PER_MONTH)} {currency}'.strip()} an hour, {money(month, currency)} a month"


def _nodes(rows: Rows) -> str:
    """``4 nodes cpu=16 and 1 node cpu=8``, with their zones where they are in several."""
    shapes, zones = Counter[str](), Counter[str]()
    for one in rows:
        shapes[one["shape"]] += one["nodes"]
        zones[one["zone"]] += one["nodes"]
    text = listed([f"{counted(count, 'node')} {shape}" for shape, count in shapes.most_common()], len(shapes))
    where = [f"{count} in {zone}" for zone, count in sorted(zones.items()) if zone]
    return text + f" ({', '.join(where)})" * bool(where)


def _more(answer: Sizing) -> Iterator[str]:
    rows, packed, best = _of(answer, SCHEDULED), _of(answer, PACKED), "cheapest" if answer.is_priced else "fewest"
    cost, price = _cost(answer, rows), _price(rows)
    first = f"{'Add ' * bool(answer.present)}{_nodes(rows)}: {f'{price}, ' * bool(price)}the {best}"
    if _is_at(cost, answer.bound):
        other = f"; next best {_hourly(_cost(answer, others))}" if (others := _of(answer, NEXT)) else ""
        yield f"{first} of all mixes that fit (proven{other})."
        return
    yield f"{first} found on which kube-scheduler places every pod."
    least = f"{_hourly(answer.bound)} an hour" if answer.is_priced else counted(round(answer.bound), "node")
    if not len(answer.packing):
        if answer.bound:
            yield f"No packing takes less than {least} (a gap of {1 - answer.bound / cost:.1%})."
        return
    tight = _cost(answer, packed)
    proof = "proven" if _is_at(tight, answer.bound) else f"within {1 - answer.bound / tight:.1%} of the bound, {least}"
    what = f"{_nodes(packed)} {'more ' * bool(answer.present)}would do" if packed else "the present nodes would do"
    what += " if all pods may move after a loss" * any(answer.survive)
    yield f"With the best packing, {what} ({'; '.join(filter(None, (_price(packed), proof)))}). There {_short(answer)}."


def _refused(answer: Sizing) -> Iterator[str]:
    if rows := [*answer.beginning.refused.rows()]:
        pods = counted(sum(one["missing"] for one in rows), "pod")
        yield f"Not planned for: {pods} that admission refuses, such as of {rows[0]['workload']} ({rows[0]['why']})."


def _short(answer: Sizing) -> str:
    """What the scheduler leaves Pending."""
    shortage = answer.shortage
    assert shortage is not None
    without = f" without {shortage.lost}" * bool(shortage.lost)
    pods = counted(len(shortage.pods), "pod")
    refusal = short_refusal(shortage.refusal, all_nodes=not shortage.lost)
    return f"kube-scheduler leaves {pods} Pending{without}; for {shortage.workload} {refusal}"


def _not_enough(answer: Sizing) -> Iterator[str]:
    if answer.shortage is None or not answer.shortage.refusal:
        yield "No number of these nodes is enough: none of them has room beside the pods of its DaemonSets."
    elif len(answer.packing):
        nodes = f"{_nodes(_of(answer, PACKED)) or 'no node'}{' more' * bool(answer.present)}"
        yield f"The pods fit only if they are moved into the best packing, with {nodes}: {_short(answer)}."
    else:
        verb = "is enough" if math.isinf(answer.bound) else "was found to be enough"
        yield f"No number of these nodes{' up to their max' * answer.is_at_most} {verb}: {_short(answer)}."
        state, pod = answer.shortage.state, answer.shortage.pods[0]
        if "node affinity" in answer.shortage.refusal and (
            selector := state.templates[state.pod_template[pod]].node_selector
        ):
            fields = ",".join(f"{LABEL}{key}={value}" for key, value in selector.items())
            yield f"Its pods select labels; {fields} in a shape gives them."


def _fewer(answer: Sizing) -> Iterator[str]:
    rows, most = _of(answer, REMOVED), answer.most_saved or 0.0
    if answer.most_saved is None:
        yield f"No node is needed now, but there is no room for a loss: {_short(answer)}."
        yield "--survive node says what to add."
        return
    if rows:
        saved = f", which saves {price}" if (price := _price(rows)) else "; what that saves is unknown without prices"
        names = listed([one["shape"] for one in rows], MOST_NAMED)
        yield f"No node is needed, and {len(rows)} of {counted(answer.present, 'node')} can go ({names}){saved}."
    else:
        yield f"No node is needed, and none of the {answer.present} can go."
    if _is_at(_cost(answer, rows), most):
        yield f"No packing frees more while every pod has a place {_after(answer)} (proven)."
    else:
        limit = f"{_hourly(most)} an hour" if answer.is_priced else counted(round(most), "node")
        yield f"No packing frees more than {limit}." + (
            f" With one more gone, {_short(answer)}." if answer.shortage else ""
        )


def _after(answer: Sizing) -> str:
    nodes = {0: "", 1: "with one node less"}.get(answer.survive.nodes, f"with {answer.survive.nodes} nodes less")
    return " and ".join(filter(None, (nodes, "without any one zone" * answer.survive.zone)))


def _lines(answer: Sizing) -> Iterator[str]:
    if (state := answer.state) is None:
        return
    there = state.node_exists
    shares = state.requested[there].sum(axis=0) / np.maximum(state.allocatable[there].sum(axis=0), 1)
    name = state.resources[int(shares.argmax())]
    fullest = f"Fullest is {RESOURCES.get(name, name)}: {shares.max():.0%} requested"
    running = np.flatnonzero(state.pod_active & (state.pod_node != PENDING)).tolist()
    losses, after = [nodes for nodes, _ in losses_of(state, answer.survive)], _after(answer)
    waiting = {
        pod
        for nodes in losses
        for pod in np.flatnonzero(state.pod_active & np.isin(state.pod_node, nodes)).tolist()
        if not belongs_to_node(state, pod) and not may_move(state, pod, nodes)
    }
    if after and not (answer.is_enough and answer.most_saved is None):
        fullest += f"; {after} every {'other ' * bool(waiting)}pod still has a place"
    is_all = len(running) == int(np.count_nonzero(state.pod_active))
    yield f"{fullest}. {'All ' * is_all}{counted(len(running), 'pod')} {'has' if len(running) == 1 else 'have'} a node."
    if waiting:
        names = listed(sorted(map(state.pod_key, waiting)), MOST_NAMED)
        yield f"After a loss, no node helps a pod that has no controller, or whose volume is lost with it: {names}."


def _closing(answer: Sizing) -> Iterator[str]:
    if answer.price_dates:
        yield f"List prices on demand of {listed(answer.price_dates)}, unless given; without disks and traffic."
    if any(answer.survive) and answer.state is not None:
        nodes = int(np.count_nonzero(answer.state.node_exists))
        played = sum(not zone for _, zone in losses_of(answer.state, answer.survive))
        some = f" The {played} largest were played." * (0 < played < math.comb(nodes, answer.survive.nodes))
        rules = (rule for one in answer.state.templates for rule in one.topology_spread_constraints)
        if any(rule.when_unsatisfiable == "DoNotSchedule" and rule.node_taints_policy != "Honor" for rule in rules):
            yield "A lost node still counts as an empty domain of a spread, unless that has nodeTaintsPolicy: Honor."
        yield f"Losses are judged by room alone; gxsim survive tells of outages and the control plane.{some}"


def _grids(answer: Sizing) -> list[Grid]:
    names = ("plan", "shape", "zone", "nodes", "cpu_milli", "memory_bytes", "cost_per_month", "option")
    rows = tuple(
        row(
            *(one["plan"], one["shape"], one["zone"] or "–", str(one["nodes"])),
            *(human_cpu(one["cpu_milli"]), human_bytes(one["memory_bytes"])),
            *(money(one["cost_per_month"], one["currency"]), one["option"]),
        )
        for one in [*answer.mixes.rows()][:30]
    )
    note = f"These are {len(rows)} of {len(answer.mixes)}; -o json has all." * (len(rows) < len(answer.mixes))
    return [Grid(name=MIXES.name, title="Nodes", note=note, columns=headings(MIXES, *names), rows=rows)] * bool(rows)
