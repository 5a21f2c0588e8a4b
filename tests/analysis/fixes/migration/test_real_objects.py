"""Check the files of each migration against the real thing. Run it with ``make remedies CHARTS=FOLDER CRDS=FOLDER``.

The charts and CRDs belong to other projects. ``GXSIM_CRDS`` names a folder with the CRD of each new store's resource,
and ``GXSIM_CHARTS`` one with the chart redis-ha in a subfolder. Without them, these tests skip. No operator runs.
"""

import os
import shlex
import shutil
import subprocess
from pathlib import Path

import pytest
import yaml

from gxsim.analysis.base.stage import StageFileRole as Role
from gxsim.analysis.fixes.edits.revisions import apply_changes
from gxsim.model.catalogue.new_stores import redis_ha
from gxsim.model.catalogue.new_stores.lookup import PRODUCTS
from tests.e2e.control_plane import APISERVER, ETCD, ControlPlane
from tests.support import builders as k8s
from tests.support.cases import remedy_clusters as clusters
from tests.support.cases.migrations import (
    ENGINES,
    PLACEMENT,
    find_migration,
    list_documents,
    load,
    network_policy,
    old_store,
    write_stages,
)
from tests.support.paths import SHARED

CRDS = Path(os.environ.get("GXSIM_CRDS") or SHARED / "crds")
CHARTS = Path(os.environ.get("GXSIM_CHARTS") or SHARED / "charts")
POD_FIELDS = ("nodeSelector", "tolerations", "priorityClassName", "affinity", "topologySpreadConstraints")

pytestmark = [pytest.mark.slow, pytest.mark.every_case]


def build_cluster(name):
    """Return a store whose migration has every kind of file."""
    pod_spec = PLACEMENT | {"nodeSelector": {"kubernetes.io/os": "linux"}}
    store = old_store(name, pod_spec=pod_spec, persistentVolumeClaimRetentionPolicy={"whenDeleted": "Delete"})
    policy = network_policy("shop/db", {"app": "db"}, ingress=[{"ports": [{"port": "client"}]}], egress=[])
    return [*store, policy, k8s.pdb("shop/db", minAvailable=1)]


def load_on_linux(objects):
    nodes = [k8s.node(name, cpu="8", memory="32Gi", zone=name, labels={"kubernetes.io/os": "linux"}) for name in "xyz"]
    return load(*nodes, *objects)


@pytest.fixture(scope="module")
def run():
    """Start an API server with the CRDs, and return a function that runs a command against it."""
    if not any(CRDS.glob("*.yaml")):
        pytest.skip("GXSIM_CRDS names no folder of CRDs")
    if not all(map(shutil.which, (ETCD, APISERVER, "kubectl"))):
        pytest.skip("needs etcd, kube-apiserver and kubectl on PATH")
    with ControlPlane() as plane:

        def run(command, folder=plane.folder):
            words = shlex.split(command)
            done = subprocess.run(words, cwd=folder, env=plane.environment, capture_output=True, text=True, check=False)
            assert (done.returncode, done.stderr) == (0, ""), done.stderr  # An unknown field is an error or a warning.
            return done.stdout

        plane.start_api()
        subprocess.run(["kubectl", "create", "-f", CRDS], env=plane.environment, capture_output=True, check=True)
        run("kubectl wait crd --all --for=condition=Established")
        run("kubectl create namespace shop")
        yield run


def test_each_new_store_is_checked():
    becomes = (find_migration(load(*old_store(name))).entry.becomes for name in ENGINES)
    assert {stand_in.resource or stand_in.chart for stand_in in becomes} == PRODUCTS.keys()


@pytest.mark.parametrize("name", ENGINES)
def test_the_command_of_each_file_works_and_has_the_simulated_effect(run, tmp_path, name):
    objects = build_cluster(name)
    case = load_on_linux(objects)
    remedy = find_migration(case)
    run("kubectl -n shop delete statefulsets,services,networkpolicies,poddisruptionbudgets --all")
    run(f"kubectl apply -f {k8s.write_yaml(tmp_path / 'old.yaml', objects)}")
    for stage, folder in zip(remedy.stages, write_stages(remedy, tmp_path), strict=True):
        for file in (file for file in stage.files if file.role not in (Role.VALUES, Role.PREVIEW)):
            run(file.comments[0], folder)

    simulated = apply_changes(case, {"changes": f"remedy={remedy.argument}"})
    [expected] = (item.value["spec"] for item in simulated.objects if item.identity[1:] == ("Service", "shop", "db"))
    real = yaml.safe_load(run("kubectl -n shop get service db -o yaml"))["spec"]
    assert (real["selector"], real["ports"][0]["targetPort"]) == (expected["selector"], ENGINES[name][1])
    remaining = run("kubectl -n shop get statefulsets,networkpolicies,poddisruptionbudgets -o name").split()
    has_pdb = any(item["kind"] == "PodDisruptionBudget" for item in list_documents(remedy, Role.OBJECTS))
    pdbs = ["poddisruptionbudget.policy/db-ha"] if has_pdb else []
    assert remaining == ["networkpolicy.networking.k8s.io/db-ha", *pdbs]


def render_redis(helm, remedy, tmp_path):
    for file in CHARTS.glob("*/Chart.yaml"):
        chart = yaml.safe_load(file.read_text())
        if (chart["name"], chart["version"]) == (redis_ha.CHART, redis_ha.VERSION):
            values = k8s.write_yaml(tmp_path / "values.yaml", list_documents(remedy, Role.VALUES))
            command = [helm, "template", "db-ha", file.parent, "-n", "shop", "-f", values, "--skip-tests"]
            output = subprocess.run(command, capture_output=True, text=True, check=True).stdout
            return list(filter(None, yaml.safe_load_all(output)))
    return pytest.skip(f"GXSIM_CHARTS names no folder with {redis_ha.CHART} {redis_ha.VERSION}")


def summarise(item):
    """Return what decides the capacity and the availability of a workload, a Service or a PDB."""
    spec = item["spec"]
    if item["kind"] == "Service":
        return spec.get("clusterIP"), [port["port"] for port in spec["ports"]]
    if item["kind"] == "PodDisruptionBudget":
        return spec["maxUnavailable"]
    pod = spec["template"]["spec"]
    return {
        "replaces": (item["metadata"].get("annotations") or {}).get("gxsim/replaces"),
        "replicas": spec["replicas"],
        "labels": spec["template"]["metadata"]["labels"],
        "placement": {field: pod.get(field) for field in POD_FIELDS},
        "resources": {part["name"]: part["resources"] for part in (*pod["initContainers"], *pod["containers"])},
        "claims": [claim["spec"] for claim in spec.get("volumeClaimTemplates", ())],
    }


def test_the_preview_has_what_the_chart_renders(helm, tmp_path):
    remedy = find_migration(load_on_linux(build_cluster("redis-ha")))
    rendered = {(item["kind"], item["metadata"]["name"]): item for item in render_redis(helm, remedy, tmp_path)}
    preview = {(item["kind"], item["metadata"]["name"]): item for item in list_documents(remedy, Role.PREVIEW)}
    assert {key: summarise(rendered[key]) for key in preview} == {key: summarise(item) for key, item in preview.items()}
    assert {kind for kind, _ in rendered.keys() - preview.keys()} <= {
        *("ConfigMap", "Role", "RoleBinding", "Service", "ServiceAccount")
    }


def test_the_rendered_chart_is_accepted(run, helm, tmp_path):
    rendered = render_redis(helm, find_migration(load_on_linux(build_cluster("redis-ha"))), tmp_path)
    assert run(f"kubectl apply --dry-run=server -f {k8s.write_yaml(tmp_path / 'chart.yaml', rendered)}")


def test_the_rendered_chart_gives_the_gain_of_the_preview(helm, tmp_path):
    case = load(*old_store("redis-ha"), network_policy("shop/deny", ingress=[{"ports": [{"port": 6379}]}]))
    remedy = find_migration(case)
    folders = write_stages(remedy, tmp_path)
    promised_s = clusters.worst_downtime_s(apply_changes(case, {"apply": folders}), "shop")
    k8s.write_yaml(folders[1] / "preview.yaml", render_redis(helm, remedy, tmp_path))
    assert clusters.worst_downtime_s(apply_changes(case, {"apply": folders}), "shop") == pytest.approx(
        promised_s, abs=5
    )
