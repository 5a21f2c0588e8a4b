"""If the complete input gives a bad verdict, hiding the guilty part in a way that leaves a trace never gives OK.

A cell is a guilty part, a way to hide it and a question. The quick tests try each hiding in one seeded cell, and the
slow ones in three more. So that "always UNKNOWN" cannot pass, clutter must leave every answer as it is.
"""

import contextlib
import gzip
import json
import random
import shlex
from pathlib import Path
from textwrap import indent

import pytest

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.errors import ScenarioError
from gxsim.model.base.notes import GapReason
from tests.support import builders as b
from tests.support import injection

NODES = [b.node(name, cpu=cpu, memory="16Gi", zone=f"z-{name}") for name, cpu in (("a", "4"), ("b", "6"), ("c", "8"))]
PLATFORM = [*NODES, *(b.resource("Namespace", name) for name in ("kube-system", "shop", "mail"))]
SLOW_CELLS = 3  # for each hiding


def app(key, replicas, cpu="100m", **pod_spec):
    container = b.container(cpu=cpu, memory="128Mi", readinessProbe={"tcpSocket": {"port": 80}})
    return [b.deployment(key, replicas, containers=[container], pod_spec=pod_spec), b.service(key)]


INNOCENT = [*app("shop/web", 2, affinity=b.anti_affinity("web")), b.pdb("shop/web", maxUnavailable=1)]
AGENT = b.deployment("kube-system/agent", 2, cpu="50m")
SNAPSHOT = b.snapshot(*PLATFORM, *b.running(AGENT, "bc"), *b.running(INNOCENT[0], "bc"), *INNOCENT[1:])

INPUT = ["cluster.yaml", "new"]
QUESTIONS = {
    "check": lambda: gxsim.check(INPUT),
    "diff": lambda: gxsim.diff(["cluster.yaml", "old"], INPUT),
    "drain": lambda: gxsim.drain(INPUT, "a", advise=False),
    "forecast": lambda: gxsim.forecast(INPUT, growth="1%/month", horizon_days=90, paths=10),
    "headroom": lambda: gxsim.headroom(INPUT),
    "lose": lambda: gxsim.lose(INPUT, ["a"], advise=False),
    "place": lambda: gxsim.place(INPUT),
    "size": lambda: gxsim.size(INPUT),
    "survive": lambda: gxsim.survive(INPUT, sizes=1, advise=False, score=False, jobs=1),
    "whatif": lambda: gxsim.whatif(["cluster.yaml", "old"], apply="new"),
}
# The guilty objects, and the questions to which they give a bad answer.
GUILTY = {
    "too-big": (app("mail/relay", 7, cpu="3"), ("check", "diff", "forecast", "headroom", "place", "size", "whatif")),
    "single": (app("mail/relay", 1, nodeSelector={b.HOSTNAME: "a"}), ("drain", "lose", "survive")),
}
PAIRS = [(guilt, question) for guilt, (_, questions) in GUILTY.items() for question in questions]


def spoil(objects, old, new):
    """Return a file in which the first of *objects* has the text *new* in place of *old*."""
    first = b.dump_yaml(objects[:1], sort_keys=False)
    assert old in first
    return {"part.yaml": f"{first.replace(old, new, 1)}---\n{b.dump_yaml(objects[1:])}"}


def custom(api_version, kind, **fields):
    return {"part.yaml": b.dump_yaml([b.resource(kind, "mail/relay", api_version, **fields)])}


def policy(wrapped):
    configuration = {"kind": "ConfigurationPolicy", "spec": {"object-templates": [{"objectDefinition": wrapped}]}}
    return {"policy-templates": [{"objectDefinition": configuration}]}


def shrink(objects):
    """Return *objects* with a workload that fits and survives in place of the first."""
    return [app("mail/relay", 2, affinity=b.anti_affinity("relay"))[0], *objects[1:]]


def overridden_keys(objects):
    second_spec = b.dump_yaml([{"spec": shrink(objects)[0]["spec"]}])
    return {"part.yaml": f"{b.dump_yaml(objects[:1])}{second_spec}---\n{b.dump_yaml(objects[1:])}"}


def flux(objects, **post_build):
    """Return a Flux repository in which a variable from an absent ConfigMap sets the replicas."""
    source = {"kind": "GitRepository", "name": "flux-system"}
    variables = {"substituteFrom": [{"kind": "ConfigMap", "name": "vars", **post_build}], "substitute": {"A": "a"}}
    spec = {"path": "./new/apps", "sourceRef": source, "postBuild": variables}
    release = b.resource("Kustomization", "flux-system/apps", "kustomize.toolkit.fluxcd.io/v1", spec=spec)
    part = spoil(shrink(objects), "replicas: 2", "replicas: ${REPLICAS:=2}")["part.yaml"]
    return {"sync.yaml": b.dump_yaml([release]), "apps/part.yaml": part, "apps/web.yaml": b.dump_yaml(INNOCENT)}


def older_snapshot(objects):
    queue = b.resource("RabbitmqCluster", "mail/relay", "rabbitmq.com/v1beta1")
    return {"part.json": json.dumps({"kind": "List", "metadata": {"gxsim": {"format": 2}}, "items": [queue]})}


SKAFFOLD = "apiVersion: skaffold/v4beta7\nkind: Config\n"
FAILED_LIST = "apiVersion: v1\nitems: []\nkind: List\nError from server (NotFound): namespaces not found\n"
CHART = {"spec": {"chart": "relay", "sourceRef": {"kind": "HelmRepository", "name": "charts"}}}
HIDINGS = {
    "wrong-selector": lambda objects: spoil(objects, "app: relay", "app: other"),
    "misspelt-field": lambda objects: spoil(objects, "resources:", "resource:"),
    "misplaced-field": lambda objects: spoil(objects, "        resources:", "        limits:"),
    "no-api-version": lambda objects: spoil(objects, "apiVersion", "# apiVersion"),
    "no-header": lambda objects: {"part.yaml": b.dump_yaml([{key: objects[0][key] for key in ("metadata", "spec")}])},
    "unset-variable": lambda objects: spoil(objects, "namespace: mail", "namespace: ${NAMESPACE}"),
    "template": lambda objects: {"part.yaml.gotmpl": b.dump_yaml(objects)},
    "jsonnet": lambda objects: {"part.jsonnet": "(import 'k.libsonnet').deployment.new('relay')"},
    "script": lambda objects: {"deploy.sh": f"kubectl apply -f - <<EOF\n{indent(b.dump_yaml(objects), '  ')}EOF\n"},
    "terraform": lambda objects: {"main.tf": 'resource "helm_release" "relay" {\n}\n'},
    "ansible": lambda objects: {"play.yaml": json.dumps({"tasks": [{"k8s": {"definition": objects[0]}}]})},
    "helmfile": lambda objects: {"helmfile.yaml": "releases: [{name: relay, chart: charts/relay}]"},
    "lfs-pointer": lambda objects: {"part.yaml": "version https://git-lfs.github.com/spec/v1\nsize 900\n"},
    "failed-export": lambda objects: {"part.yaml": "error: You must be logged in to the server (Unauthorized)\n"},
    "failed-download": lambda objects: {"part.yaml": "404: Not Found"},
    "refused-request": lambda objects: {"part.json": '{"apiVersion": "v1", "kind": "Status", "status": "Failure"}'},
    "empty-file": lambda objects: {"part.yaml": ""},
    "compressed": lambda objects: {"part.gz": gzip.compress(b.dump_yaml(objects).encode())},
    "encrypted": lambda objects: {"part.yaml.age": "age-encryption.org/v1\n"},
    "fleet": lambda objects: {"fleet.yaml": "helm: {chart: relay, repo: https://example.org}"},
    "hidden-folder": lambda objects: {".deploy/part.yaml": b.dump_yaml(objects)},
    "overlay": lambda objects: {"overlays/prod/part.yaml": b.dump_yaml(objects)},
    "helm-release": lambda objects: custom("helm.toolkit.fluxcd.io/v2", "HelmRelease", spec={"chart": CHART}),
    "operator": lambda objects: custom("example.org/v1", "Relay", spec={"replicas": 3}),
    "opaque-operator": lambda objects: custom("example.org/v1", "Relay", spec={"plan": "large"}),
    "crossplane": lambda objects: custom(
        "kubernetes.crossplane.io/v1alpha2", "Object", spec={"forProvider": {"manifest": objects[0]}}
    ),
    "cluster-policy": lambda objects: custom("policy.open-cluster-management.io/v1", "Policy", spec=policy(objects[0])),
    "openshift-template": lambda objects: custom("template.openshift.io/v1", "Template", objects=objects),
    "two-environments": lambda objects: {
        "prod/a.yaml": b.dump_yaml(objects),
        "test/a.yaml": b.dump_yaml(shrink(objects)),
    },
    "defined-twice": lambda objects: {"part.yaml": b.dump_yaml([*objects, *shrink(objects)])},
    "duplicate-key": overridden_keys,
    "commented-token": lambda objects: spoil(shrink(objects), "cpu: 100m", "cpu: #{Cpu}#"),
    "flux-default": flux,
    "flux-optional-source": lambda objects: flux(objects, optional=True),
    "older-snapshot": older_snapshot,
    "skaffold": lambda objects: {"skaffold.yaml": SKAFFOLD + "deploy: {helm: {releases: [{remoteChart: a/relay}]}}"},
    "error-after-list": lambda objects: {"part.yaml": FAILED_LIST},
}
CLUTTER = {
    "README.md": b.dump_yaml(INNOCENT),
    "values.yaml": "",
    "values-prod.yaml": "replicas: 3\n",
    "Chart.yaml": "apiVersion: v2\nname: shop\nversion: 1.0.0\n",
    ".github/workflows/ci.yaml": "jobs: {test: {steps: [{run: make}]}}\n",
    "renovate.json": "{}",
    "main.tf": 'resource "aws_s3_bucket" "backups" {\n}\n',
    "create-secret.sh": "kubectl apply -f - <<EOF\napiVersion: v1\nkind: Secret\nEOF\n",
    "web.yaml.example": b.dump_yaml(INNOCENT),
    "placeholder.yaml": "# Nothing is deployed here.\n",
    "skaffold.yaml": SKAFFOLD + "manifests: {rawYaml: [web.yaml]}\n",
    "copy/web.yaml": b.dump_yaml(INNOCENT),
    "a/namespace.yaml": b.dump_yaml([b.resource("Namespace", "shop", labels={"team": "a"})]),
    "b/namespace.yaml": b.dump_yaml([b.resource("Namespace", "shop", labels={"team": "b"})]),
    "grafana/shop.jsonnet": "local g = import 'grafonnet/main.libsonnet';\ng.dashboard.new('Shop')\n",
    "agent.txt": 'I0301 10:00:01 saw {"apiVersion":"v1","kind":"Pod"}\n',
    "settings.yaml": b.dump_yaml(
        [
            b.resource("IPPool", "default", "crd.projectcalico.org/v1", spec={"cidr": "10.0.0.0/16"}),
            b.resource("Certificate", "shop/tls", "cert-manager.io/v1", spec={"secretName": "tls"}),
            b.resource("ServiceProfile", "shop/profile", "linkerd.io/v1alpha2", spec={"routes": []}),
            b.resource("Policy", "shop/budget", "policy.open-cluster-management.io/v1", spec=policy(INNOCENT[2])),
        ]
    ),
}


def write_input(files, cluster=PLATFORM, *, sides=("new",)):
    """Write *cluster*, the innocent objects in the folders ``old`` and ``new``, and *files* in each of *sides*."""
    b.write_yaml("cluster.yaml", cluster)
    for side in ("old", "new"):
        b.write_yaml(f"{side}/web.yaml", INNOCENT)
    for side in sides:
        for name, content in files.items():
            path = b.write_text(Path(side, name), "")
            path.write_bytes(content if isinstance(content, bytes) else content.encode())


def draw_cells():
    for hiding in HIDINGS:
        draw = random.Random(hiding)
        for number, (guilt, question) in enumerate(draw.sample(PAIRS, 1 + SLOW_CELLS)):
            cluster = draw.choice(["manifests", "snapshot"])
            yield pytest.param(hiding, guilt, question, cluster, marks=pytest.mark.slow if number else ())


@pytest.fixture(autouse=True)
def in_empty_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("GXSIM_CHART_CACHE", str(tmp_path / "charts"))


@pytest.mark.slow_variations
@pytest.mark.parametrize(("guilt", "question"), PAIRS)
def test_the_complete_input_gives_a_bad_verdict(guilt, question):
    write_input({"part.yaml": b.dump_yaml(GUILTY[guilt][0])})
    assert QUESTIONS[question]().verdict > Verdict.UNKNOWN


@pytest.mark.parametrize(("hiding", "guilt", "question", "cluster"), list(draw_cells()))
def test_hiding_the_guilty_part_never_gives_ok(hiding, guilt, question, cluster):
    write_input(HIDINGS[hiding](GUILTY[guilt][0]), SNAPSHOT if cluster == "snapshot" else PLATFORM)
    with contextlib.suppress(ScenarioError):  # an input error is no OK either
        assert QUESTIONS[question]().verdict >= Verdict.UNKNOWN


SMALL = app("mail/relay", 7)
ISTIO_NAMESPACE = injection.namespace("mail", {"istio-injection": "enabled"})
VAULT = {"vault.hashicorp.com/agent-inject": "true", "vault.hashicorp.com/agent-requests-cpu": "3"}
LINKERD = {"linkerd.io/inject": "enabled", "config.linkerd.io/proxy-cpu-request": "3"}
# Ways to move the requests of the workload that is too big into a sidecar: the annotations of its pods, and objects.
SIDECAR_HIDINGS = {
    "istio": ({"sidecar.istio.io/proxyCPU": "3"}, [ISTIO_NAMESPACE]),
    "linkerd": (LINKERD, []),
    "vault": (VAULT | {"vault.hashicorp.com/agent-limits-cpu": "3"}, []),
    "dapr": ({"dapr.io/enabled": "true", "dapr.io/sidecar-cpu-request": "3"}, []),
    "other-injector": ({"mesh.example.org/inject": "true"}, []),
    "kyverno": ({}, [injection.kyverno_policy(namespaces=["mail"])]),
    "admission-policy": ({}, [injection.admission_policy()]),
}


def draw_sidecar_cells():
    for hiding in SIDECAR_HIDINGS:
        draw = random.Random(hiding)
        for number, question in enumerate(draw.sample(GUILTY["too-big"][1], 1 + SLOW_CELLS)):
            cluster = draw.choice(["manifests", "snapshot"])
            yield pytest.param(hiding, question, cluster, marks=pytest.mark.slow if number else ())


@pytest.mark.slow_variations
@pytest.mark.parametrize(("hiding", "question", "cluster"), list(draw_sidecar_cells()))
def test_hiding_requests_in_a_sidecar_never_gives_ok(hiding, question, cluster):
    annotations, others = SIDECAR_HIDINGS[hiding]
    objects = [injection.annotated(SMALL[0], annotations), SMALL[1], *others]
    platform = SNAPSHOT if cluster == "snapshot" else [obj for obj in PLATFORM if obj["metadata"]["name"] != "mail"]
    write_input({"part.yaml": b.dump_yaml(objects)}, platform)
    assert QUESTIONS[question]().verdict >= Verdict.UNKNOWN


def test_a_workload_for_a_namespace_that_does_not_exist_yet_is_a_gap():
    write_input({"part.yaml": b.dump_yaml(app("billing/api", 7, cpu="3"))}, SNAPSHOT)
    assert GapReason.SKIPPED_WORKLOAD in [gap.reason for gap in QUESTIONS["size"]().gaps]


@pytest.mark.parametrize("question", QUESTIONS)
def test_clutter_is_no_doubt(question):
    write_input(CLUTTER, sides=("old", "new"))
    result = QUESTIONS[question]()
    assert not result.gaps
    assert result.verdict < Verdict.UNKNOWN


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("program", "replicas", "is_unknown"), [("{}", 1, False), ("{}", 3, True), ("{replicas: 9}", 1, True)]
)
def test_an_unread_file_matters_to_a_diff_if_it_changes_or_if_capacity_is_needed(program, replicas, is_unknown):
    write_input({"lib/main.libsonnet": "{}", "api.yaml": b.dump_yaml(app("shop/api", 2)[:1])}, sides=("old", "new"))
    b.write_text("new/lib/main.libsonnet", program)
    b.write_yaml("new/api.yaml", app("shop/api", replicas)[:1])
    result = QUESTIONS["diff"]()
    files = [ref.name for gap in result.gaps for ref in gap.objects] + [
        entry.name for entry in result.changed_unrendered
    ]
    assert files == (["new/lib/main.libsonnet"] if is_unknown else [])


@pytest.mark.parametrize("command", [gxsim.whatif, gxsim.size])
def test_apply_answers_about_a_folder_with_a_skipped_file(command):
    write_input(HIDINGS["jsonnet"]([]))
    assert [gap.reason for gap in command(["cluster.yaml", "old"], apply="new").gaps] == [GapReason.UNREAD_FILE]


def test_the_proposed_exclusion_closes_the_gap():
    write_input({"a/main.jsonnet": "{}", "b/other.jsonnet": "{}"})
    (gap,) = QUESTIONS["place"]().gaps
    assert gap.cause == "--exclude '*.jsonnet'"
    assert gxsim.place(gxsim.load(INPUT, exclude="*.jsonnet")).verdict is Verdict.OK


def test_a_submodule_is_a_gap_until_it_is_checked_out_or_excluded():
    write_input({".gitmodules": '[submodule "base"]\n\tpath = vendor/base\n'})
    for folder in ("new/vendor/base", "new/vendor/empty"):
        Path(folder).mkdir(parents=True)
    (gap,) = QUESTIONS["place"]().gaps
    assert [ref.name for ref in gap.objects] == ["new/vendor/base"]
    assert not gxsim.place(gxsim.load(INPUT, exclude=shlex.split(gap.cause)[1])).gaps
    b.write_yaml("new/vendor/base/api.yaml", app("shop/api", 2))
    assert not QUESTIONS["place"]().gaps


def test_a_skipped_file_that_is_also_named_is_no_gap():
    write_input({"api.txt": b.dump_yaml(app("shop/api", 2))})
    assert gxsim.place([*INPUT, "new/api.txt"]).verdict is Verdict.OK


@pytest.mark.slow_variations
@pytest.mark.parametrize(("hiding", "fails"), [("empty-file", False), ("opaque-operator", False), ("jsonnet", True)])
def test_empty_files_and_kinds_without_signs_of_pods_leave_no_target_undecided(hiding, fails):
    write_input(HIDINGS[hiding]([]))
    result = gxsim.survive(INPUT, sizes=1, advise=False, score=False, jobs=1, max_downtime="10m")
    assert result.verdict is Verdict.UNKNOWN
    assert result.assessment.fails is fails
    target = b.document("Suite", expect=["unavailable(*) <= 10m"])
    assert gxsim.check([*INPUT, target]).fails is fails


@pytest.mark.parametrize("question", ["place", "survive"])
@pytest.mark.parametrize(("group", "remaining"), [("example.org", ["Mailbox"]), ("*.org", [])])
def test_one_exception_accepts_an_api_group(question, group, remaining):
    groups = {"Relay": "example.org", "Alias": "example.org", "Mailbox": "other.org"}
    objects = [b.resource(kind, "mail/main", f"{group}/v1", spec={"plan": "a"}) for kind, group in groups.items()]
    exception = {"object": group, "rule": "unknown-kind", "reason": "no pods", "lastDay": "2999-01-01"}
    write_input({"part.yaml": b.dump_yaml([*objects, b.document("Suite", exceptions=[exception])])})
    assert [ref.kind for gap in QUESTIONS[question]().gaps for ref in gap.objects] == remaining


@pytest.mark.parametrize(("name", "is_gap"), [("web", False), ("cache", True)])
def test_an_unrendered_release_is_a_gap_unless_the_snapshot_runs_it(name, is_gap):
    release = b.resource("HelmRelease", f"shop/{name}", "helm.toolkit.fluxcd.io/v2", spec={"chart": CHART})
    write_input({"part.yaml": b.dump_yaml([release])}, SNAPSHOT)
    assert [gap.reason for gap in QUESTIONS["place"]().gaps] == ([GapReason.UNRENDERED] if is_gap else [])
