"""A short run without faults, and what a Model leaves open about the delays in it."""

from dataclasses import replace
from itertools import combinations

from gxsim.analysis.audit.chosen import is_chosen
from gxsim.analysis.audit.subject import Subject
from gxsim.analysis.core.runner import Future, Loss, play
from gxsim.model.spec.model import Network

CALM_S = 600.0  # chosen: long enough for the quantiles of a few writes a second
CABLES = "the length of the cables"
NO_NETWORK = "the delays between nodes (network of a Model)"


def calm_run(subject: Subject) -> Future:
    """The cluster for ``CALM_S`` without the faults of its scenario; for ``Subject.once``."""
    with subject.case.located():
        return next(play(subject.case, (), [Loss(faults=(), horizon_s=CALM_S)]))


def open_delays(network: Network) -> str:
    """What is chosen of the delays between nodes; empty where the Model states them all."""
    links = network.links if network.delays == "links" else ()
    linked = {frozenset(link.between) for link in links}
    if any(frozenset((one.name, other.name)) not in linked for one, other in combinations(network.regions, 2)):
        return CABLES
    return "the assumed delays" if is_chosen(network.source, *(link.source for link in links)) else ""


def straight(network: Network) -> Network:
    """*network* at its fastest: fibre along the great circle, and no delay within a region."""
    return replace(network, delays="distance", route_factor=1.0, same_node_delay_s=0.0, same_region_delay_s=0.0)
