"""Findings of what the loss of one node or zone stops after a change, and did not before, or for less long."""

from collections import Counter, defaultdict
from collections.abc import Collection, Iterator, Mapping
from functools import cached_property
from math import inf
from typing import NamedTuple

from gxsim.dependencies.graph import SERVICE
from gxsim.dependencies.states import FAILS, STATES
from gxsim.gate.change import Change, Side
from gxsim.gate.findings import ERROR, WARNING, Finding, Key, key_of
from gxsim.loader.targets import LABELS
from gxsim.model.notes import ASSUMED, Note
from gxsim.observe.health import failing_table
from gxsim.plan.keep_placement import as_running
from gxsim.plan.loss import BEGIN_S, horizon_s
from gxsim.plan.outages import CHANCE_S, MAJORITY, Outages, Subject
from gxsim.progress import SIMULATE, step
from gxsim.state.selection import selected
from gxsim.study.play import Loss, Start, node_stop
from gxsim.units import human_duration

NODE, ZONE = "node", "zone"
SMALL_PODS = 300  # up to so many, every zone and server is lost, and each loss on both sides; chosen
POD_RUNS, FEWEST_LOSSES = 20_000, 4  # pods of all losses of a side together; chosen
# The same pod is back later on a node whose lease is renewed at other times, or that leads the control plane.
OTHER_NODE_S = 90.0


class Area(NamedTuple):
    """What is lost: a node or a zone, by its name."""

    kind: str
    name: str


class Stop(NamedTuple):
    """The loss of *area* stops a subject for so long, inf for good; *workloads* have its pods."""

    area: Area
    lasts_s: float
    workloads: tuple[Key, ...]
    why: str = ""


class Losses:
    """What the losses of one *side* stop, played when they are asked for.

    A side that *is_as_given* gets the form of the other, which has come of a rollout.
    """

    def __init__(self, side: Side, *, is_as_given: bool = False):
        self.is_as_given = is_as_given
        self.side, self.areas = side, defaultdict[Area, list[str]](list)
        self.of_node: list[list[Area]] = []
        for node in side.state.nodes:
            zone = next((node.labels[key] for key in LABELS["Zone"] if key in node.labels), "")
            self.of_node.append([Area(NODE, node.name), *[Area(ZONE, zone)] * bool(zone)])
            for area in self.of_node[-1]:
                self.areas[area].append(node.name)
        self.worst: dict[tuple[Subject, str], Stop] = {}
        self.played = set[Area]()

    @classmethod
    def of(cls, change: Change) -> "tuple[Losses, Losses]":
        """Those before and after *change*."""
        is_as_given = change.restarted is change.old and not change.rollout.is_given
        return cls(change.restarted, is_as_given=is_as_given), cls(change.new)

    @cached_property
    def start(self) -> Start:
        return Start(as_running(self.side.placed) if self.is_as_given else self.side.placed.case)

    def shares(self, workloads: Collection[Key]) -> dict[Area, float]:
        """The largest share that each area has of the pods of one of *workloads*, where that is at least half."""
        shares = dict[Area, float]()
        for pods in (self.side.pods.get(key, ()) for key in workloads if key[0] != "DaemonSet"):
            counts = Counter(area for node in self.side.state.pod_node[list(pods)] for area in self.of_node[node])
            in_one_node = any(area.kind == NODE and count == len(pods) for area, count in counts.items())
            for area, count in counts.items():
                if 2 * count >= len(pods) and not (in_one_node and area.kind == ZONE):
                    shares[area] = max(shares.get(area, 0.0), count / len(pods))
        return shares

    def play(self, area: Area) -> None:
        """Lose *area* for good, and keep what that stops for longer than the others of its kind."""
        if area in self.played:
            return
        self.played.add(area)
        loss = Loss(faults=(node_stop(self.areas[area], BEGIN_S, None),), horizon_s=horizon_s(BEGIN_S, None))
        outages = Outages.played(self.start, loss, BEGIN_S)
        found = {
            subject: Stop(area, lasts_s, tuple(outages.workloads(subject)))
            for subject, lasts_s in outages.lasting_s.items()
            if outages.worked_before(subject) and not (subject.kind == MAJORITY and outages.is_implied(subject))
        }
        for row in failing_table(outages.health, BEGIN_S).rows() if found else ():
            subject, lasts_s = Subject(SERVICE, row["object"]), inf if row["to_s"] is None else row["failing_s"]
            if (row["kind"], row["state"]) == (SERVICE, STATES[FAILS]) and subject not in found:
                found[subject] = Stop(area, lasts_s, tuple(outages.workloads(subject)), row["why"])
        for subject, stop in found.items():
            if (known := self.worst.get((subject, area.kind))) is None or stop.lasts_s > known.lasts_s:
                self.worst[subject, area.kind] = stop


def loss_findings(
    change: Change, losses: tuple[Losses, Losses], concerned: Collection[Key], crowded: Collection[str]
) -> tuple[list[Finding], list[Note]]:
    """The findings, and a note if not all losses that may matter were played.

    *concerned* are the workloads that are edited, move or have a finding, *crowded* the nodes whose loss leaves more
    pods Pending than before.
    """
    concerned = {*concerned, *_behind_edited_services(change)}
    has_other_nodes = any(kind == "Node" for kind, *_ in change.edits)
    if change.is_restart or not (concerned or crowded or has_other_nodes):
        return [], []
    (old, new), pods = losses, int(change.new.state.pod_active.sum())
    shares, is_small = (old.shares(concerned), new.shares(concerned)), pods <= SMALL_PODS
    everywhere = {Area(NODE, name) for name in crowded}
    if is_small:
        everywhere |= {area for area in new.areas if area.kind == ZONE or has_other_nodes} | {*shares[0], *shares[1]}
    areas = sorted({*shares[0], *shares[1], *everywhere}, key=lambda area: (-shares[1].get(area, 0.0), area))
    if sum(area.kind == ZONE for area in {*old.areas, *new.areas}) < 2:
        areas = [area for area in areas if area.kind == NODE]
    most = max(FEWEST_LOSSES, POD_RUNS // max(1, pods))
    asked = [(new, area) for area in areas[:most] if area in shares[1] or area in everywhere]
    asked += [(old, area) for area in areas if area in shares[0] or area in everywhere.intersection(areas[:most])][
        : 2 * most
    ]
    with step(SIMULATE, "losses") as progress:
        for done, (side, area) in enumerate((side, area) for side, area in asked if area in side.areas):
            progress.advance(done, len(asked))
            side.play(area)
    judged = (
        (subject, stop)
        for (subject, _), stop in new.worst.items()
        if stop.area in everywhere or not concerned.isdisjoint(stop.workloads)
    )
    cut = f"of {len(areas)} that may differ, the {most} with the largest share of a changed workload are compared"
    notes = (
        [Note(category=ASSUMED, subject="Losses of nodes and zones", reason=cut, first=True)] if areas[most:] else []
    )
    return list(_worse(change, {(subject, stop.area.kind): stop for subject, stop in judged}, old)), notes


def _behind_edited_services(change: Change) -> Iterator[Key]:
    for side in (change.old, change.new):
        for service in side.state.cluster.services:
            if ("Service", service.namespace, service.name) in change.edits:
                yield from side.workloads_of(selected(side.state, service).nonzero()[0].tolist())


def _worse(change: Change, stops: Mapping[tuple[Subject, str], Stop], old: Losses) -> Iterator[Finding]:
    named = set[Subject]()
    for (subject, kind), stop in sorted(stops.items(), key=lambda item: item[0][1]):
        before = max(
            (one for own in {NODE, kind} if (one := old.worst.get((subject, own)))),
            key=lambda one: one.lasts_s,
            default=None,
        )
        chance_s = 0.0 if before is None else CHANCE_S if before.area == stop.area else OTHER_NODE_S
        if subject not in named and stop.lasts_s > (before.lasts_s if before else 0.0) + chance_s:
            named.add(subject)
            is_new = bool(stop.workloads) and not any(change.restarted.pods.get(key) for key in stop.workloads)
            is_new = is_new and not (subject.kind == SERVICE and _has_service(change.old, subject.name))
            yield _finding(subject, stop, before, is_new=is_new)


def _has_service(side: Side, name: str) -> bool:
    return any(service.key == name for service in side.state.cluster.services)


def _finding(subject: Subject, stop: Stop, before: Stop | None, *, is_new: bool) -> Finding:
    lost = stop.area.name if stop.area.kind == NODE else f"zone {stop.area.name}"
    lacks = {SERVICE: "without an endpoint", MAJORITY: "without a majority"}.get(subject.kind, "without a ready pod")
    after, was = (
        _lasting(stop.lasts_s),
        "it is new" if is_new else f"before: {_lasting(before.lasts_s) if before else 'none'}",
    )
    lacks = f"failing ({stop.why})" if stop.why else lacks
    effect = f"{lacks} {after}" if stop.lasts_s == inf else f"{after} {lacks}"
    return Finding(
        object=subject.name,
        rule=f"{stop.area.kind}-loss",
        severity=WARNING if is_new else ERROR,
        before="" if is_new else was.removeprefix("before: "),
        after=after,
        message=f"{lost} lost: {effect}, {was}",
        summary=f"losing {lost} stops {subject.name}{' for longer' if before else ''}",
        cause=key_of(f"Service {subject.name}") if subject.kind == SERVICE else None,
        workloads=stop.workloads,
    )


def _lasting(seconds: float) -> str:
    return "until repaired" if seconds == inf else human_duration(seconds)
