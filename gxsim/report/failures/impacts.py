"""Names and phrases for impacts that the reports of ``lose``, ``survive``, ``drain`` and ``run`` share."""

from collections import Counter
from collections.abc import Iterable, Sequence

from gxsim.analysis.failures.outage.impact import HOST, Impact, is_route
from gxsim.kube.state import ClusterState
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.k8s.names import name_in
from gxsim.report.text.formatting import counted, listed
from gxsim.simulation.dependencies import graph
from gxsim.simulation.reasons import Reason, ReasonCode
from gxsim.simulation.results import ranges

MAX_ENTRY_POINTS_WIDTH = 44  # in a headline
# What another seed adds to the first run, by measure of the table ``ranges``. Any other measure is a downtime.
OTHER_RUN_TEXTS = {
    ranges.NOT_BACK: "does not recover",
    ranges.PODS_DOWN: "pods missing",
    ranges.OUT_OF_MEMORY: "out of memory",
    ranges.STUCK_ROLLOUT: "rollout stuck",
    ranges.REFUSED: "pods rejected",
    ranges.LOST_VOTER: "loses a voter",
    ranges.MAY_FAIL_FOR: "may go down",
    ranges.FAILED: "Job fails",
}
HEADLESS = "-headless"  # the usual suffix of the second Service of a StatefulSet
ROUTE_CAUSES = {
    ReasonCode.PROXY_DOWN: "ingress proxy is down",
    ReasonCode.BACKEND_DOWN: "backend is down",
    ReasonCode.PROXY_AT_RISK: "ingress proxy may go down",
    ReasonCode.BACKEND_AT_RISK: "backend may go down",
}
TITLES = {
    graph.GROUP: "{} quorum",
    graph.CHANNEL: "Fabric channel {}",
    graph.ENTRY: "users in {}",
    graph.PATH: "path {}",
    graph.DNS.kind: "cluster DNS",
    graph.CONTROL_PLANE.kind: "control plane",
    "Fault": "fault {}",
}


class ShortNames:
    """Drops the namespace from the names that are unique in the cluster."""

    def __init__(self, state: ClusterState):
        keys = {item.key for item in (*state.cluster.services, *state.owners)} | set(state.storage.claims)
        self._counts = Counter(map(name_in, keys))

    def __call__(self, key: str) -> str:
        name = key.rpartition("/")[2]
        return name if self._counts[name] == 1 else key

    def title(self, impact: Impact) -> str:
        """Return the name of the affected object for a table or a sentence."""
        return full_title(impact) if is_route(impact) or impact.object.kind in TITLES else self(impact.name)


def full_title(impact: Impact) -> str:
    """Return the name of the affected object, with its namespace if it is a Service or workload."""
    if is_route(impact):
        return entry_point_name(impact)
    return TITLES.get(impact.object.kind, "{}").format(impact.name)


def entry_point_name(impact: Impact) -> str:
    """Name an entry point as ``pay.example.com``, ``Ingress shop/web`` or, for a Service, ``shop/web``."""
    if impact.object.kind == HOST:
        return impact.object.name
    return impact.object.with_kind if is_route(impact) else impact.name


def describe_entry_points(entry_points: Sequence[Impact]) -> list[str]:
    """Name *entry_points* for a headline, as one or two items of a list: both names, or the first and a count."""
    names = list(dict.fromkeys(map(entry_point_name, entry_points)))
    if len(names) < 2 or (len(names) == 2 and len(listed(names)) <= MAX_ENTRY_POINTS_WIDTH):
        return names
    noun = "host" if all(impact.object.kind == HOST for impact in entry_points) else "entry point"
    return [names[0], counted(len(names) - 1, f"other {noun}")]


def dependency_name(dependency: ObjectRef | graph.Vertex) -> str:
    """Name a Service, quorum or storage provider as in "depends on ..."."""
    if dependency.kind in graph.PROVIDER_NAMES:
        return graph.PROVIDER_NAMES[dependency.kind].format(name=dependency.name)
    return f"{dependency.name} quorum" if dependency.kind == graph.GROUP else dependency.name


def describe_dependency(impact: Impact) -> str:
    """Say what the object of *impact* needs and lacks. Return "" if the impact begins in the object itself."""
    if is_route(impact):  # hosts that lose different backends get the same words, and so share a row
        return ROUTE_CAUSES.get(impact.reason.code, "") if isinstance(impact.reason, Reason) else ""
    if not (impact.dependency or impact.own_outage):
        return ""
    needed = impact.dependency or impact.root_object
    name = dependency_name(needed)
    if needed.name.removesuffix(HEADLESS) == impact.object.name.removesuffix(HEADLESS):
        name = needed.with_kind
        if needed.namespace == impact.object.namespace:
            name = f"its {'quorum' if needed.kind == graph.GROUP else 'own ' + needed.kind}"
    return f"{'depends' if impact.is_certain else 'may depend'} on {name}"


def background_names(impacts: Iterable[Impact]) -> list[str]:
    """Name the background software among *impacts*, with the namespace where two names are equal."""
    objects = dict.fromkeys(impact.name for impact in impacts if impact.is_background and not impact.is_preexisting)
    counts = Counter(map(name_in, objects))
    return [name_in(key) if counts[name_in(key)] == 1 else key for key in objects]


def background_clause(impacts: Iterable[Impact]) -> str:
    """Return a headline clause such as "only pauses 3 background workloads", or "" if there are none."""
    names = background_names(impacts)
    if len(names) == 1:
        return f"only pauses {names[0]}, a background workload"
    return f"only pauses {len(names)} background workloads" if names else ""
