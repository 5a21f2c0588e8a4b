"""A dependency that the manifests name counts, although no span shows it."""

import pytest

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.targets.judge import Status
from gxsim.model.base.notes import GapReason
from tests.support import builders
from tests.support.answers import screen
from tests.support.cases.objectives import suite
from tests.support.traced_shop import Span, application, poisson_times_s, query, write_traces

ONE_MINUTE = {"apiVersion": "gxsim/v1alpha1", "kind": "Scenario", "spec": {"horizon": "1m"}}
ROOT = Span("web", 0, 50)


def calling(name, url, **options):
    deployment, service = application(name, **options)
    deployment["spec"]["template"]["spec"]["containers"][0]["env"] = [{"name": "BACKEND_URL", "value": url}]
    return [deployment, service]


def shop(folder, *more, root=ROOT, backend="db", db_pods=1, **usage):
    """Build a Go program that gets 10 requests a second, and whose database has a limit of one core."""
    traces = write_traces(folder / "traces.json", ((time_s, root) for time_s in poisson_times_s(10, 400)), "go")
    entries = [
        {"namespace": "shop", "workload": name, "cpu": cpu, "memory": "9Mi", "source": "measured"}
        for name, cpu in {"web": "50m", **usage}.items()
    ]
    model = builders.document("Model", usage=entries, populations=[{"name": "all", "rate": 10}])
    nodes = [builders.node("a", cpu="4"), builders.node("b", cpu="8")]
    objects = [*calling("web", f"http://{backend}:80"), *application("db", limit="1", replicas=db_pods)]
    return gxsim.cluster(*nodes, *objects, model, traces, *more)


def test_the_time_that_a_dependency_computes_moves_from_its_caller(tmp_path):
    (path,) = gxsim.load(shop(tmp_path, db="200m")).model.paths
    web, db = path.calls
    assert (path.untraced, path.inferred) == (("shop/db",), ("shop/db",))
    assert (web.service_time_s, db.service_time_s) == pytest.approx((0.03, 0.02))
    assert web.samples.response_s == pytest.approx(0.05)


def test_the_caller_keeps_the_time_that_it_computes(tmp_path):
    web, db = gxsim.load(shop(tmp_path, web="400m", db="200m")).model.paths[0].calls
    assert (web.service_time_s, db.service_time_s) == pytest.approx((0.042, 0.008), rel=0.05)


def test_the_dependencies_of_a_dependency_count_too(tmp_path):
    (path,) = gxsim.load(shop(tmp_path, *calling("cart", "http://db:80"), backend="cart")).model.paths
    assert (path.untraced, path.indirect[-1]) == (("shop/cart", "shop/db"), "shop/db")


@pytest.mark.parametrize("options", [{"root": Span("web", 0, 50, [query(5, 10)])}, {"db_pods": 0}])
def test_no_call_is_added_to_what_spans_show_or_what_did_not_run(tmp_path, options):
    assert gxsim.load(shop(tmp_path, **options)).model.paths[0].untraced == ()


def test_no_call_is_added_to_what_only_background_work_calls(tmp_path):
    requests = [(time_s, ROOT) for time_s in poisson_times_s(10, 50)]
    traces = write_traces(tmp_path / "traces.json", [*requests, (1.0, query(0, 10))], "go")
    nodes = [builders.node("a", cpu="4"), builders.node("b", cpu="8")]
    case = gxsim.load([*nodes, *calling("web", "http://db:80"), *application("db"), traces])
    assert [path.steps for path in case.model.paths] == [("shop/web",)]


@pytest.mark.slow
def test_requests_may_fail_without_it(tmp_path):
    result = gxsim.paths(shop(tmp_path, ONE_MINUTE, db="100m").scale("db", 0), advise=False)
    assert result.verdict is Verdict.AT_RISK
    assert result.tables["request_failures"].columns["step"] == ["shop/db"]


@pytest.mark.slow
@pytest.mark.parametrize(("factor", "is_ok"), [(2, True), (12, False)])
def test_its_usage_grows_with_the_load(tmp_path, factor, is_ok):
    result = gxsim.paths(shop(tmp_path, ONE_MINUTE, db="100m").load(factor), advise=False)
    assert (result.bottleneck.step, result.bottleneck.saturation_rate) == ("shop/db", pytest.approx(100))
    assert result.verdict is Verdict.OK if is_ok else result.verdict >= Verdict.DEGRADED


@pytest.mark.slow
@pytest.mark.parametrize(
    ("change", "is_known"),
    [
        (lambda cluster: cluster.scale("web", 2), True),
        (lambda cluster: cluster.load(2), False),
        (lambda cluster: cluster.scale("db", 1), False),
        (lambda cluster: cluster.set("db", "spec.template.spec.containers[0].resources.limits.cpu", "50m"), False),
    ],
)
def test_without_usage_more_load_or_a_change_to_it_is_unknown(tmp_path, change, is_known):
    result = gxsim.paths(change(shop(tmp_path, db_pods=2)), advise=False, suite=suite("p99(all) < 1s"))
    (objective,) = result.objectives
    assert (result.verdict, objective.status) == (
        (Verdict.OK, Status.MET) if is_known else (Verdict.UNKNOWN, Status.UNDECIDED)
    )
    assert is_known or "shop/db" in screen(result).splitlines()[0] + objective.why_unknown


@pytest.mark.slow
def test_without_usage_the_highest_load_is_unknown(tmp_path):
    result = gxsim.headroom(shop(tmp_path), suite=suite("p99(all) < 1s"))
    (limit,) = result.load.objectives
    gaps = [note.gap for note in result.load.notes if note.gap]
    assert [(gap.reason, str(*gap.objects)) for gap in gaps] == [(GapReason.NO_USAGE, "shop/db")]
    assert limit.factor is None
    assert "shop/db" in limit.today.why_unknown
