"""Start times that the input does not show, native sidecars, and the crash back-off of callers."""

import pytest

import gxsim
from gxsim.analysis.base.verdict import Verdict
from tests.support import builders as b
from tests.support.answers import screen
from tests.support.suites import suite, tolerating

pytestmark = pytest.mark.slow

NODES = [b.node(name) for name in "abc"]
PDB = b.pdb("shop/web", maxUnavailable=1)  # without any PDB, a drain is UNKNOWN
PROBE = {"httpGet": {"path": "/", "port": 80}}
PROBED = {"readinessProbe": PROBE}


def at(seconds):
    return f"2026-01-01T00:{seconds // 60:02}:{seconds % 60:02}Z"


def manifest(name="web", replicas=1, *, kind="Deployment", pod_spec=None, tag=1, **container):
    containers = [b.container(image=f"example.org/{name}:{tag}", **container)]
    return b.workload(kind, f"shop/{name}", replicas, containers=containers, pod_spec=pod_spec)


def running(workload, on, *, ready_after_s=None, started_s=0, restarts=0):
    """Return a live workload and its Service. With *ready_after_s*, its pods show their start."""
    objects = b.running(workload, on)
    for pod in objects[-len(on) :] if ready_after_s is not None else ():
        pod["status"]["conditions"][0]["lastTransitionTime"] = at(started_s + ready_after_s)
        state = {"running": {"startedAt": at(started_s)}}
        pod["status"]["containerStatuses"] = [{"name": "main", "ready": True, "restartCount": restarts, "state": state}]
    return [*objects, b.service(f"shop/{workload['metadata']['name']}")]


def cluster(*objects):
    """Return one snapshot of the nodes and *objects*, followed by the Model if there is one."""
    items = b.snapshot(*NODES, PDB, *(obj for obj in objects if obj["kind"] != "Model"))
    return [{"apiVersion": "v1", "kind": "List", "items": items}, *(obj for obj in objects if obj["kind"] == "Model")]


def row_of(result, application="web"):
    return next(row for row in result.tables["applications"].rows() if row["application"] == application)


def drain(objects, target, **options):
    return gxsim.drain(cluster(*objects), "a", max_downtime=target, advise=False, **options)


@pytest.mark.parametrize(
    ("container", "ready_after_s", "status"),
    [
        ({}, 0, "undecided"),
        ({"livenessProbe": PROBE}, 0, "undecided"),
        (PROBED, None, "undecided"),
        (PROBED, 1500, "undecided"),  # a kubelet restart has rewritten the condition
        (PROBED, 1, "met"),
        ({"startupProbe": PROBE}, 1, "met"),
        (PROBED, 45, "violated"),
    ],
)
def test_a_tight_target_needs_a_start_that_a_probe_has_measured(container, ready_after_s, status):
    plan = drain(running(manifest(**container), "a", ready_after_s=ready_after_s), "30s")
    assert row_of(plan)["status"] == status


@pytest.mark.parametrize(("ready", "status"), [("5s", "met"), ("45s", "violated"), (["1s", "31s"], "violated")])
def test_a_model_decides_the_start_with_the_end_of_its_range(ready, status):
    model = b.document("Model", podTimings=[{"ready": ready}])
    assert row_of(drain([*running(manifest(), "a"), model], "30s"))["status"] == status


def test_a_target_of_a_minute_stays_met_and_says_how_soon_to_listen():
    plan = drain(running(manifest(), "a"), "1m")
    row = row_of(plan)
    assert (plan.verdict, row["status"]) == (Verdict.OK, "met")
    assert row["start_within_s"] == pytest.approx(60 - row["downtime_s"])
    assert "MUST LISTEN WITHIN" in screen(plan, verbose=True)


@pytest.mark.parametrize(
    ("container", "on", "status"), [({}, "ab", "undecided"), (PROBED, "ab", "met"), ({}, "a" + "bc" * 6, "met")]
)
def test_replicas_do_not_hide_an_unprobed_start_unless_its_share_is_small(container, on, status):
    assert row_of(drain(running(manifest(replicas=len(on), **container), on), "10s"))["status"] == status


@pytest.mark.parametrize(("cluster_ip", "status"), [("None", "met"), ("10.0.0.9", "undecided")])
def test_clients_of_a_headless_store_pass_over_a_starting_member(cluster_ip, status):
    members = {"name": "MARIADB_GALERA_CLUSTER_ADDRESS", "value": "gcomm://web-0.web,web-1.web,web-2.web"}
    containers = [b.container(image="bitnami/mariadb-galera:11.4", env=[members])]
    galera = b.workload("StatefulSet", "shop/web", 3, containers=containers)
    objects = [*b.running(galera, "abc"), b.service("shop/web", clusterIP=cluster_ip)]
    assert row_of(drain(objects, "10s"))["status"] == status


def test_clients_that_retry_do_not_notice_one_starting_replica():
    retrying = b.document("Suite", expect=["unavailable(*, drain) < 10s"], errorShare="100%")
    assert row_of(drain(running(manifest(replicas=2), "ab"), None, suite=retrying))["status"] == "met"


def test_without_a_target_an_unprobed_start_is_only_mentioned():
    plan = drain(running(manifest(replicas=2), "ab"), None)
    assert (plan.verdict, [impact.name for impact in plan.unprobed_starts]) == (Verdict.OK, ["shop/web"])
    assert "no readiness probe" in screen(plan)


def test_a_caller_inherits_the_unknown_start_of_its_backend():
    caller = manifest("front", env=[{"name": "WEB_URL", "value": "http://web:80"}], **PROBED)
    row = row_of(drain([*running(manifest(replicas=2), "ab"), *running(caller, "c")], "10s"), "front")
    assert (row["status"], row["cause"]) == ("undecided", "shop/web: no readiness probe")


@pytest.mark.parametrize(("container", "status"), [({}, "undecided"), (PROBED, "met")])
def test_a_node_failure_adds_the_unprobed_start_to_the_errors_of_detection(container, status):
    objects = cluster(*running(manifest(replicas=2, **container), "ab"))
    assert row_of(gxsim.lose(objects, "a", max_downtime="58s", advise=False))["status"] == status


def test_survive_says_how_soon_a_replacement_must_listen():
    objects = cluster(*running(manifest(pod_spec={"tolerations": tolerating(20)}), "a"))
    row = row_of(gxsim.survive(objects, max_downtime="2m", sizes=1, advise=False, score=False))
    assert row["status"] == "met"
    assert row["start_within_s"] == pytest.approx(43, abs=2)  # after 55 s of detection, 20 s of toleration and 2 s


@pytest.mark.parametrize("kind", ["Deployment", "StatefulSet"])
def test_a_drain_target_ignores_the_grace_period_and_the_limit_of_the_probes(kind):
    patient = {"startupProbe": PROBE | {"failureThreshold": 30}}
    workload = manifest(kind=kind, pod_spec={"terminationGracePeriodSeconds": 200}, **patient)
    plan = drain(running(workload, "a"), "2m")
    outage = next(plan.away.rows())
    assert outage["slowest_away_s"] > 280
    assert outage["targeted_away_s"] == outage["away_s"] == row_of(plan)["downtime_s"] < 15
    assert plan.verdict is Verdict.OK


@pytest.mark.parametrize(
    ("container", "target", "rows", "verdict"),
    [
        ({}, None, 1, Verdict.OK),
        ({}, "10s", 1, Verdict.UNKNOWN),
        ({}, "2m", 1, Verdict.OK),
        (PROBED, "10s", 0, Verdict.OK),
    ],
)
def test_an_unprobed_rollout_is_listed_and_fails_only_a_tight_target(container, target, rows, verdict):
    old, new = ([*NODES, manifest(tag=tag, **container), b.service("shop/web")] for tag in (1, 2))
    targets = suite(f"unavailable(*, rollout) < {target}") if target else None
    result, fails = gxsim.diff(old, new, suite=targets), verdict is Verdict.UNKNOWN
    at_risk = {
        "service": "shop/web",
        "none_s": 60,
        "for_good": False,
        "effect": "at_risk",
        "risk": "no_readiness_probe",
    }
    assert (list(result.interrupted_services.rows()), result.verdict, result.fails) == (
        [at_risk] * rows,
        verdict,
        fails,
    )
    assert ("without downtime" in screen(result)) == (rows == 0)
    assert gxsim.whatif(old, apply=new[3], suite=targets).fails_on() == fails


def test_a_simulated_rollout_does_not_measure_a_start():
    old, new = ([*NODES, manifest(kind="StatefulSet", tag=tag, **PROBED), b.service("shop/web")] for tag in (1, 2))
    assert gxsim.diff(old, new, suite=suite("unavailable(*, rollout) < 30s")).expected.columns["verdict"] == [
        "undecided"
    ]


def with_sidecar(**fields):
    sidecar = b.container("tunnel", restartPolicy="Always", **fields)
    return manifest(pod_spec={"initContainers": [sidecar]}, **PROBED)


@pytest.mark.parametrize("probe", ["startupProbe", "readinessProbe"])
def test_the_probe_of_a_native_sidecar_delays_the_start(probe):
    plan = drain(running(with_sidecar(**{probe: PROBE | {"initialDelaySeconds": 90}}), "a"), "1m")
    assert 90 < row_of(plan)["downtime_s"] < 100


@pytest.mark.parametrize(
    ("sidecar_s", "initialized_s", "started_s", "expected_s"),
    [(1, 91, 91, 90), (1, 91, 900, 90), (600, 91, 690, 90), (900, 91, 91, 0)],
    ids=["first start", "container restarted", "node rebooted", "sidecar restarted"],
)
def test_a_snapshot_shows_how_long_a_native_sidecar_starts(sidecar_s, initialized_s, started_s, expected_s):
    objects = running(with_sidecar(), "a", ready_after_s=1, started_s=started_s)
    status = objects[-2]["status"]
    status["conditions"].append({"type": "Initialized", "status": "True", "lastTransitionTime": at(initialized_s)})
    status["initContainerStatuses"] = [{"name": "tunnel", "state": {"running": {"startedAt": at(sidecar_s)}}}]
    assert row_of(drain(objects, "1m"))["downtime_s"] == pytest.approx(expected_s + 2.5, abs=1)


@pytest.mark.parametrize(
    ("liveness", "backend_on", "down_for", "restarts", "added_s"),
    [
        (PROBE, "a", "90s", 0, 21),  # the third kill waits 20 s
        (PROBE, "a", "90s", 7, 238),  # the first kill, after 30 s, waits 300 s
        (PROBE, "a", "20s", 7, 0),
        (PROBE | {"failureThreshold": 12}, "a", "90s", 7, 0),
        ({"tcpSocket": {"port": 80}}, "a", "90s", 7, 0),
        (None, "a", "90s", 7, 0),
        (PROBE, "ab", "90s", 7, 0),
    ],
)
def test_a_caller_backs_off_only_after_an_outage_beyond_its_liveness_window(
    liveness, backend_on, down_for, restarts, added_s
):
    probes = PROBED | ({"livenessProbe": liveness} if liveness else {})
    caller = manifest("front", env=[{"name": "WEB_URL", "value": "http://web:80"}], **probes)
    objects = cluster(
        *running(manifest(replicas=len(backend_on), pod_spec={"tolerations": tolerating(300)}, **PROBED), backend_on),
        *running(caller, "c", ready_after_s=1, restarts=restarts),
    )
    result = gxsim.lose(objects, "a", duration_s=down_for, max_downtime="2m", advise=False)
    front, backend = row_of(result, "front"), row_of(result)
    assert front["downtime_s"] - backend["downtime_s"] == pytest.approx(added_s, abs=2)
    assert front["status"] == ("undecided" if added_s > 30 else "met")
    assert ("CrashLoopBackOff" in screen(result)) == (added_s > 30)
