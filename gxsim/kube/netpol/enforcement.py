"""Infer whether a cluster's network plugin enforces network policies, and note the assumptions made."""

from collections.abc import Iterator
from dataclasses import replace

from gxsim.model.base.notes import ABOUT_SERVICES, ASSUMED, NO_EFFECT, NoGap, Note, missing_kind_note
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.k8s.network_plugins import (
    AWS_AGENT,
    AWS_CNI,
    AWS_ENABLED,
    CILIUM,
    ENFORCING,
    FLANNEL,
    K3S_DISABLED,
    K3S_OTHER_PLUGIN,
    K3S_SERVER,
    KUBE_ROUTER,
    TIER_KINDS,
    WITH_OWN_KINDS,
    detect_cni_plugin,
)
from gxsim.model.k8s.network_policy import ADMIN, BASELINE, CNI_TIER, NetworkPolicy
from gxsim.model.k8s.node import K3S_ARGUMENTS
from gxsim.model.k8s.snapshot_header import CLUSTER_NAMESPACE
from gxsim.model.k8s.webhook import NAMESPACE_LABEL
from gxsim.util.sharing import SharedResults
from gxsim.util.units import listed

SUBJECT = "network policies"
_PLUGINS = SharedResults[type, set[str]]()  # Each node that joins makes a new Cluster with the same pods.


def enforcement_note(cluster: Cluster) -> Note | None:
    """Return a note if a snapshot's policies are not enforced or their enforcement is assumed, else None."""
    if cluster.taken_unix_s is None:
        return None
    plugins = _PLUGINS.get(Cluster, (cluster.workloads, cluster.pods), lambda: set(_plugins(cluster)))
    own_kinds = sorted(plugins & set(WITH_OWN_KINDS))
    if own_kinds and not _has_plugin_policies(cluster):
        reason = f"snapshots omit {own_kinds[0].title()} policy kinds; assumed to have none"
        return Note(category=ASSUMED, subject=SUBJECT, reason=reason, about=ABOUT_SERVICES)
    if not plugins.isdisjoint(ENFORCING) or AWS_AGENT in plugins or _k3s_enforces(cluster):
        return None
    cause = ""
    if arguments := _k3s_arguments(cluster):
        if not any(map(K3S_OTHER_PLUGIN.search, arguments)):
            cause = "K3s runs with --disable-network-policy"
    elif AWS_CNI in plugins:
        cause = f"the Amazon VPC CNI runs without {AWS_ENABLED}"
    if not cause and FLANNEL in plugins:
        cause = "flannel does not enforce them"
    if cause and _shows_all_agents(cluster):
        reason = f"{cause}, and no other plugin enforces them, so all connections are allowed"
        return Note(category=NO_EFFECT, subject=SUBJECT, reason=reason, about=ABOUT_SERVICES)
    if cause:
        doubt = f"{cause}, and the input shows no plugin that enforces them"
    else:
        doubt = "the input shows no network plugin that enforces them"
    reason = f"assumed to be enforced, but {doubt}"
    return Note(category=ASSUMED, subject=SUBJECT, reason=reason, about=ABOUT_SERVICES)


def ignored_policies(cluster: Cluster) -> list[NetworkPolicy]:
    """Return the Admin and Baseline tier policies if kube-router, which ignores them, is the only enforcer."""
    tiered = _tiered_policies(cluster)
    if not tiered or _enforcing_plugins(cluster) != {KUBE_ROUTER} or _has_plugin_policies(cluster):
        return []
    return tiered if _shows_all_agents(cluster) or _k3s_has_own_network(cluster) else []


def tier_notes(cluster: Cluster) -> Iterator[Note]:
    """Yield a note for each ignored Admin or Baseline policy, or for each kind that is assumed to be enforced."""
    if ignored := ignored_policies(cluster):
        enforcer = "the K3s network policy controller" if _k3s_enforces(cluster) else KUBE_ROUTER
        reason = f"{enforcer} ignores this kind, and the input shows no other network plugin"
        note = Note(category=NO_EFFECT, subject="", reason=reason, about=ABOUT_SERVICES, first=True)
        yield from (replace(note, subject=policy.title, source=policy.source) for policy in ignored)
        return
    kinds = sorted({policy.kind for policy in _tiered_policies(cluster)})
    plugins = _enforcing_plugins(cluster) if kinds else set()
    for kind in kinds:
        if capable := min((plugin for plugin in plugins if kind in TIER_KINDS.get(plugin, ())), default=""):
            needed = TIER_KINDS[capable][kind]
            doubt = f"support depends on the version and settings of {capable}{f' ({needed})' if needed else ''}"
        elif plugins == {KUBE_ROUTER}:
            doubt = "kube-router (also used by K3s) ignores it, but the input may omit other plugins"
        else:
            doubt = "the input shows no network plugin known to support it"
        reason = f"assumed to be enforced; {doubt}"
        yield Note(category=ASSUMED, subject=kind, reason=reason, about=ABOUT_SERVICES)


def can_ip_blocks_match_pods(cluster: Cluster) -> bool:
    """Return False if only Cilium enforces policies. It lacks that feature of NetworkPolicies.

    Source: Documentation/network/kubernetes/policy.rst in cilium/cilium.
    """
    return _enforcing_plugins(cluster) != {CILIUM}


def ip_block_notes(cluster: Cluster) -> Iterator[Note]:
    """Yield a note if ipBlock rules meet Cilium. They match nodes only with a setting that snapshots lack."""
    rules = (rule for policy in cluster.network_policies for rule in (*(policy.ingress or ()), *(policy.egress or ())))
    if any(rule.peers and rule.peers.blocks for rule in rules) and not can_ip_blocks_match_pods(cluster):
        reason = "Cilium matches no pods by address, and is assumed to be configured to match nodes"
        yield Note(category=ASSUMED, subject="ipBlock", reason=reason, about=ABOUT_SERVICES)


def _tiered_policies(cluster: Cluster) -> list[NetworkPolicy]:
    """Return the policies of the Admin and Baseline tiers."""
    return [policy for policy in cluster.network_policies if policy.tier in (ADMIN, BASELINE)]


def _has_plugin_policies(cluster: Cluster) -> bool:
    """Return True if the input has a policy of a kind that is specific to a network plugin."""
    return any(policy.tier == CNI_TIER for policy in cluster.network_policies)


def _enforcing_plugins(cluster: Cluster) -> set[str]:
    """Return the network plugins in the input that enforce policies, including the kube-router built into K3s."""
    plugins = set(_plugins(cluster)) & {*ENFORCING, AWS_AGENT}
    return plugins | {KUBE_ROUTER} if _k3s_enforces(cluster) else plugins


def _k3s_has_own_network(cluster: Cluster) -> bool:
    """Return True if K3s uses its built-in flannel, by its server arguments or by default for manifests."""
    arguments = _k3s_arguments(cluster)
    is_known = cluster.taken_unix_s is None or any(map(K3S_SERVER.match, arguments))
    return _k3s_enforces(cluster) and is_known and not any(map(K3S_OTHER_PLUGIN.search, arguments))


def _k3s_arguments(cluster: Cluster) -> list[str]:
    """Return the command-line arguments of each K3s node from its annotation, or an empty string if it has none."""
    return [node.annotations.get(K3S_ARGUMENTS, "") for node in cluster.nodes if "+k3s" in node.kubelet_version]


def _k3s_enforces(cluster: Cluster) -> bool:
    """Return True if the cluster runs K3s and no node disables its built-in network policy controller."""
    arguments = _k3s_arguments(cluster)
    return bool(arguments) and not any(map(K3S_DISABLED.search, arguments))


def _plugins(cluster: Cluster) -> Iterator[str]:
    """Yield the network plugin of each hostNetwork container, counting Amazon's policy agent only if enabled."""
    for template in cluster.templates:
        if not template.host_network:
            continue
        for container in (template.manifest.get("spec") or {}).get("containers") or ():
            plugin = detect_cni_plugin(container.get("image") or "")
            if plugin != AWS_AGENT or AWS_ENABLED in (container.get("args") or ()):
                yield plugin


def _shows_all_agents(cluster: Cluster) -> bool:
    """Return True if no network plugin can be missing: the input covers all namespaces and has no plugin policy."""
    if _has_plugin_policies(cluster) or cluster.exported_namespaces:
        return False
    namespaces = {pod.template.namespace for pod in cluster.pods}
    return cluster.has_all_pods or (CLUSTER_NAMESPACE in namespaces and len(namespaces) > 1)


def namespace_notes(cluster: Cluster) -> Iterator[Note]:
    """Yield notes on the namespace labels that policies select by and that the input may lack."""
    selected_labels = {
        requirement.key: policy
        for policy in reversed(cluster.network_policies)
        for selection in policy.selections
        for requirement in selection.namespaces.requirements
        if requirement.key != NAMESPACE_LABEL
    }
    if selected_labels and cluster.lacks("Namespace"):
        unknown = f"which namespaces have the selected labels ({listed(sorted(selected_labels), 3)})"
        yield missing_kind_note("Namespace", SUBJECT, unknown, gap=NoGap.JUDGED)
    elif "Namespace" not in cluster.exported_kinds:
        for key in sorted(selected_labels.keys() - {key for labels in cluster.namespaces.values() for key in labels}):
            reason = f"no Namespace in the input has the selected label {key}"
            policy = selected_labels[key]
            yield Note(
                category=ASSUMED, subject=policy.title, reason=reason, source=policy.source, about=ABOUT_SERVICES
            )
