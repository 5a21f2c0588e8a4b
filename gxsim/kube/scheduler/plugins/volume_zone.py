"""VolumeZone: the zone and region labels of a bound PV must match those of the node."""

import numpy as np

from gxsim.kube.scheduler.plugin import NODE_CHANGED, VOLUME_CHANGED, ClaimFilter, Handle, PreFilter
from gxsim.kube.scheduler.status import UNRESOLVABLE, FilterVerdict, Rejection, reject_where
from gxsim.model.k8s.cluster import Volume
from gxsim.model.k8s.fit_error import Constraint
from gxsim.model.k8s.pod import PodTemplate

_STABLE = {
    "failure-domain.beta.kubernetes.io/zone": "topology.kubernetes.io/zone",
    "failure-domain.beta.kubernetes.io/region": "topology.kubernetes.io/region",
}
_KEYS = (*_STABLE, *_STABLE.values())


class VolumeZone(PreFilter, ClaimFilter):
    name = "VolumeZone"
    retry_on = frozenset({VOLUME_CHANGED, NODE_CHANGED})

    def __init__(self, handle: Handle):
        self._nodes = handle.nodes
        self._state = handle.nodes.state

    def pre_filter(self, template: PodTemplate) -> Rejection | None:
        """Reject a pod if one of its PVCs is bound to a PV that does not exist."""
        for name in template.claims:
            claim = self._state.storage.claims.get(f"{template.namespace}/{name}")
            if claim is not None and claim.volume and claim.volume not in self._state.storage.volumes:
                return Rejection.of(self.name, UNRESOLVABLE, Constraint.PV_NOT_FOUND, claim.volume)
        return None

    def filter(self, template: PodTemplate) -> FilterVerdict | None:
        storage = self._state.storage
        claims = [storage.claims.get(f"{template.namespace}/{name}") for name in template.claims]
        volumes = [storage.volumes[claim.volume] for claim in claims if claim and claim.volume in storage.volumes]
        if not any(key in volume.labels for volume in volumes for key in _KEYS):
            return None
        rejected = np.any([self._zone_conflicts(volume) for volume in volumes], axis=0)
        if not rejected.any():
            return None
        return reject_where(rejected, self.name, UNRESOLVABLE, Constraint.VOLUME_ZONE)

    def _zone_conflicts(self, volume: Volume) -> np.ndarray:
        """Return a mask of the nodes whose zone or region conflicts with *volume*. Nodes without such labels pass."""
        rejected = np.zeros(self._nodes.count, bool)
        for key in _KEYS:
            if key in volume.labels:
                allowed = [part.strip() for part in volume.labels[key].split("__")]
                if all(allowed):
                    rejected |= ~np.isin(self._values(key), allowed)
        return rejected & np.any([self._nodes.topology(key).codes >= 0 for key in _KEYS], axis=0)

    def _values(self, key: str) -> np.ndarray:
        """Return each node's value for the label *key* or its stable equivalent, or an empty string."""
        topology = self._nodes.topology(key)
        values = np.array([*topology.values, ""])[topology.codes]
        stable = _STABLE.get(key)
        return np.where(values == "", self._values(stable), values) if stable else values
