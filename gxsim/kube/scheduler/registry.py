"""The default plugins of kube-scheduler v1.34 in execution order, and their selection by a profile."""

from collections.abc import Iterable, Mapping
from dataclasses import replace

from gxsim.kube.scheduler.plugin import ANY_EVENT, Filter, Plugin, Score
from gxsim.kube.scheduler.plugins.dynamic_resources import DynamicResources
from gxsim.kube.scheduler.plugins.image_locality import ImageLocality
from gxsim.kube.scheduler.plugins.inter_pod_affinity import InterPodAffinity
from gxsim.kube.scheduler.plugins.node_affinity import NodeAffinity
from gxsim.kube.scheduler.plugins.node_name import NodeName
from gxsim.kube.scheduler.plugins.node_ports import NodePorts
from gxsim.kube.scheduler.plugins.node_resources_balanced_allocation import NodeResourcesBalancedAllocation
from gxsim.kube.scheduler.plugins.node_resources_fit import NodeResourcesFit
from gxsim.kube.scheduler.plugins.node_unschedulable import NodeUnschedulable
from gxsim.kube.scheduler.plugins.node_volume_limits import NodeVolumeLimits
from gxsim.kube.scheduler.plugins.pod_topology_spread import PodTopologySpread
from gxsim.kube.scheduler.plugins.taint_toleration import TaintToleration
from gxsim.kube.scheduler.plugins.user_policy import UserPolicy
from gxsim.kube.scheduler.plugins.volume_binding import VolumeBinding
from gxsim.kube.scheduler.plugins.volume_restrictions import VolumeRestrictions
from gxsim.kube.scheduler.plugins.volume_zone import VolumeZone
from gxsim.model.k8s.scheduler_policy import Policy
from gxsim.model.k8s.scheduler_profile import SchedulerProfile

# The order decides which plugin is reported as the first to reject a node.
PLUGINS: tuple[type[Plugin], ...] = (
    NodeUnschedulable,
    NodeName,
    TaintToleration,
    NodeAffinity,
    NodePorts,
    NodeResourcesFit,
    VolumeRestrictions,
    NodeVolumeLimits,
    VolumeBinding,
    VolumeZone,
    PodTopologySpread,
    InterPodAffinity,
    DynamicResources,
    NodeResourcesBalancedAllocation,
    ImageLocality,
)


def enabled_filters(profile: SchedulerProfile) -> tuple[str, ...]:
    """Return the names of the filter plugins that *profile* runs, in order."""
    if profile.filters is not None:
        return profile.filters
    return tuple(plugin.name for plugin in PLUGINS if issubclass(plugin, Filter))


def score_weights(profile: SchedulerProfile) -> Mapping[str, int]:
    """Return the weight of each score plugin that *profile* runs."""
    if profile.scores is not None:
        return profile.scores
    return {plugin.name: plugin.weight for plugin in PLUGINS if issubclass(plugin, Score)}


def with_policy(profile: SchedulerProfile, policy: Policy) -> SchedulerProfile:
    """Return *profile* with the filter of *policy* last, and its score in place of that of NodeResourcesFit."""
    profile = profile.without_policy or profile
    filters, scores = enabled_filters(profile), dict(score_weights(profile))
    if policy.filter:
        filters = (*filters, UserPolicy.name)
    if policy.score:
        scores.pop(NodeResourcesFit.name, None)
        scores[UserPolicy.name] = policy.weight
    return replace(profile, filters=filters, scores=scores, policy=policy, without_policy=profile)


def retry_on(plugins: Iterable[str]) -> frozenset[str]:
    """Return the cluster events that requeue a pod rejected by the named *plugins*."""
    hints = {plugin.name: plugin.retry_on for plugin in PLUGINS}
    return frozenset().union(*(hints.get(name, ANY_EVENT) for name in plugins)) or ANY_EVENT
