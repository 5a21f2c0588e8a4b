"""The result of simulating a Scenario."""

from __future__ import annotations  # so that users can read signatures without the imports for type checking

from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING, Any

from gxsim.analysis.base.fix_table import FIXES, FixRow
from gxsim.analysis.base.result import CommandResult
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.after.final_state import FinalState
from gxsim.analysis.failures.outage.find_impacts import filter_impacts
from gxsim.analysis.failures.outage.impact import Impact, worst_verdict
from gxsim.model.base.table import SOONEST_S, AnyTable
from gxsim.simulation.results.pods import PODS
from gxsim.util.units import human_duration

if TYPE_CHECKING:
    from gxsim.analysis.base.runs.runner import SimulationStart
    from gxsim.analysis.inputs.input_summary import InputSummary
    from gxsim.analysis.questions.scenario.expectations import ExpectationResult
    from gxsim.fabric.series import LedgerSeries
    from gxsim.kube.state import ClusterState
    from gxsim.kube.state.timeline import Timeline
    from gxsim.loader.case import Case
    from gxsim.model.base.object_ref import ObjectRef
    from gxsim.model.base.table import Table
    from gxsim.simulation.dependencies.endpoints import ServiceSeries
    from gxsim.simulation.dependencies.error_series import ErrorSeries
    from gxsim.simulation.raft.history import LeaderHistory
    from gxsim.simulation.results.quorum import QuorumSeries
    from gxsim.traffic.simulated import Traffic


@dataclass(frozen=True, slots=True, kw_only=True)
class Result(CommandResult):
    """The result of ``run`` or ``simulate``.

    Attributes
    ----------
    tables : mapping
        The result tables by name. ``table(name)`` returns one as a DataFrame.
    verdict, impacts
        The worst effect, whether or not the Scenario expects it, and all effects, as in the table ``impacts``.
    errors : mapping
        The share of new connections that fail over time, by user population, host and Service.
    verdicts : tuple
        The outcome of each expectation. With a ``namespace``, they cover its objects and cluster-wide ones.
    passed : bool
        Whether every expectation holds in every run.
    case, seed, provenance
        What is needed to reproduce the run.
    state, timeline
        The cluster at the end of the run, and every change that led there.
    beginning
        A summary of the input and of the initial placement.
    assumptions : tuple of str
        The approximations that apply to this run.
    runs : int
        The number of runs. The other attributes describe the first one, and the table ``ranges`` covers all.
    failed_seeds : mapping
        For each expectation that fails in any of several runs, the seeds in which it does.
    command : tuple of str
        The command line that produced the result, if any.

    Examples
    --------
    >>> result = gxsim.run("shop.yaml")
    >>> list(result.table("services")["service"])
    ['shop/cart', 'shop/postgres', 'shop/web']
    """

    case: Case
    seed: int
    state: ClusterState
    timeline: Timeline
    tables: Mapping[str, AnyTable] = field()
    services: tuple[ServiceSeries, ...]
    quorum: tuple[QuorumSeries, ...]
    histories: tuple[LeaderHistory, ...] = ()
    traffic: Traffic | None = None
    ledgers: tuple[LedgerSeries, ...] = ()
    verdicts: tuple[ExpectationResult, ...]
    assumptions: tuple[str, ...]
    impacts: tuple[Impact, ...] = ()
    errors: Mapping[ObjectRef, ErrorSeries] = field(default_factory=dict, repr=False)
    provenance: Mapping[str, Any] = field(default_factory=dict)
    beginning: InputSummary | None = None
    runs: int = 1
    failed_seeds: Mapping[str, tuple[int, ...]] = field(default_factory=dict)
    command: tuple[str, ...] = ()
    namespace: str = ""
    advice: Mapping[str, AnyTable] = field(default_factory=dict)  # also included in ``tables``
    start: SimulationStart | None = field(default=None, repr=False)  # for repeating the run

    @property
    def not_judged(self) -> tuple[str, ...]:
        """The expectations that were skipped because they match only objects in other namespaces."""
        judged = {verdict.expectation.text for verdict in self.verdicts}
        return tuple(
            expectation.text
            for expectation in self.case.scenario.expect
            if self.namespace and expectation.text not in judged
        )

    @property
    def passed(self) -> bool:
        """True if every expectation holds in every run."""
        return all(verdict.holds for verdict in self.verdicts) and not self.failed_seeds

    @property
    def failed_expectations(self) -> list[ExpectationResult]:
        """The expectations that fail in any run."""
        return [item for item in self.verdicts if not item.holds or item.expectation.text in self.failed_seeds]

    @property
    def harm(self) -> Verdict:
        """The worst of ``impacts``. A failed expectation is at least a warning."""
        return worst_verdict(self.impacts)

    @property
    def has_baseline(self) -> bool:
        """True if the run has faults and shows the cluster before them, so that their effects can be told apart."""
        events = self.timeline.fault_events
        return bool(events) and all(event.time_s > SOONEST_S for event in events)

    @property
    def final_state(self) -> FinalState:
        """The cluster at the end of the first run."""
        when = f"{human_duration(self.timeline.horizon_s)} into the scenario"
        return FinalState.of_run(self.case, self.timeline, when, self.notes, self.start.state if self.start else None)

    def limit_impacts(self, namespace: str) -> Result:
        """Return a copy whose ``impacts`` and ``verdict`` cover only *namespace* and cluster-wide objects."""
        return replace(self, impacts=filter_impacts(self.impacts, namespace, self.case.model))

    @property
    def fixes(self) -> Table[FixRow]:
        """The advice, which is tried on first access. The result of ``simulate`` has none."""
        return self.tables[FIXES.name] if FIXES.name in self.tables else FIXES.build(())

    def __repr__(self) -> str:
        expectations_met = sum(verdict.holds for verdict in self.verdicts)
        outcomes = [fate.outcome for fate in PODS.read(self.tables)]
        counts = (
            ", ".join(f"{outcomes.count(outcome)} {outcome}" for outcome in sorted(set(outcomes))) or "no pod failed"
        )
        return (
            f"<Result of {self.case.scenario.name!r}, seed {self.seed}: {counts}; "
            f"{expectations_met} of {len(self.verdicts)} expectations hold; tables: {', '.join(self.tables)}>"
        )
