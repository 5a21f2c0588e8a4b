"""Render the real charts before and after each remedy, and compare. Run it with ``make remedies CHARTS=FOLDER``.

The charts belong to other projects. The folder, which ``GXSIM_CHARTS`` names, has one unpacked chart with its
dependencies in each subfolder, in any number of versions. Without it, these tests skip.
"""

import math
import os
import re
import subprocess
from pathlib import Path
from typing import NamedTuple

import pytest
import yaml

import gxsim
from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.fixes.remediation.remedy_finder import RemedyFinder
from gxsim.loader.custom_resources.scaled_workloads import list_remedies
from gxsim.loader.operators.documents import read_profiles
from gxsim.model.k8s.remedy_entry import NO_FAILOVER, ONE_COPY, OPERATOR_DOWN, STUCK_POD
from tests.support import builders as k8s
from tests.support.cases import remedy_clusters as clusters
from tests.support.paths import SHARED

FOLDER = Path(os.environ.get("GXSIM_CHARTS") or SHARED / "charts")
CHARTS = {file.parent: yaml.safe_load(file.read_text()) for file in sorted(FOLDER.glob("*/Chart.yaml"))}
ENTRIES = [entry for _, entry in list_remedies(read_profiles(()))]
DEFAULT_CLASS = k8s.with_metadata(clusters.DISKS, annotations={"storageclass.kubernetes.io/is-default-class": "true"})
LASTING_KINDS = ("PersistentVolumeClaim", "StatefulSet", "Deployment", "Service")
LASTING_FIELDS = ("image", "imageName", "resources", "storage", "volumeClaimTemplates", "selector", "serviceName")

pytestmark = [
    pytest.mark.slow,
    pytest.mark.every_case,
    pytest.mark.skipif(not CHARTS, reason="GXSIM_CHARTS names no folder of charts"),
]


class Upgrade(NamedTuple):
    """A release of *chart* with *values* gets the *remedy*, after which its manifests match *effect*.

    The upgrade *removes* the objects whose names match, as the fix says. The *others* must be in the cluster too.
    """

    chart: str
    remedy: str
    values: dict
    effect: str
    removes: str = "^$"
    others: tuple = ()


class Installation(NamedTuple):
    """The *remedy* installs *chart*, whose manifests then match *effect*."""

    chart: str
    remedy: str
    effect: str


# Sizes differ from the charts' defaults, so that an upgrade which falls back to those is noticed.
SIZE = {"limits": {"memory": "3Gi"}, "requests": {"memory": "3Gi"}}
UPGRADES = [
    Upgrade("alertmanager", "replicas", {"resources": SIZE, "persistence.size": "7Gi"}, r"peer=prod-alertmanager-2\."),
    Upgrade("argo-cd", "argo-cd-redis-ha", {}, r"prod-redis-ha-haproxy:6379", removes="-redis$"),
    Upgrade(
        "cloudnative-pg",
        "operator-replicas",
        {"resources": SIZE},
        r"replicas: 2\n(?:.*\n)*.*leader-elect",
        others=clusters.cnpg("abc", ""),
    ),
    Upgrade("cluster", "instances", {"cluster.instances": 1, "cluster.resources": SIZE}, r"instances: 3"),
    Upgrade(
        "kafka",
        "topic-copies",
        {"replicaCount": 3, "controller.resources": SIZE},
        r"default\.replication\.factor=3|DEFAULT_REPLICATION_FACTOR\s+value: '3'",
    ),
    Upgrade(
        "kube-prometheus-stack",
        "replicas",
        {"prometheus.prometheusSpec.resources": SIZE, "alertmanager.enabled": False, "grafana.enabled": False},
        r"kind: Prometheus\n(?:(?!---).*\n)*  replicas: 2",
    ),
    Upgrade(
        "kube-prometheus-stack",
        "replicas",
        {"alertmanager.alertmanagerSpec.resources": SIZE, "prometheus.enabled": False, "grafana.enabled": False},
        r"kind: Alertmanager\n(?:(?!---).*\n)*  replicas: 3",
    ),
    Upgrade(
        "longhorn",
        "pod-deletion-policy",
        {},
        r"node-down-pod-deletion-policy:\W+delete-both-statefulset-and-deployment-pod",
        others=clusters.longhorn_client(),
    ),
    Upgrade(
        "mongodb",
        "third-member",
        {"architecture": "replicaset", "resources": SIZE, "persistence.size": "7Gi"},
        r"replicas: 3",
        removes="-arbiter",
    ),
    Upgrade(
        "prometheus",
        "replicas",
        {
            "server.statefulSet.enabled": True,
            "server.image.repository": "quay.io/prometheus/prometheus",
            "server.resources": SIZE,
            "alertmanager.enabled": False,
        },
        r"replicas: 2",
    ),
]
INSTALLATIONS = [
    Installation("harbor", "external-state", r"(?s)(replicas: 2\n.*?){4}"),
    Installation("pxc-db", "xtradb-cluster", r"\n  pxc:\n(?:    .*\n)*    size: 3"),
    Installation("redis-ha", "redis-ha", r"down-after-milliseconds mymaster 10000"),
]


def list_cases(checks):
    """Pair each of *checks* with each version of its chart in the folder."""
    return [
        pytest.param(folder, check, id=f"{folder.name}-{check.remedy}")
        for check in checks
        for folder, chart in CHARTS.items()
        if chart["name"] == check.chart
    ]


def nest(values):
    nested = {}
    for path, value in values.items():
        *parents, name = path.split(".")
        branch = nested
        for parent in parents:
            branch = branch.setdefault(parent, {})
        branch[name] = value
    return nested


def render(helm, tmp_path, folder, values):
    file = k8s.write_json(tmp_path / "values.json", nest(values))
    command = [helm, "template", "prod", folder, "--namespace", "shop", "--values", file, "--skip-tests", "--no-hooks"]
    process = subprocess.run(command, capture_output=True, text=True, check=False)
    assert process.returncode == 0, process.stderr
    manifests = filter(None, yaml.load_all(process.stdout, yaml.CSafeLoader))
    return [
        k8s.with_metadata(item, namespace="shop") for item in manifests if item["kind"] != "CustomResourceDefinition"
    ]


def dump(manifests):
    return yaml.dump_all(manifests, Dumper=yaml.CSafeDumper, width=1000)


def load(manifests, others=()):
    return gxsim.load([*k8s.snapshot(*clusters.NODES, DEFAULT_CLASS, *others), *manifests])


def find_remedy(case, upgrade):
    state, risks = SimulationStart(case).state, (NO_FAILOVER, ONE_COPY, OPERATOR_DOWN, STUCK_POD)
    finder = RemedyFinder(state, case.objects)
    remedies = {remedy for owner in state.owners for remedy in finder.for_workload(owner.workload, risks)}
    [remedy] = (remedy for remedy in remedies if (remedy.name, remedy.chart) == (upgrade.remedy, upgrade.chart))
    return remedy


def list_lasting_fields(value, path=()):
    """Yield the images, resources, sizes and immutable fields anywhere in *value*, with their paths."""
    if isinstance(value, dict):
        for key, part in value.items():
            if key in LASTING_FIELDS:
                yield (*path, key), part
            else:
                yield from list_lasting_fields(part, (*path, key))
    elif isinstance(value, list):
        for position, part in enumerate(value):
            yield from list_lasting_fields(part, (*path, position))


def index_lasting(manifests):
    """Map each object that must outlast an upgrade, such as a custom resource, to the fields that must stay."""
    fields = {
        (item["kind"], item["metadata"]["name"]): dict(list_lasting_fields(item.get("spec"))) for item in manifests
    }
    return {key: lasting for key, lasting in fields.items() if lasting or key[0] in LASTING_KINDS}


def list_images(manifests):
    return set(re.findall(r"(?m)^[ -]*image(?:Name)?: (\S+)", dump(manifests)))


def test_each_chart_that_a_remedy_sets_values_in_is_checked():
    charts = {(checked.chart, entry.name) for entry in ENTRIES for checked in entry.versions if checked.first}
    checked = {(check.chart, check.remedy) for check in (*UPGRADES, *INSTALLATIONS)}
    assert {(chart, name) for chart, name in charts if chart} == checked


@pytest.mark.parametrize(("folder", "upgrade"), list_cases(UPGRADES))
def test_an_upgrade_takes_effect_and_keeps_what_the_fix_does_not_name(helm, tmp_path, folder, upgrade):
    before = render(helm, tmp_path, folder, upgrade.values)
    remedy = find_remedy(load(before, upgrade.others), upgrade)
    after = render(helm, tmp_path, folder, upgrade.values | dict(remedy.values) | dict(remedy.entry.append))

    assert re.search(upgrade.effect, dump(after))
    assert not re.search(upgrade.effect, dump(before))
    old, new = index_lasting(before), index_lasting(after)
    kept = {key: fields for key, fields in old.items() if not re.search(upgrade.removes, key[1])}
    assert {key: new.get(key) for key in kept} == kept
    assert not [image for image in list_images(after) - list_images(before) if "bitnami" in image]


@pytest.mark.parametrize(("folder", "installation"), list_cases(INSTALLATIONS))
def test_a_new_release_has_the_keys_and_public_images(helm, tmp_path, folder, installation):
    [entry] = (entry for entry in ENTRIES if entry.name == installation.remedy)
    manifests = render(helm, tmp_path, folder, entry.set)
    assert re.search(installation.effect, dump(manifests))
    assert not [image for image in list_images(manifests) if "bitnami" in image]
    # A key may repeat the chart's default, so another value must show that the chart reads it.
    if entry.scales:
        larger = render(helm, tmp_path, folder, {entry.scales: 7})
        assert re.search(r"(replicas|size): 7\n", dump(larger))


@pytest.mark.parametrize(
    ("folder", "upgrade"), list_cases(check for check in UPGRADES if check.chart in ("cluster", "mongodb"))
)
def test_the_rendered_values_give_the_printed_gain(helm, tmp_path, folder, upgrade):
    def install(values):  # Early versions of mongodb have a Service for metrics that selects no port.
        manifests = render(helm, tmp_path, folder, upgrade.values | dict(values))
        return load([item for item in manifests if not item["metadata"]["name"].endswith("-metrics")])

    fix = clusters.try_remedy(install({}), upgrade.remedy)
    changed = install(fix.known.values)
    assert fix.after_s < math.inf
    assert clusters.worst_downtime_s(changed, "shop") == pytest.approx(fix.after_s, abs=15)
