"""Estimated downtimes, compared with the simulation of every node failure."""

import random

import pytest

import gxsim
from gxsim.analysis.failures.outage.damage import ONE_NODE
from gxsim.analysis.failures.outage.downtime_estimates import (
    TESTED_FIELDS,
    TESTED_VOLUME_FIELDS,
    Bound,
    DowntimeEstimator,
    has_only_tested_fields,
)
from gxsim.analysis.failures.targets.judge import Judge
from gxsim.analysis.failures.targets.proposals import propose_exceptions
from gxsim.analysis.failures.targets.suite import resolve_suite
from gxsim.analysis.inputs.case import resolve_case
from gxsim.commands.failures.survive import assess, damage_search
from gxsim.commands.failures.survive.report.risks import list_risks
from gxsim.loader.objects.objects import parse_workload
from gxsim.model.spec.suite import Disruption
from tests.support import builders as b
from tests.support.sampling import examples, slow_except
from tests.support.suites import exception, ingress, suite, tolerating, with_exceptions

NODES = "abcdefgh"
PROBE = {"httpGet": {"path": "/healthz", "port": 80}}
HIGH = {"priority": 9, "priorityClassName": "high"}


def app(name, on, *, build=b.deployment, cpu="100m", container=None, labels=None, **pod_spec):
    containers, pod_spec = [b.container(cpu=cpu, **(container or {}))], {"tolerations": tolerating(300)} | pod_spec
    workload = build(name, containers=containers, labels={"app": name, **(labels or {})}, pod_spec=pod_spec)
    return [*b.running(workload, on=on), b.service(f"default/{name}")]


def need(source, target, **fields):
    return {"from": f"default/{source}", "to": f"Service/{target}", **fields}


def attached_volume(name):
    claim = {"namespace": "default", "name": name}
    spec = {"capacity": {"storage": "1Gi"}, "accessModes": ["ReadWriteOnce"], "claimRef": claim}
    volume = b.resource("PersistentVolume", name, spec=spec | {"csi": {"driver": "disk.example", "volumeHandle": name}})
    return [volume, b.pvc(f"default/{name}", bound_to=name)]


def mounting(claim):
    return {"volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": claim}}]}


def webhook(service):
    rule = {"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["pods"]}
    hook = {"name": "pods.example.com", "clientConfig": {"service": {"namespace": "default", "name": service}}}
    hook |= {"rules": [rule], "failurePolicy": "Fail", "sideEffects": "None", "admissionReviewVersions": ["v1"]}
    return b.resource("ValidatingWebhookConfiguration", "pods", "admissionregistration.k8s.io/v1", webhooks=[hook])


def write(folder, objects, nodes=None, **model):
    snapshot = b.snapshot(*(nodes or [b.node(name, ready=True) for name in NODES]), *objects)
    return [
        b.write_list(folder / "cluster.json", snapshot),
        b.write_yaml(folder / "m.yaml", [b.document("Model", **model)]),
    ]


def write_random_cluster(folder, seed):
    """Write two workloads per node, of three random kinds, that call each other. Odd seeds are nearly full."""
    rng = random.Random(seed)
    variants = [
        {},
        {"build": b.stateful_set},
        {"tolerations": tolerating(20)},
        {"labels": {"start": "slow"}, "container": {"readinessProbe": PROBE}},
        {"container": {"readinessProbe": PROBE | {"initialDelaySeconds": 200}}},
        {"container": {"readinessProbe": PROBE, "livenessProbe": PROBE}},
        {"volumes": True},
        HIGH,
    ]
    variants = rng.sample(variants, 3)
    objects, needs = [b.priority_class("high", 9), ingress("default/app15", "shop.example.com")], []
    for index, node in enumerate(rng.sample(NODES * 2, 16)):
        name, options = f"app{index}", rng.choice(variants)
        if "volumes" in options:
            objects += attached_volume(name)
            options = mounting(name)
        cpu = rng.choice(["1", "1300m", "1600m", "1900m"]) if seed % 2 else "100m"
        objects += app(name, node, cpu=cpu, **options)
        source = f"{'StatefulSet' if 'build' in options else 'Deployment'}/{name}"
        for target in rng.sample(range(index), min(index, rng.choice([0, 1, 1, 2]))):
            usual = rng.choice([{}, {"label": "inferred"}])
            rare = rng.choice([{"start": True}, {"kind": "ready"}, {"kind": "alive"}, {"kind": "degrades"}])
            needs.append(need(source, f"app{target}", **(rare if rng.random() < 0.1 else usual)))
    return write(folder, objects, needs=needs, podTimings=[{"labels": {"start": "slow"}, "ready": "4m"}])


def compare_with_simulation(paths):
    """Check the estimate of each node failure that has one against its run, and return the names of these nodes."""
    case = resolve_case(paths)
    targets = resolve_suite(case, None, "1h")
    sweep = assess.create_sweep(case, targets, assess.AssessOptions())
    nodes, judge = sweep.node_sets(1), Judge(targets, sweep.classifier)

    def count_downtimes_s(damage):
        judgements = (item for item in judge.judge(damage.impacts, Disruption.NODE) if item.impact.is_downtime)
        return {
            (item.impact.object, item.impact.effect): max(part.downtime_s for part in item.parts or [item])
            for item in judgements
        }

    estimator = DowntimeEstimator(sweep, nodes, has_backoffs=True)
    sweep.evaluate_all(list(estimator.choose_samples()))
    estimated = [failure for failure in nodes if estimator.estimate(failure)]
    for failure in estimated:
        shortest, expected, longest = (count_downtimes_s(estimator.estimate(failure, bound)) for bound in Bound)
        simulated = count_downtimes_s(sweep.evaluate(failure))
        assert expected.keys() == simulated.keys(), failure.name
        for key, downtime_s in simulated.items():
            assert shortest[key] <= downtime_s <= longest[key], (failure.name, key)
            assert expected[key] == pytest.approx(downtime_s, abs=30), (failure.name, key)
        causes, simulated_causes = (
            {impact.object: impact.reason for impact in damage.down if impact.root_object == impact.object}
            for damage in (estimator.estimate(failure), sweep.evaluate(failure))
        )
        assert all(causes[ref].code is simulated_causes[ref].code for ref in causes.keys() & simulated_causes.keys())
    return "".join(failure.name for failure in estimated)


@pytest.mark.parametrize("seed", slow_except([0, 1], range(examples(24))))
def test_estimates_match_the_simulation(tmp_path, seed):
    assert compare_with_simulation(write_random_cluster(tmp_path, seed)) or seed % 2


def plain_apps():
    return [obj for node in NODES for obj in app(f"on-{node}", node)]


BESIDE_DB = {"topologyKey": b.HOSTNAME, "labelSelector": {"matchLabels": {"app": "db"}}}
HAZARDS = {  # further objects, the Model, and the nodes that keep their estimate
    "none": ([], {}, NODES),
    "restart in turn": (
        app("web", "cd", container={"livenessProbe": PROBE}),
        {"needs": [need("Deployment/web", "on-b", kind="alive")]},
        "acdefgh",
    ),
    "start in turn": (app("web", "b"), {"needs": [need("Deployment/web", "on-b", start=True)]}, "acdefgh"),
    "affinity to a pod that stays down": (
        app("db", "b", build=b.stateful_set)
        + app("web", "b", affinity={"podAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [BESIDE_DB]}}),
        {},
        "acdefgh",
    ),
    "alternatives": ([], {"needs": [need("Deployment/on-a", f"on-{node}", group="g") for node in "bc"]}, "adefgh"),
    "quorum": (app("zk", "bbc", build=b.stateful_set, container={"image": "zookeeper:3.9"}), {}, "adefgh"),
    "webhook": ([webhook("on-b")], {}, "acdefgh"),
    "shared volume": (
        [*attached_volume("files"), *app("one", "b", **mounting("files")), *app("two", "b", **mounting("files"))],
        {},
        "acdefgh",
    ),
    "local image": (app("local", "b", container={"imagePullPolicy": "Never", "image": "local:1"}), {}, "acdefgh"),
    "no capacity": (app("large", "b", cpu="3900m", nodeSelector={b.HOSTNAME: "b"}), {}, "acdefgh"),
    "quota": ([b.resource("ResourceQuota", "default/pods", spec={"hard": {"pods": "8"}})], {}, ""),
    "random start": ([], {"podTimings": [{"labels": {"app": "on-b"}, "ready": ["10s", "10m"]}]}, "acdefgh"),
}


@pytest.mark.slow_variations
@pytest.mark.parametrize(("objects", "model", "estimated"), HAZARDS.values(), ids=HAZARDS)
def test_only_a_run_times_what_depends_on_more_than_a_class(tmp_path, objects, model, estimated):
    assert compare_with_simulation(write(tmp_path, [*plain_apps(), *objects], **model)) == estimated


ALL_APPS = {"topologyKey": b.HOSTNAME, "labelSelector": {"matchLabels": {"tier": "apps"}}}
NOT_ON_H = {"nodeSelectorTerms": [{"matchExpressions": [{"key": b.HOSTNAME, "operator": "NotIn", "values": ["h"]}]}]}
PREFERRED = {"preferredDuringSchedulingIgnoredDuringExecution": [{"weight": 50, "podAffinityTerm": ALL_APPS}]}
EVERY_TESTED_FIELD = {
    **HIGH,
    "preemptionPolicy": "PreemptLowerPriority",
    "schedulerName": "default-scheduler",
    "nodeSelector": {"pool": "apps"},
    "topologySpreadConstraints": [ALL_APPS | {"maxSkew": 1, "whenUnsatisfiable": "ScheduleAnyway"}],
    "affinity": {
        "nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": NOT_ON_H},
        "podAffinity": PREFERRED,
        "podAntiAffinity": PREFERRED,
    },
    "volumes": [
        {"name": "scratch", "emptyDir": {}},
        {"name": "settings", "configMap": {"name": "settings"}},
        {"name": "keys", "secret": {"secretName": "keys"}},
        {"name": "labels", "downwardAPI": {"items": []}},
        {"name": "token", "projected": {"sources": []}},
    ],
}


def test_every_allowed_field_is_compared_with_runs():
    in_random_clusters = {"nodeName", "tolerations", "persistentVolumeClaim"}
    compared = in_random_clusters.union(EVERY_TESTED_FIELD, *EVERY_TESTED_FIELD["volumes"])
    assert compared == TESTED_FIELDS | TESTED_VOLUME_FIELDS


@pytest.mark.slow
def test_estimates_hold_for_the_allowed_fields(tmp_path):
    nodes = [b.node(name, cpu=str(2 + row), ready=True, labels={"pool": "apps"}) for row, name in enumerate(NODES)]
    objects = [b.priority_class("high", 9), *app("plain", "d", **HIGH)]
    for node in "abc":
        objects += app(f"on-{node}", node, labels={"tier": "apps"}, **EVERY_TESTED_FIELD)
    assert compare_with_simulation(write(tmp_path, objects, nodes)) == "abcd"


@pytest.mark.parametrize(
    "pod_spec",
    [
        {"topologySpreadConstraints": [ALL_APPS | {"maxSkew": 1, "whenUnsatisfiable": "DoNotSchedule"}]},
        {"affinity": b.anti_affinity("other")},
        {"volumes": [{"name": "data", "ephemeral": {"volumeClaimTemplate": {"spec": b.pvc_spec()}}}]},
        {"volumes": [{"name": "data", "hostPath": {"path": "/srv"}}]},
        {"containers": [b.container(ports=[{"containerPort": 80, "hostPort": 80}])]},
        {"schedulerName": "other"},
        {"runtimeClassName": "gvisor"},
        {"fieldOfALaterRelease": {"a": 1}},
    ],
)
def test_any_other_field_rules_out_an_estimate(pod_spec):
    plain, other = (parse_workload(b.deployment("web", pod_spec=spec)).template for spec in ({}, pod_spec))
    assert has_only_tested_fields(plain)
    assert not has_only_tested_fields(other)


def create_estimator(paths):
    case = resolve_case(paths)
    sweep = assess.create_sweep(case, resolve_suite(case, None, "1h"), assess.AssessOptions())
    failures = {failure.name: failure for failure in sweep.node_sets(1)}
    return DowntimeEstimator(sweep, list(failures.values()), has_backoffs=False), sweep, failures


def test_a_node_whose_pods_fit_nowhere_else_gets_no_estimate(tmp_path):
    nodes = [b.node(name, ready=True) for name in "ab"] + [b.node("c", cpu="16", ready=True)]
    objects = [*app("on-a", "a"), *app("on-b", "b"), *app("large", "c", cpu="8")]
    estimator, sweep, failures = create_estimator(write(tmp_path, objects, nodes))
    sweep.evaluate(failures["a"])
    assert estimator.estimate(failures["b"])
    assert estimator.estimate(failures["c"]) is None


def test_an_estimate_takes_the_longest_run_of_its_class(tmp_path):
    nodes = [b.node(name, ready=True) for name in "abcd"]
    objects = [obj for node in "abcd" for obj in app(f"on-{node}", node)]
    estimator, sweep, failures = create_estimator(write(tmp_path, objects, nodes))
    simulated_s = [sweep.evaluate(failures[name]).down[0].downtime_s for name in "abc"]
    assert min(simulated_s) < max(simulated_s)
    assert estimator.estimate(failures["d"]).down[0].downtime_s == pytest.approx(max(simulated_s))


@pytest.mark.slow
def test_a_control_plane_node_gets_no_estimate(tmp_path):
    nodes = [b.node(name, ready=True, control_plane=name in "abc") for name in NODES]
    assert compare_with_simulation(write(tmp_path, plain_apps(), nodes)) == "defgh"


@pytest.mark.slow
def test_a_client_that_is_down_and_at_risk_may_also_back_off(tmp_path):
    probes = {"readinessProbe": PROBE, "livenessProbe": PROBE}
    clients = [obj for node in NODES for obj in app(f"web-{node}", node, container=probes)]
    backends = [obj for node in NODES for obj in app(f"api-{node}", node, container=probes)]
    needs = [need(f"Deployment/web-{node}", f"api-{node}", label="inferred") for node in NODES]
    assert compare_with_simulation(write(tmp_path, [*clients, *backends], needs=needs)) == NODES


@pytest.fixture
def small_budget(monkeypatch):
    """Let ``survive`` simulate one node failure, and afford two or three more."""
    monkeypatch.setattr(assess, "SWEEP_WORK", 150)
    monkeypatch.setattr(damage_search, "PRINTED_ROWS", 1)


@pytest.mark.slow
def test_every_node_failure_gets_a_duration_and_estimates_are_marked(tmp_path, small_budget):
    stores = [obj for node in "abcd" for obj in app(f"db-{node}", node, build=b.stateful_set)]
    result = gxsim.survive(write(tmp_path, [*plain_apps(), *stores]), sizes=1, score=False)
    assert result.count(ONE_NODE, "estimated") == 7
    causes = list(result.tables["root_causes"].rows())
    assert sorted(row["permanent"] for row in causes) == [False] * 8 + [True] * 4
    assert all(row["permanent"] or 330 < row["downtime_s"] < 370 for row in causes)
    lasts = {risk.outcome for risk in list_risks(result)}
    assert lasts >= {f"down {length} if its node fails (estimated)" for length in ("until repair", "for ~6m")}
    simulated = {damage.label for damage in result.damages if damage.is_simulated}
    for row in causes:
        assert row["estimated"] != (row["failed"][0] in simulated)
        assert row["failed"][0] in row["cause"].replace(";", " ").split()


@pytest.mark.slow
@pytest.mark.parametrize(("limit", "estimates"), [("2m", 7), ("350s", 0), ("380s", 0), ("10m", 7)])
@pytest.mark.parametrize("is_exception", [False, True])
def test_estimates_decide_a_limit_only_beyond_their_margin(tmp_path, small_budget, limit, estimates, is_exception):
    paths = write(tmp_path, [*plain_apps(), *app("db", "a", build=b.stateful_set)])
    options = {"sizes": 1, "score": False, "max_downtime": limit}
    if is_exception:
        options |= {"max_downtime": "2m", "suite": suite(exceptions=[exception("default/on-*", maxDowntime=limit)])}
    result, complete = gxsim.survive(paths, **options), gxsim.survive(paths, most=8, **options)
    assert result.count(ONE_NODE, "estimated") == estimates
    assert (result.verdict, result.assessment.unmet) == (complete.verdict, complete.assessment.unmet)


@pytest.mark.slow
def test_exceptions_for_estimates_accept_the_simulated_outages(tmp_path, small_budget):
    objects = app("everywhere", NODES, container={"image": "cached:1"})
    for node in NODES:
        objects += app(f"on-{node}", node, container={"image": "rare:1" if node == "e" else "cached:1"})
    paths = write(tmp_path, objects, podTimings=[{"pull": "200s"}])
    result, complete = (gxsim.survive(paths, sizes=1, score=False, most=most) for most in (0, 8))
    assert [damage.method for damage in result.damages if damage.label == "e"] == ["estimated"]
    exceptions = propose_exceptions(result.judge, result.assessment.failures, last_day="2999-01-01")
    assert not with_exceptions(complete, exceptions).assessment.has_outage


@pytest.mark.parametrize(("toleration_s", "is_prolonged"), [(330, False), (600, True)])
def test_only_a_dependency_that_is_down_much_longer_prolongs_an_outage(tmp_path, toleration_s, is_prolonged):
    objects = []
    for node in "ab":
        objects += [*app(f"web-{node}", node), *app(f"api-{node}", node, tolerations=tolerating(toleration_s))]
    needs = [need("Deployment/web-b", "api-b")]
    nodes = [b.node(name, ready=True) for name in "abc"]
    estimator, sweep, failures = create_estimator(write(tmp_path, objects, nodes, needs=needs))
    sweep.evaluate(failures["a"])
    [web] = [impact for impact in estimator.estimate(failures["b"]).services if impact.name == "default/web-b"]
    assert (web.own_outage is not None, web.origin is not None) == (is_prolonged, is_prolonged)
