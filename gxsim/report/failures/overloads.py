"""The words for overloads that the reports of ``lose``, ``survive``, ``drain`` and ``run`` share."""

from collections.abc import Iterable, Iterator, Sequence

from gxsim.analysis.base.assumed_load import Assumption
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.outage.effects import Effect, Overloaded
from gxsim.analysis.failures.outage.impact import Impact, is_route
from gxsim.analysis.failures.outage.user_harms import list_entry_points
from gxsim.analysis.inputs.input_summary import InputSummary
from gxsim.model.k8s.metrics import LoadFactors
from gxsim.report.common.assumed import mark_assumed
from gxsim.report.failures.impacts import describe_entry_points
from gxsim.report.text.formatting import approximate_duration, counted, listed, plural
from gxsim.util.sentences import capitalise


def find_overload_assumption(impacts: Iterable[Impact], beginning: InputSummary | None) -> Assumption | None:
    """Return the assumed usage or rate behind the first overload among *impacts*; None if it is measured."""
    first = next((impact for impact in impacts if impact.is_overload), None)
    if first is None or beginning is None:
        return None
    return beginning.assumed.find_for_shortage(first.payload_as(Overloaded).overload.cause)


def describe_lack(overloads: Iterable[Impact]) -> str:
    """Return a phrase such as "too little CPU" or "too few workers" for what *overloads* run out of."""
    nouns = {impact.payload_as(Overloaded).overload.cause.resource.noun for impact in overloads}
    noun = nouns.pop() if len(nouns) == 1 else "capacity"
    return f"too few {noun}" if noun.endswith("s") else f"too little {noun}"


def overload_length(impacts: Iterable[Impact], permanent: str) -> str:
    """Return a phrase such as "for ~6m" for the longest of *impacts*, or the phrase *permanent* if it does not end."""
    longest = max(impacts, key=lambda impact: impact.downtime_s or 0.0)
    return permanent if longest.is_permanent else f"for {approximate_duration(longest.downtime_s or 0.0)}"


def overloaded_names(overloads: Sequence[Impact]) -> str:
    """Name the entry points among *overloads* for a headline, or else the workloads."""
    if entry_points := list_entry_points(overloads):
        return listed(describe_entry_points(entry_points))
    names = list(dict.fromkeys(impact.name for impact in overloads))
    return names[0] if len(names) == 1 else counted(len(names), "workload")


def overload_clause(impacts: Iterable[Impact], permanent: str, beginning: InputSummary | None = None) -> str:
    """Return a headline clause such as "overloads shop/web for ~6m" for the worst overloads, or "" if there is none."""
    overloads = [impact for impact in impacts if impact.is_overload and not impact.is_background]
    verdict = max((impact.verdict for impact in overloads), default=Verdict.OK)
    worst = [impact for impact in overloads if impact.verdict is verdict]
    if not worst:
        return ""
    if all(impact.payload_as(Overloaded).was_overloaded for impact in worst):
        return f"hits {overloaded_names(worst)}, which is overloaded already"
    worst = [impact for impact in worst if not impact.payload_as(Overloaded).was_overloaded]
    verb = "may overload" if verdict is Verdict.UNKNOWN else "overloads"
    clause = f"{verb} {overloaded_names(worst)} {overload_length(worst, permanent)}"
    return mark_assumed(clause, find_overload_assumption(worst, beginning))


def overloaded_already_facts(impacts: Sequence[Impact]) -> Iterator[str]:
    """Yield a sentence on the overloads that are there all along, unless an outage matters more."""
    overloads = (impact for impact in impacts if impact.effect is Effect.OVERLOADED and not is_route(impact))
    names = [impact.name for impact in overloads if impact.is_preexisting]
    if names and not any(impact.verdict >= Verdict.OUTAGE for impact in impacts):
        yield f"{listed(names, 2)} {plural(len(names), 'is', 'are')} overloaded even if no node fails."


def with_load(clause: str, load: LoadFactors) -> str:
    """Open a headline with *clause*, which starts with a word, after any factor on the whole cluster's load."""
    return capitalise(clause) if load.cluster == 1 else f"At {load.cluster:g}x load, {clause}"
