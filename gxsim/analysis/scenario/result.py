"""What a run gives: tables, series for plots, verdicts, and everything needed to produce it again."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any

from gxsim.analysis.core.result import Answer

if TYPE_CHECKING:
    from gxsim.analysis.core.input_summary import Beginning
    from gxsim.analysis.scenario.expectations import Verdict
    from gxsim.fabric.series import LedgerSeries
    from gxsim.kube.state import ClusterState
    from gxsim.kube.state.timeline import Timeline
    from gxsim.loader.case import Case
    from gxsim.model.base.table import Table
    from gxsim.simulation.dependencies.endpoints import ServiceSeries
    from gxsim.simulation.raft.history import LeaderHistory
    from gxsim.simulation.results.quorum import QuorumSeries
    from gxsim.traffic.run import Traffic

SCHEMA_VERSION = 1


@dataclass(frozen=True, slots=True, kw_only=True)
class Result(Answer):
    """One run. ``tables`` by name; ``state`` is the cluster at the horizon; ``assumptions`` say what is approximate.

    ``beginning`` says where the pods came from and what is known about the input. Of several ``runs`` this is the
    first, with the table ``ranges`` of all; ``failed_seeds`` are those in which an expectation fails, by its text.
    ``command`` has the words of the command that gave it, where one did. With a ``namespace`` the ``verdicts`` are on
    its objects and on what is in none.
    """

    case: Case
    seed: int
    state: ClusterState
    timeline: Timeline
    tables: Mapping[str, Table] = field()
    services: tuple[ServiceSeries, ...]
    quorum: tuple[QuorumSeries, ...]
    histories: tuple[LeaderHistory, ...] = ()
    traffic: Traffic | None = None
    ledgers: tuple[LedgerSeries, ...] = ()
    verdicts: tuple[Verdict, ...]
    assumptions: tuple[str, ...]
    provenance: Mapping[str, Any] = field(default_factory=dict)
    beginning: Beginning | None = None
    runs: int = 1
    failed_seeds: Mapping[str, tuple[int, ...]] = field(default_factory=dict)
    command: tuple[str, ...] = ()
    namespace: str = ""
    advice: Mapping[str, Table] = field(default_factory=dict)  # also among the tables

    @property
    def not_judged(self) -> tuple[str, ...]:
        """The expectations that name only objects of other namespaces."""
        judged = {verdict.expectation.text for verdict in self.verdicts}
        return tuple(one.text for one in self.case.scenario.expect if self.namespace and one.text not in judged)

    @property
    def passed(self) -> bool:
        """Whether every expectation of the scenario holds, in every run."""
        return all(verdict.holds for verdict in self.verdicts) and not self.failed_seeds

    def __repr__(self) -> str:
        expectations_met = sum(verdict.holds for verdict in self.verdicts)
        outcomes = self.tables["pods"].columns["outcome"]
        counts = ", ".join(f"{outcomes.count(o)} {o}" for o in sorted(set(outcomes))) or "no pod failed"
        return (
            f"<Result of {self.case.scenario.name!r}, seed {self.seed}: {counts}; "
            f"{expectations_met} of {len(self.verdicts)} expectations hold; tables: {', '.join(self.tables)}>"
        )
