"""Decide which recovery targets rest on workloads that are not simulated. Those targets are undecided.

A backend that the input does not even declare is only a warning, because teams often check one folder on purpose.

A two-part host counts as a Service unless it ends like a common domain. The full list of top-level domains would hide
namespaces such as ``data`` and ``prod``.
"""

import re
from collections.abc import Collection, Iterator, Mapping, Sequence
from fnmatch import fnmatchcase
from functools import cached_property

from msgspec import Struct

from gxsim.analysis.failures.targets.applications import PREFIXES, Application
from gxsim.analysis.failures.targets.judge import Judge, Status
from gxsim.analysis.failures.targets.suite import Target
from gxsim.analysis.inputs.gaps.unseen_workloads import AbsentServices, UnseenWorkload, is_named_after
from gxsim.model.base.notes import Gap, GapReason
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.spec.dependencies import TELEMETRY
from gxsim.model.spec.suite import Disruption
from gxsim.simulation.dependencies.build import DNS_SERVICES
from gxsim.simulation.dependencies.cluster_dns_names import guess_service
from gxsim.simulation.dependencies.graph import HOST_KINDS, Vertex
from gxsim.simulation.dependencies.workloads import BATCH_KINDS

NO_ENDPOINT = "no-endpoint"  # the rule of an exception for a Service without pods
# Without its Service, whose ports would tell, only the name shows a receiver of telemetry.
TELEMETRY_NAME = re.compile(
    r"\b(otel|otelcol|otlp|opentelemetry|jaeger|zipkin|tempo|loki|statsd|pushgateway|datadog|fluentd|logstash"
    r"|fluent-?bit|alloy|grafana-agent|pyroscope|vmagent|vminsert|telegraf|graphite|signoz|apm-server)\b"
)


class UnseenOutcome(Struct, frozen=True):
    """A *workload* of *application* that is not simulated, with the target that covers it in each kind of failure.

    Its *status* is accepted or undecided.
    """

    application: Application
    workload: UnseenWorkload
    targets: Mapping[Disruption | None, Target]
    status: Status


class AbsentBackend(Struct, frozen=True):
    """The key of a *service* that the input lacks, the *host* by which it is called, and its *callers*."""

    service: str
    host: str
    callers: tuple[Application, ...]


def judge_unseen(
    judge: Judge, kinds: Collection[Disruption | None], namespace: str = "", *, is_asked: bool = False
) -> tuple[UnseenOutcome, ...]:
    """Judge the unseen workloads that a target covers in failures of these *kinds*, for an answer on *namespace*."""
    if not (kinds and judge.suite.relaxes):
        return ()
    coverage = _Coverage(judge, namespace, is_asked=is_asked)
    outcomes = []
    for workload in judge.applications.unseen.values():
        targets = {kind: target for kind in kinds if (target := coverage.find_target(workload, kind))}
        if targets:
            is_open = judge.open_gaps([Gap((workload.ref,), workload.reason)])
            status = Status.UNDECIDED if is_open else Status.ACCEPTED
            outcomes.append(UnseenOutcome(judge.applications.of(workload.ref), workload, targets, status))
    return tuple(sorted(outcomes, key=lambda outcome: (-outcome.status, outcome.application, outcome.workload.ref)))


def find_absent_backends(
    judge: Judge, kinds: Collection[Disruption | None], namespace: str = "", *, is_asked: bool = False
) -> tuple[AbsentBackend, ...]:
    """Find the Services that a target in *namespace* rests on and the input lacks, unless an exception accepts that."""
    if not (kinds and judge.suite.relaxes):
        return ()
    coverage = _Coverage(judge, namespace, is_asked=is_asked)
    hosts, callers = dict[str, str](), dict[str, set[Application]]()
    for caller, host, service in _list_unresolved_calls(judge):
        if any(coverage.find_client_target([caller], kind) for kind in kinds):
            hosts.setdefault(service.key, host)
            callers.setdefault(service.key, set()).add(judge.applications.of(ObjectRef(*caller)))
    unaccepted = (key for key in sorted(hosts) if not judge.exceptions.find(key, NO_ENDPOINT))
    return tuple(AbsentBackend(key, hosts[key], tuple(sorted(callers[key]))) for key in unaccepted)


def _list_unresolved_calls(judge: Judge) -> Iterator[tuple[Vertex, str, Vertex]]:
    """Yield the caller, host and Service of each call inside the cluster that no object of the input may answer."""
    graph, unseen = judge.classifier.graph, judge.applications.unseen.values()
    namespaces = {*judge.classifier.state.cluster.namespaces, *(workload.namespace for workload in graph.workloads)}
    for edge in graph.dependencies:
        caller, host = edge.source, edge.target.name
        if edge.target.kind not in HOST_KINDS or edge.kind == TELEMETRY or caller.kind in BATCH_KINDS:
            continue
        service = guess_service(host, caller.namespace, namespaces)
        if service is None or service in graph.backends or service.key in (caller.key, *DNS_SERVICES):
            continue
        neighbours = (workload for workload in unseen if workload.namespace in ("", service.namespace))
        is_declared = any(is_named_after(service.name, workload.ref.name) for workload in neighbours)
        if not (is_declared or TELEMETRY_NAME.search(service.name)):
            yield caller, host, service


class _Coverage:
    """Finds the target of an unseen workload: its own, or else that of something in *namespace* that calls it."""

    def __init__(self, judge: Judge, namespace: str, *, is_asked: bool):
        self._judge, self._namespace, self._is_asked = judge, namespace, is_asked

    def find_target(self, workload: UnseenWorkload, kind: Disruption | None) -> Target | None:
        targets, default = self._list_targets(kind)
        if not workload.namespace or self._namespace in ("", workload.namespace):
            names = self._judge.applications.names(workload.ref)
            matching = (target for target in targets if target.matches(names) or _may_hold(workload, target))
            if target := next(matching, default):
                return target
        return self.find_client_target(self._find_services(workload), kind)

    def find_client_target(self, called: Sequence[Vertex], kind: Disruption | None) -> Target | None:
        """Return the target of one of *called*, or of whatever needs them."""
        targets, default = self._list_targets(kind)
        for caller in self._with_callers(called) if targets or default else ():
            if self._namespace in ("", caller.namespace):
                names = self._judge.applications.affected_names(caller)
                if target := next((target for target in targets if target.matches(names)), default):
                    return target
        return None

    def _list_targets(self, kind: Disruption | None) -> tuple[list[Target], Target | None]:
        """Return the targets for a *kind* of failure, and the default if that applies."""
        suite = self._judge.suite
        targets = [target for target in suite.targets if target.relaxes and target.failure is kind]
        return targets, suite.default if self._is_asked or kind is Disruption.NODE else None

    def _find_services(self, workload: UnseenWorkload) -> list[Vertex]:
        """List the Services named after *workload* that have no pods."""
        classifier = self._judge.classifier
        called = self._absent.named_after(workload.namespace, workload.ref.name)
        backends = (route.backend for routes in classifier.routes_by_host.values() for route in routes)
        for backend in (backend for backend in backends if not classifier.graph.backends.get(backend)):
            if workload.namespace in ("", backend.namespace) and is_named_after(backend.name, workload.ref.name):
                called.append(backend)
        return called

    def _with_callers(self, called: Sequence[Vertex]) -> Iterator[ObjectRef]:
        classifier = self._judge.classifier
        affected = [*called, *classifier.graph.with_dependents(called)]
        yield from (ObjectRef(*vertex) for vertex in affected)
        yield from classifier.hosts_behind(affected)

    @cached_property
    def _absent(self) -> AbsentServices:
        return AbsentServices(self._judge.classifier.graph)


def _may_hold(workload: UnseenWorkload, target: Target) -> bool:
    """Return True if the unknown objects of *workload* may match a pattern with a wildcard.

    Those objects are assumed to be named after it. Only a release may have hosts of its own.
    """
    if "*" not in target.pattern or target.pattern.startswith(PREFIXES):
        return False
    namespace, has_namespace, name = target.pattern.partition("/")
    if not has_namespace:
        return workload.reason is GapReason.UNRENDERED
    if not workload.namespace:
        return True
    is_similar = name.startswith(("*", workload.ref.name)) and workload.reason is not GapReason.SKIPPED_WORKLOAD
    return is_similar and fnmatchcase(workload.namespace, namespace)
