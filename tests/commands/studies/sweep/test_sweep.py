"""``gxsim sweep`` and ``gxsim diff --runs`` on the example shop: each point is the run of files edited by hand."""

import json
import math
import shlex
from pathlib import Path

import numpy as np
import pytest
from typer.testing import CliRunner

import gxsim
from gxsim.analysis.base.runs import runner as play
from gxsim.cli import app
from gxsim.commands.report.render import render
from gxsim.commands.studies.sweep import rounds
from gxsim.commands.studies.sweep.designs import compared_points, compute_sensitivities
from gxsim.commands.studies.sweep.intervals import estimate_mean, paired_difference
from gxsim.commands.studies.sweep.plan import build_plan
from gxsim.commands.studies.sweep.worker import RunOutcome, StudyWorker
from gxsim.errors import ScenarioError
from tests.support import builders as b
from tests.support import small_runs
from tests.support.cases.downtime import HOST
from tests.support.paths import TESTS
from tests.support.studies import CART, DOCS, GRACE, LOSS, REPLICAS, run_here, scenario, study, write

SNAPSHOT = TESTS / "truth" / "snapshot" / "healthy.json.gz"
REQUESTS = "deploy/cart:spec.template.spec.containers[cart].resources.requests"


@pytest.fixture(autouse=True)
def played(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    scenario()
    return run_here(monkeypatch)


def means(answer, measure=0):
    return [row.mean for row in answer.of_measure(measure)]


def cli(command):
    return CliRunner().invoke(app, shlex.split(command), catch_exceptions=False)


@pytest.mark.slow
def test_a_point_is_the_run_of_files_that_have_its_values():
    at = {"field": "scenario:faults[loss].at", "values": ["93s"]}
    answer = gxsim.sweep(study(GRACE, at, {**REPLICAS, "values": [4]}, measures=["without(shop/cart)"]), seed=7)
    model = write("model.yaml", "Model", controlPlane={"nodeMonitorGracePeriod": "60s"})
    file = scenario(faults=[LOSS | {"at": "93s"}], model=model, expect=["without(shop/cart) > 0s"])
    Path("shop.yaml").write_text(Path("shop.yaml").read_text().replace("replicas: 1", "replicas: 4", 1))
    assert means(answer)[2] == gxsim.simulate(file, seed=7).verdicts[0].observed > 0


@pytest.mark.slow
def test_points_that_share_their_start_have_the_figures_of_runs_alone(monkeypatch):
    nodes = {"field": "scenario:faults[loss].selector.nodes", "values": [["worker-1"], ["worker-2"]]}
    horizon = {"field": "scenario:horizon", "values": ["5m", "15m"]}
    scenario(ties="random")
    file, starts, started = study(nodes, horizon, GRACE, runs=2, measures=[]), [], play.build_initial_state
    monkeypatch.setattr(
        play, "build_initial_state", lambda *args, **kwargs: starts.append(1) or started(*args, **kwargs)
    )
    shared, with_sharing = gxsim.sweep(file).table("runs"), len(starts)
    monkeypatch.setattr(play.SimulationStart, "with_faults_of", lambda _, case: play.SimulationStart(case))
    assert shared.equals(gxsim.sweep(file).table("runs"))
    assert len(starts) - 2 * with_sharing == 12  # three of four runs of the eight points


@pytest.mark.slow
def test_all_points_meet_the_same_chance():
    runs = gxsim.sweep(study(GRACE, runs=3)).table("runs").pivot(index="seed", columns="point", values="value")
    assert runs[1].nunique() == 3
    assert list(runs[2] - runs[1]) == pytest.approx([40] * 3, abs=0.2)


@pytest.mark.slow
def test_another_pod_template_meets_the_same_ties_and_faults():
    fault = {"kind": "PodChaos", "action": "pod-failure", "selector": {"namespaces": ["shop"]}, "mode": "one"}
    scenario(ties="random", horizon="3m", faults=[LOSS, fault | {"duration": "10s"}])
    image = {"field": "cart:spec.template.spec.containers[0].image", "values": ["cart:2", "cart:3"]}
    answer = gxsim.sweep(study(image, REPLICAS, runs=4, measures=["downtime(*)"]))
    runs = answer.table("runs").pivot(index="seed", columns="point", values="value")
    assert runs[0].nunique() > 1
    assert (list(runs[1]), list(runs[3]), list(runs[4])) == (list(runs[0]), list(runs[0]), list(runs[2]))


@pytest.mark.parametrize("design", ["grid", "morris", "sobol"])
def test_an_effect_is_the_mean_change_between_the_compared_points(design):
    design = build_plan([study(REPLICAS | {"values": [1, 2, 3]}, GRACE, design=design)]).design
    values = np.random.default_rng(1).random(len(design.points))
    changes = [np.ptp(values[compared_points(design, values, axis)], axis=0).mean() for axis in (0, 1)]
    assert changes == pytest.approx([influence.effect for influence in compute_sensitivities(design, values)])


@pytest.mark.slow
def test_an_axis_that_only_draws_anew_moves_nothing_beyond_chance():
    scenario(faults=[LOSS | {"selector": {}, "mode": "one"}])
    answer = gxsim.sweep(study({"field": "scenario:faults[0].name", "values": ["a", "b"]}, runs=4))
    (influence,) = answer.influences()
    assert 0 < influence.effect <= influence.by_chance
    assert influence.axis not in render(answer).foot.checked[0].split()


@pytest.mark.slow
def test_requests_in_an_endless_queue_are_not_answered():
    scenario(faults=[], model=str(DOCS / "example" / "model.yaml"), dataPlane=["traffic"], horizon="2m")
    slow = {"field": "model:stations[shop/web].serviceTime", "values": ["1s"]}
    answer = gxsim.sweep(study(slow, measures=["answered(all)", "answered(all) > 85%"]))
    assert (means(answer), means(answer, 1)) == ([100, 0], [1, 0])


@pytest.mark.slow
def test_the_best_point_and_the_strongest_axis_come_first():
    answer = gxsim.sweep(study(GRACE, REPLICAS))
    assert [row["point"] for row in answer.ranking] == [2, 4, 1, 3]
    assert [(row["mean"], row["like_best"]) for row in answer.ranking[:2]] == [(0, True)] * 2
    assert "grace=20s, replicas=2" in render(answer).headline
    assert [row.axis for row in answer.influences()] == ["replicas", "grace"]


@pytest.mark.slow
def test_runs_double_only_where_the_precision_is_missed():
    answer = gxsim.sweep(study(REPLICAS, precision="1ms", maxRuns=12))
    _, one, two = answer.of_measure()
    assert (one.runs, one.precise, two.runs, two.precise) == (12, False, 10, True)
    assert answer.influences()[0].effect == pytest.approx(one.mean - two.mean)


@pytest.mark.slow_variations
@pytest.mark.parametrize("runs", [10, 11, 80])
def test_about_95_of_100_differences_of_points_with_unequal_runs_hold_the_truth(runs):
    common, own = np.random.default_rng(1).normal(size=(2, 400, runs))
    pairs = zip((common + own / 2)[:, :10].tolist(), (3 * common + 1).tolist(), strict=True)
    assert 370 <= sum(low <= 1 <= high for _, low, high in (paired_difference(*pair) for pair in pairs)) <= 394


@pytest.mark.slow
@pytest.mark.parametrize(("measure", "rank"), [(CART, None), ("downtime(*)", 2)])
def test_a_point_whose_pods_never_start_is_not_the_best(measure, rank):
    answer = gxsim.sweep(study({"field": f"{REQUESTS}.cpu", "values": [64, "500m"]}, measures=[measure]))
    assert [row.rank for row in answer.of_measure()[1:]] == [rank, 1]
    pending = {"point": 1, "note": "pods of shop/cart are Pending at the start", "assumed": False}
    assert pending in answer.point_notes.rows()


@pytest.mark.slow
def test_an_outage_that_the_horizon_cuts_short_is_marked():
    answer = gxsim.sweep(study({"field": "scenario:horizon", "values": ["3m", "15m"]}))
    assert ["still down" in row.remark for row in answer.of_measure()] == [False, True, False]


@pytest.mark.slow
def test_runs_that_lack_a_random_fault_do_not_reach_a_precision():
    scenario(faults=[LOSS | {"mtbf": "1000d", "mttr": "1h"}])
    _, point = gxsim.sweep(study({**REPLICAS, "values": [1]}, precision="10%", maxRuns=11)).of_measure()
    assert (point.mean, point.precise) == (0, False)
    assert "0 of 11" in point.remark


@pytest.mark.slow
def test_a_point_that_is_best_by_where_its_pods_run_says_so():
    nodes = {"field": "cart:spec.template.spec.nodeName", "values": ["worker-1", "worker-3"]}
    answer = gxsim.sweep(study(nodes))
    notes = [row["note"] for row in answer.point_notes.rows() if row["point"] == answer.ranking[0]["point"]]
    assert "shop/cart" in notes[0]
    assert any(notes[0] in caveat for caveat in render(answer).foot.not_checked)


@pytest.mark.slow
def test_the_p99_of_a_short_fault_counts():
    delay = LOSS | {"kind": "NetworkChaos", "action": "delay", "at": "4m", "duration": "10s"}
    model = str(DOCS / "example" / "model.yaml")
    scenario(faults=[delay | {"parameters": {"latency": "1ms"}}], model=model, dataPlane=["traffic"], horizon="5m")
    latency = {"field": "scenario:faults[loss].parameters.latency", "values": ["300ms"]}
    servers = {"field": "model:stations[shop/web].servers", "values": [8]}
    calm_s, delayed_s = means(gxsim.sweep(study(latency, servers, measures=["p99(all)"])))
    assert calm_s < 0.3 < delayed_s


@pytest.mark.slow_variations
@pytest.mark.parametrize("count", [2, 3, 7, 25])
def test_morris_sees_the_effect_of_any_one_listed_value(count):
    names = [f"node-{number}" for number in range(count)]
    design = build_plan([study({"field": "model:a", "values": names}, GRACE, design="morris")]).design
    for name in names:
        node, grace = compute_sensitivities(design, np.array([float(point[0] == name) for point in design.points]))
        assert node.effect > grace.effect == 0


@pytest.mark.slow
@pytest.mark.parametrize("design", ["grid", "morris", "sobol"])
def test_an_axis_that_leaves_no_finite_value_is_not_without_effect(design):
    design = build_plan([study(REPLICAS, GRACE, design=design)]).design
    for value, effect in ((math.inf, math.inf), (math.nan, None)):
        values = np.array([value if replicas == 1 else float(grace[:-1]) for replicas, grace in design.points])
        assert (compute_sensitivities(design, values) or [[None]])[0][0] == effect


@pytest.mark.parametrize(
    "fields", [("cart:spec.replicas", "shop/deploy/cart:spec"), ("scenario:faults[0].at", "scenario:faults[loss].at")]
)
def test_two_names_of_one_field_are_one_axis_too_many(fields):
    with pytest.raises(ScenarioError, match=r"axes\[1\].field: .* axis (replicas|faults.at)"):
        build_plan([study(*({"field": field, "values": [1]} for field in fields))])


@pytest.mark.slow
def test_equal_values_reach_no_precision_while_chance_places_the_pods():
    scenario(ties="random", horizon="2m")
    answer = gxsim.sweep(study({**REPLICAS, "values": [3]}, precision="1h", maxRuns=11))
    assert [row.runs for row in answer.of_measure()] == [10, 11]


@pytest.mark.slow
def test_a_failing_point_stops_nothing_and_its_command_fails_alike():
    answer = gxsim.sweep(study({**REPLICAS, "values": [-1, 2]}), seed=4)
    (failed,) = answer.failed_runs.rows()
    assert (means(answer)[1:], failed["command"]) == ([None, 0], "gxsim sweep study.yaml --point 1 --seed 4")
    with pytest.raises(ScenarioError) as error:
        cli(failed["command"].removeprefix("gxsim"))
    assert str(error.value) == failed["error"]


@pytest.mark.slow
def test_an_object_of_a_snapshot_is_rolled_out_and_can_lose_a_field():
    scenario(manifests=[str(SNAPSHOT)], faults=[])
    wallet = "backend-mainnet/deploy/svc-wallet:spec"
    probe = {"field": f"{wallet}.template.spec.containers[0].readinessProbe", "values": [None]}
    plan = build_plan([study({"field": f"{wallet}.replicas", "values": [1]}, probe)])

    def probes(case):
        pods = (pod for pod in case.cluster.pods if pod.key.startswith("backend-mainnet/svc-wallet"))
        return [pod.template.containers[0].readiness_probe is not None for pod in pods]

    assert (probes(plan.given.case), probes(plan.case(1))) == ([True] * 3, [False])


@pytest.mark.slow
def test_workers_need_no_file_that_a_point_names(monkeypatch):
    for seconds in (10, 30):
        Path(f"{seconds}.csv").write_text(f"begin_s,duration_s\n60,{seconds}\n")
        write(f"model-{seconds}.yaml", "Model", kubelet={"reboot": f"{seconds}s"})
    Path("later.yaml").write_text("apiVersion: v1\nkind: Namespace\nmetadata: {name: later}\n")
    Path("prometheus.yml").write_text("global: {}\nrule_files: ['rules*.yml']\nscrape_configs: []\n")
    Path("rules.yml").write_text("groups: [{name: all, rules: [{alert: Never, expr: vector(0) > 1}]}]\n")
    scenario(faults=[LOSS, {"kind": "Operation", "action": "apply", "parameters": {"file": "later.yaml"}}])
    traces = {"field": "scenario:faults[0].traceFile", "values": ["10.csv", "30.csv"]}
    models = {"field": "scenario:model", "values": ["model-10.yaml", "model-30.yaml"]}

    def without_files(payload):
        Path("empty").mkdir()
        monkeypatch.chdir("empty")
        return StudyWorker(payload)

    monkeypatch.setattr(rounds, "StudyWorker", without_files)
    answer = gxsim.sweep([study(traces, models, measures=[CART, "fires(Never)"]), "prometheus.yml"])
    assert np.subtract(means(answer)[1:], means(answer)[1]) == pytest.approx([0, 20, 20, 40], abs=2)
    assert means(answer, 1) == [math.inf] * 5


@pytest.mark.slow
def test_resume_plays_only_what_is_new_and_all_of_a_changed_input(played):
    gxsim.sweep(study(GRACE), out="out")
    file = study({**GRACE, "values": ["40s", "60s", "20s"]})
    assert (gxsim.sweep(file, out="out", resume=True).resumed, len(played)) == (3, 4)
    scenario(horizon="16m")
    assert gxsim.sweep(file, out="out", resume=True).resumed == 0


@pytest.mark.slow
def test_without_a_study_only_what_is_assumed_varies(monkeypatch):
    monkeypatch.setattr("gxsim.commands.studies.sweep.assumptions.TRAJECTORIES", 2)
    file = scenario(model=write("model.yaml", "Model", kubelet={"imagePull": "5s"}))
    rows = json.loads(cli(f"sweep -f {file} --out out -o rows").stdout)["tables"]["sensitivity"]
    effects = {row["axis"]: row["effect"] for row in rows if row["measure"] == "downtime(*)"}
    assert "kubelet.imagePull" not in effects
    assert next(iter(effects.items())) == ("controlPlane.nodeMonitorGracePeriod", pytest.approx(75 * 2 / 3, abs=0.2))
    assert build_plan(["out/assumptions.yaml", file]).design.points == build_plan([file]).design.points


@pytest.mark.slow
def test_the_page_marks_the_best_point_and_keeps_names_as_text():
    cli(f"sweep {study(GRACE | {'name': '<b>&'}, REPLICAS)} --out out")
    page = Path("out/report.html").read_text()
    assert "replicas · &lt;b&gt;&amp;" in page
    assert "★ 2: 2 · 20s" in page
    assert "<b>" not in page


def test_the_manual_shows_the_example_study():
    assert (DOCS / "example-study" / "study.yaml").read_text() in (DOCS / "guides" / "scenarios.md").read_text()
    assert len(build_plan([DOCS / "example-study" / "study.yaml"]).design.points) == 12


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("axis", "values"),
    [
        ({"field": "scenario:horizon", "from": "10m", "to": "1h", "steps": 3}, ("10m", "35m", "1h")),
        ({"field": f"{REQUESTS}.cpu", "from": "100m", "to": 1, "steps": 3}, ("100m", "550m", 1)),
        (
            {"field": f"{REQUESTS}.memory", "from": "256Mi", "to": "4Gi", "steps": 3, "scale": "log"},
            ("256Mi", "1Gi", "4Gi"),
        ),
        (
            {"field": "cart:spec.strategy.rollingUpdate.maxSurge", "from": "10%", "to": "20%", "steps": 4},
            ("10%", "13%", "17%", "20%"),
        ),
        ({"field": "cart:spec.replicas", "from": 1, "to": 3}, (1, 2, 3)),
        ({"field": "scenario:faults[0].value", "from": "0%", "to": "5%", "steps": 3}, ("0%", "2.5%", "5%")),
    ],
)
def test_a_range_is_written_as_its_field_reads_it(axis, values):
    assert build_plan([study(axis)]).dimensions[0].values == values


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("axis", "spec", "message"),
    [
        ({"field": "model:kubelet.strat", "values": ["1s"]}, {}, r"axes\[1\]: spec.kubelet.strat: .* mean 'start'"),
        ({"field": "deploy/crat:spec.replicas", "values": [1]}, {}, r"axes\[1\]: .* mean 'shop/deploy/cart'"),
        ({"field": "deploy/cart:spec.replica", "values": [1]}, {}, r"axes\[1\]: .*replica"),
        ({"field": "scenario:faults[los].at", "values": ["1s"]}, {}, r"did you mean \[loss\]"),
        ({"field": "replicas", "values": [1]}, {}, "expected OBJECT:PATH"),
        ({"field": "scenario:seed", "values": [1]}, {}, r"axes\[1\].*--seed"),
        (GRACE | {"name": "again"}, {}, r"axes\[1\].field: .* axis grace"),
        (REPLICAS, {"runs": 30_000}, "axes: 4 points .*30,000.*100,000"),
        (REPLICAS, {"precision": 5}, "precision: .*got 5"),
        (REPLICAS, {"measures": ["unavailable(shop/crat)"]}, r"measures\[0\]: .* mean 'shop/cart'"),
    ],
)
def test_a_wrong_study_is_refused_at_its_line(axis, spec, message):
    with pytest.raises(ScenarioError, match=rf"^study.yaml:\d+: spec.*{message}"):
        gxsim.sweep(study(GRACE, axis, **spec))


@pytest.mark.slow
@pytest.mark.parametrize("spec", [{"design": "sobol", "samples": 1024}, {"design": "grid"}])
def test_shares_of_the_variance_are_those_of_a_sum(spec):
    """Of 3 a + b with equal ranges, a explains 9 tenths."""
    design = build_plan([study(*({"field": f"model:{name}", "from": 0.0, "to": 1.0} for name in "abc"), **spec)]).design
    found = compute_sensitivities(design, np.array(design.points) @ [3.0, 1.0, 0.0])
    assert [one.total_percent for one in found] == pytest.approx([90, 10, 0], abs=0.5)


@pytest.mark.parametrize(("unit", "most"), [("duration", 0.97), ("holds", 0.995)])
def test_about_95_of_100_intervals_contain_the_truth(unit, most):
    draws = np.random.default_rng(1).random((600, 10))
    found = [estimate_mean((row.round() if unit == "holds" else row).tolist(), unit) for row in draws]
    assert 0.93 < np.mean([one.low <= 0.5 <= one.high for one in found]) < most


@pytest.fixture
def one_process(monkeypatch):
    monkeypatch.setattr("joblib.cpu_count", lambda: 1)


@pytest.mark.slow
@pytest.mark.usefixtures("one_process")
def test_pairs_show_a_difference_that_is_smaller_than_chance():
    slower = scenario("slower.yaml", model=write("model.yaml", "Model", kubelet={"start": "3s"}))
    result = cli(f"diff scenario.yaml {slower} --runs 4 -o rows")
    total = json.loads(result.stdout)["tables"]["differences"][0]
    assert (result.exit_code, total["object"], total["verdict"]) == (1, "downtime(*)", "worse")
    assert (total["low"], total["high"], total["variance_ratio"]) == pytest.approx((1, 1, 0), abs=0.01)


@pytest.mark.slow
@pytest.mark.usefixtures("one_process")
def test_a_service_that_is_taken_away_is_no_gain():
    file = scenario("fewer.yaml", manifests=["renamed.yaml"])
    Path("renamed.yaml").write_text(
        Path("shop.yaml").read_text().replace("Service\nmetadata: {name: cart", "Service\nmetadata: {name: bag")
    )
    answer = gxsim.paired("scenario.yaml", file, runs=2)
    assert answer.unshared == ("shop/bag", "shop/cart")
    verdicts = {(row["object"], row["measure"]): row["verdict"] for row in answer.differences.rows()}
    assert (verdicts["downtime(*)", "downtime"], verdicts["shop/cart", "unavailable"]) == ("same", "unknown")


def edited(old, new):
    text = Path("shop.yaml").read_text()
    assert old in text
    Path("edited.yaml").write_text(text.replace(old, new))
    return scenario("new.yaml", manifests=["edited.yaml"])


@pytest.mark.slow
@pytest.mark.usefixtures("one_process")
@pytest.mark.parametrize("edit", [("selector: {app: cart}", "selector: {app: crat}"), ("cpu: 500m", "cpu: 500")])
def test_what_never_works_is_in_no_figure_better(edit):
    rows = gxsim.paired("scenario.yaml", edited(*edit), runs=2).differences.rows()
    verdicts = {row["measure"]: row["verdict"] for row in rows if row["object"] == "shop/cart"}
    assert (verdicts["unavailable"], verdicts["no_endpoint"]) == ("worse", "worse")
    assert "better" not in verdicts.values()


def test_an_object_that_is_refused_on_one_side_ends_the_comparison():
    with pytest.raises(ScenarioError, match=r"edited.yaml:\d+: Service shop/cart "):
        gxsim.paired("scenario.yaml", edited("selector: {app: cart}", "selector: {app: -}"), runs=2)


@pytest.mark.slow
@pytest.mark.usefixtures("one_process")
def test_a_shorter_horizon_is_no_gain():
    answer = gxsim.paired("scenario.yaml", scenario("short.yaml", horizon="3m"), runs=2)
    assert set(answer.differences.columns["verdict"]) == {"same"}


@pytest.mark.slow
@pytest.mark.usefixtures("one_process")
def test_pairs_say_when_a_change_moves_other_pods_under_the_fault():
    answer = gxsim.paired(
        "scenario.yaml",
        edited(
            "replicas: 1\n  selector: {matchLabels: {app: cart", "replicas: 3\n  selector: {matchLabels: {app: cart"
        ),
        runs=2,
    )
    assert answer.other_places == ("a pod of shop/postgres runs on a node that fails",)


@pytest.mark.slow
@pytest.mark.usefixtures("one_process")
def test_pairs_say_when_the_pods_of_a_stateful_set_swap_nodes(tmp_path_factory):
    loss, files = LOSS | {"selector": {"nodes": ["n0"]}}, []
    for name in ("n0", "n1"):
        term = {"matchExpressions": [{"key": HOST, "operator": "In", "values": [name]}]}
        apart = {"labelSelector": {"matchLabels": {"app": "db"}}, "topologyKey": HOST}
        affinity = {
            "nodeAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": [{"weight": 100, "preference": term}]},
            "podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [apart]},
        }
        objects = [*map(small_runs.node, ("n0", "n1")), *small_runs.app("db", kind="StatefulSet", affinity=affinity)]
        files.append(small_runs.write(tmp_path_factory.mktemp(name), objects, [loss], "15m"))
    assert "a pod of default/db with ordinal 1 runs on a node that fails" in gxsim.paired(*files, runs=2).other_places


@pytest.mark.slow
@pytest.mark.usefixtures("one_process")
def test_pairs_refuse_an_expectation_that_names_nothing():
    file = scenario(expect=["unavailable(shop/crat) < 1m"])
    with pytest.raises(ScenarioError, match=r"scenario.yaml:\d+: .*did you mean 'shop/cart'"):
        gxsim.paired(file, file, runs=2)


def test_sides_without_a_common_service_are_not_compared():
    with pytest.raises(ScenarioError, match="shop/cart"):
        gxsim.paired("scenario.yaml", edited("shop", "store"), runs=2)


@pytest.mark.slow
def test_runs_without_a_value_count_as_played():
    file = study({"field": f"{REQUESTS}.cpu", "values": [64]}, precision="1ms", maxRuns=11)
    assert gxsim.sweep(file).played == 21


MTBF = {"field": "model:failureRates[0].mtbf", "values": ["30d"]}
RATE = {"target": "node", "mtbf": "90d", "mttr": ["1h", "2h"], "source": "test"}


@pytest.mark.slow
def test_the_yearly_downtime_of_a_point_is_that_of_availability_and_needs_no_scenario():
    measures = ["yearly_downtime(product)", "yearly_downtime(shop/cart)"]
    axes = MTBF, REPLICAS | {"values": [1, 0]}
    answer = gxsim.sweep(study(*axes, input="shop.yaml", set={"model:failureRates": [RATE]}, measures=measures))
    alone = gxsim.availability(["shop.yaml", write("model.yaml", "Model", failureRates=[RATE | {"mtbf": "30d"}])])
    minutes = {row["subject"]: row["down_minutes"] for row in alone.availability.rows()}
    for index, subject in enumerate(("product", "shop/cart")):
        assert means(answer, index)[1:] == pytest.approx([60 * minutes[subject], 365 * 86_400])


@pytest.mark.slow
def test_a_study_of_single_runs_over_failure_rates_names_the_measure_that_they_decide():
    answer = render(gxsim.sweep(study(MTBF, set={"model:failureRates": [RATE]})))
    assert "yearly_downtime(product)" in answer.foot.assumed[0]


@pytest.mark.slow
def test_what_is_down_as_the_input_is_counts_at_no_point_against_the_product():
    dead = {"deploy/cart:spec.replicas": 0}
    file = study(REPLICAS | {"values": [1]}, input="shop.yaml", set=dead, measures=["yearly_downtime(product)"])
    whole, rest = (gxsim.availability("shop.yaml", not_in_product=out) for out in ([], ["Service shop/cart"]))
    whole_s, rest_s = (60 * one.availability.columns["down_minutes"][0] for one in (whole, rest))
    answer = gxsim.sweep(file)
    assert means(answer)[1] == pytest.approx(rest_s) != whole_s
    foot = render(answer).foot
    excluded, rates = foot.not_checked[0], foot.assumed[0]
    assert "Service shop/cart" in excluded
    assert "failureRates" in rates


@pytest.mark.slow
def test_a_yearly_study_names_other_default_rates_and_other_nodes_of_a_point():
    axes = {"field": "model:failureRates", "values": [[RATE]]}, REPLICAS | {"values": [2]}
    answer = gxsim.sweep(study(*axes, input="shop.yaml", measures=["yearly_downtime(product)"]))
    rates, places = answer.point_notes.columns["note"]
    assert rates.endswith("(disk, zone, link, pod, control plane)")
    assert "shop/" in places
    assert any(answer.bases[1].rates in caveat for caveat in render(answer).foot.assumed)


@pytest.mark.slow
def test_a_point_is_not_the_best_for_having_nothing_to_restore():
    backup = {"name": "b", "namespace": "shop", "workload": "postgres", "every": "1d", "keep": 3, "source": "test"}
    backups = {"model:backups": [backup | {"restore": ["20m", "20m"], "offNode": True}]}
    axis = {"field": "model:backups[0].offNode", "values": [False, True]}
    answer = gxsim.sweep(study(axis, input="shop.yaml", set=backups, measures=["yearly_downtime(product)"]))
    assert [point["point"] for point in answer.ranking] == [2]
    unranked = answer.of_measure()[1]
    assert "shop/postgres" in unranked.remark
    assert any(unranked.remark in caveat for caveat in render(answer).foot.not_checked)


@pytest.mark.slow
def test_a_mistyped_subject_that_the_product_is_to_do_without_is_listed():
    notes = gxsim.availability("shop.yaml", not_in_product=["Service shop/card"]).beginning.notes
    assert [note.category for note in notes if "Service shop/cart" in note.reason] == ["without effect"]


@pytest.mark.slow
def test_a_pair_of_runs_names_both_sides_that_are_down_at_the_end():
    file = scenario(horizon="3m")
    assert gxsim.paired(file, file, runs=2).differences.columns["remark"][0].startswith("old and new: ")


@pytest.mark.slow
def test_a_study_may_be_a_dict_among_other_dicts():
    axis = {"field": "model:controlPlane.nodeMonitorGracePeriod", "name": "grace", "values": ["20s", "60s"]}
    cluster = [b.node("a"), b.deployment("shop/web"), b.service("shop/web")]
    documents = [b.document("Study", axes=[axis], measures=["pending"]), b.document("Scenario", horizon="1m")]
    assert [row["grace"] for row in gxsim.sweep([*cluster, *documents], jobs=2, runs=1).ranking] == ["20s", "60s"]


@pytest.mark.parametrize(("measure", "planes"), [(CART, ()), ("p99(all) < 1s", ("traffic",))])
def test_a_study_turns_on_the_data_plane_that_its_metrics_read(measure, planes):
    scenario(model=str(DOCS / "example" / "model.yaml"))
    assert build_plan([study(GRACE, measures=[measure])]).case(1).scenario.data_plane == planes


@pytest.mark.slow
def test_the_median_is_that_of_the_slowest_users():
    scenario(faults=[], model=str(DOCS / "example" / "model.yaml"), horizon="2m")
    plan = build_plan([study(GRACE, measures=["p50(all)", "p99(all)"])])
    run, (median, p99), *_ = plan.measure_case(plan.case(1))
    assert median.value == max(row["p50_s"] for row in run["paths"].rows() if row["path"] == "all") < p99.value


@pytest.mark.slow
@pytest.mark.parametrize(("measure", "is_assumed"), [(CART, False), ("p50(all)", True)])
def test_only_a_metric_of_requests_rests_on_their_assumed_rate(measure, is_assumed):
    scenario(faults=[], model=str(DOCS / "example" / "model.yaml"), horizon="1m")
    result = gxsim.sweep([study(GRACE, measures=[measure])], jobs=1, runs=1)
    assert (result.assumption is not None) is is_assumed


@pytest.mark.slow
def test_the_colour_bar_of_the_page_is_no_bitmap(monkeypatch):
    monkeypatch.setattr("gxsim.commands.studies.sweep.report.pictures.MAX_LABELLED_COLUMNS", 1)
    cli(f"sweep {study(GRACE, REPLICAS)} --out out")
    page = Path("out/report.html").read_text()
    assert "★ is the best point" in page
    assert "<image" not in page


def test_a_stored_outcome_without_the_list_of_assumptions_opens():
    outcome = RunOutcome(notes=["a problem", "a default"], assumptions=["a default"])
    assert RunOutcome.parse(json.dumps(outcome)).assumptions == ["a default"]
    older = RunOutcome.parse(json.dumps(outcome[:-1]))
    assert (older.notes, older.assumptions) == (outcome.notes, ())
