"""Expand a request path into its calls in order, including repeated steps and the queries of DNS lookups."""

from collections.abc import Mapping

from gxsim.errors import ScenarioError
from gxsim.kube.state import ClusterState
from gxsim.kube.state.selection import get_service_table, service_membership
from gxsim.model.k8s.pod import PodTemplate
from gxsim.model.spec.call_tree import MAX_VISITS, USER, PathCall
from gxsim.model.spec.request_paths import Path
from gxsim.simulation.dependencies.build import DNS_SERVICES

# The resolv.conf of a pod that uses cluster DNS (generateSearchesForDNSClusterFirst and defaultDNSOptions in
# pkg/kubelet/network/dns/dns.go). The node's search domains would follow these, but no API object reveals them.
NDOTS, SEARCH_DOMAINS = 5, ("{}.svc.cluster.local", "svc.cluster.local", "cluster.local")
RESOLVER_NDOTS = 1  # the default of resolv.conf(5), which applies with dnsPolicy None


def expand_calls(path: Path, state: ClusterState) -> list[PathCall]:
    """List the calls of one request on *path*, depth first.

    Raise ScenarioError if there are too many, or if the path has a ``lookup`` but no DNS step.
    """
    listed, calls = path.calls, list[PathCall]()

    def make(position: int, caller: int) -> None:
        call = listed[position]
        for _ in range(call.repeats * _count_queries(path, call, state)):
            if len(calls) == MAX_VISITS:
                raise ScenarioError("paths", f"{path.name}: a request makes more than {MAX_VISITS:,} calls")
            calls.append(call._replace(caller=caller, repeats=1))
            here = len(calls) - 1
            for later in (later for later, other in enumerate(listed) if other.caller == position):
                make(later, here)

    make(0, USER)
    if path.lookup and not any(step in DNS_SERVICES for step in path.steps[1:]):
        raise ScenarioError(
            "paths", f"{path.name}: lookup needs a step of the cluster's DNS, such as {DNS_SERVICES[0]}"
        )
    return calls


def _count_queries(path: Path, call: PathCall, state: ClusterState) -> int:
    """Return the number of DNS queries that one *call* on a request *path* sends, or 1 if it is not a DNS lookup."""
    if not path.lookup or call.step not in DNS_SERVICES or call.caller == USER:
        return 1
    services = get_service_table(state).by_key
    caller = services.get(path.steps[call.caller])
    pods = service_membership(state, caller).ever.nonzero()[0].tolist() if caller else []
    if not pods:
        return 1
    return count_dns_queries(path.lookup, state.template_of(pods[0]), services)


def count_dns_queries(name: str, template: PodTemplate, services: Mapping[str, object]) -> int:
    """Count the DNS queries that a pod of *template* sends until *name* resolves, following resolv.conf(5).

    A name with fewer dots than ``ndots`` is tried in each search domain first. A name that matches none of *services*
    resolves as written.
    """
    spec = template.manifest.get("spec") or {}
    config, is_custom = spec.get("dnsConfig") or {}, spec.get("dnsPolicy") == "None"
    configured = [str(option.get("value")) for option in config.get("options") or () if option.get("name") == "ndots"]
    default_ndots = RESOLVER_NDOTS if is_custom else NDOTS
    ndots = int(configured[-1]) if configured and configured[-1].isdecimal() else default_ndots
    domains = [] if is_custom else [domain.format(template.namespace) for domain in SEARCH_DOMAINS]
    searched = [f"{name}.{domain}" for domain in dict.fromkeys([*domains, *(config.get("searches") or ())])]
    if name.endswith("."):
        return 1
    queries = [name, *searched] if name.count(".") >= ndots else [*searched, name]
    service_names = {"{1}.{0}.svc.cluster.local".format(*key.split("/")) for key in services}
    return 1 + next((index for index, query in enumerate(queries) if query in service_names), queries.index(name))
