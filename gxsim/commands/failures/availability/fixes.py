"""The table ``fixes`` of ``availability``. None is tried, because each trial would take a whole fault tree."""

from collections.abc import Iterator, Sequence
from dataclasses import replace

from gxsim.analysis.base.fix_table import Fix, Label
from gxsim.analysis.failures.outage.impact_classes import ImpactClassifier
from gxsim.analysis.fixes.advice.candidate import TrialFinding, draft_fix
from gxsim.analysis.fixes.advice.fix_sentences import describe_untried
from gxsim.analysis.fixes.remediation.causes import TooFewPods, find_too_few_pods
from gxsim.analysis.fixes.remediation.proposal import Proposal
from gxsim.analysis.fixes.remediation.propose import propose_control_plane, propose_fix
from gxsim.analysis.fixes.remediation.remedy_finder import RemedyFinder
from gxsim.commands.failures.availability.rates import ZONE
from gxsim.commands.failures.availability.structure import ClusterFaultTree
from gxsim.commands.failures.availability.tables import FixFirstRow
from gxsim.simulation.dependencies.graph import PATH, Vertex
from gxsim.simulation.dependencies.propagation import FAILS, propagate_failure
from gxsim.simulation.dependencies.single_points import SinglePoints
from gxsim.util.sentences import Sentence, gxsim_command
from gxsim.util.units import listed

MAX_PROPOSALS, MAX_NAMES = 2, 3
MIN_REPAIR_SHARE = 0.1  # assumed: of the downtime of a part; if faster repairs save less, the failover matters more
DOWN_NOW, CONTROL_PLANE = "down now", "control plane"  # the subjects of fixes, besides the titles of parts


def advise_on_present_outages() -> Fix:
    """Return the action for what is down without any failure."""
    return Fix(Label.TO_DO, Sentence("Find the cause with ", gxsim_command("check"), "."), (DOWN_NOW,))


def advise_on_control_plane() -> Fix:
    """Return the action for an etcd that loses its quorum with one node."""
    return Fix(Label.TO_DO, str(propose_control_plane()) + ".", (CONTROL_PLANE,))


def is_faster_repair_useful(gains: FixFirstRow) -> bool:
    """Return True if repairs in half the time save a noticeable share of the downtime that a part causes."""
    return gains.faster_gain_minutes >= MIN_REPAIR_SHARE * gains.gain_minutes


def advise_on_part(structure: ClusterFaultTree, part: int, gains: FixFirstRow, tied: Sequence[str]) -> list[Fix]:
    """Return actions for the workloads that the failure of *part* alone takes down, or else for its recovery.

    Those that stop the most request paths come first, then those with the longest downtime. The recovery is that of the
    *tied* parts, which cause as much downtime and include *part*. Its *gains* show whether the repair time matters.
    """
    title, cluster = structure.failures[part].title, structure.steady.settled.case.cluster
    fixes: dict[str, Fix] = {}
    for proposal in _propose_each(structure, part):
        candidate = draft_fix(proposal, cluster)
        if proposal.known:  # its action does not name the workload, and neither does the title of the block
            candidate = replace(candidate, text=f"Make {proposal.name} redundant: " + proposal.known.action)
        finding = TrialFinding((title, proposal.name), (), [candidate])
        fixes.setdefault(proposal.name, describe_untried(candidate, [finding]))
        if len(fixes) == MAX_PROPOSALS:
            break
    names = listed(tied, MAX_NAMES)
    text = f"Shorten the time that a repair of {names} takes."
    if not is_faster_repair_useful(gains):
        text = f"Speed up the automatic recovery from a failure of {names}. Faster repairs would hardly help."
    return list(fixes.values()) or [Fix(Label.TO_DO, text, (title,))]


def _propose_each(structure: ClusterFaultTree, part: int) -> Iterator[Proposal]:
    state, case = structure.steady.settled.state, structure.steady.settled.case
    points, classifier = SinglePoints(state, case.model), ImpactClassifier(case, state)
    replicas, is_zonal = structure.recoveries[part].replicas, structure.failures[part].part.kind == ZONE
    back_s = {replica.pod: intervals[-1].to_s for replica, intervals in replicas.items()}
    hit = (vertex for vertex, members in points.members.items() if not back_s.keys().isdisjoint(members.pods))
    noticed = (vertex for vertex in hit if isinstance(vertex, Vertex) and not classifier.is_background(vertex))
    causes = filter(None, (find_too_few_pods(points, [vertex], back_s, is_zonal=is_zonal) for vertex in noticed))

    def rank(cause: TooFewPods) -> tuple[int, float, int]:
        reach = propagate_failure(points.graph, {points.workloads[pod] for pod in cause.failed})
        down = [vertex for vertex, health in reach.items() if health >= FAILS]
        return sum(vertex.kind == PATH for vertex in down), min(back_s[pod] for pod in cause.failed), len(down)

    finder = RemedyFinder(state, case.objects)
    for cause in sorted(causes, key=rank, reverse=True):
        proposal = propose_fix(cause, state, case.model)
        workloads = case.cluster.find_workloads(proposal.name) if proposal.is_decision else ()
        known = (remedy for workload in workloads for remedy in finder.for_workload(workload) if not remedy.obstacle)
        yield next((Proposal.from_known(remedy, proposal.name) for remedy in known), proposal)
