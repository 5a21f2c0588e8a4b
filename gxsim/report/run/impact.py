"""The impact of a run: its effects ranked by damage, summed up in a verdict, a headline and a table."""

import math
import textwrap
from collections import defaultdict
from collections.abc import Iterator, Sequence

from gxsim.analysis.core.verdict import Verdict
from gxsim.analysis.scenario.result import Result
from gxsim.report.common.answer import verdict_tone
from gxsim.report.run.data_loss import data_effects
from gxsim.report.run.effect import NAMES, Effect, ShortNames, Topic
from gxsim.report.run.outages import UNTIL_THE_END, RunOutages
from gxsim.report.run.side_effects import side_effects
from gxsim.report.text.formatting import approximate_duration, counted, listed, percent, plural
from gxsim.report.text.grid import Cell, Grid, Heading, row
from gxsim.report.text.short_names import fit_names
from gxsim.simulation.dependencies import graph
from gxsim.simulation.results.scope import resolve_scope

MAX_HEADLINE_LENGTH = 88
CLAUSE_NAMES_WIDTH, COLUMN_GAPS = 36, 4
OTHERS_WIDTH, MAX_NAMES_WIDTH = len(", 12 others"), 46  # a long name may widen its column this far
NAMED_BY_NOUN = (Topic.FAULT, Topic.REQUESTS, Topic.CHANNEL)  # their titles can be capitalised
ONGOING_TOPICS = (Topic.CONTROL_PLANE, Topic.QUORUM, Topic.SERVICE, Topic.WORKLOAD)
TITLES = {
    graph.GROUP: "{} quorum",
    graph.CHANNEL: "channel {}",
    graph.ENTRY: "users in {}",
    graph.PATH: "path {}",
    graph.DNS.kind: "cluster DNS",
    graph.CONTROL_PLANE.kind: "control plane",
}


class Impact:
    """What a run does to the objects of *namespace*, or to the whole cluster. ``effects`` are ranked worst first."""

    def __init__(self, result: Result, namespace: str = ""):
        self.result, self.short_name = result, ShortNames(result)
        self.scope = resolve_scope(result.case, namespace)
        outages = RunOutages(result, self.short_name)
        effects = list(outages.effects())
        effects += [*data_effects(result), *side_effects(result, outages.explained_workloads)]
        in_scope = (effect for effect in dict.fromkeys(effects) if self.scope.has(effect.name, effect.kind))
        self.effects = sorted(in_scope, key=_rank)
        self.caused = [effect for effect in self.effects if not effect.is_baseline]
        self.outages = [effect for effect in self.caused if effect.downtime_s]
        self._shares = {path.name: path.share for path in result.case.model.paths}

    @property
    def verdict(self) -> Verdict:
        """The worst effect or ongoing outage, whether or not the scenario expects it."""
        return max((effect.verdict for effect in (*self.caused, *self.ongoing)), default=Verdict.OK)

    @property
    def ongoing(self) -> list[Effect]:
        """The outages that last the whole run in a snapshot with NotReady nodes.

        As in ``lose``, they are an incident.
        """
        if all(node.ready for node in self.result.case.cluster.nodes):
            return []
        down = (effect for effect in self.effects if effect.is_baseline and effect.topic in ONGOING_TOPICS)
        return [effect for effect in down if effect.verdict is Verdict.PERMANENT_OUTAGE]

    @property
    def services_down(self) -> list[Effect]:
        """The outages of Services, direct or through a dependency."""
        return [outage for outage in self.outages if outage.topic is Topic.SERVICE]

    @property
    def service_count(self) -> int:
        """The number of Services that have pods or go down."""
        names = {*self.result.tables["services"].columns["service"], *(down.name for down in self.services_down)}
        return sum(map(self.scope.has, names))

    @property
    def _failing_requests(self) -> list[Effect]:
        requests = (effect for effect in self.caused if effect.topic is Topic.REQUESTS and effect.clause)
        return [effect for effect in requests if effect.verdict >= Verdict.DEGRADED]

    def groups(self) -> list[list[Effect]]:
        """Group the effects that differ only in their object. Request paths may also differ in what they need."""
        groups = defaultdict[tuple[object, ...], list[Effect]](list)
        for effect in self.effects:
            kind = effect.kind if effect.kind in TITLES else ""
            cause = "" if kind == graph.PATH and effect.needs else effect.cause
            groups[effect.is_baseline, effect.verdict, effect.topic, kind, effect.impact, cause].append(effect)
        return list(groups.values())

    def title(self, effect: Effect) -> str:
        """Return the name of the affected object for a table or a sentence."""
        return TITLES[effect.kind].format(effect.name) if effect.kind in TITLES else self.short_name(effect.name)

    def grid(self, *, names_width: int | None = None, width: int | None = None) -> Grid:
        """Tabulate the groups of effects. Names are cut to *names_width*, and causes so that each row fits *width*."""
        rows = [(self._names(group, names_width), _impact_cell(group[0]), _cause(group)) for group in self.groups()]
        if width and rows:
            used = max(len("Affected"), *(len(names) for names, _, _ in rows))
            used += max(len("Impact"), *(len(impact.text) for _, impact, _ in rows))
            rows = [(names, impact, _cut(cause, width - used - COLUMN_GAPS)) for names, impact, cause in rows]
        columns = tuple(Heading(title, keep_if_constant=True) for title in ("Affected", "Impact", "Cause"))
        return Grid(name="impact", title="Impact", columns=columns, rows=tuple(row(*cells) for cells in rows))

    def _names(self, group: Sequence[Effect], width: int | None) -> str:
        """Name the objects of *group* in about *width* characters, or in full if *width* is None.

        Request paths are described by their share of all requests.
        """
        if group[0].kind == graph.PATH:
            requests = _share_of_requests(sum(self._shares.get(path.name, 0.0) for path in group))
            return requests if width else f"{requests} ({', '.join(path.name for path in group)})"
        if width is None:
            return ", ".join(self.title(effect) if effect.kind in TITLES else effect.name for effect in group)
        names = list(dict.fromkeys(map(self.title, group)))
        if len(names[0]) + OTHERS_WIDTH > width:
            names.sort(key=len)
        return fit_names(names, max(width, min(len(names[0]) + OTHERS_WIDTH, MAX_NAMES_WIDTH)))

    def headline(self) -> str:
        """Sum up the worst effects in one sentence."""
        if self.verdict is Verdict.OK:
            return self._all_clear()
        if all(effect.verdict < self.verdict for effect in self.caused):
            return self._ongoing_headline()
        clauses, worst = list(self._outage_clauses()), self.caused[0]
        if not any(outage.verdict is self.verdict for outage in self.outages):
            clauses = list(dict.fromkeys([self._clause(worst), *clauses]))
        if Verdict.UNKNOWN != self.verdict < Verdict.OUTAGE:
            return f"No outage, but {clauses[0]}."
        count = max(1, sum(len("; ".join(clauses[: end + 1])) < MAX_HEADLINE_LENGTH for end in range(len(clauses))))
        text = "; ".join(clauses[:count])
        starts_with_name = text.startswith((f"{self.title(worst)} ", "etcd ")) and worst.topic not in NAMED_BY_NOUN
        return f"{text if starts_with_name else text[0].upper() + text[1:]}."

    def _clause(self, worst: Effect) -> str:
        """Return the headline clause of *worst*, filled in with the names of all objects that share it."""
        alike = [effect for effect in self.caused if (effect.verdict, effect.clause) == (self.verdict, worst.clause)]
        names = list(dict.fromkeys(map(self.title, alike)))
        fitting = (text for count in (3, 2) if len(text := listed(names, count)) <= CLAUSE_NAMES_WIDTH)
        return worst.clause.replace(NAMES, next(fitting, listed(names, 2)))

    def _ongoing_headline(self) -> str:
        names = list(dict.fromkeys(map(self.title, self.ongoing)))
        ongoing = f"{listed(names, 2)} {plural(len(names), 'is', 'are')} already down"
        return f"{ongoing}; {next(self._outage_clauses(), 'nothing else goes down')}."

    def _all_clear(self) -> str:
        """Return the headline for a run in which nothing goes down."""
        if degraded := sum(effect.topic is Topic.ENDPOINTS for effect in self.caused):
            return (
                f"Nothing goes down, but {counted(degraded, 'Service')} {plural(degraded, 'loses', 'lose')} endpoints."
            )
        if self.result.timeline.fault_events:
            return f"The {plural(len(self.result.case.scenario.faults), 'fault causes', 'faults cause')} no outage."
        return "Nothing goes down."

    def _outage_clauses(self) -> Iterator[str]:
        """Yield what users notice first, then the control plane, Services, quorums, channels and workloads."""
        if paths := [outage for outage in self.outages if outage.kind == graph.PATH]:
            yield self._request_clause(paths)
        else:
            yield from (effect.clause for effect in self._failing_requests[:1] if self.outages)
        for outage in self.outages:
            if outage.kind == graph.ENTRY and not (paths or self._failing_requests):
                yield f"users in {outage.name} are cut off {_lasts([outage])}"
            elif outage.kind == graph.CONTROL_PLANE.kind:
                yield f"the control plane is down {_lasts([outage])}"
        if services := self.services_down:
            share = f"{len(services)} of {counted(self.service_count, 'Service')}"
            share = "the only Service" if self.service_count == 1 else share
            yield f"{share} {plural(len(services), 'goes', 'go')} down {_lasts(services)}"
        for topic, noun in ((Topic.QUORUM, "quorum"), (Topic.CHANNEL, "channel"), (Topic.WORKLOAD, "workload")):
            if down := [outage for outage in self.outages if outage.topic is topic]:
                subject = f"{noun} {self.short_name(down[0].name)} is" if len(down) == 1 else f"{len(down)} {noun}s are"
                yield f"{subject} {'lost' if topic is Topic.QUORUM else 'down'} {_lasts(down)}"
        yield from (f"cluster DNS is down {_lasts([dns])}" for dns in self.outages if dns.kind == graph.DNS.kind)

    def _request_clause(self, paths: Sequence[Effect]) -> str:
        """State the share and the duration that together account for the most failed requests."""

        def share(shortest: Effect) -> float:
            return sum(self._shares[path.name] for path in paths if path.downtime_s >= 0.9 * shortest.downtime_s)

        worst = max(paths, key=lambda path: share(path) * path.downtime_s)
        return f"{_share_of_requests(share(worst))} fail {_lasts([worst])}"


def _rank(effect: Effect) -> tuple[object, ...]:
    """Order by verdict and topic, root causes before their dependants, and long outages before short ones."""
    magnitude = round(math.log(effect.downtime_s, 2)) if effect.downtime_s > 1 else 0
    return effect.is_baseline, -effect.verdict, effect.topic.value, -magnitude, bool(effect.needs), effect.name


def _cause(group: Sequence[Effect]) -> str:
    needs = list(dict.fromkeys(effect.needs for effect in group))
    return f"depends on {listed(needs, 3)}" if len(needs) > 1 else group[0].cause


def _impact_cell(effect: Effect) -> Cell:
    if effect.is_baseline:
        return Cell(effect.impact, "quiet")
    return Cell(effect.impact, "" if effect.verdict is Verdict.OK else verdict_tone(effect.verdict))


def _cut(text: str, width: int) -> str:
    if len(text) <= width:
        return text
    shortened = textwrap.shorten(text, width, placeholder="…", break_on_hyphens=False)
    return shortened if len(shortened) > width * 2 // 3 else f"{text[: width - 1]}…"


def _share_of_requests(share: float) -> str:
    return "all requests" if share >= 0.999 else f"{percent(min(100 * share, 99))} of requests"


def _lasts(outages: Sequence[Effect]) -> str:
    """Say how long *outages* last, as in "for up to ~6m", or how many last until the end of the run."""
    if permanent := sum(outage.verdict is Verdict.PERMANENT_OUTAGE for outage in outages):
        return UNTIL_THE_END if permanent == len(outages) else f"({permanent} {UNTIL_THE_END})"
    downtimes = {approximate_duration(outage.downtime_s) for outage in outages}
    longest = approximate_duration(max(outage.downtime_s for outage in outages))
    return f"for {longest}" if len(downtimes) == 1 else f"for up to {longest}"
