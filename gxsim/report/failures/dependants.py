"""Name what a root cause takes down, for blocks, headlines and the table of root causes."""

from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from typing import NamedTuple

from gxsim.analysis.failures.outage.effects import Effect
from gxsim.analysis.failures.outage.impact import HOST, Impact, is_route
from gxsim.analysis.failures.targets.judge import Judge, Judgement
from gxsim.analysis.failures.targets.root_causes import Consequence
from gxsim.model.base.object_ref import ObjectRef
from gxsim.report.failures.impacts import TITLES, entry_point_name
from gxsim.report.text.formatting import approximate_duration, plural
from gxsim.report.text.name_lists import join_first_names
from gxsim.report.text.short_names import MAX_ROW_NAMES
from gxsim.simulation.dependencies.graph import PATH

MIN_LONGER_RATIO = 1.5  # a dependant that is down this much longer than its cause shows its own downtime
OUTAGES = (Effect.DOWN, Effect.AT_RISK)
VERBS = {
    Consequence.DOWN: "takes down",
    Consequence.MAY_BE_DOWN: "may take down",
    Consequence.DEGRADED: "degrades",
}
ERROR_VERBS = VERBS | {Consequence.DOWN: "causes errors in", Consequence.MAY_BE_DOWN: "may cause errors in"}


class HostWords(NamedTuple):
    """The hosts that a cause takes down, or only may unless it *is_certain*. *first* matters most."""

    first: str
    total: int
    is_certain: bool

    @property
    def names(self) -> str:
        """The first host. A count of the others would seem to contradict a block, which also counts workloads."""
        others = self.total - 1
        return f"{self.first} and {plural(others, 'another host', 'other hosts')}" if others else self.first


def describe_hosts(judge: Judge, dependants: Sequence[Judgement]) -> HostWords | None:
    """Name the hosts among *dependants* that certainly go down, or else those that may. Return None for none."""
    routes = [item.impact for item in dependants if is_route(item.impact) and item.impact.effect in OUTAGES]
    routes.sort(key=lambda impact: judge.importance.rank_object(impact.object))
    certain = [impact for impact in routes if impact.is_certain]
    names_by_host: dict[str, list[str]] = {}
    for impact in certain or routes:
        host = impact.object.name.partition("/")[0] if impact.object.kind == HOST else entry_point_name(impact)
        names_by_host.setdefault(host, []).append(entry_point_name(impact))
    if not names_by_host:
        return None
    host, names = next(iter(names_by_host.items()))
    # One path must not pass for its whole host.
    return HostWords(names[0] if len(set(names)) == 1 else host, len(names_by_host), bool(certain))


def choose_verbs(dependants: Iterable[Judgement]) -> Mapping[Consequence, str]:
    """Return the verb for each consequence. *dependants* that only lose some connections are not taken down."""
    is_down = any(item.impact.is_downtime and item.impact.effect is not Effect.CONNECTIONS_FAIL for item in dependants)
    return VERBS if is_down else ERROR_VERBS


def describe_dependants(
    judge: Judge, dependants: Iterable[Judgement], cause_s: float | None, *, in_full: bool = False
) -> str:
    """Say what a cause that lasts *cause_s* takes down. Users and hosts come first. Return "" if that is nothing.

    All but ``MAX_ROW_NAMES`` of them are only counted, unless the note is wanted *in_full*.
    """
    worst_first = sorted(dependants, key=Consequence.of, reverse=True)
    by_consequence, verbs = name_dependants(judge, worst_first, cause_s), choose_verbs(worst_first)
    with_requests = {Consequence.of(item) for item in worst_first if item.impact.object.kind == PATH}
    clauses, limit = [], MAX_ROW_NAMES + 1 - len(by_consequence)
    for consequence, names in by_consequence.items():
        noun = "dependant" if consequence in with_requests else ""  # "15 more" would read as requests
        clauses.append(f"{verbs[consequence]} {join_first_names(names, len(names) if in_full else limit, noun=noun)}")
        limit = 1
    return "; ".join(clauses)


def name_dependants(
    judge: Judge, dependants: Sequence[Judgement], cause_s: float | None
) -> dict[Consequence, list[str]]:
    """Name each of *dependants*, which are sorted worst first, under its worst consequence."""
    worst: dict[str, Judgement] = {}
    paths = defaultdict[Consequence, set[str]](set)
    for judgement in dependants:
        if judgement.impact.object.kind != PATH:
            worst.setdefault(name_affected(judge, judgement.impact), judgement)
        elif not any(judgement.impact.name in path_names for path_names in paths.values()):
            paths[Consequence.of(judgement)].add(judgement.impact.name)

    names, is_taking_down = defaultdict[Consequence, list[str]](list), choose_verbs(dependants) is VERBS
    for consequence, path_names in paths.items():
        share = sum(path.share for path in judge.classifier.model.paths if path.name in path_names)
        text = f"{100 * share:.2g}% of requests" if share < 0.995 else "all requests"
        names[consequence].append(text if consequence is max(paths) else f"another {text}")
    for name, judgement in sorted(worst.items(), key=lambda pair: judge.importance.rank_object(pair[1].impact.object)):
        is_longer = cause_s and judgement.downtime_s and judgement.downtime_s > MIN_LONGER_RATIO * cause_s
        remark = f" ({approximate_duration(judgement.downtime_s or 0.0)})" if is_longer else ""
        if judgement.impact.effect is Effect.CONNECTIONS_FAIL and is_taking_down:
            remark = " (errors)"
        names[Consequence.of(judgement)].append(name + remark)
    return dict(sorted(names.items(), reverse=True))


def name_affected(judge: Judge, impact: Impact) -> str:
    """Name the object of *impact* for a sentence."""
    return entry_point_name(impact) if is_route(impact) else name_object(judge, impact.object)


def name_object(judge: Judge, ref: ObjectRef) -> str:
    """Name *ref* for a sentence. A workload stands for its Services."""
    if ref.kind in TITLES:
        return TITLES[ref.kind].format(ref.name)
    return judge.applications.label_workload(ref)
