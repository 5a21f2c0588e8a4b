"""Word the failure domains that a quorum depends on."""

from collections.abc import Iterable, Sequence

from gxsim.analysis.failures.outage.effects import CriticalDomain
from gxsim.analysis.failures.outage.impact import Impact
from gxsim.report.text.formatting import counted, listed

MAX_NAMED_DOMAINS = 2


def name_domains(risks: Iterable[Impact]) -> str:
    """Name the domains of *risks* as alternatives, such as "region east or region west"."""
    failures = list(dict.fromkeys(risk.payload_as(CriticalDomain).failure for risk in risks))
    if len(failures) <= MAX_NAMED_DOMAINS:
        return " or ".join(failure.key.label for failure in failures)
    if all(failure.kind is failures[0].kind for failure in failures):
        return f"any of {counted(len(failures), failures[0].kind.value)}"
    return f"{failures[0].key.label} or any of {len(failures) - 1} other domains"


def describe_quorum_risks(risks: Sequence[Impact]) -> str:
    """Say in one line which domains stop the first group of *risks*, and which other groups are as exposed."""
    first, *others = dict.fromkeys(risk.name for risk in risks)
    sentence = f"Losing {name_domains(risk for risk in risks if risk.name == first)} breaks the quorum of {first}."
    return f"{sentence} One failure domain can also stop {listed(others, 2)}." if others else sentence
