"""``gxsim audit``: the Claims format, the verdicts, the contradictions and the output."""

import json
import shlex
from pathlib import Path

import pytest
import yaml
from typer.testing import CliRunner

import gxsim
from gxsim.analysis.questions.scenario.simulate import simulate
from gxsim.cli import app
from gxsim.commands.studies.audit import registry
from gxsim.commands.studies.audit.measure import Measurement, MeasureSpec, not_measured
from gxsim.commands.studies.audit.quantities import BYTES, CORES, DURATION, NAMES, NUMBER, SHARE, TEXT, TRUTH
from gxsim.commands.studies.audit.subject import AuditSubject
from gxsim.loader.apply.storage_classes import assume_platform_classes
from gxsim.loader.load_options import LoadOptions
from tests.support.paths import ROOT

EXAMPLE = ROOT / "docs" / "example"
GIVEN = {
    "a_count": (NUMBER, Measurement(value=100, evidence="Counted.")),
    "some_cores": (CORES, Measurement(value=0.5, evidence="Summed.")),
    "a_size": (BYTES, Measurement(value=50 * 2**30, evidence="Summed.")),
    "a_share": (SHARE, Measurement(value=0.9989, evidence="Played.")),
    "some_time": (DURATION, Measurement(value=(40.0, 55.0), evidence="Played.")),
    "each_time": (DURATION, Measurement(value=(40.0, 55.0), evidence="Read.", is_per_object=True)),
    "chosen_time": (DURATION, Measurement(value=0.3, evidence="Played.", depends_on="the rate", bounds=(0.1, 1e9))),
    "no_time": (DURATION, not_measured("No network.", lacking="the network")),
    "a_text": (TEXT, Measurement(value="AlmaLinux 10", evidence="<b>Read</b>.")),
    "some_names": (NAMES, Measurement(value=frozenset("ab"), evidence="Listed.")),
}


@pytest.fixture(autouse=True)
def _with_given_measures(monkeypatch, tmp_path):
    for name, (kind, measured) in GIVEN.items():
        monkeypatch.setitem(registry.MEASURES, name, MeasureSpec(kind, (), "", lambda _, measured=measured: measured))
    is_open = MeasureSpec(
        TRUTH, ("PORT",), "", lambda _, port: Measurement(value=port in ("80", "443"), evidence="Asked.")
    )
    twice = MeasureSpec(NUMBER, ("N",), "", lambda _, number: Measurement(value=2 * int(number), evidence="Doubled."))
    monkeypatch.setitem(registry.MEASURES, "is_open", is_open)
    monkeypatch.setitem(registry.MEASURES, "twice", twice)
    monkeypatch.chdir(tmp_path)
    node = {"apiVersion": "v1", "kind": "Node", "metadata": {"name": "a"}, "status": {"allocatable": {"pods": "9"}}}
    Path("cluster.json").write_text(json.dumps(node))


def written(*claims, name="claims.yaml", **spec):
    entries = [{"id": f"s{number}", **claim} for number, claim in enumerate(claims)]
    document = {"apiVersion": "gxsim/v1alpha1", "kind": "Claims", "spec": {**spec, "claims": entries}}
    Path(name).write_text(yaml.safe_dump(document, sort_keys=False))
    return name


def audited(*claims):
    return gxsim.audit("cluster.json", claims=written(*claims))


@pytest.mark.parametrize(
    ("value", "measure", "verdict"),
    [
        (100, "a_count", "holds"),
        (101, "a_count", "contradicted"),
        (104, "a_count, about", "holds"),
        (107, "a_count, about", "contradicted"),
        ([90, 100], "a_count", "holds"),
        ("500m", "some_cores", "holds"),
        (0.504, "some_cores", "holds"),
        (0.51, "some_cores", "contradicted"),
        (25, "some_cores in % of 2", "holds"),
        ("50Gi", "a_size", "holds"),
        ("50 GB", "a_size", "contradicted"),
        (50, "a_size in Gi", "holds"),
        ("99.99%", "a_share, about", "contradicted"),
        ("99.89%", "a_share", "holds"),
        ("99.9%", "a_share, at least", "contradicted"),
        (95, "a_share in %, at least", "holds"),
        ("1m", "some_time, at most", "holds"),
        (["20s", "1m30s"], "some_time, at most", "holds"),
        (50, "some_time in s, at most", "depends"),
        (50, "each_time in s, at most", "contradicted"),
        (30, "some_time in s, at most", "contradicted"),
        ("1s", "chosen_time, at most", "depends"),
        ("50ms", "chosen_time, at most", "contradicted"),
        ("1s", "no_time", "depends"),
        ("almalinux  10", "a_text", "holds"),
        ("AlmaLinux v10", "a_text", "holds"),
        ("AlmaLinux 9", "a_text", "contradicted"),
        (["b", "a"], "some_names", "holds"),
        (["a"], "some_names", "contradicted"),
        (["a"], "some_names, at least", "holds"),
        ([80, 443], "is_open({item})", "holds"),
        ([80, 22], "is_open({item})", "contradicted"),
        ([22], "is_open({item}) == false", "holds"),
        ({1: 2, 4: 8}, "twice({key})", "holds"),
        ({1: 2, 4: 9}, "twice({key})", "contradicted"),
        ({1: 2, "x": 8}, "twice({key})", "depends"),
        ({1: 2, "all": 100}, {"all": "a_count", "*": "twice({key})"}, "holds"),
        ({"all": 100, "other": 1}, {"all": "a_count"}, "depends"),
        ({"all": 99, "other": 1}, {"all": "a_count"}, "contradicted"),
        (["500m", "50Gi"], ["some_cores", "a_size"], "holds"),
        (["500m", "51Gi"], ["some_cores", "a_size"], "contradicted"),
        ("quick", {"quick": ["some_time <= 1m", "is_open(80)"]}, "holds"),
        ("quick", {"quick": "some_time <= 10s"}, "contradicted"),
        ("slow", {"quick": "some_time <= 1m"}, "depends"),
        ("open at 443", {"open at *": "is_open({item})", "*": "a_count == 0"}, "holds"),
        ("open at 22", {"open at *": "is_open({item})"}, "contradicted"),
        (4, None, "depends"),
    ],
)
def test_a_statement_gets_its_verdict(value, measure, verdict):
    (row,) = audited({"value": value, "measure": measure}).claims.rows()
    assert row["verdict"] == verdict
    assert bool(row["depends_on"]) == (verdict == "depends")


@pytest.mark.parametrize(
    ("claim", "words"),
    [
        ({"value": 1, "measure": "a_cuont"}, r"claims.yaml:\d+: spec.claims\[0\].measure: .*did you mean 'a_count'"),
        ({"value": 1, "mesure": "a_count"}, "did you mean 'measure'"),
        ({"measure": "a_count"}, "value: expected what the documentation states"),
        ({"value": 5, "measure": "some_time"}, "value: 5 has no unit"),
        ({"value": 5, "measure": "some_time in Gi"}, "measure: 'Gi' "),
        ({"value": "many", "measure": "a_count"}, "expected a number, got 'many'"),
        ({"value": [5, 1], "measure": "a_count"}, "lower end first"),
        ({"value": 5, "measure": "a_count, roughly"}, "'roughly' cannot follow"),
        ({"value": 5, "measure": "a_count <= 5"}, "measure: .*a_count <= 5"),
        ({"value": "few", "measure": {"few": "a_count"}}, "expected a condition"),
        ({"value": {"a": 1}, "measure": "a_count"}, "the value has keys"),
        ({"value": [1], "measure": ["a_count", "a_count"]}, "expected 2 values"),
        ({"value": 1, "measure": "twice"}, r"expected twice\(N\)"),
        ({"value": 1, "measure": "twice(x)"}, r"measure: twice\(x\): "),
        ({"value": 1, "followsFrom": ["s1"]}, "no statement has the id 's1'"),
        ({"value": 1, "scenario": "lost.yaml"}, "scenario: there is no file"),
    ],
)
def test_a_wrong_entry_is_refused_with_its_place(claim, words):
    with pytest.raises(gxsim.ScenarioError, match=words):
        audited(claim)


def test_statements_that_do_not_go_together_are_pairs():
    audit = audited(
        {"value": "50Gi", "measure": "a_size"},
        {"value": 80, "measure": "a_size in Gi"},
        {"value": 95, "measure": "a_share in %, at least"},
        {"value": 99.9, "measure": "a_share in %, at least"},
        {"value": 1, "measure": "a_count", "followsFrom": ["s0", "s1"]},
        {"value": ["40Gi", "90Gi"], "measure": "a_size"},
        {"value": 1, "measure": "some_cores, at most"},
        {"value": 2, "measure": "some_cores, at most"},
        {"value": {1: 2, 2: 5}, "measure": "twice({key})"},
        {"value": "9s", "measure": "some_time", "followsFrom": ["s8#1"]},
        {"value": "Debian", "measure": "a_text", "followsFrom": ["s8#2"]},
    )
    pairs = [(row["first"], row["second"]) for row in audit.contradictions.rows()]
    assert pairs == [("s0", "s1"), ("s4", "s0"), ("s9", "s8")]


def test_what_is_chosen_for_the_input_decides_nothing():
    rows = audited(*({"value": value, "measure": "a_count", "chosen": "the size"} for value in (7, 100))).claims.rows()
    assert [(row["verdict"], row["depends_on"].partition(",")[0]) for row in rows] == [("depends", "the size")] * 2


def test_a_choice_for_one_key_leaves_the_others_to_be_judged():
    claims = ({"value": {1: first, 2: 9}, "measure": "twice({key})", "chosen": {2: "the size"}} for first in (2, 3))
    rows = audited(*claims).claims.rows()
    assert [row["verdict"] for row in rows] == ["depends", "contradicted"]


def test_a_bare_list_takes_the_measures_of_the_folder():
    written({"value": 100, "measure": "a_count"}, input=["cluster.json"])
    Path("mine.yaml").write_text("- {id: s0, value: 7}\n")
    assert gxsim.audit(".").claims.columns["verdict"] == ["holds"]
    assert gxsim.audit(".", claims="mine.yaml").claims.columns["verdict"] == ["contradicted"]


@pytest.mark.slow
def test_a_scenario_without_manifests_is_played_on_the_input_and_its_command_shows_the_value():
    fault = {"kind": "NodeChaos", "action": "node-stop", "selector": {"nodes": ["worker-1"]}, "at": "1m"}
    spec = {"horizon": "3m", "faults": [fault]}
    Path("loss.yaml").write_text(json.dumps({"apiVersion": "gxsim/v1alpha1", "kind": "Scenario", "spec": spec}))
    claim = {"value": "10s", "measure": "detected(worker-1), at most", "scenario": "loss.yaml"}
    (row,) = gxsim.audit(EXAMPLE, claims=written(claim)).claims.rows()
    assert row["verdict"] == "contradicted"
    assert "worker-1" in CliRunner().invoke(app, [*shlex.split(row["command"])[1:], "--no-report"]).stdout


@pytest.mark.parametrize(
    ("value", "options", "code"),
    [
        ("1m", [], 0),
        ("50s", [], 0),
        ("50s", ["--fail-on", "depends"], 1),
        ("9s", [], 1),
        ("9s", ["--fail-on=never"], 0),
    ],
)
def test_the_exit_code_follows_the_verdicts(value, options, code):
    file = written({"value": value, "measure": "some_time, at most"}, input="cluster.json")
    assert CliRunner().invoke(app, ["audit", file, *options]).exit_code == code


@pytest.mark.slow
def test_the_command_of_a_value_that_no_other_shows_is_the_audit_of_that_statement():
    first, _ = audited({"value": 1, "measure": "a_count"}, {"value": 1, "measure": "some_cores"}).claims.rows()
    shown = CliRunner().invoke(app, shlex.split(first["command"])[1:]).stdout
    assert "s1" not in shown.split()
    assert "Counted." in shown


def test_the_page_keeps_text_as_text():
    file = written({"value": "<marquee>", "measure": "a_text"}, input="cluster.json")
    CliRunner().invoke(app, ["audit", file, "--out", "out"], catch_exceptions=False)
    page = Path("out/report.html").read_text()
    assert "&lt;marquee&gt;" in page
    assert "<marquee>" not in page
    assert "<b>Read" not in page
    assert json.loads(Path("out/result.json").read_text())["tables"]["claims"]["columns"]["id"] == ["s0"]


def test_the_list_of_the_manual_is_judged():
    text = (ROOT / "docs/fabric/gx-case-study.md").read_text().partition("```yaml\n")[2].partition("```")[0]
    Path("claims.yaml").write_text(text)
    Path("shop.yaml").write_text((EXAMPLE / "shop.yaml").read_text())
    verdicts = gxsim.audit("claims.yaml").claims.columns["verdict"]
    assert verdicts == ["holds", "contradicted", "holds"]


def write_web_and_loss(**spec_of_loss):
    """Two pods that keep apart, and a run of 10m in which a node is lost for good."""
    apart = {"labelSelector": {"matchLabels": {"app": "web"}}, "topologyKey": "kubernetes.io/hostname"}
    affinity = {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [apart]}}
    pod = {"affinity": affinity, "containers": [{"name": "web", "image": "web"}]}
    labels, metadata = {"app": "web"}, {"name": "web", "namespace": "shop"}
    spec = {
        "replicas": 2,
        "selector": {"matchLabels": labels},
        "template": {"metadata": {"labels": labels}, "spec": pod},
    }
    web = {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": metadata, "spec": spec}
    service = {
        "apiVersion": "v1",
        "kind": "Service",
        "metadata": metadata,
        "spec": {"selector": labels, "ports": [{"port": 80}]},
    }
    fault = {"kind": "NodeChaos", "action": "node-stop", "selector": {"nodes": ["node-0"]}, "at": "1m"}
    scenario = {"horizon": "10m", "faults": [fault], **spec_of_loss}
    loss = {"apiVersion": "gxsim/v1alpha1", "kind": "Scenario", "metadata": {"name": "loss"}, "spec": scenario}
    Path("web.json").write_text(json.dumps([web, service]))
    Path("loss.json").write_text(json.dumps(loss))


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("measure", "has_scenario", "verdict", "words"),
    [
        ("degraded(shop/web), at most", False, "depends", "name a Scenario"),
        ("degraded(shop/web), at most", True, "depends", "increase the horizon"),
        ("rescheduled(shop/web), at most", True, "depends", "down for longer"),
        ("no_endpoint(shop/web), at most", True, "depends", "where the pods run"),
        ("pending", False, "holds", ""),
    ],
)
def test_a_run_that_shows_no_recovery_proves_no_promise(measure, has_scenario, verdict, words):
    write_web_and_loss()
    claim = {"value": "1h" if words else 0, "measure": measure, **({"scenario": "loss.json"} if has_scenario else {})}
    (row,) = gxsim.audit("web.json", claims=written(claim), node_shapes="count=2,cpu=2,memory=4Gi").claims.rows()
    assert row["verdict"] == verdict
    assert words in row["depends_on"]
    assert row["command"].startswith("gxsim run") == has_scenario
    assert (row["value"] == "never") == measure.startswith("rescheduled")


def test_pods_that_no_node_takes_are_not_available():
    claim = {"value": 2, "measure": "stay_available(shop/web), at least"}
    objects = [one for one in yaml.safe_load_all((EXAMPLE / "shop.yaml").read_text()) if one["kind"] != "Node"]
    Path("apps.json").write_text(json.dumps(objects))
    claims = written(claim, {"value": 3, "measure": "ready_pods(shop/web)"})
    rows = gxsim.audit(["apps.json", "cluster.json"], claims=claims).claims.rows()
    assert [(row["verdict"], row["value"]) for row in rows] == [("contradicted", "0")] * 2


@pytest.mark.slow
def test_the_answer_says_which_statements_are_not_about_the_input():
    audit = audited({"value": 4, "measure": "nodes", "scenario": "gx/pod-crash"}, {"value": 1, "measure": "nodes"})
    assert audit.claims.columns["verdict"] == ["holds", "holds"]
    assert [note.subject for note in audit.notes if "scenario" in note.reason] == ["the input, for s0"]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("times", "verdict", "words"),
    [
        ({"mtbf": "2h", "mttr": "1h"}, "contradicted", "At the scenario's rates"),
        ({"mtbf": "300d", "mttr": "1h"}, "depends", "no outage"),
        ({"at": "1h"}, "depends", "still down when the run ends"),
    ],
)
def test_availability_is_decided_by_enough_outages_at_stated_rates(times, verdict, words):
    fault = {"kind": "NodeChaos", "action": "node-stop", "selector": {"nodes": ["worker-1", "worker-2", "worker-3"]}}
    spec = {"horizon": "2d", "faults": [fault | times]}
    Path("loss.json").write_text(json.dumps({"apiVersion": "gxsim/v1alpha1", "kind": "Scenario", "spec": spec}))
    claim = {"value": "99.9%", "measure": "availability(shop/postgres)", "scenario": "loss.json"}
    (row,) = gxsim.audit(EXAMPLE, claims=written(claim)).claims.rows()
    assert row["verdict"] == verdict
    assert words in row["evidence"]
    assert row["stated"] == "at least 99.9%"


def test_the_evidence_names_the_container_that_overrides_its_pod():
    containers = [{"name": "a", "image": "a"}, {"name": "b", "image": "b", "securityContext": {"runAsUser": 0}}]
    spec = {"securityContext": {"runAsUser": 1000}, "containers": containers}
    Path("pod.json").write_text(
        json.dumps({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "p"}, "spec": spec})
    )
    (row,) = gxsim.audit("pod.json", claims=written({"value": 1000, "measure": "runs_as_user(*)"})).claims.rows()
    assert row["verdict"] == "contradicted"
    assert "0 in 1 container of default/p" in row["evidence"].replace("1000", "")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("timing", "verdict"),
    [({}, "depends"), ({"ready": "5s", "source": "chosen"}, "depends"), ({"ready": "5s"}, "holds")],
)
def test_a_promise_of_recovery_needs_the_time_that_the_pods_take_to_start(timing, verdict):
    fault = {"kind": "PodChaos", "action": "pod-kill", "selector": {"workloads": ["shop/web"]}, "at": "1m"}
    for kind, spec in (("Scenario", {"horizon": "5m", "faults": [fault]}), ("Model", {"podTimings": [timing]})):
        Path(f"{kind}.json").write_text(json.dumps({"apiVersion": "gxsim/v1alpha1", "kind": kind, "spec": spec}))
    claim = {"value": "1m", "measure": "without(shop/web), at most", "scenario": "Scenario.json"}
    audit = gxsim.audit([EXAMPLE / "shop.yaml", "Model.json"], claims=written(claim))
    assert audit.claims.columns["verdict"] == [verdict]


@pytest.mark.slow_variations
@pytest.mark.parametrize("measure", ["ready_pods(shop/postgres)", "stay_available(shop/postgres)", "pending"])
def test_a_pod_that_waits_for_what_the_input_lacks_contradicts_nothing(measure):
    objects = [one for one in yaml.safe_load_all((EXAMPLE / "shop.yaml").read_text()) if one["kind"] != "StorageClass"]
    Path("shop.json").write_text(json.dumps(objects))
    with assume_platform_classes(is_assumed=False):  # otherwise hand-written Nodes get working storage
        (row,) = gxsim.audit("shop.json", claims=written({"value": 7, "measure": measure})).claims.rows()
    assert (row["verdict"], row["depends_on"]) == ("depends", "the StorageClasses that the input lacks")


def test_more_pods_than_nodes_are_not_one_on_each():
    Path("shop.yaml").write_text((EXAMPLE / "shop.yaml").read_text().replace("replicas: 3", "replicas: 4"))
    audit = gxsim.audit("shop.yaml", claims=written({"value": 1, "measure": "most_per_node(shop/web), at most"}))
    assert audit.claims.columns["verdict"] == ["contradicted"]


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("horizon", "expected", "holds"),
    [
        ("10m", "degraded(shop/web) < 1h", False),
        ("10m", "degraded(shop/web) > 1m", True),
        ("10m", "undetected(shop/web) < 1h", True),
        ("70s", "undetected(shop/web) < 1h", False),
    ],
)
def test_the_end_of_a_run_fulfils_no_expectation_of_its_scenario(horizon, expected, holds):
    write_web_and_loss(horizon=horizon, expect=[expected])
    (verdict,) = simulate(
        AuditSubject(["web.json", "loss.json"], LoadOptions(["count=2,cpu=2,memory=4Gi"])).case
    ).verdicts
    assert (verdict.holds, bool(verdict.why_unknown)) == (holds, not holds)


@pytest.mark.slow
def test_what_the_run_of_a_scenario_assumes_is_listed_once():
    write_web_and_loss()
    claim = {"value": "1h", "measure": "no_endpoint(shop/web), at most", "scenario": "loss.json"}
    notes = gxsim.audit("web.json", claims=written(claim, claim), node_shapes="count=2,cpu=2,memory=4Gi").notes
    own = [(note.subject, note.reason) for note in notes if note.reason.endswith("; in loss")]
    assert own
    assert len(own) == len(set(own))


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("value", "measure", "verdict"),
    [
        (0, "pods(shop/wep)", "depends"),
        (3, "pods(shop/wep)", "depends"),
        (3, "pods(shop/wep), at most", "depends"),
        (3, "pods(shop/web shop/wep)", "depends"),
        (0, "ready_pods(shop/wep)", "depends"),
        ({"wep": 0}, "pods(shop/{key})", "depends"),
        ({"wep": 3}, "pods(shop/{key})", "contradicted"),
    ],
)
def test_the_count_of_a_mistyped_name_never_holds(value, measure, verdict):
    (row,) = gxsim.audit(EXAMPLE, claims=written({"value": value, "measure": measure})).claims.rows()
    assert row["verdict"] == verdict
    assert ("shop/web" in row["depends_on"]) == (verdict == "depends")


def test_a_plain_field_is_shown_with_the_line_that_has_it():
    claims = written({"value": "1Gi", "measure": "pod_memory(shop/web, requests)"})
    (row,) = gxsim.audit(EXAMPLE, claims=claims).assertions.rows()
    file, _, line = row["read_from"].rpartition(":")
    assert f"memory: {row['value']}" in Path(file).read_text().splitlines()[int(line) - 1]
    shown = CliRunner().invoke(app, ["audit", "-f", str(EXAMPLE), "--claims", claims, "--only", "s0", "-v"]).stdout
    assert f"{Path(file).name}:{line}" in "".join(shown.split())
