"""Changes against measured memory and start times."""

import pytest

import gxsim
from tests.support import builders as b
from tests.support.answers import screen
from tests.support.cases.load import cpu_hpa, load_cluster, memory_metric, started, web

pytestmark = pytest.mark.usefixtures("findings_without_fixes")

PEAKY = "time,workload,cpu,memory\n0,web,10m,400Mi\n300,web,10m,1500Mi\n600,web,10m,400Mi\n"


def sized(limit, name="main"):
    return b.container(name, resources={"requests": {"cpu": "1", "memory": "90Mi"}, "limits": {"memory": limit}})


def severities(result, rule):
    return [row["severity"] for row in result.tables["findings"].rows() if row["rule"] == rule]


def apply(folder, case, *objects):
    return gxsim.whatif(case, apply=[b.write_yaml(folder / "new.yaml", objects)])


@pytest.mark.slow
@pytest.mark.parametrize(
    ("old", "new", "expected"),
    [
        ([sized("2Gi")], [sized("1Gi")], ["error"]),
        ([b.container()], [sized("1Gi", "renamed")], ["error"]),
        ([sized("2Gi")], [sized("1600Mi")], ["warning"]),
        ([sized("4Gi")], [sized("2Gi")], []),
        ([sized("1Gi")], [sized("1200Mi")], []),
        ([sized("2Gi"), sized("1Gi", "logs")], [sized("1Gi"), sized("1Gi", "logs")], ["error"]),
        ([sized("2Gi"), sized("1Gi", "logs")], [sized("2Gi"), sized("100Mi", "logs")], ["warning"]),
    ],
)
def test_diff_judges_a_limit_by_the_peak(tmp_path, old, new, expected):
    usage = b.write_text(tmp_path / "usage.csv", PEAKY)
    sides = [
        [b.write_yaml(tmp_path / name, [b.deployment("shop/web", 2, containers=containers)]), usage]
        for name, containers in (("old.yaml", old), ("new.yaml", new))
    ]
    assert severities(gxsim.diff(*sides), "memory-limit") == expected


@pytest.mark.slow
@pytest.mark.parametrize(
    ("old", "is_named"), [(sized("2Gi"), True), (b.container("main"), True), (sized("512Mi"), False)]
)
def test_a_first_or_lower_limit_without_usage_is_a_caveat(old, is_named):
    result = gxsim.diff(*([b.deployment("shop/web", 2, containers=[spec])] for spec in (old, sized("1Gi"))))
    assert result.unmeasured_limits == (("shop/web",) if is_named else ())
    assert ("new memory limit of shop/web" in screen(result)) == is_named
    assert not severities(result, "memory-limit")


@pytest.mark.slow
def test_whatif_judges_a_limit_by_the_peak(tmp_path):
    case = load_cluster(tmp_path, *web(None, on=["a1", "b1"], containers=[sized("2Gi")]), usage=PEAKY)
    result = apply(tmp_path, case, b.deployment("shop/web", 2, containers=[sized("1Gi")]))
    assert severities(result, "memory-limit") == ["error"]


@pytest.mark.slow
@pytest.mark.parametrize(("percent", "expected"), [(80, ["warning"]), (105, [])])
def test_a_memory_target_below_the_usage_fills_the_hpa(tmp_path, percent, expected):
    case = load_cluster(tmp_path, *web(10, on=["a1", "b1"], containers=[sized("1Gi")]))
    result = apply(tmp_path, case, b.hpa("shop/web", 2, 5, metrics=[memory_metric(averageUtilization=percent)]))
    assert severities(result, "hpa-at-max") == expected


def test_check_does_not_raise_a_maximum_that_memory_fills(tmp_path):
    scaler = cpu_hpa(2, 60, memory_metric(averageUtilization=80))
    scaler["status"] = {"currentMetrics": [{"resource": {"name": "memory", "current": {"averageUtilization": 117}}}]}
    result = gxsim.check(load_cluster(tmp_path, *web(None, on=["a1", "b1"], containers=[sized("1Gi")]), scaler))
    assert [finding.path for finding in result.all_findings if finding.rule == "hpa-at-max"] == [("spec", "metrics")]


def test_the_controller_scales_on_memory_during_a_run(tmp_path):
    scaler = cpu_hpa(5, 60, memory_metric(averageValue="50Mi"))
    scenario = b.document("Scenario", "idle", horizon="3m")
    result = gxsim.run(load_cluster(tmp_path, *web(10, on=["a1", "b1"]), scaler, scenario))
    rows = list(result.tables["scalings"].rows())
    assert [row["replicas"] for row in rows] == [4, 5]
    assert all("memory" in row["reason"] for row in rows)


def probe(path="/", port=8080, **fields):
    return {"httpGet": {"path": path, "port": port}, "periodSeconds": 10, **fields}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("probes", "expected"),
    [
        ({"livenessProbe": probe()}, ["error"]),
        ({"startupProbe": probe(port="http", failureThreshold=6)}, ["error"]),
        ({"livenessProbe": probe("/alive")}, ["warning"]),
        ({"livenessProbe": probe(initialDelaySeconds=100)}, ["warning"]),
        ({"livenessProbe": probe(), "startupProbe": probe(failureThreshold=24)}, []),
    ],
)
def test_probes_meet_the_start_time_of_the_snapshot(tmp_path, probes, expected):
    old = b.container(readinessProbe=probe(), ports=[{"name": "http", "containerPort": 8080}])
    case = load_cluster(tmp_path, *started(web(None, on=["a1", "b1"], containers=[old]), "02:00"))
    result = apply(tmp_path, case, b.deployment("shop/web", 2, containers=[old | probes]))
    assert severities(result, "probe") == expected
    assert bool(severities(result, "not-ready")) == (expected == ["error"])


@pytest.mark.slow
def test_a_probe_that_the_pods_survived_does_not_kill(tmp_path):
    old = b.container(readinessProbe=probe(), livenessProbe=probe())
    case = load_cluster(tmp_path, *started(web(None, on=["a1", "b1"], containers=[old]), "02:00"))
    result = apply(tmp_path, case, b.deployment("shop/web", 2, containers=[old | {"image": "a:2"}]))
    assert severities(result, "probe") == severities(result, "not-ready") == []
