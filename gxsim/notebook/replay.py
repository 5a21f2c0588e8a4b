"""A replay as a notebook shows it, and its comparison with others."""

from __future__ import annotations  # so that users can read signatures without the imports for type checking

from msgspec import structs
lazy import pandas

from gxsim.analysis.questions.scenario.replay import Replay
from gxsim.errors import ScenarioError
from gxsim.notebook.reply import Reply
from gxsim.simulation.results.replay import ReplaySummaryRow


class ReplayReply(Reply[Replay]):
    """The answer of ``Cluster.replay``."""

    def compare(self, *others: ReplayReply, **named: ReplayReply) -> pandas.DataFrame:
        """Tabulate the verdict and totals of this replay and of others, one row each.

        Parameters
        ----------
        *others, **named
            Replays of the same period. A keyword names the row.

        Returns
        -------
        DataFrame
            The columns of ``summary``, plus ``verdict`` and ``cost_change``. This replay is the row ``baseline``.
        """
        numbered = {f"variant {number}": other for number, other in enumerate(others, 1)}
        rows = []
        for name, reply in (("baseline", self), *numbered.items(), *named.items()):
            if not isinstance(reply, ReplayReply):
                raise ScenarioError("compare", f"expected the result of replay(), got {type(reply).__name__}")
            if _period(reply.answer) != _period(self.answer):
                raise ScenarioError("compare", f"{name} covers another period; replay the same usage in both")
            totals = reply.answer.totals
            change = _cost_change(self.answer.totals, totals)
            rows.append(
                {"replay": name, "verdict": str(reply.answer.verdict), "cost_change": change, **structs.asdict(totals)}
            )
        return pandas.DataFrame(rows).set_index("replay")


def _period(result: Replay) -> tuple[float, float]:
    return result.case.began_unix_s, result.case.scenario.horizon_s


def _cost_change(before: ReplaySummaryRow, after: ReplaySummaryRow) -> float | None:
    if before.cost is None or after.cost is None or before.currency != after.currency:
        return None
    return round(after.cost - before.cost, 2)
