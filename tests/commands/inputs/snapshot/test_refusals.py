"""A snapshot records each kind that it was refused, and the manual's role grants them all."""

import json
import re
from dataclasses import replace

import pytest
import yaml

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.commands.inputs.snapshot.custom_resources import VPA_RESOURCE, built_in_resources
from gxsim.commands.inputs.snapshot.kubectl import Connection, Kubectl, KubectlError
from gxsim.commands.inputs.snapshot.running_cluster import list_objects
from gxsim.commands.inputs.snapshot.snapshot_file import write_file
from gxsim.kube.apiserver.kinds import KINDS
from gxsim.loader.files.live_releases import GROUPS_OF_RELEASES_WITH_PATHS, TRACKING_ID
from gxsim.loader.node_pools.karpenter import KINDS as KARPENTER_KINDS
from gxsim.loader.objects.rbac import bootstrap_policy
from gxsim.model.base.notes import GapReason
from gxsim.model.k8s.devices import DEVICE_GROUP, DEVICE_KINDS
from gxsim.model.k8s.export_command import EXPORTED_KINDS, pluralise_kind
from gxsim.model.k8s.network_policy import CLUSTER_KINDS, GROUP
from gxsim.model.k8s.snapshot_header import FORBIDDEN, SnapshotHeader
from gxsim.model.k8s.webhook import WEBHOOK_KINDS
from tests.support import builders as b
from tests.support import node_pools as pools
from tests.support.paths import ROOT

OPTIONAL = {
    *built_in_resources().paths,
    *(f"{kind}.{group}" for kind, group in (KARPENTER_KINDS | GROUPS_OF_RELEASES_WITH_PATHS).items()),
    *(f"{kind}.{GROUP}" for kind in CLUSTER_KINDS),
    *(f"{kind}.{DEVICE_GROUP}" for kind in DEVICE_KINDS),
}
FROM_GITOPS = {
    "labels": {"kustomize.toolkit.fluxcd.io/name": "apps"},
    "annotations": {TRACKING_ID: "shop:apps/Deployment:shop/web"},
}
OBJECTS = b.snapshot(
    b.node("a", labels={"eks.amazonaws.com/nodegroup": "main"}),
    b.with_metadata(b.deployment("shop/web"), labels=FROM_GITOPS["labels"]),
    b.with_metadata(b.service("shop/web"), annotations=FROM_GITOPS["annotations"]),
    b.resource("ResourceSlice", "gpus", f"{DEVICE_GROUP}/v1"),
)


def list_cluster(monkeypatch, is_granted, policy_kinds=CLUSTER_KINDS, absent=None):
    """List a cluster with every optional API group, unless its name contains *absent*.

    *is_granted* takes the API group and the resource.
    """
    served = [kind for kind in OPTIONAL if not (absent and absent in kind)]
    groups = {pluralise_kind(kind).lower(): DEVICE_GROUP for kind in DEVICE_KINDS}
    groups |= {kind.plural: kind.api_versions[0].rpartition("/")[0] for kind in KINDS.values()}
    groups |= {"leases": "coordination.k8s.io", "events": "", "endpointslices": "discovery.k8s.io"}
    groups |= dict.fromkeys(("csinodes", "csidrivers", "csistoragecapacities"), "storage.k8s.io")
    groups |= {pluralise_kind(kind).lower(): "admissionregistration.k8s.io" for kind in WEBHOOK_KINDS}
    metrics = {"nodemetrics": "nodes.metrics.k8s.io", "podmetrics": "pods.metrics.k8s.io"}

    def run(_, verb, *arguments):
        if verb == "api-versions":
            return "\n".join(f"{kind.partition('.')[2]}/v1" for kind in served).encode()
        if verb == "api-resources":
            return "\n".join(f"{pluralise_kind(kind).lower()}.{GROUP}" for kind in policy_kinds).encode()
        names = arguments[0].split(",")
        for name in names:
            resource, _, group = metrics.get(name, name).partition(".")
            if not is_granted(group or groups[resource], resource):
                line = f'Error from server (Forbidden): cannot list resource "{resource}"'
                raise KubectlError("kubectl get", line, [line], b'{"items": []}')
        return json.dumps({"items": [obj for obj in OBJECTS if pluralise_kind(obj["kind"]).lower() in names]}).encode()

    monkeypatch.setattr(Kubectl, "run", run)
    return list_objects(Connection(context="test"), "", lambda *_: None, lambda _: None)[1]


def save_refusing(folder, kind, *nodes, cpu="1"):
    """Save a web application on *nodes*, by a user who may not list *kind*."""
    web = pools.app("web", [node["metadata"]["name"] for node in nodes], cpu=cpu, replicas=len(nodes))
    header = SnapshotHeader(kinds=tuple(exported.name for exported in EXPORTED_KINDS), not_listed={kind: FORBIDDEN})
    write_file([*nodes, *web], header, folder / "saved.json")
    return folder / "saved.json"


def test_the_role_of_the_manual_grants_all_that_a_snapshot_reads(monkeypatch):
    permissions = (ROOT / "docs" / "generate.py").read_text().partition("SNAPSHOT_PERMISSIONS = ")[2]
    rules = [
        (rule["apiGroups"], rule["resources"]) for rule in yaml.safe_load(re.split("```(?:yaml)?", permissions)[1])
    ]
    [view] = (role for role in bootstrap_policy() if role.name == "system:aggregate-to-view")
    rules += [(rule.api_groups, rule.resources) for rule in view.rules if "list" in rule.verbs]

    def is_granted(group, resource):
        return any(group in groups and not {"*", resource}.isdisjoint(resources) for groups, resources in rules)

    header = list_cluster(monkeypatch, is_granted)
    assert (header.not_listed, len(header.kinds)) == ({}, len(EXPORTED_KINDS))


def test_every_refused_kind_is_recorded(monkeypatch):
    exported = {kind.plural.lower() for kind in EXPORTED_KINDS}
    header = list_cluster(
        monkeypatch, lambda group, resource: resource in exported and "longhorn" not in group and "metrics" not in group
    )
    expected = {*OPTIONAL, "ConfigMap", "NodeMetrics", "PodMetrics"} - {f"DeviceTaintRule.{DEVICE_GROUP}"}
    assert header.not_listed == dict.fromkeys(expected, FORBIDDEN)


@pytest.mark.parametrize(
    ("kind", "is_supplied", "is_gap"),
    [(VPA_RESOURCE, False, True), (VPA_RESOURCE, True, False), ("HTTPRoute.gateway.networking.k8s.io", False, False)],
)
def test_a_later_answer_names_the_refused_kind(tmp_path, kind, is_supplied, is_gap):
    objects = [*b.snapshot(b.node("a", ready=True), b.node("b", cpu="8", ready=True))]
    objects += b.running(b.deployment("shop/web", 2, cpu="1"), "ab")
    header = SnapshotHeader(kinds=tuple(kind.name for kind in EXPORTED_KINDS))
    write_file(objects, replace(header, not_listed={kind: FORBIDDEN}), tmp_path / "saved.json")
    vpa = b.live(b.resource("VerticalPodAutoscaler", "shop/other", "autoscaling.k8s.io/v1", spec={}))
    more = [b.write_list(tmp_path / "more.json", [vpa])] if is_supplied else []
    result = gxsim.lose([tmp_path / "saved.json", *more], "a", advise=False)
    assert [gap.reason for gap in result.gaps] == ([GapReason.UNREAD_INPUT] if is_gap else [])
    subjects = [note.subject for note in result.beginning.notes]
    assert (pluralise_kind(kind.partition(".")[0]) in subjects) == (not is_supplied)


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("kind", "verdict"),
    [("IngressRoute.traefik.io", Verdict.UNKNOWN), ("GatewayClass.gateway.networking.k8s.io", Verdict.OK)],
)
def test_a_refused_route_may_be_broken(tmp_path, kind, verdict):
    path = save_refusing(tmp_path, kind, *b.snapshot(b.node("a", ready=True), b.node("b", cpu="8", ready=True)))
    assert gxsim.check(path).verdict is gxsim.survive(path, advise=False, score=False).verdict is verdict
    assert gxsim.headroom(path).verdict is Verdict.OK


def test_a_refused_node_pool_adds_no_node(tmp_path):
    nodes = b.snapshot(*map(pools.karpenter_node, ("n1", "n2")))
    path = save_refusing(tmp_path, "NodePool.karpenter.sh", *nodes, cpu="3")
    result = gxsim.drain(path, "n1", advise=False, with_range=False)
    assert result.verdict is Verdict.DEGRADED
    assert "NodePools" in [note.subject for note in result.beginning.notes]


def test_only_the_kinds_that_the_server_has_count_as_refused(monkeypatch):
    served = [CLUSTER_KINDS[0]]
    header = list_cluster(monkeypatch, lambda group, _: group != GROUP and "toolkit" not in group, served, "toolkit")
    assert header.not_listed == {f"{served[0]}.{GROUP}": FORBIDDEN}
