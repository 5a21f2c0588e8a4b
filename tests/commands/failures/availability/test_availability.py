"""``gxsim availability`` on two nodes and a pod that cannot move, worked out by hand."""

import json
import shlex

import pytest
from typer.testing import CliRunner

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.cli import app
from gxsim.commands.failures.availability.fault_tree.exact import solve_each
from gxsim.commands.failures.availability.fault_tree.sampled import estimate
from gxsim.commands.failures.availability.fault_tree.system import FailureEffect, FaultTree, Formula, RepairablePart
from gxsim.commands.failures.availability.formatting import format_downtime
from gxsim.commands.failures.availability.rates import DEFAULT_RATES, TARGETS, resolve_rates
from gxsim.commands.failures.availability.replay import scenario_for_cut_set
from gxsim.commands.report.render import render
from gxsim.commands.studies.audit.measures.recovery import measure_recovery_time
from gxsim.commands.studies.audit.subject import AuditSubject
from gxsim.errors import ScenarioError
from gxsim.loader.case import load_case
from gxsim.report.text.formatting import format_availability
from tests.support.answers import advice, grid_rows
from tests.support.cases import remediation

NODE_MINUTES = 365 * 24 * 60 * 6 / (100 * 24 + 6)  # six hours of repair after a hundred days


def documents(rates):
    room = {"cpu": "4", "memory": "8Gi", "pods": "110"}
    for name in "ab":
        metadata = {"name": name, "labels": {"kubernetes.io/hostname": name}}
        yield {"apiVersion": "v1", "kind": "Node", "metadata": metadata, "status": {"allocatable": room}}
    labels, metadata = {"app": "web"}, {"name": "web", "namespace": "shop"}
    pod = {"nodeSelector": {"kubernetes.io/hostname": "a"}, "containers": [{"name": "main", "image": "web:1"}]}
    spec = {"selector": {"matchLabels": labels}, "template": {"metadata": {"labels": labels}, "spec": pod}}
    yield {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": metadata, "spec": spec}
    service = {"selector": labels, "ports": [{"port": 80}]}
    yield {"apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": service}
    if rates:
        yield {"apiVersion": "gxsim/v1alpha1", "kind": "Model", "spec": {"failureRates": rates}}


def written(folder, *rates):
    (file := folder / "cluster.yaml").write_text("\n---\n".join(map(json.dumps, documents(list(rates)))))
    return file


@pytest.fixture(scope="module")
def file(tmp_path_factory):
    rate = {"target": "node", "mtbf": "100d", "mttr": ["4h", "8h"], "source": "incident log"}
    return written(tmp_path_factory.mktemp("cluster"), rate)


@pytest.fixture(scope="module")
def answer(file):
    return gxsim.availability(file)


@pytest.mark.slow
def test_the_product_is_down_as_long_as_its_only_node(answer):
    product = next(answer.availability.rows())
    assert (product["kind"], product["method"]) == ("product", "exact")
    assert NODE_MINUTES < product["down_minutes"] < 1.01 * NODE_MINUTES  # and while the pod fails or starts
    assert product["sampled_high_minutes"] == pytest.approx(product["down_minutes"], rel=0.05)
    assert product["outages_per_year"] == pytest.approx(3.65 + 1, rel=0.01)


@pytest.mark.slow
@pytest.mark.parametrize(("nodes", "room_on_last"), [("ab", "4"), ("abc", "1")])
def test_replicas_that_could_move_are_down_while_no_node_would_take_them(tmp_path, nodes, room_on_last):
    rare = [{"target": kind, "mtbf": "100000000d", "mttr": ["1m", "1m"]} for kind in ("pod", "control-plane")]
    rates = [rate | {"source": "test"} for rate in ({"target": "node", "mtbf": "1000h", "mttr": ["10h", "10h"]}, *rare)]
    node, _, deployment, *others = documents(rates)
    pod = {"containers": [{"name": "main", "image": "web:1", "resources": {"requests": {"cpu": "2"}}}]}
    deployment["spec"]["replicas"], deployment["spec"]["template"]["spec"] = 2, pod
    texts = [json.dumps(node).replace('"a"', f'"{name}"') for name in nodes]
    texts[-1] = texts[-1].replace('"cpu": "4"', f'"cpu": "{room_on_last}"')
    (file := tmp_path / "cluster.yaml").write_text("\n---\n".join([*texts, *map(json.dumps, [deployment, *others])]))
    product = next(gxsim.availability(file).availability.rows())
    assert product["down_minutes"] == pytest.approx(365 * 24 * 60 * (10 / 1010) ** 2, rel=0.02)  # both nodes are down


def test_a_range_of_repair_times_may_have_the_longer_one_first(tmp_path):
    file = written(tmp_path, {"target": "node", "mtbf": "100d", "mttr": ["8h", "4h"], "source": "test"})
    assert resolve_rates(load_case(file))["node"].repair_s == (4 * 3600, 8 * 3600)


def test_manifests_without_nodes_are_refused_with_the_remedy(tmp_path):
    (file := tmp_path / "app.yaml").write_text("\n---\n".join(map(json.dumps, [*documents([])][2:])))
    with pytest.raises(ScenarioError, match=r"no node.*count="):
        gxsim.availability(file)


def test_that_node_is_fixed_first_and_a_faster_repair_gains_half(answer):
    fix = next(answer.fix_first.rows())
    assert (fix["part"], fix["stops"]) == ("node a", "Service shop/web")
    assert fix["gain_minutes"] == pytest.approx(NODE_MINUTES, rel=0.01)
    assert fix["faster_gain_minutes"] == pytest.approx(NODE_MINUTES / 2, rel=0.01)


def test_default_rates_are_named_beside_the_figures_that_rest_on_them(answer):
    sets = [one for one in answer.cut_sets.rows() if one["kind"] == "product"]
    assert [(one["parts"].split()[0], one["chosen_rates"]) for one in sets] == [("node", ""), ("pod", "pod")]
    origins = {rate["kind"]: rate["origin"] for rate in answer.failure_rates.rows()}
    assert (origins["node"], origins["pod"]) == ("stated", "default")
    assert not [note for note in answer.notes if "failureRates" in note.subject]


@pytest.mark.slow
def test_the_command_and_the_scenario_of_each_cut_set_stop_the_service(answer, file, tmp_path):
    gxsim.write(answer, tmp_path)
    assert render(answer).blocks[0].title in (tmp_path / "report.html").read_text()
    for cut_set in answer.cut_sets.where(lambda one: one["kind"] == "product").rows():
        assert CliRunner().invoke(app, shlex.split(cut_set["command"])[1:]).exit_code == 1
        services = gxsim.simulate([file, tmp_path / cut_set["scenario"]]).tables["uptime"]
        assert [one["outages"] for one in services.rows() if one["kind"] == "Service"] == [1]


@pytest.mark.slow
def test_the_scenario_of_the_input_is_the_base_of_those_that_are_written(tmp_path):
    file = written(tmp_path)
    scenario = {"apiVersion": "gxsim/v1alpha1", "kind": "Scenario", "spec": {"manifests": [str(file)]}}
    (tmp_path / "calm.yaml").write_text(json.dumps(scenario))
    gxsim.write(gxsim.availability(tmp_path / "calm.yaml"), tmp_path / "out")
    assert gxsim.simulate(tmp_path / "out" / "cut-set-1.yaml").tables["node_losses"].columns["node"] == ["a"]


@pytest.mark.slow
def test_a_cluster_in_a_notebook_gives_the_same_figures(answer, file):
    table = gxsim.cluster(file).availability().table("availability")
    assert list(table["down_minutes"]) == answer.availability.columns["down_minutes"]


def test_a_rate_without_an_mtbf_keeps_its_repair_and_counts_as_default(tmp_path):
    rates = resolve_rates(gxsim.load(written(tmp_path, {"target": "region", "mttr": ["1m", "2m"], "source": "log"})))
    link = rates["link"]
    assert (link.mtbf_s, link.repair_s, link.is_default) == (DEFAULT_RATES["link"].mtbf_s, (60, 120), True)
    assert rates["zone"] == DEFAULT_RATES["zone"]


def test_values_have_two_digits_and_are_never_rounded_to_perfect():
    percentages = {100: ">99.999%", 99.99999965: ">99.999%", 99.9989: "99.999%", 99.523: "99.52%", 98.61: "98.6%"}
    assert {value: format_availability(value) for value in percentages} == percentages
    assert [*map(format_downtime, (0, 1e-6, 0.5, 13.4, 7380))] == ["none", "<1s", "~30s", "~13m", "~120h"]


@pytest.mark.slow
def test_a_product_that_is_too_large_to_solve_still_has_its_first_fix(file, answer, monkeypatch):
    def without_product(system, order):
        return {key: result for key, result in solve_each(system, order).items() if key != "product"}

    monkeypatch.setattr("gxsim.commands.failures.availability.availability.solve_each", without_product)
    sampled = gxsim.availability(file)
    fix, exact = next(sampled.fix_first.rows()), next(answer.fix_first.rows())
    assert (fix["part"], fix["gain_minutes"]) == (exact["part"], pytest.approx(exact["gain_minutes"], rel=0.01))
    assert sampled.availability.columns["method"][0] == "bounds"
    assert len(sampled.notes) == len(answer.notes) + 1
    assert len(render(sampled).foot.not_checked) == len(render(answer).foot.not_checked) + 1


@pytest.mark.slow
def test_a_product_that_is_too_large_lies_within_its_bounds(file, answer, monkeypatch):
    monkeypatch.setattr("gxsim.commands.failures.availability.availability.solve_each", lambda *_: {})
    bounded, exact = next(gxsim.availability(file).availability.rows()), next(answer.availability.rows())
    assert bounded["method"] == "bounds"
    assert [bounded["least_minutes"], bounded["most_minutes"]] == pytest.approx([exact["down_minutes"]] * 2)


@pytest.mark.slow
def test_all_cut_sets_are_listed_on_request(file, answer, monkeypatch):
    monkeypatch.setattr("gxsim.commands.failures.availability.availability.MAX_CUT_SETS", 1)
    assert gxsim.availability(file).cut_sets.columns["parts"] == ["node a"] * 2
    assert gxsim.availability(file, all_cut_sets=True).cut_sets.columns == answer.cut_sets.columns


def test_the_scenario_of_any_cut_set_is_printed(file, tmp_path):
    printed = CliRunner().invoke(app, ["availability", "-f", str(file), "--scenario-of", "node a + etcd"])
    (tmp_path / "cut.yaml").write_text(printed.stdout)
    assert [fault.name for fault in gxsim.load([file, tmp_path / "cut.yaml"]).scenario.faults] == ["node a", "etcd"]


def test_a_part_that_does_not_exist_has_no_scenario(file):
    with pytest.raises(ScenarioError, match=r"--scenario-of: node 'c' not found"):
        scenario_for_cut_set(gxsim.load(file), "node a + node c")


def test_a_replica_that_waits_for_its_node_recovers_with_the_repair(answer):
    row = next(answer.recovery_times.rows())
    assert (row["workload"], row["back"], row["slowest_part"]) == ("shop/web", "after the repair", "node a")
    assert (row["shortest_s"], row["longest_s"]) == pytest.approx((4 * 3600, 8 * 3600), abs=30)


def test_an_audit_leaves_a_recovery_open_that_waits_for_the_repair(file):
    measured = measure_recovery_time(AuditSubject([file]), "node", "shop/web")
    assert measured.value == pytest.approx((4 * 3600, 8 * 3600), abs=30)
    assert "repair" in measured.depends_on


@pytest.mark.slow
def test_parts_that_gain_alike_are_named_together(tmp_path):
    objects = [*documents([])]
    objects[2]["kind"], objects[2]["spec"]["template"]["spec"]["nodeSelector"] = "DaemonSet", {}
    (file := tmp_path / "cluster.yaml").write_text("\n---\n".join(map(json.dumps, objects)))
    assert "node a and node b" in advice(gxsim.availability(file))[0]


def model(**spec):
    return {"apiVersion": "gxsim/v1alpha1", "kind": "Model", "spec": spec}


@pytest.mark.slow
def test_a_product_of_which_a_part_never_works_is_not_called_available(tmp_path):
    path = remediation.written(
        tmp_path, [*remediation.pinned_app("db", cpu="64"), *remediation.pinned_app("web")], nodes="a"
    )
    result = gxsim.availability(path)
    assert result.availability.columns["left_out"][0] == ("Service default/db",)
    answer = render(result)
    assert answer.verdict is Verdict.OUTAGE
    assert "default/db" in answer.headline
    assert grid_rows(answer.table)[0]["Available"] == "0%"


def test_a_second_rate_of_one_target_is_said_to_have_no_effect(tmp_path):
    rates = [{"target": "node", "mtbf": mtbf, "mttr": ["1h", "1h"], "source": "log"} for mtbf in ("900d", "7d")]
    notes = {note.subject: note.reason for note in load_case([written(tmp_path, *rates)]).notes if note.first}
    assert notes.keys() == {"failureRates[1]"}
    assert "failureRates[0]" in notes["failureRates[1]"]


def test_parts_with_one_name_fail_independently():
    formula = Formula()
    both = {"both": formula.all_of([formula.event(0), formula.event(1)])}
    system = FaultTree(
        [RepairablePart("a", "zone", 9000.0, (1000.0, 1000.0))] * 2, [FailureEffect(0), FailureEffect(1)], formula, both
    )
    assert estimate(system, seed=0, years=10)["both"].unavailability == pytest.approx(0.01, rel=0.1)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("needs", "nodes"), [([], 1), ([{"from": "shop/Deployment/web", "to": "default/Service/db"}], 2)]
)
def test_the_product_of_a_namespace_is_down_with_what_it_needs_and_nothing_else(tmp_path, needs, nodes):
    objects = [*list(documents([]))[2:], *remediation.pinned_app("db", on="b"), model(needs=needs)]
    words = ["availability", "-f", remediation.written(tmp_path, objects, nodes="ab"), "-n", "shop", "-o", "rows"]
    rows = json.loads(CliRunner().invoke(app, words).stdout)["tables"]["availability"]
    minutes = pytest.approx(nodes * 365 / 180 * 6 * 60, rel=0.02)
    assert {row["subject"]: row["down_minutes"] for row in rows} == {"product": minutes, "shop/web": minutes}


@pytest.mark.slow
def test_inferred_needs_leave_a_promise_open_only_between_the_two_figures(tmp_path):
    web = remediation.pinned_app("web", on="a")
    web[0]["spec"]["template"]["spec"]["containers"][0]["env"] = [{"name": "DB_HOST", "value": "db"}]
    rates = [{"target": name, "mtbf": "999h", "mttr": ["1h", "1h"], "source": "log"} for name in TARGETS.values()]
    path = remediation.written(
        tmp_path, [*web, *remediation.pinned_app("db", on="b"), model(failureRates=rates)], nodes="ab"
    )
    measure = "availability(default/web) in %, at least"  # its node and its pod take 0.2 %, those of db as much
    claims = [{"id": str(value), "value": value, "measure": measure} for value in (99.5, 99.7, 99.9)]
    (file := tmp_path / "claims.json").write_text(json.dumps(model(input=[path], claims=claims) | {"kind": "Claims"}))
    verdicts = {row["id"]: row["verdict"] for row in gxsim.audit(claims=file).tables["claims"].rows()}
    assert verdicts == {"99.5": "holds", "99.7": "depends", "99.9": "contradicted"}


@pytest.mark.slow
def test_a_rate_for_parts_that_the_cluster_lacks_is_named_as_without_effect(tmp_path):
    rates = ({"target": target, "mtbf": "9d", "mttr": ["1h", "2h"], "source": "log"} for target in ("node", "zone"))
    notes = gxsim.availability(written(tmp_path, *rates)).beginning.notes
    assert [note.subject for note in notes if note.category == "without effect"] == ["failureRates of zone"]
