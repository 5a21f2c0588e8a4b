"""A name that Flux takes from a Secret gets a pseudonym, unless a result depends on it."""

import base64
import json
import re
import shutil
from pathlib import Path

import pytest
import yaml
from typer.testing import CliRunner

import gxsim
from gxsim.cli import app
from gxsim.commands.inputs.snapshot.redact import redact
from tests.support import builders as b
from tests.support.gitops import chart, flux_kustomization, helm_release, load, manifest, repository

pytestmark = pytest.mark.usefixtures(repository.__name__)
PSEUDONYM = r"secret-[0-9a-f]{4}"


def web(value="${VALUE}", **pod_spec):
    main = b.container(env=[{"name": "BACKEND_HOST", "value": value}])
    return b.deployment("shop/web", 1, containers=[main], pod_spec=pod_spec)


def fleet(value, *objects, kind="Secret"):
    data = {"stringData" if kind == "Secret" else "data": {"VALUE": value}}
    post_build = {"substituteFrom": [{"kind": kind, "name": "vars"}]}
    return {
        "prod/apps.yaml": flux_kustomization("apps", "./apps", postBuild=post_build),
        "prod/vars.yaml": manifest("v1", kind, "vars", "flux-system", **data),
        "apps/all.yaml": b.dump_yaml([*(objects or [web()]), b.service("shop/orders-db")]),
    }


def pod_spec(case):
    [workload] = [workload for workload in case.cluster.workloads if workload.kind == "Deployment"]
    return workload.template.manifest["spec"]


def variable(case):
    return pod_spec(case)["containers"][0]["env"][0]["value"]


@pytest.mark.parametrize(
    ("value", "expected"),
    [
        ("violet-otter", PSEUDONYM),
        ("db.otter.example", rf"{PSEUDONYM}\.invalid"),
        ("postgres://db.otter.example:5432/x", rf"postgres://{PSEUDONYM}\.invalid:5432/x"),
        ("192.0.2.7", r"198\.18\.\d+\.\d+"),
    ],
)
def test_a_name_gets_a_pseudonym(value, expected):
    assert re.fullmatch(expected, variable(load(fleet(value), "prod")))
    assert variable(load(fleet(value, kind="ConfigMap"), "prod")) == value


@pytest.mark.parametrize(
    "value", ["orders-db", "orders-db.shop", "lost.shop.svc:80", "512Mi", "staging", "allkeys-lru", "127.0.0.1"]
)
def test_a_value_that_a_result_may_depend_on_stays(value):
    assert variable(load(fleet(value), "prod")) == value


def test_a_pseudonym_is_stable_and_changes_with_its_value():
    first, again, other = (variable(load(fleet(value), "prod")) for value in ("otter-1", "otter-1", "otter-2"))
    assert first == again != other


def test_an_encoded_secret_gets_the_same_pseudonym():
    data = {"HOST": base64.b64encode(b"db.otter.example").decode()}
    copy = yaml.safe_load(manifest("v1", "Secret", "copy", "shop", data=data))
    case = load(fleet("db.otter.example", web(), copy), "prod")
    encoded = case.cluster.configurations["Secret", "shop", "copy"]["data"]["HOST"]
    assert base64.b64decode(encoded).decode() == variable(case)


def test_the_data_of_a_config_map_is_not_decoded():
    data = {"HOST": base64.b64encode(b"db.otter.example").decode()}
    copy = yaml.safe_load(manifest("v1", "ConfigMap", "copy", "shop", data=data))
    case = load(fleet("db.otter.example", web(), copy), "prod")
    assert case.cluster.configurations["ConfigMap", "shop", "copy"]["data"] == data


def test_a_transformed_value_is_replaced_and_a_node_selector_is_not():
    case = load(fleet("otter.example", web("${VALUE/./-}", nodeSelector={"site": "${VALUE}"})), "prod")
    assert re.fullmatch(PSEUDONYM, variable(case))
    assert pod_spec(case)["nodeSelector"] == {"site": "otter.example"}


@pytest.mark.slow_variations
@pytest.mark.parametrize("is_redacted", [False, True])
@pytest.mark.parametrize("value", ["otter-1", "otter-2"])
def test_beside_a_snapshot_only_a_changed_value_rolls_out(is_redacted, value):
    objects = b.snapshot(b.node("a"), *b.running(web("violet otter-1 violet"), on=["a"]))
    b.write_list(Path("cluster.json"), redact(objects).objects if is_redacted else objects)
    b.write_files(fleet(value, web("violet ${VALUE} violet")))
    assert bool(gxsim.diff("cluster.json", ["cluster.json", "prod"]).replaced) == (value != "otter-1")


@pytest.mark.slow
@pytest.mark.skipif(not shutil.which("helm"), reason="helm is not on PATH")
def test_no_output_has_a_value_from_a_secret():
    values = yaml.safe_dump({"host": "db.otter-1.example", "login": "otter 2 !"})
    references = [{"kind": "Secret", "name": "values"}]
    release = helm_release("cart", valuesFrom=references, values={"replicaCount": 1})
    paths = [{"path": "/", "pathType": "Prefix", "backend": {"service": {"name": "web", "port": {"number": 80}}}}]
    spec = {"rules": [{"host": "shop.${VALUE}", "http": {"paths": paths}}]}
    ingress = yaml.safe_load(manifest("networking.k8s.io/v1", "Ingress", "web", "shop", spec=spec))
    files = fleet("otter-3.example", web(), b.service("shop/web"), ingress) | chart()
    files["prod/cart.yaml"] = release + manifest("v1", "Secret", "values", "shop", stringData={"values.yaml": values})
    env = [{"name": "DB_HOST", "value": "{{ .Values.host }}"}, {"name": "LOGIN", "value": "{{ .Values.login }}"}]
    files["charts/app/templates/web.yaml"] += f"          env: {json.dumps(env)}\n"
    b.write_files(files)
    words = ["lose", "node-1", "-f", "prod", "--node-shape", "count=2,cpu=4,memory=8Gi", "--out", "../out", "-v"]
    output = CliRunner().invoke(app, words, catch_exceptions=False).output
    written = {file.name: file.read_text(errors="replace") for file in Path("../out").rglob("*") if file.is_file()}
    assert len(set(re.findall(PSEUDONYM, written["after.json"]))) == 2
    assert [name for name, text in {**written, "screen": output}.items() if "otter" in text] == []
