"""Every saving is verified with failures at the peak and with a replay."""

import random

import pytest

import gxsim
from gxsim.analysis.base.runs.work_budget import WorkBudget
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.capacity.sizing import verification
from gxsim.analysis.capacity.sizing.verification import CheckDoubt
from gxsim.analysis.failures.targets.judge import Status
from gxsim.analysis.fixes.edits.revisions import apply_changes
from gxsim.analysis.inputs.replay_case import WORK_PER_HPA_HOUR, choose_replay_period
from gxsim.analysis.questions.scenario.replay import replay
from tests.support import sampling
from tests.support.answers import assert_fits_screen, screen
from tests.support.builders import container, deployment, document, hpa, live, node, pdb, snapshot
from tests.support.cases.load import NODES, cpu_hpa, daily_usage, limited, load_cluster, web, write_cluster
from tests.support.replays import START_UNIX_S, STEP_S
from tests.support.suites import suite

DAY = 86_400 // STEP_S  # samples


def usage_csv(memory="100Mi", **milli_by_workload):
    rows = [
        f"{START_UNIX_S + sample * STEP_S},shop,{name},{milli:.0f}m,{memory}"
        for name, series in milli_by_workload.items()
        for sample, milli in enumerate(series)
    ]
    return "\n".join(["time,namespace,workload,cpu,memory", *rows, ""])


def wave(low, high):
    return [*6 * [low], *6 * [(low + high) / 2], *8 * [high], *6 * [low]]


def removed(result):
    return [row["shape"] for row in result.rows_of("remove")]


def situations(result):
    return list(result.tables["checks"].columns["situation"])


def doubts(result):
    return [check.doubt for check in result.verification.doubtful]


@pytest.mark.slow
def test_a_node_stays_if_a_failure_would_overload_the_others(tmp_path):
    nodes = NODES[:3]
    case = load_cluster(tmp_path, *web(1500, on=nodes, request="500m", limit=None), nodes=nodes)
    assert removed(gxsim.size(case)) == []  # one node has 4 CPUs for 4.5


@pytest.mark.slow
def test_a_node_stays_if_a_failure_would_exhaust_memory(tmp_path):
    objects = web(None, on=NODES[:3], request="100m")
    case = load_cluster(tmp_path, *objects, nodes=NODES[:4])
    memory_bytes = int(0.6 * case.cluster.nodes[0].allocatable["memory"])
    measured = load_cluster(tmp_path, *objects, nodes=NODES[:4], usage=usage_csv(f"{memory_bytes >> 20}Mi", web=[50]))
    assert (len(removed(gxsim.size(case))), removed(gxsim.size(measured))) == (2, [])


@pytest.mark.slow
def test_the_plan_holds_the_recorded_peak(tmp_path):
    case = load_cluster(tmp_path, *web(None, on=NODES[:4]), cpu_hpa(30, 50), usage=usage_csv(web=wave(500, 1500)))
    result = gxsim.size(case)
    assert len(removed(result)) == 2  # 12 pods take 3 nodes, and one may fail
    assert (situations(result), result.load_factors) == (["peak", "node", "replay"], (4.0, 2.65))
    assert result.headroom_range[1:] == pytest.approx((0.75 * 2.65, 2.65, 1.9 * 2.65))
    assert_fits_screen(screen(result))


@pytest.mark.slow
@pytest.mark.parametrize(("max_downtime", "count"), [(None, 3), ("10m", 4)])
def test_a_target_allows_an_overload_that_ends_in_time(tmp_path, max_downtime, count):
    case = load_cluster(tmp_path, *web(600, request="500m"))  # 4 of the 6 pods carry the load
    result = gxsim.size(case, max_downtime=max_downtime)
    assert (len(removed(result)), result.verdict) == (count, Verdict.OK)


@pytest.mark.slow
def test_a_target_that_is_missed_today_is_not_called_ok(tmp_path):
    case = load_cluster(tmp_path, *web(100, on=NODES[:1]), nodes=NODES[:3])
    result = gxsim.size(case, max_downtime="1m")
    assert (len(removed(result)), result.verdict) == (1, Verdict.AT_RISK)


@pytest.mark.slow
def test_a_service_that_is_down_already_misses_its_target(tmp_path):
    objects = web(100, on=NODES[:2])
    crashing = {"name": "main", "ready": False, "restartCount": 9, "state": {"waiting": {"reason": "CrashLoopBackOff"}}}
    for pod in (obj for obj in objects if obj["kind"] == "Pod"):
        pod["status"] |= {"conditions": [{"type": "Ready", "status": "False"}], "containerStatuses": [crashing]}
    result = gxsim.size(load_cluster(tmp_path, *objects, nodes=NODES[:2]), max_downtime="10m")
    assert result.verification.names_with(Status.VIOLATED) == ["shop/web"]


@pytest.mark.slow
def test_a_saving_beyond_the_work_budget_is_unknown(tmp_path, monkeypatch):
    monkeypatch.setattr(verification, "WorkBudget", lambda: WorkBudget(0))
    assert gxsim.size(load_cluster(tmp_path, *web(600, request="500m"))).verdict is Verdict.UNKNOWN


@pytest.mark.slow
def test_a_zone_target_keeps_a_second_zone(tmp_path):
    case = load_cluster(tmp_path, *web(100, on=NODES[:2]), nodes=NODES[:4])
    assert gxsim.size(case).last_zone == "a"
    result = gxsim.size(case, suite=suite("unavailable(shop/web, zone) < 10m"))
    assert (removed(result), result.last_zone, result.verdict) == (["b2", "a2"], "", Verdict.OK)


@pytest.mark.slow
def test_a_zone_target_is_unknown_without_zones():
    objects = [*snapshot(*(node(name, cpu="4") for name in NODES[:3])), *web(100, on=NODES[:2])]
    result = gxsim.size(objects, suite=suite("unavailable(shop/web, zone) < 10m"))
    assert (result.verdict, doubts(result)) == (Verdict.UNKNOWN, [CheckDoubt.NO_ZONES])


@pytest.mark.slow
@pytest.mark.parametrize(
    ("max_unavailable", "count", "verdict"), [(0, 1, Verdict.UNKNOWN), (1, 2, Verdict.OK), (2, 1, Verdict.OK)]
)
def test_a_drain_target_keeps_a_third_node_unless_a_pdb_protects_the_pods(tmp_path, max_unavailable, count, verdict):
    probed = limited("1", "1") | {"readinessProbe": {"tcpSocket": {"port": 80}}}  # or the target is undecided
    objects = [*web(100, on=NODES[:2], containers=[probed]), live(pdb("shop/web", maxUnavailable=max_unavailable))]
    case = load_cluster(tmp_path, *objects, nodes=NODES[:4])
    result = gxsim.size(case, suite=suite("unavailable(shop/web, drain) <= 0s"))
    assert (len(removed(result)), result.verdict) == (count, verdict)


@pytest.mark.slow
def test_a_gap_in_the_usage_may_hide_the_peak(tmp_path):
    lines = usage_csv(web=wave(100, 200)).splitlines()
    usage = "\n".join(lines[:6] + lines[22:])
    result = gxsim.size(load_cluster(tmp_path, *web(None, on=NODES[:2]), nodes=NODES[:3], usage=usage))
    assert (result.verdict, doubts(result)) == (Verdict.UNKNOWN, [CheckDoubt.USAGE_GAPS])
    assert_fits_screen(screen(result))


@pytest.mark.slow
def test_an_hpa_that_cannot_be_replayed_is_verified_only_at_its_maximum(tmp_path):
    queue = {"metric": {"name": "queue"}, "target": {"type": "AverageValue", "averageValue": "5"}}
    objects = [*web(None, on=NODES[:2]), cpu_hpa(6, 50, {"type": "External", "external": queue}, min_replicas=2)]
    case = load_cluster(tmp_path, *objects, nodes=NODES[:4], usage=usage_csv(web=wave(100, 200)))
    result, at_maximum = gxsim.size(case), gxsim.size(case, max_replicas=True)
    assert (result.verdict, doubts(result)) == (Verdict.UNKNOWN, [CheckDoubt.UNFOLLOWED_HPAS])
    assert (len(removed(at_maximum)), at_maximum.verdict) == (1, Verdict.OK)
    assert_fits_screen(screen(result))


def test_a_long_series_is_replayed_on_its_busiest_day(tmp_path):
    series = [900 if 2 * DAY <= sample < 2 * DAY + 3 else 100 for sample in range(4 * DAY)]
    case = load_cluster(tmp_path, *web(None), usage=usage_csv(web=series))
    assert choose_replay_period(case, 96 * WORK_PER_HPA_HOUR) == (START_UNIX_S, 4 * 86_400, True)
    assert choose_replay_period(case, 95 * WORK_PER_HPA_HOUR) == (START_UNIX_S + 1.5 * 86_400, 86_400, False)


@pytest.mark.slow
def test_new_requests_cover_a_nightly_peak(tmp_path):
    series = [800 if sample % DAY == 24 else 15 for sample in range(3 * DAY)]
    objects = web(None, on=NODES[:2], request="2", limit=None)
    result = gxsim.size(load_cluster(tmp_path, *objects, nodes=NODES[:2], usage=usage_csv(web=series)), usage=True)
    assert result.requests.columns["new_cpu_milli"] == [1000]
    assert len(result.plan.patches) == 1
    assert "2 → 1" in screen(result)


@pytest.mark.slow
def test_new_requests_let_a_memory_hpa_return_to_its_minimum(tmp_path):
    target = {"type": "Utilization", "averageUtilization": 80}
    scaler = live(
        hpa("shop/web", 2, 9, metrics=[{"type": "Resource", "resource": {"name": "memory", "target": target}}])
    )
    main = container("main", resources={"requests": {"cpu": "100m", "memory": "2Gi"}})
    objects = [*web(None, on=NODES[:2], containers=[main]), scaler]
    case = load_cluster(tmp_path, *objects, nodes=NODES[:2], usage=daily_usage(80, 300))
    [request_bytes] = gxsim.size(case, usage=True).requests.columns["new_memory_bytes"]
    assert request_bytes == 576 * 2**20  # 3 pods at 52% of 80% want ceil(1.95)


def test_prices_in_two_currencies_name_no_cheapest_plan():
    shapes = ["cpu=8,memory=32Gi,price=0.5USD", "cpu=4,memory=16Gi,price=0.01EUR"]
    result = gxsim.size([deployment("shop/web", 6, cpu="1")], shapes)
    assert (result.verdict, result.currencies) == (Verdict.UNKNOWN, ("EUR", "USD"))


@pytest.mark.slow
def test_new_nodes_are_verified_although_the_model_names_the_old_ones(tmp_path):
    model = {"apiVersion": "gxsim/v1alpha1", "kind": "Model", "spec": {"controlPlane": {"servers": list(NODES[:3])}}}
    result = gxsim.size([write_cluster(tmp_path, *web(100)), model], "m5.2xlarge", new_nodes=True, survive="node")
    assert (situations(result), result.verdict) == (["peak", "node"], Verdict.OK)


@pytest.mark.slow
def test_the_plan_objects_to_a_source_that_renders_harm(tmp_path):
    case = load_cluster(tmp_path, *web(100), usage=daily_usage(100))
    plan = gxsim.size(case, usage=True).plan
    assert "requests.cpu 1000m → 130m" in map(str, plan.steps[0].changes)
    field = "shop/web:spec.template.spec.containers[0].resources"
    for limit, is_harmful in (("1", False), ("50m", True)):
        edited = gxsim.whatif(case, set=[f"{field}.requests.cpu=50m", f"{field}.limits.cpu={limit}"]).after.case
        assert (plan.verify(edited).harm is not None) == is_harmful


@pytest.mark.slow
@pytest.mark.parametrize(("target", "tolerance"), [("node", (1, False)), ("zone", (0, True))])
def test_a_target_implies_capacity_for_its_failure(target, tolerance):
    suite = document("Suite", "targets", expect=[f"unavailable(*, {target}) < 10m"])
    result = gxsim.size([deployment("shop/web", 2, cpu="1")], "m5.xlarge", suite=suite)
    assert (result.survive.nodes, result.survive.zone) == tolerance
    assert sum(row["nodes"] for row in result.rows_of("scheduler")) == 2


def random_case(folder, seed):
    rng = random.Random(seed)
    nodes, series = NODES[: rng.randint(5, 6)], {"web": wave(250, rng.uniform(350, 800))}
    objects = [
        *web(None, on=nodes[:4], request="500m", limit=rng.choice(["500m", "1"])),
        cpu_hpa(16, 50, min_replicas=2),
    ]
    for name in ("cart", "api", "mail")[: rng.randint(2, 3)]:
        request = rng.choice([250, 500, 1000])
        on, limit = rng.sample(nodes, rng.randint(1, 3)), rng.choice([None, f"{2 * request}m"])
        objects += web(None, key=f"shop/{name}", on=on, request=f"{request}m", limit=limit)
        series[name] = wave(0.2 * request, rng.uniform(0.3, 1.4) * request)
    return load_cluster(folder, *objects, nodes=nodes, usage=usage_csv(**series))


def find_violations(case, names=()):
    case = apply_changes(case, {"remove_node": list(names)})
    damages = gxsim.survive(case, sizes=[1], advise=False, score=False, jobs=1).damages
    impacts = [("node", impact) for damage in damages if damage.failure.kind == "node" for impact in damage.impacts]
    impacts += [("replay", impact) for impact in replay(case).impacts]
    errors = [(where, impact) for where, impact in impacts if impact.verdict.is_error]
    return {
        (where, impact.name, impact.effect, lasts) for where, impact in errors for lasts in {False, impact.is_permanent}
    }


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(sampling.examples(6)))
def test_no_saving_adds_a_violation_in_survive_or_a_replay(tmp_path, seed):
    case = random_case(tmp_path, seed)
    assert find_violations(case, removed(gxsim.size(case))) <= find_violations(case)
