"""Whether the network plugin of a cluster enforces network policies, and what else verdicts rest on."""

from collections.abc import Iterator
from dataclasses import replace

from gxsim.model.base.notes import ABOUT_SERVICES, ASSUMED, NO_EFFECT, Note, unknown_without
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
    plugin_of,
)
from gxsim.model.k8s.network_policy import ADMIN, BASELINE, OF_PLUGIN, NetworkPolicy
from gxsim.model.k8s.node import K3S_ARGUMENTS
from gxsim.model.k8s.snapshot_header import CLUSTER_NAMESPACE
from gxsim.model.k8s.webhook import NAMESPACE_LABEL
from gxsim.util.units import listed

SUBJECT = "network policies"


def enforcement_note(cluster: Cluster) -> Note | None:
    """That the policies of a snapshot are without effect, or what is assumed of their effect; else None."""
    if cluster.taken_unix_s is None:
        return None
    plugins = set(_plugins(cluster))
    own_kinds = sorted(plugins & set(WITH_OWN_KINDS))
    if own_kinds and not _has_kinds_of_plugin(cluster):
        reason = f"snapshots omit {own_kinds[0].title()} policy kinds; assumed to have none"
        return Note(category=ASSUMED, subject=SUBJECT, reason=reason, about=ABOUT_SERVICES)
    if not plugins.isdisjoint(ENFORCING) or AWS_AGENT in plugins:
        return None
    if _k3s_enforces(cluster):
        return None
    if arguments := _k3s_arguments(cluster):
        why = "" if any(map(K3S_OTHER_PLUGIN.search, arguments)) else "K3s runs with --disable-network-policy"
    else:
        why = f"the Amazon VPC CNI runs without {AWS_ENABLED}" if AWS_CNI in plugins else ""
    why = why or ("flannel does not enforce them" if FLANNEL in plugins else "")
    if why and _shows_all_agents(cluster):
        reason = f"{why}, and no other plugin enforces them, so all connections are allowed"
        return Note(category=NO_EFFECT, subject=SUBJECT, reason=reason, about=ABOUT_SERVICES)
    doubt = (
        f"{why}, and the input shows no plugin that enforces them"
        if why
        else "the input shows no network plugin that enforces them"
    )
    reason = f"assumed to be enforced, but {doubt}"
    return Note(category=ASSUMED, subject=SUBJECT, reason=reason, about=ABOUT_SERVICES)


def ignored_policies(cluster: Cluster) -> list[NetworkPolicy]:
    """The policies of the tiers Admin and Baseline, where all that enforces policies is known to ignore these."""
    tiered = _of_tiers(cluster)
    if not tiered or _enforcing(cluster) != {KUBE_ROUTER} or _has_kinds_of_plugin(cluster):
        return []
    return tiered if _shows_all_agents(cluster) or _k3s_has_own_network(cluster) else []


def tier_notes(cluster: Cluster) -> Iterator[Note]:
    """Which policies of the tiers Admin and Baseline have no effect; else for each kind what speaks for its effect."""
    if ignored := ignored_policies(cluster):
        who = "the K3s network policy controller" if _k3s_enforces(cluster) else KUBE_ROUTER
        reason = f"{who} ignores this kind, and the input shows no other network plugin"
        note = Note(category=NO_EFFECT, subject="", reason=reason, about=ABOUT_SERVICES, first=True)
        yield from (replace(note, subject=policy.title, source=policy.source) for policy in ignored)
        return
    kinds = sorted({policy.kind for policy in _of_tiers(cluster)})
    plugins = _enforcing(cluster) if kinds else set()
    for kind in kinds:
        if able := min((plugin for plugin in plugins if kind in TIER_KINDS.get(plugin, ())), default=""):
            needed = TIER_KINDS[able][kind]
            doubt = f"support depends on the version and settings of {able}{f' ({needed})' if needed else ''}"
        elif plugins == {KUBE_ROUTER}:
            doubt = "kube-router (also used by K3s) ignores it, but the input may omit other plugins"
        else:
            doubt = "the input shows no network plugin known to support it"
        reason = f"assumed to be enforced; {doubt}"
        yield Note(category=ASSUMED, subject=kind, reason=reason, about=ABOUT_SERVICES)


def block_notes(cluster: Cluster) -> Iterator[Note]:
    """That Cilium reads an ipBlock in another way: Documentation/network/kubernetes/policy.rst in cilium/cilium."""
    rules = (rule for policy in cluster.network_policies for rule in (*(policy.ingress or ()), *(policy.egress or ())))
    if any(rule.peers and rule.peers.blocks for rule in rules) and CILIUM in _plugins(cluster):
        reason = "assumed to match pod and node addresses; by default Cilium matches neither"
        yield Note(category=ASSUMED, subject="ipBlock", reason=reason, about=ABOUT_SERVICES)


def _of_tiers(cluster: Cluster) -> list[NetworkPolicy]:
    return [policy for policy in cluster.network_policies if policy.tier in (ADMIN, BASELINE)]


def _has_kinds_of_plugin(cluster: Cluster) -> bool:
    return any(policy.tier == OF_PLUGIN for policy in cluster.network_policies)


def _enforcing(cluster: Cluster) -> set[str]:
    """The plugins of the input that enforce policies, with the one inside K3s."""
    plugins = set(_plugins(cluster)) & {*ENFORCING, AWS_AGENT}
    return plugins | {KUBE_ROUTER} if _k3s_enforces(cluster) else plugins


def _k3s_has_own_network(cluster: Cluster) -> bool:
    """Whether K3s runs its own flannel: by the arguments of a server, or by default for nodes written by hand."""
    arguments = _k3s_arguments(cluster)
    is_stated = cluster.taken_unix_s is None or any(map(K3S_SERVER.match, arguments))
    return _k3s_enforces(cluster) and is_stated and not any(map(K3S_OTHER_PLUGIN.search, arguments))


def _k3s_arguments(cluster: Cluster) -> list[str]:
    return [node.annotations.get(K3S_ARGUMENTS, "") for node in cluster.nodes if "+k3s" in node.kubelet_version]


def _k3s_enforces(cluster: Cluster) -> bool:
    arguments = _k3s_arguments(cluster)
    return bool(arguments) and not any(map(K3S_DISABLED.search, arguments))


def _plugins(cluster: Cluster) -> Iterator[str]:
    """The network plugins that pods on the network of their node run; Amazon's agent only where it is switched on."""
    for template in cluster.templates:
        for container in (template.manifest.get("spec") or {}).get("containers") or () if template.host_network else ():
            plugin = plugin_of(container.get("image") or "")
            if plugin != AWS_AGENT or AWS_ENABLED in (container.get("args") or ()):
                yield plugin


def _shows_all_agents(cluster: Cluster) -> bool:
    """Whether the input has the pods of all namespaces, and no policy of a plugin, which one would have to bring."""
    if _has_kinds_of_plugin(cluster) or cluster.exported_namespaces:
        return False
    namespaces = {pod.template.namespace for pod in cluster.pods}
    return cluster.has_all_pods or (CLUSTER_NAMESPACE in namespaces and len(namespaces) > 1)


def namespace_notes(cluster: Cluster) -> Iterator[Note]:
    """A note on labels that the policies ask of namespaces, where the input may lack them."""
    asked = {
        requirement.key: policy
        for policy in reversed(cluster.network_policies)
        for selection in policy.selections
        for requirement in selection.namespaces.requirements
        if requirement.key != NAMESPACE_LABEL
    }
    if asked and cluster.lacks("Namespace"):
        taken = f"which namespaces have the selected labels ({listed(sorted(asked), 3)})"
        yield unknown_without("Namespace", SUBJECT, taken)
    elif "Namespace" not in cluster.exported_kinds:
        for key in sorted(asked.keys() - {key for labels in cluster.namespaces.values() for key in labels}):
            reason = f"no Namespace in the input has the selected label {key}"
            policy = asked[key]
            yield Note(
                category=ASSUMED, subject=policy.title, reason=reason, source=policy.source, about=ABOUT_SERVICES
            )
