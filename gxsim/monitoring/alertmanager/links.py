"""Connectivity from Prometheus to Alertmanager and from Alertmanager to receivers, and why it fails."""

from collections import defaultdict
from collections.abc import Iterable, Iterator
from typing import NamedTuple

from gxsim.kube.apiserver.syntax import is_address
from gxsim.model.prometheus.alertmanager import Integration
from gxsim.model.prometheus.prometheus import ALERTMANAGER, Alertmanager
from gxsim.monitoring.base.addresses import template_of
from gxsim.monitoring.base.exporter import NONE, Endpoint
from gxsim.monitoring.base.processes import PORTS
from gxsim.monitoring.base.run import Run
from gxsim.monitoring.base.signals import Signal, all_of, any_of, constant
from gxsim.monitoring.scrape.policy_blocks import Block, blocks_to, blocks_to_api_server, blocks_to_dns, why_blocked
from gxsim.monitoring.scrape.reachability import OUTSIDE, addressed, reaches, resolves, runs, service_at
from gxsim.monitoring.scrape.replicas import pods_of
from gxsim.monitoring.scrape.scraped import Scraped
from gxsim.monitoring.scrape.targets import as_seen_by, destination_of, listings
from gxsim.util.units import listed

HTTPS, ON_ANY_PORT = 443, ("webhook", "email")  # All other integrations call a public HTTPS API.


class Need(NamedTuple):
    """A dependency of a notification, available while *met* is 1.

    *failure* completes the sentence "Alertmanager …" when it is not. *is_unknown* is set if the input cannot decide
    whether it is available. *blocks* are the NetworkPolicy denials that affect it.
    """

    met: Signal
    lack: str
    is_unknown: bool = False
    blocks: tuple[Block, ...] = ()

    def lack_at(self, run: Run, time_s: float) -> str:
        """Return the clause that names the denying NetworkPolicy at *time_s*, or else the general *failure* clause."""
        return why_blocked(run, self.blocks, time_s) or self.lack


def links(run: Run, alertmanager: Alertmanager, scraped: Scraped) -> dict[int, Signal]:
    """Map each pod row of *alertmanager* to a signal that is 1 while the replica *scraped* can post to it.

    The key is ``NONE`` if the input lacks the pods.
    """
    signals = defaultdict[int, list[Signal]](list)
    for sender in dict.fromkeys(scraped.pods or (NONE,)):
        for pod, signal in _links_from(run, alertmanager, sender):
            signals[pod].append(signal)
    return {pod: any_of(*signals[pod]) for pod in signals}


def _links_from(run: Run, alertmanager: Alertmanager, sender: int) -> Iterator[tuple[int, Signal]]:
    """Yield pod rows of *alertmanager*, each with a signal that is 1 while pod *sender* can post to it."""
    if alertmanager.why_without_alerts:
        return
    pods = pods_of(run, alertmanager.workload) if alertmanager.workload else [NONE]
    if alertmanager.targets is None:
        yield from ((pod, reaches(run, sender, _api_of(pod))) for pod in pods)
        return
    for listing in listings(run, alertmanager.targets):
        for endpoint, answered in destination_of(run, listing, sender).routes:
            posts = all_of(answered, as_seen_by(run, sender, listing))
            yield from ((pod, all_of(posts, runs(run, pod))) for pod in pods if endpoint.pod in (pod, NONE))


def blocks_of_posts(run: Run, alertmanager: Alertmanager, sender: int) -> Iterator[Block]:
    """Yield the NetworkPolicy denials that keep pod *sender* from discovering or posting to *alertmanager*."""
    if alertmanager.targets is None:
        for pod in pods_of(run, alertmanager.workload):
            yield from blocks_to(run, sender, _api_of(pod))
        return
    for listing in listings(run, alertmanager.targets):
        yield from destination_of(run, listing, sender).blocks
        yield from () if listing.is_static else run.once(blocks_to_api_server, sender)


def _api_of(pod: int) -> Endpoint:
    return Endpoint(pod=pod, process=ALERTMANAGER, port=PORTS[ALERTMANAGER][0])


def needs(run: Run, pod: int, integration: Integration) -> list[Need]:
    """Return the dependencies of the Alertmanager in *pod* for notifying through *integration*, most basic first."""
    host = integration.host
    lookups = Need(resolves(run, pod), "cannot reach cluster DNS", blocks=run.once(blocks_to_dns, pod))
    destination = addressed(run, host, integration.port, from_pod=pod) if host else None
    if destination is None or destination.doubt == OUTSIDE:
        port = integration.port or (0 if integration.kind in ON_ANY_PORT else HTTPS)
        external = Endpoint(port=port, host=host if is_address(host) else "")
        egress = Need(reaches(run, pod, external), "cannot reach external hosts", blocks=blocks_to(run, pod, external))
        return [egress] if is_address(host) else [egress, lookups]
    if destination.doubt and not destination.routes:
        failure = f"may not reach the address of its {integration.kind} integration: {destination.doubt}"
        return [Need(constant(0.0), failure, is_unknown=True)]
    service = service_at(run, host, "" if pod == NONE else template_of(run, pod).namespace)
    target = f"Service {service.key}" if service else "the address"
    failure = f"gets no answer from {target} of its {integration.kind} integration"
    return [Need(destination.answered, failure, blocks=destination.blocks)]


def name_of(run: Run, pod: int) -> str:
    """Describe the Alertmanager in *pod* for a message, such as ``Alertmanager monitoring/alertmanager-main-0``."""
    return "Alertmanager" + ("" if pod == NONE else f" {template_of(run, pod).namespace}/{run.state.pod_names[pod]}")


def why_away(run: Run, alertmanager: Alertmanager, time_s: float, senders: Iterable[int]) -> str:
    """Return a clause that explains why no pod of *alertmanager* gets alerts from the pods *senders* at *time_s*."""
    if alertmanager.why_without_alerts:
        return alertmanager.why_without_alerts
    blocks = (block for sender in senders for block in blocks_of_posts(run, alertmanager, sender))
    if denial := why_blocked(run, blocks, time_s):
        return f"Prometheus {denial}"
    if (workload := alertmanager.workload) is None:
        return "Prometheus is cut off from Alertmanager"
    pods = [pod for pod in pods_of(run, workload) if run.column("pod_exists", pod).at(time_s)]
    if not pods:
        return f"Alertmanager {workload.namespace}/{workload.name} has no pod"
    return listed([f"{name_of(run, pod)} {state_of(run, pod, time_s)}" for pod in pods])


def state_of(run: Run, pod: int, time_s: float) -> str:
    """Return a clause on why the Alertmanager in *pod* gets no alerts at *time_s*, such as "is Pending"."""
    node = int(run.column("pod_node", pod).at(time_s))
    if node == NONE:
        return "is Pending"
    name = run.state.nodes[node].name
    if run.column("node_down", node).at(time_s):
        return f"is on node {name}, which is cut off" if runs(run, pod).at(time_s) else f"is on the failed node {name}"
    return "is not discovered or not reached by Prometheus" if runs(run, pod).at(time_s) else "is down"
