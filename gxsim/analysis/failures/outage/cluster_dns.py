"""Decide whether an answer may say that cluster DNS stays up."""

from collections.abc import Iterable
from typing import NamedTuple

import numpy as np

from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.outage.impact import Impact
from gxsim.model.base.notes import Gap
from gxsim.model.base.object_ref import ObjectRef
from gxsim.simulation.dependencies.graph import DNS
from gxsim.simulation.dependencies.health import Health
from gxsim.simulation.dependencies.propagation import MAY_FAIL


class KeptDns(NamedTuple):
    """Cluster DNS loses a pod in a run, and has no outage. It consists of *service* and its *workloads*."""

    service: ObjectRef
    workloads: tuple[ObjectRef, ...]

    def is_certain(self, impacts: Iterable[Impact], gaps: Iterable[Gap], namespace: str = "") -> bool:
        """Return True unless the *impacts* or *gaps* of an answer put it in doubt, or its *namespace* hides those."""
        if namespace not in ("", self.service.namespace):
            return False
        parts = {self.service, *self.workloads}
        names = {(part.namespace, part.name) for part in parts}  # a race or an obstacle does not know the kind
        for impact in impacts:
            is_about_dns = impact.vertex == DNS or (impact.object.namespace, impact.object.name) in names
            if is_about_dns and impact.verdict is not Verdict.OK:
                return False
        return all(gap.objects and parts.isdisjoint(gap.objects) for gap in gaps)


def find_kept_dns(health: Health) -> KeptDns | None:
    """Return cluster DNS if it loses an endpoint, is never down or at risk, and has no dead endpoint at the end."""
    for dependency in health.graph.direct_dependencies(DNS):
        service = dependency.target
        series = health.intrinsic.series.get(service.key)
        if series is None or max(health.status(DNS).worst_state, health.status(service).worst_state) >= MAY_FAIL:
            return None
        loses_endpoint = (np.diff(series.answering, prepend=series.answering_at_start) < 0).any()
        if loses_endpoint and series.answering.min() > 0 and series.answering[-1] == series.believed[-1]:
            workloads = tuple(ObjectRef(*workload) for workload in health.graph.backends[service])
            return KeptDns(ObjectRef(*service), workloads)
    return None
