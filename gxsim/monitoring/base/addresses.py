"""IP addresses of nodes and pods. They come from the snapshot or are assigned deterministically."""

import re
from collections.abc import Iterator, Sequence
from functools import lru_cache
from ipaddress import IPv4Address
from itertools import count

from gxsim.kube.apiserver.syntax import is_ip_address
from gxsim.kube.state import PENDING
from gxsim.monitoring.base.run import MonitoredRun

NODE_NETWORK, POD_NETWORK = "10.0.0.0", "10.244.0.0"  # Assumed. The pod network is flannel's default.
HOST_AND_PORT = re.compile(r"(?:\[(.*)\]|([^:]*)):(\d+)")


def node_ip(run: MonitoredRun, node: int) -> str:
    """Return the IP address of the node with row index *node*."""
    return run.cached(_assign_node_ips)[node]


def pod_ip(run: MonitoredRun, pod: int) -> str:
    """Return the IP address of the pod with row index *pod*, or "" if it is never scheduled."""
    return run.cached(_assign_pod_ips)[pod]


def join_host_port(host: str, port: int) -> str:
    """Format ``host:port``, with brackets around an IPv6 address."""
    return f"[{host}]:{port}" if ":" in host else f"{host}:{port}"


def split_host_port(address: str) -> tuple[str, int]:
    """Split ``host:port``. The port is 0 if *address* has none."""
    match = HOST_AND_PORT.fullmatch(address)
    return (match[1] or match[2] or "", int(match[3])) if match else (address.strip("[]"), 0)


def _assign_node_ips(run: MonitoredRun) -> list[str]:
    return _fill_missing_ips(
        [next(filter(is_ip_address, node.addresses), "") for node in run.state.nodes], NODE_NETWORK
    )


def _assign_pod_ips(run: MonitoredRun) -> list[str]:
    state = run.state
    known_ips = ["" if pod.placed or not pod.ips else pod.ips[0] for pod in state.cluster.pods]
    ips = _fill_missing_ips(known_ips + [""] * (len(state.pod_names) - len(known_ips)), POD_NETWORK)
    for pod, (node, template) in enumerate(zip(state.pod_node.tolist(), state.pod_template.tolist(), strict=True)):
        if node == PENDING:
            ips[pod] = ""
        elif state.templates[template].host_network:
            ips[pod] = node_ip(run, node)
    return ips


def _fill_missing_ips(ips: Sequence[str], network: str) -> list[str]:
    """Replace each empty entry of *ips* with the next unused address, counting up from *network*."""
    taken = set(ips)
    free: Iterator[str] = (ip for block in count() for ip in _subnet_addresses(network, block) if ip not in taken)
    return [ip or next(free) for ip in ips]


@lru_cache(maxsize=1024)
def _subnet_addresses(network: str, block: int) -> tuple[str, ...]:
    """Return the host addresses of the /24 that lies *block* subnets after *network*."""
    return tuple(str(IPv4Address(network) + 256 * block + host) for host in range(2, 255))
