"""``paths`` reproduces traces, predicts changes from them, and says what they cannot tell."""

from collections import deque

import numpy as np
import pytest
import yaml

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.questions.latency.trace_comparison import TracedLatencyRow, find_mismatches
from gxsim.commands.traffic.paths.report.screen import paths_answer
from gxsim.model.base.notes import GapReason
from gxsim.report.common.model_file import model_file_lines
from gxsim.report.terminal import terminal_lines
from tests.support import spans
from tests.support.answers import assert_fits_screen, foot_of, screen
from tests.support.traced_shop import Span, application, load_shop, poisson_times_s, query

STEADY = [(time_s, Span("web", 0, 20, [query(5, 10)])) for time_s in poisson_times_s(40, 300)]
KNOWN_DATABASE = {"stations": [{"step": "shop/db", "servers": 50}]}


@pytest.mark.slow
def test_slow_calls_stay_together(tmp_path):
    slow, quick = (Span("web", 0, 5 * ms, [query(turn * ms, ms) for turn in range(4)]) for ms in (100, 2))
    result = gxsim.paths(load_shop(tmp_path, [(n / 40, quick if n % 20 else slow) for n in range(200)]), advise=False)
    assert (result.totals[0].p90_s, result.totals[0].p99_s) == pytest.approx((0.01, 0.5), rel=0.02)
    assert (result.verdict, result.traced.is_changed) == (Verdict.OK, False)


@pytest.mark.slow_variations
@pytest.mark.parametrize(("rate", "harm"), [(50, Verdict.OK), (400, Verdict.UNKNOWN)])
def test_unknown_workers_carry_only_the_concurrency_that_was_seen(tmp_path, rate, harm):
    result = gxsim.paths(load_shop(tmp_path, STEADY), rate=rate, advise=False)
    assert (result.harm, [gap.reason for gap in result.gaps]) == (harm, [GapReason.NO_USAGE])
    assert set(result.tables["saturation"].columns["saturation_rate"]) == {None}


@pytest.mark.slow_variations
@pytest.mark.parametrize(("pool", "unproven"), [(2, {}), (3, {"shop/db": 2})])
def test_a_pool_bounds_the_concurrency_of_unknown_workers(tmp_path, pool, unproven):
    requests = [(number / 40, Span("web", 0, 20, [query(5, 10), query(5, 10)])) for number in range(50)]
    case = load_shop(tmp_path, requests, {"stations": [{"step": "shop/db", "pool": pool}]}, workers=8)
    assert gxsim.paths(case, rate=60, advise=False).unproven_steps == unproven


@pytest.mark.parametrize(("others", "verdict"), [([], Verdict.UNKNOWN), (STEADY, Verdict.OK)])
def test_unmatched_names_are_shown_with_the_entry_that_settles_them(tmp_path, others, verdict):
    result = gxsim.paths(load_shop(tmp_path, [(0, Span("storefront", 0, 9)), *others]), advise=False)
    assert result.verdict is verdict
    assert "observedNames" in "".join(terminal_lines(paths_answer(result)))


@pytest.mark.slow
def test_more_load_on_an_unmatched_program_is_unknown(tmp_path):
    requests = [(number / 40, Span("web", 0, 20, [Span("billing", 5, 10)])) for number in range(50)]
    result = gxsim.paths(load_shop(tmp_path, requests, workers=8), rate=60, advise=False)
    assert (result.verdict, result.rests_on_unmatched_names) == (Verdict.UNKNOWN, True)
    assert "observedNames" in "".join(terminal_lines(paths_answer(result)))


@pytest.mark.slow
def test_more_load_degrades_known_workers(tmp_path):
    case = load_shop(tmp_path, STEADY, KNOWN_DATABASE, workers=4)
    result = gxsim.paths(gxsim.cluster(case).load(4.5), advise=False)
    assert (result.verdict, result.traced.mismatch) == (Verdict.DEGRADED, None)
    assert result.tables["saturation"].columns["saturation_rate"][0] == pytest.approx(200, rel=0.01)
    text = screen(result)
    assert "At 4.5x the traced load: p99 rises" in text.splitlines()[0]
    assert "AFTER THE CHANGE" in text
    assert "unsampled" in foot_of(text)["Assumed"]
    assert foot_of(text)["Changed"] == "--load 4.5x"
    assert_fits_screen(text)


@pytest.mark.slow
def test_a_simulation_that_contradicts_the_traces_is_unknown(tmp_path):
    result = gxsim.paths(load_shop(tmp_path, STEADY, {"traces": {"sampledShare": 0.5}}, workers=1), advise=False)
    assert (result.verdict, result.is_contradicted) == (Verdict.UNKNOWN, True)


def load_hidden_queue(folder):
    requests, start_s = [], 0.0
    for time_s in poisson_times_s(60, 200):
        start_s = max(start_s + 0.01, time_s)
        requests.append((start_s, Span("web", 0, 10)))
    return load_shop(folder, requests, workers=1)


def test_a_queue_before_the_first_span_is_named_as_the_cause_of_a_mismatch(tmp_path):
    result = gxsim.paths(load_hidden_queue(tmp_path), advise=False)
    assert (result.verdict, result.traced.untraced_queues) == (Verdict.UNKNOWN, ("shop/web",))
    assert "100/s" in "".join(terminal_lines(paths_answer(result)))


@pytest.mark.slow
def test_a_mismatch_does_not_hide_an_overload(tmp_path):
    result = gxsim.paths(load_hidden_queue(tmp_path), rate=110, advise=False)
    assert (result.verdict, result.traced.mismatch is None) == (Verdict.DEGRADED, False)


@pytest.mark.parametrize(("errors", "verdict"), [(1, Verdict.OK), (20, Verdict.UNKNOWN)])
def test_traces_of_failing_requests_are_not_ok(tmp_path, errors, verdict):
    roots = [spans.Span("web", trace=1 + number, start_ms=25 * number) for number in range(50)]
    for root in roots[:errors]:
        root.attributes["http.status_code"] = "503"
    assert gxsim.paths(load_shop(tmp_path, [], more=[spans.otlp(roots)]), advise=False).verdict is verdict


@pytest.mark.parametrize(("traces", "mismatches"), [(20, []), (2000, ["p50"])])
def test_a_difference_within_the_sampling_error_is_no_mismatch(traces, mismatches):
    total = TracedLatencyRow(
        "all",
        traces,
        traced_p50_s=0.5,
        traced_p99_s=1.0,
        today_p50_s=0.7,
        today_p99_s=1.2,
        changed_p50_s=None,
        changed_p99_s=None,
    )
    assert [shift.percentile for shift in find_mismatches(np.linspace(0, 1, traces), total)] == mismatches


@pytest.mark.slow
def test_the_written_model_loads_again_and_confirms_nothing(tmp_path):
    case = load_shop(tmp_path, STEADY, workers=4)
    written = load_shop(tmp_path, [], yaml.safe_load("\n".join(model_file_lines(case)))["spec"], workers=4)
    assert (written.model.stations, written.model.paths[0].tree) == (case.model.stations, case.model.paths[0].tree)
    for result in (gxsim.paths(case, advise=False), gxsim.paths(written, advise=False)):
        assert result.totals[0].p50_s == pytest.approx(0.02, rel=0.02)
        edges = [
            edge for edge in result.health.graph.dependencies if edge.target.name == "db" and edge.source.name != "db"
        ]
        assert {edge.is_certain for edge in edges} == {False}


@pytest.mark.slow
def test_the_timeouts_of_an_ingress_apply_to_traced_paths(tmp_path):
    controller, service = application("ingress-nginx-controller")
    controller["spec"]["template"]["spec"]["containers"][0]["image"] = (
        "registry.k8s.io/ingress-nginx/controller:v1.11.0"
    )
    service["spec"]["type"] = "LoadBalancer"
    annotations = {"nginx.ingress.kubernetes.io/proxy-read-timeout": "7"}
    ingress = {
        "apiVersion": "networking.k8s.io/v1",
        "kind": "Ingress",
        "metadata": {"name": "web", "namespace": "shop", "annotations": annotations},
        "spec": {"ingressClassName": "nginx", "defaultBackend": {"service": {"name": "web", "port": {"number": 80}}}},
    }
    result = gxsim.paths(load_shop(tmp_path, STEADY, more=[controller, service, ingress]), advise=False)
    assert result.case.model.paths[0].steps == ("shop/ingress-nginx-controller", "shop/web", "shop/db")
    assert result.case.model.find_station("shop/web").upstream.read_timeout_s == 7
    assert result.verdict is Verdict.OK


def run_under_quota(times_s, work_ms, limit_milli, workers):
    """Return the start and end of each request in a pod that only computes, stepping by one millisecond."""
    waiting, running = deque(enumerate(1000 * times_s)), {}
    start_ms, end_ms = np.zeros((2, len(times_s)))
    now_ms = quota_ms = 0
    while waiting or running:
        if now_ms % 100 == 0:
            quota_ms = min(quota_ms, 0) + limit_milli / 10
        while waiting and waiting[0][1] <= now_ms and len(running) < workers:
            number, _ = waiting.popleft()
            running[number], start_ms[number] = work_ms[number], now_ms
        now_ms += 1
        for number in list(running) if quota_ms > 0 else ():
            quota_ms -= 1
            running[number] -= 1
            if not running[number]:
                end_ms[number] = now_ms
                del running[number]
    return start_ms, end_ms


def predict_under_quota(folder, mean_ms, limit_milli, workers, traced_busy, busy, requests=6000):
    """Return the result of ``paths`` from traces at the utilisation *traced_busy*, and the real p50 and p99."""
    rng = np.random.default_rng(2)
    work_ms = np.ceil(mean_ms * rng.choice([0.5, 0.5, 0.5, 2.5], requests) * rng.lognormal(0, 0.2, requests))
    max_rate = limit_milli / work_ms.mean()
    times_s = poisson_times_s(traced_busy * max_rate, 800)
    intervals = zip(*run_under_quota(times_s, work_ms, limit_milli, workers), strict=True)
    spans = [(start / 1000, Span("web", 0, end - start)) for start, end in intervals]
    usage = {
        "namespace": "shop",
        "workload": "web",
        "cpu": f"{work_ms[:800].sum() / times_s[-1]:.0f}m",
        "memory": "9Mi",
    }
    case = load_shop(folder, spans, {"usage": [usage]}, workers=workers, limit=f"{limit_milli}m")
    times_s = poisson_times_s(busy * max_rate, requests)
    real_s = run_under_quota(times_s, work_ms, limit_milli, workers)[1] / 1000 - times_s
    return gxsim.paths(case, rate=float(busy * max_rate), advise=False), np.quantile(real_s, [0.5, 0.99])


@pytest.mark.slow
def test_traced_throttling_is_not_counted_twice(tmp_path):
    result, real_s = predict_under_quota(tmp_path, 30, 300, workers=4, traced_busy=0.25, busy=0.6)
    assert result.traced.mismatch is None
    assert [result.traced.total.changed_p50_s, result.traced.total.changed_p99_s] == pytest.approx(real_s, rel=0.25)
