"""Each version rule, tested with one input under several releases."""

import json
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from typing import Any

import numpy as np
import pytest

from gxsim.analysis.fit.placement.place import place
from gxsim.analysis.questions.scenario.result import Result
from gxsim.commands.capacity.headroom.headroom import headroom
from gxsim.commands.changes.whatif.whatif import whatif
from gxsim.commands.inputs.snapshot.anonymise import anonymise_snapshot
from gxsim.kube.state import READY
from gxsim.loader.case import Case
from gxsim.loader.control_plane.versions import NEVER, NO_CHANGE, RULES, VersionRule
from gxsim.model.base.notes import (
    ABOUT_CONTROL_PLANE_NODES,
    ABOUT_OUTAGES,
    ABOUT_RUN_TIMES,
    ASSUMED,
    NO_EFFECT,
    NOT_MODELLED,
    UNKNOWN,
)
from gxsim.model.k8s.release import Release
from gxsim.model.k8s.snapshot_header import SnapshotHeader
from tests.support import devices
from tests.support.builders import Object, pvc, resource, snapshot, storage_class
from tests.support.cases.versions import Site, cron_job, event_times_s, fault, job, live, pod_spec, workload

PROBE = {"readinessProbe": {"tcpSocket": {"port": 80}, "periodSeconds": 10}}


def fewest_ready(result: Result) -> int:
    return min(int(result.timeline.at("pod_ready", time_s).sum()) for time_s in result.timeline.times_s())


def node_of(case: Case, name: str) -> str:
    """Where the first pod of the workload *name* is placed; empty where it is Pending."""
    state = place(case).state
    node = int(state.pod_node[next(row for row, pod in enumerate(state.pod_names) if pod.startswith(name))])
    return state.nodes[node].name if node >= 0 else ""


def listed(case: Case, subject: str) -> list[str]:
    """Under which titles every answer lists *subject*."""
    return [note.category for note in place(case).beginning.notes if note.subject == subject and not note.about]


# ---- what is looked at, for each rule -------------------------------------------------------------------------------


def seconds_until_noticed(site: Site) -> int:
    """From the pass of the node lifecycle controller that sees the last renewal; it looks every 5 s."""
    site = replace(site, model={"kubelet": {"leaseRenew": "1s"}})
    times_s, values = site.run(faults=[fault("node-crash", "b")]).timeline.changes("node_ready").for_row(1)
    return int((times_s[values != READY][0] - 99) // 10 * 10)


def api_outlives_kubelet(site: Site) -> bool:
    return bool(site.run(faults=[fault("kubelet-stop", "a")]).timeline.levels("apiserver_up")[1].min())


def api_outlives_node(site: Site) -> bool:
    return bool(site.run(faults=[fault("node-crash", "a")]).timeline.levels("apiserver_up")[1].min())


def api_outlives_one_of_two_servers(site: Site) -> bool:
    return api_outlives_node(replace(site, servers=2))


def node_stays(site: Site) -> bool:
    return bool(site.run(faults=[fault("node-terminate", "b")]).state.node_exists[1])


def finished_pods_kept(site: Site) -> int:
    pods = [
        {**resource("Pod", "", spec=pod_spec(nodeName="b"), status={"phase": "Succeeded"}), "metadata": metadata}
        for metadata in ({"name": f"p{number}", "namespace": "default", "uid": f"{number}"} for number in range(1003))
    ]
    return int(site.run(*pods, faults=[], horizon="1m").state.pod_exists.sum())


def time_zone_of_host(site: Site) -> bool:
    notes = site.run(cron_job(), faults=[]).beginning.notes
    return "K3s host" in next(note.reason for note in notes if note.subject == "controlPlane.timeZone")


def stateful_set(most: int | str = 2, policy: str = "Parallel") -> Object:
    strategy = {"type": "RollingUpdate", "rollingUpdate": {"maxUnavailable": most}}
    return workload("StatefulSet", "db", replicas=5, podManagementPolicy=policy, updateStrategy=strategy)


ROLLOUT = {"kind": "Operation", "action": "rollout-restart", "selector": {"workloads": ["sts/db"]}, "at": "100s"}


def waits_for_min_ready(site: Site) -> bool:
    db = workload("StatefulSet", "db", replicas=2, minReadySeconds=60, podManagementPolicy="Parallel")
    first_s, second_s = event_times_s(site.run(db, faults=[ROLLOUT]), "Killing")
    return second_s - first_s >= 60


def fewest_ready_in_rollout(site: Site) -> tuple[int, bool]:
    result = site.run(stateful_set(), faults=[ROLLOUT])
    return fewest_ready(result), NO_EFFECT in listed(result.case, "StatefulSet default/db")


def fewest_ready_in_recreation(site: Site) -> int | None:
    db = workload("StatefulSet", "db", replicas=3, updateStrategy={"type": "Recreate"})
    return fewest_ready(site.run(db, faults=[ROLLOUT])) if site.case(db).cluster.workloads else None


def listed_of_parallel_rollout(site: Site) -> list[str]:
    return listed(site.case(stateful_set(1), faults=[ROLLOUT]), "StatefulSet default/db")


def listed_of_server_that_returns(site: Site) -> list[str]:
    return listed(site.case(faults=[fault("node-stop", "a", duration="2m")]), "NodeControllerLeaseCircuitBreaker")


def seconds_from_room_to_binding(site: Site) -> float:
    """A new pod finds its node cordoned at 101 s, which ends a quarter of a second later."""
    scale = {**ROLLOUT, "action": "scale", "selector": {"workloads": ["web"]}, "parameters": {"replicas": 1}}
    faults = [fault("node-cordon", "b", duration="1250ms"), {**scale, "at": "101s"}]
    result = site.run(workload("Deployment", "web", pod_spec("b"), replicas=0), faults=faults)
    return event_times_s(result, "Scheduled")[0] - 101.25


TOO_LARGE = workload("Deployment", "web", pod_spec(resources={"requests": {"cpu": "5"}}))


def gpu_pod_runs(site: Site) -> bool:
    nodes = site.nodes()
    for node in nodes:
        node["spec"]["taints"] = [{"key": "nvidia.com/gpu", "value": "present", "effect": "NoSchedule"}]
        node["status"]["allocatable"]["nvidia.com/gpu"] = "1"
    pod = pod_spec(container={"resources": {"limits": {"nvidia.com/gpu": "1"}}})
    return bool(node_of(site.case(*nodes, workload("Deployment", "web", pod)), "web"))


def pod_too_large_as_a_whole(site: Site) -> tuple[str, list[str]]:
    case = site.case(TOO_LARGE)
    return node_of(case, "web"), listed(case, "Deployment default/web")


def node_for_pod_that_improves_balance(site: Site) -> str:
    """With the pod, a is less balanced than b and c; but only a is more balanced than before."""
    fill = [("a", "2", "0"), ("b", "1", "2Gi"), ("c", "1", "2Gi")]
    pods = [resource("Pod", node, spec=pod_spec("", cpu, memory, nodeName=node)) for node, cpu, memory in fill]
    return node_of(site.case(*pods, workload("Deployment", "web", pod_spec("", "0", "1Gi"))), "web")


def with_claim(*storage: Object, provisioner: str = "lvm.example.org") -> list[Object]:
    claim = {"storageClassName": "s", "accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "10Gi"}}}
    return [
        resource(
            "StorageClass", "s", "storage.k8s.io/v1", provisioner=provisioner, volumeBindingMode="WaitForFirstConsumer"
        ),
        workload("StatefulSet", "db", volumeClaimTemplates=[{"metadata": {"name": "data"}, "spec": claim}]),
        *storage,
    ]


def node_for_new_volume(site: Site) -> str:
    driver = resource("CSIDriver", "lvm.example.org", "storage.k8s.io/v1", spec={"storageCapacity": True})
    capacities = [
        resource("CSIStorageCapacity", node, "storage.k8s.io/v1", storageClassName="s", maximumVolumeSize="15Gi")
        | {"capacity": size, "nodeTopology": {"matchLabels": {"kubernetes.io/hostname": node}}}
        for node, size in (("a", "20Gi"), ("b", "30Gi"), ("c", "100Gi"))
    ]
    return node_of(site.case(*with_claim(driver, *capacities)), "db")


RULES_OF_RESTART = {
    "restartPolicy": "Never",
    "restartPolicyRules": [{"action": "Restart", "exitCodes": {"operator": "In", "values": [42]}}],
}
RESTARTING = workload("Deployment", "web", pod_spec(container=RULES_OF_RESTART))


def class_of_waiting_pvc(site: Site) -> str | None:
    default = storage_class("block", metadata={"annotations": {"storageclass.kubernetes.io/is-default-class": "true"}})
    return site.case(*snapshot(default, pvc("default/data"))).cluster.claims[0].storage_class


def listed_with_older_node(site: Site) -> int:
    nodes = site.nodes()
    nodes[2]["status"]["nodeInfo"]["kubeletVersion"] = "v1.34.1"
    return len(listed(site.case(*nodes, RESTARTING), "Deployment default/web"))


def listed_of(item: Object, *others: Object) -> Callable[[Site], list[str]]:
    def categories(site: Site) -> list[str]:
        subject = f"{item['kind']} default/{item['metadata']['name']}"
        return [note.category for note in place(site.case(item, *others)).beginning.notes if note.subject == subject]

    return categories


CLAIMING = workload("Deployment", "web", pod_spec(resourceClaims=[{"name": "gpu", "resourceClaimName": "gpu"}]))
GANG = workload("Deployment", "web", pod_spec(workloadRef={"name": "w", "podGroup": "g"}))
NEAR = resource(
    "Service", "web", spec={"selector": {"app": "web"}, "ports": [{"port": 80}], "trafficDistribution": "PreferClose"}
)
RESIZING = live(
    resource("Pod", "web", spec=pod_spec(nodeName="b")),
    status={"phase": "Running", "conditions": [{"type": "PodResizePending", "status": "True", "reason": "Deferred"}]},
)


def devices_of_first_node(site: Site) -> int:
    resource_name = "deviceclass.resource.kubernetes.io/gpu"
    amounts = {"resources": {"limits": {resource_name: "1"}}}
    web = workload("Deployment", "web", pod_spec(container=amounts))
    nodes = site.case(web, devices.device_class(), devices.resource_slice("a", 2)).cluster.nodes
    return nodes[0].allocatable.get(resource_name, 0)


def is_named_as_newer(site: Site) -> bool:
    return any("after Kubernetes" in note.subject for note in site.case(workload("Deployment", "web")).notes)


def listed_of_gang(site: Site) -> tuple[list[str], list[str]]:
    return listed_of(GANG)(site), listed_of(live(GANG))(site)


def pressures(site: Site) -> list[str]:
    """Which of three shortages on b lead to an eviction."""
    web = workload("Deployment", "web", pod_spec("b"))
    shortages = {
        "12 % of disk": ({}, [fault("disk-fill", "b", kind="IOChaos", parameters={"percent": "88%"})]),
        "8 % of disk": ({}, [fault("disk-fill", "b", kind="IOChaos", parameters={"percent": "92%"})]),
        "500Mi": ({"hostUsage": [{"cpu": "0", "memory": "8588Mi", "source": "chosen"}]}, []),
    }
    results = {name: replace(site, model=model).run(web, faults=faults) for name, (model, faults) in shortages.items()}
    return [name for name, result in results.items() if event_times_s(result, "Evicted")]


def fewest_ready_after_restart(site: Site) -> int:
    """Of a pod with a probe and one without."""
    probed = workload("Deployment", "web", pod_spec("b", container=PROBE))
    result = site.run(probed, workload("Deployment", "plain", pod_spec("b")), faults=[RESTART])
    assert result.state.pod_ready.sum() == 2
    return fewest_ready(result)


RESTART = fault("kubelet-stop", "b", duration="5s")


def replaced_at_reboot(site: Site) -> list[bool]:
    """Whether a pod is replaced when its node reboots for a minute: an ordinary node, and a Spot VM."""
    web, answers = workload("Deployment", "web"), []
    for labels in ({}, {"cloud.google.com/gke-spot": "true"}):
        result = replace(site, servers=0, labels=labels).run(web, faults=[fault("node-reboot", "a", duration="1m")])
        answers.append(100.0 in event_times_s(result, "Scheduled"))
    return answers


def job_fails_on_lost_node(site: Site) -> bool:
    site = replace(site, servers=0, model={"podTimings": [{"run": "1h"}]})
    result = site.run(job(backoffLimit=0, parallelism=3), faults=[fault("node-crash", "b")], horizon="20m")
    return bool(event_times_s(result, "BackoffLimitExceeded"))


def seconds_until_drained_of_job(site: Site) -> int:
    site = replace(site, model={"podTimings": [{"run": "1h"}]})
    return round(event_times_s(site.run(job(parallelism=3), faults=[fault("node-drain", "b")]), "NodeDrained")[0] - 100)


INDEXED = {"completionMode": "Indexed", "completions": 2}
EKS, GKE, AKS = "v1.34.1-eks-113cf36", "v1.34.1-gke.1080000", "v1.34.1-aks"
KUBEADM, K3S, RKE2 = "v1.34.1", "v1.34.1+k3s1", "v1.34.1+rke2r1"
OUTCOMES: dict[str, tuple[Callable[[Site], Any], dict[str, Any]]] = {
    "tolerations for extended resources": (gpu_pod_runs, {KUBEADM: False, EKS: True, GKE: True, AKS: True}),
    "node monitor grace period": (seconds_until_noticed, {"v1.31.9": 40, "v1.32.0": 50}),
    "control-plane processes": (api_outlives_kubelet, {K3S: False, KUBEADM: True, RKE2: True}),
    "control-plane location": (api_outlives_node, {KUBEADM: False, EKS: True, GKE: True, AKS: True}),
    "control-plane datastore": (api_outlives_one_of_two_servers, {K3S: True, KUBEADM: False}),
    "Node of a terminated instance": (node_stays, {KUBEADM: True, EKS: False}),
    "terminated pod garbage collection": (finished_pods_kept, {RKE2: 1000, K3S: 1003}),
    "CronJob time zone": (time_zone_of_host, {K3S: True, KUBEADM: False}),
    "Job completion": (job_fails_on_lost_node, {"v1.30.9": True, "v1.31.0": False}),
    "failed pods during a back-off": (seconds_until_drained_of_job, {"v1.31.9": 1, "v1.36.2": 11}),
    "failed pods during a back-off, fixed": (seconds_until_drained_of_job, {"v1.36.2": 11, "v1.37.0": 1}),
    "podReplacementPolicy of Jobs": (
        listed_of(job(podReplacementPolicy="Failed")),
        {"v1.28.9": [NO_EFFECT, UNKNOWN], "v1.29.0": [UNKNOWN]},
    ),
    "backoffLimitPerIndex of Jobs": (
        listed_of(job(**INDEXED, backoffLimitPerIndex=1)),
        {"v1.28.9": [NO_EFFECT, UNKNOWN], "v1.29.0": [UNKNOWN]},
    ),
    "successPolicy of Jobs": (
        listed_of(job(**INDEXED, successPolicy={"rules": [{"succeededCount": 1}]})),
        {"v1.30.9": [NO_EFFECT, UNKNOWN], "v1.31.0": [UNKNOWN]},
    ),
    "maxUnavailable of StatefulSets": (
        fewest_ready_in_rollout,
        {"v1.35.3": (3, False), "v1.35.4": (4, True), "v1.36.2": (4, True), "v1.37.0": (3, False)},
    ),
    "Recreate strategy of StatefulSets": (fewest_ready_in_recreation, {"v1.37.9": None, "v1.38.0": 0}),
    "minReadySeconds of parallel StatefulSets": (waits_for_min_ready, {"v1.33.5": False, "v1.34.0": True}),
    "stuck rollouts of StatefulSets": (listed_of_parallel_rollout, {"v1.35.3": [NOT_MODELLED], "v1.37.0": []}),
    "stale node leases": (listed_of_server_that_returns, {"v1.36.2": [], "v1.37.0": [NOT_MODELLED]}),
    "scheduler back-off": (seconds_from_room_to_binding, {"v1.32.9": 0.75, "v1.33.0": 0.0}),
    "pod-level resources": (pod_too_large_as_a_whole, {"v1.33.5": ("a", [NO_EFFECT]), "v1.34.0": ("", [])}),
    "balanced allocation score": (node_for_pod_that_improves_balance, {"v1.35.4": "b", "v1.36.0": "a"}),
    "storage capacity score": (node_for_new_volume, {"v1.36.2": "a", "v1.37.0": "c"}),
    "node declared features": (listed_with_older_node, {"v1.35.4": 1, "v1.36.0": 2}),
    "dynamic resource allocation": (listed_of(CLAIMING), {"v1.33.5": [NO_EFFECT], "v1.34.0": [NOT_MODELLED]}),
    "newer versions": (is_named_as_newer, {"v1.38.9": False, "v1.39.0": True}),
    "devices as extended resources": (devices_of_first_node, {"v1.35.9": 0, "v1.36.0": 2}),
    "retroactive default StorageClass": (class_of_waiting_pvc, {"v1.25.9": None, "v1.26.0": "block"}),
    "gang scheduling": (listed_of_gang, {"v1.37.0": ([NO_EFFECT], [NOT_MODELLED])}),
    "eviction thresholds": (
        pressures,
        {
            KUBEADM: ["12 % of disk", "8 % of disk"],
            K3S: [],
            EKS: ["8 % of disk"],
            "v1.28.9-aks": ["8 % of disk", "500Mi"],
            "v1.29.0-aks": ["8 % of disk"],
        },
    ),
    "kubelet restart": (fewest_ready_after_restart, {"v1.34.3": 1, "v1.35.0": 2}),
    "graceful node shutdown": (
        replaced_at_reboot,
        {"v1.33.5-eks-113cf36": [False, False], EKS: [True, True], GKE: [False, True], AKS: [False, False]},
    ),
    "in-place pod resize": (listed_of(RESIZING), {"v1.32.9": [], "v1.33.0": [NOT_MODELLED]}),
    "container restart rules": (listed_of(RESTARTING), {"v1.34.3": [NO_EFFECT], "v1.35.0": [NOT_MODELLED]}),
    "traffic distribution": (
        listed_of(NEAR, workload("Deployment", "web", pod_spec())),
        {"v1.30.9": [NO_EFFECT], "v1.31.0": [NOT_MODELLED]},
    ),
}


@pytest.mark.slow_variations
@pytest.mark.parametrize(("name", "version"), [(name, version) for name in OUTCOMES for version in OUTCOMES[name][1]])
def test_a_rule_follows_the_release_of_the_nodes(tmp_path: Path, name: str, version: str) -> None:
    look, outcomes = OUTCOMES[name]
    assert look(Site(tmp_path, version)) == outcomes[version]


@pytest.mark.parametrize("rule", [rule for rule in RULES if rule.status != NO_CHANGE], ids=lambda rule: rule.name)
def test_each_row_has_two_releases_with_different_outcomes(rule: VersionRule) -> None:
    outcomes = OUTCOMES[rule.name][1]
    within = [outcome for version, outcome in outcomes.items() if rule.applies(Release.parse(version))]
    outside = [outcome for version, outcome in outcomes.items() if not rule.applies(Release.parse(version))]
    if rule.since == NEVER:  # no release has it: a manifest, and an object of a cluster whose gate is on
        within, outside = zip(*outside, strict=True)
    assert any(one != other for one in within for other in outside)


def test_a_row_that_changes_no_answer_sets_and_lists_nothing() -> None:
    assert [r.name for r in RULES if r.status == NO_CHANGE and (r.values or r.concerns or r.fields)] == []


# ---- beside the table -----------------------------------------------------------------------------------------------


@pytest.mark.parametrize(("policy", "starts"), [("OrderedReady", 3), ("Parallel", 1)])
def test_recreate_starts_pods_by_their_policy_once_all_old_ones_are_gone(
    tmp_path: Path, policy: str, starts: int
) -> None:
    db = workload("StatefulSet", "db", replicas=3, podManagementPolicy=policy, updateStrategy={"type": "Recreate"})
    result = Site(tmp_path, "v1.38.0").run(db, faults=[ROLLOUT])
    stopped_s, scheduled_s = event_times_s(result, "Killing"), event_times_s(result, "Scheduled")
    assert (len(stopped_s), len(set(stopped_s)), len(scheduled_s), len(set(scheduled_s))) == (3, 1, 3, starts)
    assert min(scheduled_s) >= max(stopped_s)


@pytest.mark.slow_variations
@pytest.mark.parametrize("version", ["v1.33.5", "v1.35.1", "v1.37.2", "v1.37.2+k3s1", EKS, GKE, AKS])
def test_answers_list_no_rule_that_their_input_does_not_concern(tmp_path: Path, version: str) -> None:
    objects = [workload("Deployment", "web"), stateful_set(1), cron_job("*/5 * * * *")]
    started = Site(tmp_path, version).run(*objects, faults=[fault("node-crash", "b")]).beginning
    relevant = ("", *ABOUT_OUTAGES, ABOUT_RUN_TIMES, ABOUT_CONTROL_PLANE_NODES)
    assert not [note for note in started.notes if note.about in relevant and note.category != UNKNOWN]


@pytest.mark.slow
def test_cron_jobs_without_a_time_zone_start_by_that_of_the_model(tmp_path: Path) -> None:
    site = Site(tmp_path, K3S, model={"controlPlane": {"timeZone": "Europe/Berlin"}})
    for spec, hour in (({}, 1), ({"timeZone": "Etc/UTC"}, 2)):
        result = site.run(cron_job("0 2 * * *", **spec), faults=[], horizon="3h")
        assert event_times_s(result, "SuccessfulCreate")[0] == pytest.approx(hour * 3600, abs=1)
        assert listed(result.case, "controlPlane.timeZone") == []


def test_the_time_zone_is_listed_for_runs_in_which_it_matters(tmp_path: Path) -> None:
    site, subject = Site(tmp_path, K3S), "controlPlane.timeZone"
    assert listed(site.case(cron_job(), faults=[]), subject) == [ASSUMED]
    assert listed(site.case(cron_job(timeZone="Etc/UTC"), faults=[]), subject) == []
    assert listed(site.case(cron_job()), subject) == []


def test_thresholds_are_listed_for_runs_in_which_a_disk_fills(tmp_path: Path) -> None:
    fill = fault("disk-fill", "b", kind="IOChaos", parameters={"percent": "92%"})
    assert listed(Site(tmp_path, KUBEADM).case(faults=[fill]), "kubelet.evictionHard") == [ASSUMED]


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("most", "policy", "ready"), [("50%", "Parallel", 3), ("10%", "Parallel", 4), (3, "OrderedReady", 2)]
)
def test_a_model_turns_max_unavailable_on(tmp_path: Path, most: int | str, policy: str, ready: int) -> None:
    site = Site(tmp_path, "v1.33.5", model={"controlPlane": {"maxUnavailableStatefulSet": True}})
    result = site.run(stateful_set(most, policy), faults=[ROLLOUT])
    assert (fewest_ready(result), len(event_times_s(result, "Killing")), result.state.pod_ready.sum()) == (ready, 5, 5)


def test_a_pod_on_a_lost_node_counts_against_max_unavailable(tmp_path: Path) -> None:
    faults = [fault("node-crash", "c"), {**ROLLOUT, "at": "200s"}]
    result = Site(tmp_path, "v1.37.0").run(stateful_set(), faults=faults)
    assert (fewest_ready(result), len(event_times_s(result, "Killing"))) == (3, 4)


def test_a_max_unavailable_that_is_no_amount_is_left_out(tmp_path: Path) -> None:
    assert Site(tmp_path, "v1.37.0").case(stateful_set("many")).cluster.workloads == ()


def test_pod_level_resources_count_where_the_snapshot_or_the_model_shows_the_gate(tmp_path: Path) -> None:
    site = Site(tmp_path, "v1.33.5")
    shown = live(resource("Pod", "p", spec=pod_spec(nodeName="a", resources={"requests": {"cpu": "1"}})))
    assert node_of(site.case(shown, TOO_LARGE), "web") == ""
    assert node_of(replace(site, model={"controlPlane": {"podLevelResources": True}}).case(TOO_LARGE), "web") == ""


def test_a_manifest_that_only_adds_dropped_resources_rolls_nothing_out(tmp_path: Path) -> None:
    case = Site(tmp_path, "v1.33.5").case(live(workload("Deployment", "web")), TOO_LARGE)
    assert [note.category for note in case.notes if note.subject == "Deployment default/web"] == [NO_EFFECT]


@pytest.mark.slow
def test_manifests_of_a_question_lose_their_pod_level_resources_too(tmp_path: Path) -> None:
    (tmp_path / "new.json").write_text(json.dumps(TOO_LARGE))
    fits = [
        headroom(Site(tmp_path, version).case(), podspec=tmp_path / "new.json").fits.columns["fits"][0] > 0
        for version in ("v1.33.5", "v1.34.0")
    ]
    assert fits == [True, False]


def test_volumes_that_exist_score_by_what_the_claim_leaves_of_them(tmp_path: Path) -> None:
    def volume(node: str, size: str) -> Object:
        term = {"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "In", "values": [node]}]}
        spec = {"storageClassName": "s", "accessModes": ["ReadWriteOnce"], "capacity": {"storage": size}}
        spec |= {"local": {"path": "/data"}, "nodeAffinity": {"required": {"nodeSelectorTerms": [term]}}}
        return resource("PersistentVolume", node, spec=spec)

    objects = with_claim(volume("a", "10Gi"), volume("b", "40Gi"), provisioner="kubernetes.io/no-provisioner")
    assert [node_of(Site(tmp_path, version).case(*objects), "db") for version in ("v1.36.2", "v1.37.0")] == ["a", "b"]


def test_a_pod_is_ready_again_within_a_period_of_its_probe_after_a_restart_of_its_kubelet(tmp_path: Path) -> None:
    web = workload("Deployment", "web", pod_spec("b", container=PROBE))
    times_s, ready = Site(tmp_path, KUBEADM).run(web, faults=[RESTART]).timeline.changes("pod_ready").for_row(0)
    assert (ready.tolist(), times_s[1]) == ([True, False, True], 105)
    assert 106 <= times_s[2] <= 116


def test_a_gracefully_rebooted_node_gets_its_daemon_pod_back(tmp_path: Path) -> None:
    state = (
        Site(tmp_path, EKS).run(workload("DaemonSet", "agent"), faults=[fault("node-reboot", "a", duration="1m")]).state
    )
    assert np.sort(state.pod_node[state.pod_exists & state.pod_ready]).tolist() == [0, 1, 2]


@pytest.mark.parametrize("version", [EKS, GKE, AKS])
def test_an_anonymised_snapshot_has_the_same_rules(tmp_path: Path, version: str) -> None:
    site = Site(tmp_path, version, labels={"cloud.google.com/gke-spot": "true"})
    before, after = site.case(), site.case(*anonymise_snapshot(site.nodes(), SnapshotHeader()).objects)
    assert (after.model, after.cluster.nodes[0].is_spot) == (before.model, True)


@pytest.mark.slow
def test_changes_of_a_what_if_lose_their_pod_level_resources_too(tmp_path: Path) -> None:
    (tmp_path / "new.json").write_text(json.dumps(TOO_LARGE))
    pending = []
    for version in ("v1.33.5", "v1.34.0"):
        case = Site(tmp_path, version).case(workload("Deployment", "web"))
        pending.append(len(whatif(case, apply=str(tmp_path / "new.json")).after.beginning.pending))
    assert pending == [0, 1]
