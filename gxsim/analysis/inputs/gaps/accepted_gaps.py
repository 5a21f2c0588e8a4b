"""Apply the exceptions of a Suite to gaps, so that every command honours them."""

from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from datetime import date

from gxsim.analysis.base.application_names import ApplicationNames
from gxsim.analysis.inputs.gaps.unseen_workloads import find_api_groups, find_unseen_workloads
from gxsim.errors import ScenarioError
from gxsim.kube.state import ClusterState
from gxsim.loader.case import Case
from gxsim.loader.scenario.suites import SuiteFile, find_expiry_day, parse_suite
from gxsim.model.base.notes import Gap, GapReason
from gxsim.model.base.object_ref import CLUSTER, ObjectRef
from gxsim.model.spec.suite import GAP_RULES, Accepted, matches_name
from gxsim.util.memory_files import LIVE_FILE

APP = "app:"


@dataclass(frozen=True, slots=True)
class AcceptedGaps:
    """The gaps that the user accepts, as ``patterns`` of rule and object.

    ``aliases`` has the other names of an object, such as ``app:shop`` or its API group. With ``is_reported``, the
    answer lists its exceptions itself.
    """

    patterns: frozenset[tuple[str, str]] = frozenset()
    aliases: Mapping[ObjectRef, Sequence[str]] = field(default_factory=dict)
    is_reported: bool = False

    def select(self, gaps: Iterable[Gap], *, accepted: bool) -> tuple[Gap, ...]:
        """Reduce *gaps* to the objects for which they are *accepted*, or to those for which they are not."""
        selected = []
        for gap in gaps:
            objects = [ref for ref in gap.objects or (CLUSTER,) if self._accepts(gap.reason, ref) == accepted]
            if objects:
                selected.append(replace(gap, objects=tuple(objects)) if gap.objects else gap)
        return tuple(selected)

    def _accepts(self, reason: GapReason, ref: ObjectRef) -> bool:
        return any(
            matches_name(pattern, name)
            for rule, pattern in self.patterns
            if rule == reason.value
            for name in (str(ref), *self.aliases.get(ref, ()))
            if pattern.startswith(APP) == name.startswith(APP)
        )


def list_gap_patterns(exceptions: Iterable[Accepted]) -> frozenset[tuple[str, str]]:
    """Return the rule and object of those *exceptions* that name a gap, and are not limited to some outages."""
    return frozenset(
        (exception.rule, exception.object)
        for exception in exceptions
        if exception.rule in GAP_RULES
        and not (exception.failure or exception.indirect or exception.max_downtime_s is not None)
    )


def find_accepted_gaps(case: Case, state: ClusterState) -> AcceptedGaps:
    """Return what the unexpired exceptions in the Suites of *case* accept. An invalid Suite accepts nothing."""
    files = []
    for document in case.suites:
        with suppress(ScenarioError):  # the commands that judge a Suite report this
            files.append(SuiteFile(parse_suite(document), document))
    exceptions = [exception for file in files for exception in file.suite.exceptions]
    if not list_gap_patterns(exceptions):
        return AcceptedGaps()
    day = find_expiry_day(files, uses_today=LIVE_FILE in case.paths) or date.today()
    patterns = list_gap_patterns(exception for exception in exceptions if not exception.has_expired(day))
    return AcceptedGaps(patterns, _find_aliases(case, state))


def _find_aliases(case: Case, state: ClusterState) -> dict[ObjectRef, list[str]]:
    workloads, unseen = [owner.workload for owner in state.owners], find_unseen_workloads(case, state)
    names, aliases = ApplicationNames(case, workloads, [entry.ref for entry in unseen]), {}
    for workload in workloads:
        name = names.of_workload(workload)
        aliases[ObjectRef(*workload.full_key)] = [f"{APP}{workload.namespace}/{name}", f"{APP}{name}"]
    for entry in unseen:  # a release may deploy to another namespace than its own
        name = names.of_unseen(entry.ref, is_release=entry.reason is GapReason.UNRENDERED)
        namespace = entry.namespace or entry.ref.namespace
        aliases[entry.ref] = [f"{APP}{namespace}/{name}", f"{APP}{name}", f"{namespace}/{entry.ref.name}"]
    for ref, group in find_api_groups(case).items():
        aliases.setdefault(ref, []).append(group)
    return aliases
