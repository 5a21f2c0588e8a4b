"""Report a change that asks less of the cluster: a weaker or removed expectation, or a wider exception."""

import math
from collections.abc import Collection, Iterator
from datetime import date
from fnmatch import fnmatchcase

from gxsim.analysis.review.findings import LOOSER_SUITE, WARNING, FieldPath, Finding
from gxsim.analysis.review.source.sides import ChangeInputs
from gxsim.analysis.targets.applications import is_comparable
from gxsim.analysis.targets.suite import Suite
from gxsim.loader.scenario.suites import SuiteFile
from gxsim.model.spec.expectation import Expectation
from gxsim.model.spec.suite import EXPLICIT_RULES, UNAVAILABLE, Accepted, Disruption


def loosening_findings(sides: ChangeInputs, old: Suite, new: Suite, excusing: Collection[str]) -> Iterator[Finding]:
    """Warn of each way in which the suite *new* accepts more than *old*.

    A new target counts if it exceeds ``--max-downtime``, or is among those *excusing* an error of the same change.
    """

    def finding(file: SuiteFile, path: FieldPath, before: str, after: str, text: str) -> Finding:
        name, line = sides.locate(file.document, ("spec", *path))
        return Finding(
            object=file.suite.name,
            rule=LOOSER_SUITE,
            severity=WARNING,
            before=before,
            after=after,
            message=f"the suite is loosened: {text}",
            summary=f"the change loosens the suite: {text}",
            file=name,
            line=line,
        )

    earlier, current = _list_expectations(old), _list_expectations(new)
    for file, path, before in earlier:
        if any(_implies(after, before) for *_, after in current):
            continue
        if weaker := next((entry for entry in current if _covers(entry[2], before)), None):
            yield finding(*weaker[:2], before.text, weaker[2].text, f"{before.text} becomes {weaker[2].text}")
        else:
            yield finding(file, path, before.text, "", f"{before.text} is removed")
    relaxing = [before for file, _, before in earlier if file.relaxes]
    for file, path, after in current:
        is_first = (
            file.relaxes and after.measure == UNAVAILABLE and not any(_covers(other, after) for other in relaxing)
        )
        default_s = old.default.limit_s if old.default and _failure_of(after) == Disruption.NODE else math.inf
        if is_first and (float(after.value) > default_s or after.text in excusing):
            yield finding(file, path, "", after.text, f"{after.text} now allows outages")
    for file in new.files:
        for position, exception in enumerate(file.suite.exceptions):
            if not any(_includes(other, exception) for other in old.exceptions):
                text = f"{exception.rule} of {exception.object} is accepted until {exception.last_day}"
                yield finding(file, ("exceptions", position), "", text, text)


def _list_expectations(suite: Suite) -> list[tuple[SuiteFile, FieldPath, Expectation]]:
    return [
        (file, ("expect", position), expectation)
        for file in suite.files
        for position, expectation in enumerate(file.suite.expectations)
    ]


def _failure_of(expectation: Expectation) -> str:
    return expectation.failure or Disruption.NODE


def _is_as_wide(pattern: str, other: str) -> bool:
    return pattern == other or (is_comparable(pattern, other) and fnmatchcase(other, pattern))


def _covers(expectation: Expectation, other: Expectation) -> bool:
    """Return True if *expectation* bounds the same metric as *other*, for at least the same objects."""
    is_same = (expectation.measure, _failure_of(expectation)) == (other.measure, _failure_of(other))
    return is_same and _is_as_wide(expectation.argument, other.argument)


def _implies(expectation: Expectation, other: Expectation) -> bool:
    """Return True if whatever meets *expectation* also meets *other*. Both change only at their bounds."""
    bounds = float(expectation.value), float(other.value)
    values = (max(0.0, bound + offset) for bound in bounds for offset in (-1e-3, 0.0, 1e-3))
    return _covers(expectation, other) and all(other.holds(value) for value in values if expectation.holds(value))


def _includes(exception: Accepted, other: Accepted) -> bool:
    """Return True if *exception* accepts all that *other* does, for at least as long."""
    limit_s, other_s = (math.inf if e.max_downtime_s is None else e.max_downtime_s for e in (exception, other))
    has_rule = exception.rule == other.rule if other.rule in EXPLICIT_RULES else _is_as_wide(exception.rule, other.rule)
    return (
        has_rule
        and _is_as_wide(exception.object, other.object)
        and exception.failure in ("", other.failure)
        and (other.indirect or not exception.indirect)
        and limit_s >= other_s
        and date.fromisoformat(exception.last_day) >= date.fromisoformat(other.last_day)
    )
