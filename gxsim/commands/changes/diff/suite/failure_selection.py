"""Choose the node failures on which both sides of a change are assessed.

``ChangeScope`` says which failures the change can affect, and those are always assessed. The answer also says which
targets were missed already and which exceptions are in use, so an unaffected failure stays in until it can add nothing
to that.
"""

from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import cache

from gxsim.analysis.fit.displaced_pods import pods_on_nodes
from gxsim.analysis.runs.failures import Failure
from gxsim.analysis.targets.exceptions import RULE_FAILURES
from gxsim.analysis.targets.judge import ANY_FAILURE_RULE, Judge, Status
from gxsim.analysis.targets.suite import Target
from gxsim.commands.changes.diff.rules.edit_reach import EditReach
from gxsim.commands.changes.review.suite.downtimes import is_bounded
from gxsim.commands.failures.survive.damage_search import DamageSearch
from gxsim.model.base.notes import ASSUMED, Note
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.spec.suite import DATA_LOSS, Disruption
from gxsim.util.units import counted

IMPACT_RULES = (*RULE_FAILURES, ANY_FAILURE_RULE, DATA_LOSS, "overload")
BATCH_GROWTH = 4  # The first run often shows all there is to know. Larger batches keep the workers busy.


class FailureSelection:
    """Selects failures on the new side, and then the same ones on the old side. ``skipped`` names the other nodes.

    *find_reach* needs the old side placed, so it is called only if a failure could be skipped.
    """

    def __init__(self, find_reach: Callable[[], EditReach]):
        self._find_reach = find_reach
        self.skipped = set[str]()

    def select_new(self, search: DamageSearch, judge: Judge, nodes: Sequence[Failure]) -> list[Failure]:
        """Return the failures of *nodes* that the answer needs. Some of them are simulated to find that out."""
        standing = _SuiteStanding(search, judge)
        standing.simulate_outages(nodes)
        kept = set(search.simulated or nodes[:1])  # Without any node failure, no node target would be judged.
        get_reach = cache(self._find_reach)  # local, because it holds a copy of the cluster and its scheduler
        for failure in nodes:
            if failure in kept or standing.may_change(failure):
                continue
            if get_reach().moves_later_pods and not standing.violated:
                break  # ``survive`` may pass, and then nothing short of its own runs shows that it still does.
            if not get_reach().may_affect(failure):
                self.skipped.add(failure.name)
        return self.select_same(search, judge, nodes)

    def select_same(self, search: DamageSearch, judge: Judge, nodes: Sequence[Failure]) -> list[Failure]:
        """Return the failures of *nodes* that ``select_new`` has selected."""
        return [failure for failure in nodes if failure.name not in self.skipped]

    def notes(self) -> Iterator[Note]:
        """Say how many failures were skipped, if any."""
        if self.skipped:
            subject = f"the same outcome as before for {counted(len(self.skipped), 'node failure')}"
            reason = "not simulated, because the change cannot affect them; gxsim survive lists every outage"
            yield Note(category=ASSUMED, subject=subject, reason=reason)


class _SuiteStanding:
    """The targets that are ``violated`` in the failures simulated so far. *judge* tracks the exceptions in use."""

    def __init__(self, search: DamageSearch, judge: Judge):
        self._search, self._sweep, self._judge = search, search.sweep, judge
        self._default = [judge.suite.default] if judge.suite.default else []
        self.violated = set[Target]()

    def simulate_outages(self, nodes: Sequence[Failure]) -> None:
        """Simulate the failures of *nodes* that cause outages, permanent ones first, until the rest can add nothing."""
        waiting = [failure for failure in nodes if self._sweep.predict(failure).impacts]
        waiting.sort(key=lambda failure: not self._sweep.screen.find_stuck(failure.nodes))
        size = 1
        while waiting:
            batch = waiting[:size]
            self._search.simulate(batch, "node failures")
            for failure in batch:
                self.violated.update(self._find_violated(failure))
            waiting = list(filter(self.may_change, waiting[size:]))
            size *= BATCH_GROWTH

    def may_change(self, failure: Failure) -> bool:
        """Return True if *failure* may be the first to miss a target, or the first to need an exception."""
        harmed = {impact.object for impact in self._sweep.predict(failure).impacts}
        if harmed and not self.violated:
            return True
        if harmed:
            harmed.update(ObjectRef(*vertex) for vertex in self._sweep.find_disturbed(failure))
        for ref in harmed:
            if not self.violated.issuperset(self._judge.find_targets(ref, Disruption.NODE) or self._default):
                return True
        return self._may_use_exception(failure, harmed)

    def _find_violated(self, failure: Failure) -> Iterator[Target]:
        judge = self._judge
        for judgement in judge.judge(self._sweep.evaluate(failure).impacts, Disruption.NODE):
            if judgement.status is Status.VIOLATED and judgement.downtime_s:
                for target in (*judge.suite.targets, *self._default):
                    if is_bounded(judge, judgement, target) and not target.allows(judgement.downtime_s):
                        yield target

    def _may_use_exception(self, failure: Failure, harmed: Iterable[ObjectRef]) -> bool:
        """Return True if an unused exception names a *harmed* object, or one that loses a pod in *failure*."""
        exceptions, baseline = self._judge.exceptions, self._sweep.baseline
        if exceptions.used.issuperset(exceptions.accepted):
            return False
        refs = set(harmed)
        for pod in pods_on_nodes(self._sweep.start.state, failure.nodes):
            workload = baseline.intrinsic.pod_workloads[pod]
            refs.update(ObjectRef(*vertex) for vertex in (workload, *baseline.graph.services_selecting(workload)))
        names = {name for ref in refs for name in self._judge.applications.names(ref)}
        return not exceptions.used.issuperset(exceptions.match(names, IMPACT_RULES, Disruption.NODE, is_indirect=True))
