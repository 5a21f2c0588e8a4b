"""Plain, saved and anonymised input give the same verdict and the same order of risks."""

import json
import re
import runpy
from pathlib import Path

import pytest

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.commands.failures.survive.report import risks as survive_risks
from gxsim.errors import ScenarioError
from gxsim.model.base.notes import GapReason
from gxsim.model.catalogue.lookup import guess_datastore
from tests.support import builders as b
from tests.support.cases.operator_clusters import longhorn_node
from tests.support.cases.remediation import printed
from tests.support.gitops import flux_kustomization
from tests.support.injection import annotated, kyverno_policy, namespace
from tests.support.paths import SHARED
from tests.support.saved_forms import save_forms

NODES = [b.node("private-a", cpu="2"), b.node("private-b", cpu="4")]
WEB = b.deployment("private/web", 4, cpu="1", memory="10Mi")
MESHED = namespace("private", {"istio-injection": "enabled"})
HIDING_LAW, PRODUCTION = SHARED / "findings" / "hide_law.py", SHARED / "truth" / "production"


@pytest.fixture(autouse=True)
def _in_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("GXSIM_CHART_CACHE", str(tmp_path / "charts"))


def forms_of(*objects, files=None):
    b.write_files({"private.yaml": b.dump_yaml([*NODES, *objects]), **(files or {})}, top="input")
    return save_forms(Path(), [Path("input")])


def custom(kind, api_version, **spec):
    return b.resource(kind, "private/private-thing", api_version, spec=spec)


def proxy_settings(cpu):
    values = {"global": {"proxy": {"resources": {"requests": {"cpu": cpu}}}}}
    return b.resource("ConfigMap", "mesh/istio-sidecar-injector", data={"values": json.dumps(values)})


VAULT = {"vault.hashicorp.com/agent-inject": "true", "vault.hashicorp.com/agent-requests-cpu": "1"}
SCALER = custom("ScaledObject", "keda.sh/v1alpha1", scaleTargetRef={"name": "web"}, minReplicaCount=7)
DATABASE = custom("Cluster", "postgresql.cnpg.io/v1", instances=3, storage={"size": "1Gi"})
DATABASE["spec"]["resources"] = {"requests": {"cpu": "3"}}
WITH_REQUIRED_FIELDS = {
    "volumes": [
        {"name": "private", "secret": {"secretName": "private"}},
        {"name": "share", "nfs": {"server": "private.example", "path": "/private"}},
    ],
    "dnsPolicy": "None",
    "dnsConfig": {"nameservers": ["192.0.2.1"]},
}
FITS, PENDING, UNKNOWN = "fits", "pending", "unknown"
INPUTS = {
    "nothing special": ([WEB], {}, FITS),
    "required fields": ([b.deployment("private/web", 7, cpu="1", pod_spec=WITH_REQUIRED_FIELDS)], {}, PENDING),
    "invalid manifest": ([WEB, b.deployment("private/Upper")], {}, UNKNOWN),
    "kind without pods": ([WEB, custom("Certificate", "cert-manager.io/v1", secretName="private")], {}, FITS),
    "stopped operator": ([WEB, custom("Widget", "private.example/v1", replicas=0)], {}, FITS),
    "size of a proxy": ([MESHED, annotated(WEB, {"sidecar.istio.io/proxyCPU": "1"})], {}, PENDING),
    "settings of an injector": ([MESHED, WEB, proxy_settings("1")], {}, PENDING),
    "Vault's agent": ([annotated(WEB, VAULT)], {}, PENDING),
    "KEDA's minimum": ([WEB, SCALER], {}, PENDING),
    "operator with a template": ([DATABASE], {}, PENDING),
    "Dapr": ([annotated(WEB, {"dapr.io/enabled": "true"})], {}, UNKNOWN),
    "policy": ([WEB, kyverno_policy()], {}, UNKNOWN),
    "Gateway": ([WEB, custom("Gateway", "gateway.networking.k8s.io/v1", gatewayClassName="istio")], {}, UNKNOWN),
    "unknown operator": ([WEB, custom("Widget", "private.example/v1", replicas=3)], {}, UNKNOWN),
    "hidden folder": ([WEB], {".k8s/private.yaml": b.dump_yaml([b.deployment("private/more")])}, UNKNOWN),
    "unrendered release": ([WEB], {"flux.yaml": flux_kustomization("private", "./private-absent")}, UNKNOWN),
}


@pytest.mark.slow_variations
@pytest.mark.parametrize("name", INPUTS)
def test_what_names_and_dropped_fields_decide_is_saved(name):
    objects, files, expected = INPUTS[name]
    results = [gxsim.place(form.paths) for form in forms_of(*objects, files=files)]
    answers = [(result.verdict, len(result.beginning.pending), [g.reason for g in result.gaps]) for result in results]
    assert answers == [answers[0]] * 3
    assert expected == (PENDING if answers[0][1] else UNKNOWN if answers[0][0] is Verdict.UNKNOWN else FITS)
    assert "private" not in Path("anonymised.json").read_text()


def test_a_gap_that_the_objects_still_show_is_not_recorded_and_can_be_closed():
    forms_of(annotated(WEB, {"dapr.io/enabled": "true"}))
    assert "gaps" not in json.loads(Path("saved.json").read_text())["metadata"]["gxsim"]


@pytest.mark.slow
def test_a_recorded_gap_survives_saving_again():
    _, saved, _ = forms_of(WEB, kyverno_policy())
    Path("again").mkdir()
    for form in save_forms(Path("again"), saved.paths):
        assert [gap.reason for gap in gxsim.place(form.paths).gaps] == [GapReason.UNKNOWN_INJECTION]


def test_a_model_that_was_not_saved_is_a_gap_until_it_is_passed():
    model = b.resource("Model", "facts", "gxsim/v1alpha1", spec={})
    _, saved, _ = forms_of(WEB, files={"model.yaml": b.dump_yaml([model])})
    assert gxsim.place(saved.paths).verdict is Verdict.UNKNOWN
    assert gxsim.place([*saved.paths, "input/model.yaml"]).verdict is Verdict.OK


def test_an_override_in_a_later_file_is_no_conflict():
    paths = [b.write_yaml("old.yaml", [*NODES, WEB]), b.write_yaml("new.yaml", [b.deployment("private/web", 2)])]
    for form in save_forms(Path(), paths):
        result = gxsim.place(form.paths)
        assert (result.verdict, result.beginning.pods) == (Verdict.OK, 2)


@pytest.mark.slow
def test_a_release_is_saved_as_it_is_rendered():
    files = {"prod/apps.yaml": flux_kustomization("apps", "./apps"), "apps/web.yaml": b.dump_yaml([WEB])}
    b.write_files(files | {".git/HEAD": ""})
    for form in save_forms(Path(), [b.write_yaml("nodes.yaml", NODES), Path("prod")]):
        result = gxsim.place(form.paths)
        assert (result.verdict, result.beginning.pods) == (Verdict.OK, 4)


@pytest.mark.parametrize(("gaps", "is_error"), [([{"reason": "of-a-later-release", "more": 1}], False), ([3], True)])
def test_a_gap_that_cannot_be_understood_is_never_ignored(gaps, is_error):
    items = {"apiVersion": "v1", "kind": "List", "metadata": {"gxsim": {"gaps": gaps}}, "items": [*NODES, WEB]}
    path = b.write_json("saved.json", items)
    if is_error:
        with pytest.raises(ScenarioError, match="save the snapshot again"):
            gxsim.place(path)
    else:
        assert gxsim.place(path).verdict is Verdict.UNKNOWN


@pytest.mark.slow
def test_check_fails_on_unrendered_releases_in_every_form():
    releases = [flux_kustomization(name, f"./{name}-absent") for name in ("private", "private-too")]
    _, saved, _ = forms = forms_of(WEB, files={"flux.yaml": "\n---\n".join(releases)})
    Path("again").mkdir()
    for form in (*forms, *save_forms(Path("again"), saved.paths)):
        result = gxsim.check(form.paths)
        assert result.tables["findings"].columns["rule"].count("unrendered") == 2
        assert sum(len(gap.objects) for gap in result.gaps if gap.reason is GapReason.UNRENDERED) == 2
        assert not gxsim.check(form.paths, allow_unrendered=True).fails
    assert len(json.loads(Path("again/saved.json").read_text())["metadata"]["gxsim"]["gaps"]) == 2


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("service", "intended"),
    [("orders.elsewhere", "private/orders"), ("ordres.private", "private/orders"), ("billing.private", "")],
)
def test_a_mistaken_service_name_is_reported_in_every_form(service, intended):
    settings = b.resource("ConfigMap", "private/settings", data={"URL": f"http://{service}.svc.cluster.local:80"})
    caller = b.deployment("private/web", 2, containers=[b.container(envFrom=[{"configMapRef": {"name": "settings"}}])])
    forms = forms_of(caller, settings, b.deployment("private/orders", 2), b.service("private/orders"))
    for form in forms:
        messages = gxsim.check(form.paths).tables["findings"].columns["message"]
        guesses = [form.restore(message.partition("did you mean Service ")[2]) for message in messages]
        assert list(filter(None, guesses)) == ([f"{intended}?)"] if intended else [])
        key = form.rename("/".join(reversed(service.split("."))))
        if intended:  # The warning ends once the Service is there.
            added = b.write_yaml("added.yaml", [b.service(key)])
            assert "did you mean" not in str(gxsim.check([*form.paths, added]).tables["findings"].columns["message"])
    assert not {"private", "ordres", "elsewhere"} & set(re.findall("[a-z]+", Path("anonymised.json").read_text()))


@pytest.mark.parametrize(("image", "store"), [("private-mongodb", "MongoDB"), ("private-mongodb-proxy", None)])
def test_a_custom_image_of_a_datastore_is_still_suspected(image, store):
    container = b.container(image=f"private/{image}:1", ports=[{"containerPort": 27017}])
    for form in forms_of(b.deployment("private/web", containers=[container])):
        guess = guess_datastore(gxsim.load(form.paths).cluster.workloads[0].template)
        assert (guess and guess.name) == store
    assert "private" not in Path("anonymised.json").read_text()


@pytest.mark.slow
def test_what_a_distribution_ships_is_not_reported():
    pods = [b.deployment(f"kube-system/{name}", pod_spec={"hostNetwork": True}) for name in ("kindnet", "private")]
    for form in forms_of(*pods):
        findings = gxsim.check(form.paths).tables["findings"].rows()
        assert [form.restore(row["object"]) for row in findings if row["rule"] == "pod-security"] == [
            "kube-system/private"
        ]


@pytest.mark.slow
def test_placeholders_are_no_unknown_fields():
    forms = forms_of(b.deployment("private/web", pod_spec=WITH_REQUIRED_FIELDS))
    plain, *others = (gxsim.check(form.paths).tables["findings"].columns["rule"] for form in forms)
    assert others == [plain, plain]


def list_risks(form):
    """Return the verdict of ``survive``, and the subjects of its risks in order, by their names in the plain input."""
    result = gxsim.survive(form.paths, sizes=1, advise=False, score=False)
    return result.verdict, [form.restore(str(risk.subject)) for risk in survive_risks.list_risks(result)]


@pytest.mark.slow
def test_what_is_not_production_stays_behind():
    keys = ("a-staging/db", "b/billing-dev", "openshift-console/console", "shop/orders")
    metadata = {"openshift-console/console": {"ownerReferences": [b.owner_reference("ClusterVersion", "version")]}}
    forms = forms_of(*(b.deployment(key, 1, metadata=metadata.get(key)) for key in keys), *map(b.service, keys))
    plain, *others = map(list_risks, forms)
    assert plain[1] == ["shop/orders", "openshift-console/console", "b/billing-dev", "a-staging/db"]
    assert others == [plain, plain]


@pytest.mark.slow
def test_the_hosts_of_traefik_and_the_disks_of_longhorn_are_saved_without_private_parts():
    match = "Host(`private.example`) && PathPrefix(`/private`) && Header(`X-Key`, `hunter2`)"
    route = custom("IngressRoute", "traefik.io/v1alpha1", routes=[{"match": match, "services": [{"name": "web"}]}])
    single = b.deployment("private/web", 1, pod_spec={"nodeSelector": {b.HOSTNAME: "private-a"}})
    for form in forms_of(single, b.service("private/web"), route, b.live(longhorn_node("private-a", 500))):
        result = gxsim.lose(form.paths, form.rename("private-a"), advise=False)
        hosts = [form.restore(impact.object.name) for impact in result.impacts if impact.object.kind == "Host"]
        assert [host.partition("/")[0] for host in hosts] == ["private.example"]
        assert str(500 * 2**30) in Path(form.paths[0], "private.yaml" if form.paths[0].is_dir() else "").read_text()
    assert "hunter2" not in Path("saved.json").read_text()
    assert "private" not in Path("anonymised.json").read_text()


# For each guilt of the hiding law, the command that shows it.
QUESTIONS = {
    "big": lambda form, node: gxsim.place(form.paths).verdict,
    "single": lambda form, node: list_risks(form),
    "quorum": lambda form, node: gxsim.lose(form.paths, form.rename(node), advise=False).verdict,
    "pdb": lambda form, node: gxsim.drain(form.paths, form.rename(node), advise=False, with_range=False).verdict,
    "quota": lambda form, node: gxsim.check(form.paths).verdict,
    "usage": lambda form, node: gxsim.whatif(form.paths, load=2).verdict,
}


def ask(guilt, form, node):
    try:
        return QUESTIONS[guilt](form, node)
    except ScenarioError:
        return None


@pytest.mark.slow
@pytest.mark.skipif(not HIDING_LAW.exists(), reason="needs the hiding law in ../shared")
@pytest.mark.parametrize("guilt", QUESTIONS)
def test_the_inputs_of_the_hiding_law(guilt, tmp_path, monkeypatch):
    monkeypatch.setattr("sys.argv", [HIDING_LAW.name])
    law, compared = runpy.run_path(str(HIDING_LAW)), 0
    for kind, hiding, files in law["inputs"](guilt):
        folder = tmp_path / f"{kind}-{hiding}"
        for name, content in files.items():
            (folder / name).parent.mkdir(parents=True, exist_ok=True)
            (folder / name).write_bytes(content if isinstance(content, bytes) else content.encode())
        paths = [path for path in (folder / "cluster.yaml", folder / "new") if path.exists()]
        try:
            forms = save_forms(folder, paths)
        except ScenarioError:
            with pytest.raises(ScenarioError):
                gxsim.load(paths)
            continue
        for number, form in enumerate(forms if "usage.csv" in files else ()):  # A snapshot holds no usage files.
            header, _, rows = files["usage.csv"].partition("\n")
            form.paths.append(b.write_text(folder / f"usage-{number}.csv", f"{header}\n{form.rename(rows)}"))
        plain, *others = (ask(guilt, form, law["NODE"]) for form in forms)
        if plain is None:  # Anonymising may drop what made the input invalid, but then leaves a gap.
            verdicts = {other[0] if isinstance(other, tuple) else other for other in others}
            assert verdicts <= {None, Verdict.UNKNOWN}, (kind, hiding)
        else:
            assert others == [plain, plain], (kind, hiding)
            compared += 1
    assert compared >= 6


@pytest.mark.slow
@pytest.mark.skipif(not PRODUCTION.exists(), reason="needs the production snapshots in ../shared")
@pytest.mark.parametrize("names", ["eks", "onprem onprem-extras", "openshift"])
def test_the_production_snapshots(names):
    plain, *others = map(list_risks, save_forms(Path(), [PRODUCTION / f"{name}.json.gz" for name in names.split()]))
    assert plain[1]
    assert others == [plain, plain]


@pytest.mark.slow
def test_a_bundled_example_is_saved_with_its_pods(tmp_path):
    assert printed("snapshot", str(tmp_path / "saved.json"), "-f", "gx/production").exit_code == 0
    saved, original = (gxsim.load(path).cluster for path in (tmp_path / "saved.json", "gx/production"))
    assert {(pod.key, pod.node_name) for pod in saved.pods} == {(pod.key, pod.node_name) for pod in original.pods}
