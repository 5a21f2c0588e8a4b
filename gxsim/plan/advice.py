"""The smallest change that would have avoided an outage, found by playing the same loss on the changed cluster."""

from collections.abc import Callable, Iterator, Mapping, Sequence
from math import inf
from typing import Any

from gxsim.dependencies.graph import SERVICE
from gxsim.dependencies.states import FAILS, STATES
from gxsim.errors import ScenarioError
from gxsim.loader.case import Case
from gxsim.loader.targets import Target
from gxsim.model.cluster import Workload
from gxsim.observe.table import Column, Table, TableSchema
from gxsim.plan.advice_changes import (
    REPLICA,
    SPREAD,
    TOLERATED_S,
    TOLERATION,
    TOPOLOGY_KEYS,
    ZONE_SPREAD,
    Change,
    changeable,
    with_changes,
    written,
)
from gxsim.plan.loss_answer import LossAnswer
from gxsim.state import NO_OWNER, PENDING, root_of
from gxsim.state.selection import ever, lasting_services
from gxsim.units import listed

MOST_OUTAGES = 3  # each takes up to three more simulations
MOST_PODS = 300  # of a cluster that gets advice without being asked
CHANCE_S = 30.0  # by so much an outage differs between two runs in which nothing else does; chosen
WORDS = {
    REPLICA: "a second replica",
    SPREAD: "spread over nodes",
    ZONE_SPREAD: "spread over zones",
    TOLERATION: f"a toleration of {TOLERATED_S}s",
}
ADVICE = TableSchema(
    "advice",
    "For the worst outages of Services, the smallest change that avoids or shortens each when the loss is played again",
    (
        Column("service", str, "Namespace and name of the Service"),
        Column("workload", str, "The workload that is changed; empty: there is none to change"),
        Column("change", str, "The change; empty: none that was tried helps"),
        Column("none_s", float, "How long the Service has no ready endpoint; empty: it lasts"),
        Column("none_with_change_s", float, "The same with the change; empty: there is no change"),
        Column("options", str, "What to add to the command to see the loss with the change"),
        Column("caveat", str, "What the gain depends on, or what it leaves"),
        Column("tried", str, "Other changes that were played, each with what speaks against it"),
    ),
    given_by=("gxsim lose",),
)
Play = Callable[[Case], LossAnswer]


def can_advise(answer: LossAnswer) -> bool:
    """Whether Services lose their endpoints with nodes; no replica helps a workload whose pods all fail."""
    return bool(answer.lost) and any(target.nodes for target in answer.targets)


def advice(answer: LossAnswer, case: Case, play: Play, made: Sequence[Change] = ()) -> Table:
    """One row for each of the worst outages of *answer*, which *play* gave for *case* with the changes *made*."""
    return ADVICE.table(_advice(answer, row, case, play, made) for row in answer.lost[:MOST_OUTAGES])


def _advice(
    answer: LossAnswer, outage: Mapping[str, Any], case: Case, play: Play, made: Sequence[Change]
) -> dict[str, Any]:
    service, before_s = outage["service"], _lasts_s(outage)
    row = dict.fromkeys(("workload", "change", "options", "caveat", "tried"), "") | {
        "service": service,
        "none_s": None if before_s == inf else before_s,
        "none_with_change_s": None,
    }
    target = _workload(answer, service)
    if target is None:
        return row
    workload, best_s = changeable(answer.case.cluster)[target], max(before_s - CHANCE_S, before_s / 2)
    tried: dict[str, str] = {}
    for names in _candidates(answer, workload):
        changes = [Change(name, target) for name in names]
        words = _words(workload, names)
        try:
            after = play(with_changes(case, [*made, *changes]))
        except ScenarioError as error:  # a Model or a Placement may name the pods as they were
            tried[words] = f"cannot be played: {error}"
            continue
        after_s = _outages(after).get(service, 0.0)
        tried[words] = _objection(answer, after, service) or ("" if after_s < best_s else "no gain")
        if not tried[words]:
            best_s = after_s
            row |= {
                "change": words,
                "none_with_change_s": after_s,
                "options": " ".join(f"--with {written(change, case.cluster)}" for change in changes),
                "caveat": "; ".join(_caveats(after, service, workload, names)),
            }
        if best_s == 0:
            break
    others = "; ".join(f"{words} ({why or 'less gain'})" for words, why in tried.items() if words != row["change"])
    return row | {"workload": f"{target.namespace}/{target.name}", "tried": others}


def _pods(answer: LossAnswer, service: str) -> list[int]:
    """The pods of *service* that have a node when the clock starts."""
    state, periods = answer.state, lasting_services(answer.state).get(service)
    return [
        pod for pod in (ever(periods) if periods else ()) if state.pod_active[pod] and state.pod_node[pod] != PENDING
    ]


def _workload(answer: LossAnswer, service: str) -> Target | None:
    """The first of the workloads behind *service* that can be changed."""
    rows = (root_of(answer.state, pod) for pod in _pods(answer, service))
    owners = (answer.state.owners[row] for row in rows if row != NO_OWNER)
    known = changeable(answer.case.cluster)
    targets = (Target(kind=owner.kind, name=owner.name, namespace=owner.namespace) for owner in owners)
    return next((target for target in targets if target in known), None)


def _spread_for(answer: LossAnswer) -> str:
    return ZONE_SPREAD if any(target.kind in ("Zone", "Region") for target in answer.targets) else SPREAD


def _candidates(answer: LossAnswer, workload: Workload) -> list[tuple[str, ...]]:
    """What to try: the smallest first of what may avoid the outage, then what can only shorten it."""
    spread = _spread_for(answer)
    avoiding: list[tuple[str, ...]] = [(spread,)] if workload.replicas > 1 else [(REPLICA,), (REPLICA, spread)]
    return [*avoiding, (TOLERATION,)]


def _words(workload: Workload, names: Sequence[str]) -> str:
    words = WORDS | ({REPLICA: "a standby"} if workload.claim_templates else {})
    return " and ".join(words[name] for name in names)


def _lasts_s(row: Mapping[str, Any]) -> float:
    return inf if row["none_to_s"] is None else float(row["none_s"])


def _outages(answer: LossAnswer) -> dict[str, float]:
    return {row["service"]: _lasts_s(row) for row in answer.lost}


def _harms(answer: LossAnswer) -> dict[str, float]:
    """How long each Service, workload and store is down."""
    harms = {row["workload"]: _lasts_s(row) for row in answer.lost_workloads}
    harms |= {f"the majority of {row['workload']}": inf for row in answer.without_majority}
    return harms | _outages(answer) | dict.fromkeys((*answer.unready_before, *answer.taken_down, *answer.anyway), inf)


def _objection(before: LossAnswer, after: LossAnswer, service: str) -> str:
    """Why the change that gave *after* is no advice even if it shortens the outage of *service*; empty: it is."""
    old = _harms(before)
    worse = [name for name, lasts_s in _harms(after).items() if lasts_s > (old[name] + CHANCE_S if name in old else 0)]
    fewest = {row["service"]: row["fewest_answering"] for row in before.services.rows()}
    worse += [
        row["service"] for row in after.services.rows() if row["fewest_answering"] < fewest.get(row["service"], 0)
    ]
    if worse:
        return f"worse for {listed(list(dict.fromkeys(worse)), 2)}"
    if service in _outages(after):
        return ""
    state, spread = after.state, _spread_for(after)
    nodes = [state.nodes[state.pod_node[pod]] for pod in _pods(after, service)]
    places = {node.name if spread == SPREAD else node.labels.get(TOPOLOGY_KEYS[spread]) for node in nodes}
    return "" if len(places) > 1 else f"it only moves the risk to another {'node' if spread == SPREAD else 'zone'}"


def _caveats(after: LossAnswer, service: str, workload: Workload, names: Sequence[str]) -> Iterator[str]:
    if REPLICA in names and workload.kind == "StatefulSet":
        yield "only if the application replicates its data and fails over"
    elif REPLICA in names and workload.template.lasting_claims:
        yield "only if two pods may share its volume"
    if TOLERATION in names:
        yield "its pods then also leave a node that is away only briefly"
    for row in after.failing_objects.rows():
        if (row["kind"], row["object"], row["state"]) == (SERVICE, service, STATES[FAILS]) and not row["by_itself"]:
            yield f"it still fails: {row['why']}"
