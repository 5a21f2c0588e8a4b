"""Advise on the harm that a replay finds. Nothing here is tried, because each trial would be another replay."""

from collections.abc import Iterable, Iterator

from gxsim.analysis.base.fix_table import Fix, Label
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.outage.effects import Effect, Overloaded
from gxsim.analysis.failures.outage.impact import Impact
from gxsim.analysis.fit.placement.refusal_fixes import advise_on_pool_refusals
from gxsim.analysis.fixes.remediation.propose import propose_for_overload
from gxsim.model.base.table import Table
from gxsim.simulation.results.node_pools import PoolRefusalRow
from gxsim.util.sentences import Command, Option, Sentence, gxsim_command


def impact_key(impact: Impact) -> str:
    """Return the subject of the fix for *impact*. All outages share one."""
    is_about_capacity = impact.effect in (Effect.OVERLOADED, Effect.OUT_OF_MEMORY, Effect.PENDING)
    return f"{impact.effect.name} {impact.object}" if is_about_capacity else "outage"


def advise_on_replay(impacts: Iterable[Impact], pool_refusals: Table[PoolRefusalRow] | None) -> Iterator[Fix]:
    """Yield one piece of advice for each ``impact_key`` of the harmful *impacts*."""
    harmful = {impact_key(impact): impact for impact in impacts if impact.verdict is not Verdict.OK}
    on_pools = list(advise_on_pool_refusals(pool_refusals))
    for key, impact in harmful.items():
        on_pool = next((fix for fix in on_pools if str(impact.object) in fix.subjects), None)
        if impact.effect is Effect.PENDING and on_pool:
            yield Fix(on_pool.label, on_pool.text, (key,))
        else:
            text, commands = _describe_action(impact)
            yield Fix(Label.TO_DO, text, (key,), commands=commands)


def _describe_action(impact: Impact) -> tuple[str, tuple[Command, ...]]:
    """Say what to do about *impact*, and give the command that finds the details."""
    if impact.effect is Effect.OVERLOADED:
        overload = impact.payload_as(Overloaded).overload
        return Sentence(str(propose_for_overload(overload.cause, overload.peak_saturation)), "."), ()
    if impact.effect is Effect.OUT_OF_MEMORY:
        text = f"Raise the memory of {impact.object} to its measured peak. This command gives the values."
        return text, (gxsim_command("size", Option("--usage")),)
    if impact.effect is Effect.PENDING:
        return "Add nodes for the peak. This command finds how many.", (gxsim_command("size"),)
    return "Keep these workloads up when a node goes. This command tries fixes.", (gxsim_command("survive"),)
