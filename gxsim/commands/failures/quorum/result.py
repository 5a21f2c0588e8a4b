"""The result of ``gxsim quorum``."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

from gxsim.analysis.base.fix_table import FixRow
from gxsim.analysis.base.result import CommandResult
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.outage.effects import Effect
from gxsim.analysis.failures.outage.impact import Impact, worst_verdict
from gxsim.analysis.failures.outage.quorum_domains import Voters
from gxsim.analysis.inputs.input_summary import InputSummary
from gxsim.loader.case import Case
from gxsim.model.base.table import AnyTable, Table


@dataclass(frozen=True, slots=True, kw_only=True)
class QuorumAnswer(CommandResult):
    """The result of ``quorum``. Its ``tables`` describe time 0, except for ``quorum_worst_moment``.

    ``impacts`` describe each consensus group at its worst moment, worst first.
    """

    case: Case
    tables: Mapping[str, AnyTable] = field()
    beginning: InputSummary
    impacts: tuple[Impact, ...] = ()
    assumed_groups: tuple[str, ...] = ()  # the input does not show that their members belong together
    initial_voters: Sequence[Voters] = field(default=(), compare=False, repr=False)

    @property
    def harm(self) -> Verdict:
        """The worst of ``impacts``."""
        return worst_verdict(self.impacts)

    @property
    def fixes(self) -> Table[FixRow]:
        """The advice."""
        return self.tables["fixes"]

    def select_impacts(self, effect: Effect) -> list[Impact]:
        """Return the ``impacts`` that have *effect*."""
        return [impact for impact in self.impacts if impact.effect is effect]

    def list_down_members(self, group: str) -> list[str]:
        """Return the members of *group* that are down before any fault."""
        voters = next((voters for voters in self.initial_voters if voters.group == group), None)
        return [name for name, is_up in zip(voters.names, voters.up, strict=True) if not is_up] if voters else []
