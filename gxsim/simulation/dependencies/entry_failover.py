"""DNS and load-balancer failover: which node receives users while nodes fail.

Both the dependency graph and the request simulation use these rules.
"""

import math
from collections.abc import Sequence

import numpy as np
from numpy.typing import NDArray

from gxsim.model.spec.model import Model
from gxsim.model.spec.users import Dns, HealthCheck
from gxsim.util.kernels.intervals import at


def dns_answers(
    model: Model, home_node: int, *, names: Sequence[str], delays_s: NDArray, down_s: NDArray, down: NDArray
) -> tuple[NDArray, NDArray]:
    """Return the times at which the DNS answer for a user population changes, and the node row in each answer.

    *home_node* is the row of the population's usual node. *names* and *delays_s* give each node's name and its delay
    from the population. *down* is a (times, nodes) mask of the unreachable nodes from each of *down_s* on. The first
    time returned is ``-inf``.
    """
    dns = model.dns
    if dns is None or not has_dns_failover(dns):
        return np.array([-np.inf]), np.array([home_node])
    edges = {name for edge in model.edges for name in edge.nodes}
    hosts = np.array([i for i, name in enumerate(names) if name in edges or i == home_node])
    nearest_first = hosts[np.argsort(delays_s[hosts], kind="stable")]
    times_s, nodes = [-np.inf], [home_node]
    for time_s, is_down in zip(down_s.tolist(), down, strict=True):
        if time_s == 0 and not is_down.any():
            continue
        up = nearest_first[~is_down[nearest_first]]
        times_s.append(dns_change_time_s(dns, time_s))
        nodes.append(home_node if not is_down[home_node] or len(up) == 0 else int(up[0]))
    return np.array(times_s), np.array(nodes)


def has_dns_failover(dns: Dns) -> bool:
    """Return True if the DNS answer changes when a node fails."""
    return dns.change_s is not None or dns.check_interval_s is not None or dns.operator_s > 0


def dns_change_time_s(dns: Dns, failed_s: float) -> float:
    """Return when the DNS answer changes after a node fails or recovers at *failed_s*.

    The delay adds up health-check detection, an operator's reaction and publication, as far as they are configured.
    """
    if dns.change_s is not None:
        return failed_s + dns.change_s
    noticed_s = failed_s
    if dns.check_interval_s is not None:
        noticed_s = (math.ceil(failed_s / dns.check_interval_s) + dns.failures - 1) * dns.check_interval_s
    return noticed_s + dns.operator_s + dns.publish_s


def sort_by_preference(hosts: NDArray, home_node: int, delays_s: NDArray) -> NDArray:
    """Sort *hosts* in a load balancer's order of preference: the users' *home_node* first, then the nearest.

    *hosts* and *home_node* are node rows. *delays_s* holds the users' delay to every node.
    """
    return hosts[np.lexsort((delays_s[hosts], hosts != home_node))]


def first_healthy(hosts: NDArray, changes_s: NDArray, healthy: NDArray) -> tuple[NDArray, NDArray]:
    """Return the times at which the chosen host changes, and the first healthy one of *hosts* from each time on.

    *healthy* is a (changes, hosts) mask. If no host is healthy, the first one is chosen.
    """
    nodes = hosts[np.argmax(healthy, axis=1)]
    differs = np.diff(nodes, prepend=-1) != 0
    return changes_s[differs], nodes[differs]


def run_health_checks(check: HealthCheck, times_s: NDArray, passes: NDArray) -> tuple[NDArray, NDArray]:
    """Apply a health *check* with its thresholds to *passes*, a (times, hosts) mask of whether a probe would succeed.

    Return the times at which a verdict changes, starting at ``-inf``, and a (changes, hosts) mask of healthy hosts.
    """
    verdicts = [_verdicts(check, times_s, column) for column in passes.T]
    changes_s = np.unique(np.concatenate([changes_s for changes_s, _ in verdicts]))
    return changes_s, np.array([at(*verdict, changes_s) for verdict in verdicts], bool).T


def _verdicts(check: HealthCheck, times_s: NDArray, passes: NDArray) -> tuple[NDArray, NDArray]:
    """Return the times and results of the health verdicts for one node, whose probes succeed where *passes* is True."""
    first = np.ceil(times_s / check.interval_s)  # the index of the first probe that sees each change
    is_seen = np.diff(first, append=np.inf) > 0
    first, results = first[is_seen], passes[is_seen]
    differs = np.append(True, results[1:] != results[:-1])
    first, results = first[differs], results[differs]
    deciding = first + np.where(results, check.successes, check.failures) - 1
    decides = deciding < np.append(first[1:], np.inf)
    return np.append(-np.inf, deciding[decides] * check.interval_s), np.append(passes[0], results[decides])
