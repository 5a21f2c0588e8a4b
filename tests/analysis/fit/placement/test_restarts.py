"""Running pods that could not be recreated: each test changes one thing in a snapshot and checks the affected pods."""

import json
from pathlib import Path

import pytest

import gxsim
from gxsim.analysis.fit.placement.place import place_case
from gxsim.analysis.fit.placement.restart_tables import build_not_restartable_table
from gxsim.commands.changes.check.check import CheckResult, load_for_check
from gxsim.commands.changes.check.rules.pod_security_rules import pod_security_findings, rejected_pod_findings
from gxsim.commands.changes.check.rules.restart_rules import describe_restart_gaps, restart_findings
from gxsim.commands.changes.review.base.inspection import Inspection
from gxsim.loader.case import Case
from gxsim.loader.load_options import LoadOptions
from gxsim.model.base.table import Table
from tests.support import builders
from tests.support.builders import Object
from tests.support.cases.admission import (
    LABELS,
    Change,
    live,
    members,
    name,
    namespace,
    no_claim,
    node,
    of_claim,
    of_shop,
    one,
    quota_of_pods,
    recording,
    running,
    saved,
    snapshot,
    spec,
    values,
    web,
)
from tests.support.cases.security import SNAPSHOT

pytestmark = pytest.mark.usefixtures("findings_without_fixes")


def baseline(items: list[Object]) -> list[Object]:
    one(items, "Namespace", "monitoring")["metadata"]["labels"]["pod-security.kubernetes.io/enforce"] = "baseline"
    return [pod for pod in running(items, "monitoring") if any(values(pod["spec"], "hostPath", "hostNetwork"))]


def deleted_claim(items: list[Object]) -> list[Object]:
    metadata = one(items, "PersistentVolumeClaim", "monitoring/loki-data")["metadata"]
    metadata["deletionTimestamp"] = metadata["creationTimestamp"]
    return of_claim(items, "loki-data")


def lost_claim(items: list[Object]) -> list[Object]:
    one(items, "PersistentVolumeClaim", "fabric/orderer-data-orderer0-0")["status"]["phase"] = "Lost"
    return of_claim(items, "orderer-data-orderer0-0")


def no_volume(items: list[Object]) -> list[Object]:
    claim = one(items, "PersistentVolumeClaim", "fabric/orderer-data-orderer0-0")
    items.remove(one(items, "PersistentVolume", claim["spec"]["volumeName"]))
    return of_claim(items, "orderer-data-orderer0-0")


def no_config_map(items: list[Object]) -> list[Object]:
    items.remove(one(items, "ConfigMap", "backend-mainnet/backend"))
    fields = "configMap", "configMapRef", "configMapKeyRef"
    pods = running(items, "backend-mainnet")
    return [pod for pod in pods if any(ref["name"] == "backend" for ref in values(pod["spec"], *fields))]


def no_priority_class(items: list[Object]) -> list[Object]:
    items.remove(one(items, "PriorityClass", "testnet"))
    return [pod for pod in running(items) if pod["spec"].get("priorityClassName") == "testnet"]


def no_account(items: list[Object]) -> list[Object]:
    items.remove(one(items, "ServiceAccount", "backend-devnet/service-default"))
    return [pod for pod in running(items, "backend-devnet") if pod["spec"]["serviceAccountName"] == "service-default"]


def terminating(items: list[Object]) -> list[Object]:
    metadata = one(items, "Namespace", "backend-devnet")["metadata"]
    metadata["deletionTimestamp"] = metadata["creationTimestamp"]
    return running(items, "backend-devnet")


def tied(items: list[Object], host: str) -> list[Object]:
    """The pods on *host* that a local volume or a selector keeps there."""
    pods = (pod for pod in running(items) if pod["spec"]["nodeName"] == host)
    selectors = [obj["metadata"]["labels"].items() for obj in items if obj["kind"] == "Node" and name(obj) != host]
    return [
        pod
        for pod in pods
        if any(values(pod["spec"], "claimName"))
        or not any(pod["spec"].get("nodeSelector", {}).items() <= labels for labels in selectors)
    ]


def cordon(items: list[Object]) -> list[Object]:
    one(items, "Node", "srv1089624")["spec"]["unschedulable"] = True
    return tied(items, "srv1089624")


def taint(items: list[Object]) -> list[Object]:
    one(items, "Node", "srv1089624")["spec"]["taints"] = [{"key": "later", "effect": "NoSchedule"}]
    daemons = [pod for pod in running(items) if "matchFields" in str(pod["spec"].get("affinity"))]
    pods = [*tied(items, "srv1089624"), *(pod for pod in daemons if pod["spec"]["nodeName"] == "srv1089624")]
    any_taint = {"operator": "Exists"}, {"operator": "Exists", "effect": "NoSchedule"}
    return [pod for pod in pods if not any(toleration in any_taint for toleration in pod["spec"]["tolerations"])]


CHANGES: dict[str, tuple[Change, str, str]] = {  # with the stage, and words of the reason
    "Pod Security": (baseline, "admission", 'violates PodSecurity "baseline:'),
    "quota": (quota_of_pods(-8), "admission", "exceeded quota: backend-testnet, requested: pods=1, used: pods=7,"),
    "claim": (no_claim, "volume", 'persistentvolumeclaim "loki-data" not found'),
    "claim being deleted": (deleted_claim, "volume", 'persistentvolumeclaim "loki-data" is being deleted'),
    "lost claim": (lost_claim, "volume", "bound to non-existent persistentvolume"),
    "volume": (no_volume, "volume", "bound to non-existent persistentvolume"),
    "ConfigMap": (no_config_map, "kubelet", 'configmap "backend" not found'),
    "PriorityClass": (no_priority_class, "admission", "no PriorityClass with name testnet was found"),
    "ServiceAccount": (no_account, "admission", 'serviceaccount "service-default" not found'),
    "namespace": (terminating, "admission", "because it is being terminated"),
    "cordon": (cordon, "scheduler", "1 node(s) were unschedulable"),
    "taint": (taint, "scheduler", "1 node(s) had untolerated taint"),
}
UNRELATED_KINDS = ("Event", "EndpointSlice", "NetworkPolicy", "Service", "Ingress")  # no pod needs them to start


def changed(folder: Path, change: Change) -> tuple[Path, list[Object]]:
    whole = json.loads(recording())
    whole["items"] = [obj for obj in whole["items"] if obj["kind"] not in UNRELATED_KINDS]
    pods = change(whole["items"])
    (folder / "cluster.json").write_text(json.dumps(whole, indent=1))
    return folder / "cluster.json", pods


def inspect_restarts(case: Case) -> tuple[Inspection, Table]:
    """Return what the rules of ``check`` see and its table ``not_restartable``, without simulating node failures."""
    inspection = Inspection(place_case(case), case.objects)
    return inspection, build_not_restartable_table(case, inspection.state, inspection.restarts, "")


def stopped(table: Table) -> list[Object]:
    return [row for row in table.rows() if row["stops"]]


def findings(checked: CheckResult) -> list[Object]:
    return [row for row in checked.findings.rows() if row["rule"] == "restart"]


def list_unknown_needs(paths):
    """List the running pods with each thing that their replacements need but the input does not show."""
    case = load_for_check(paths, LoadOptions())
    inspection = Inspection(place_case(case), case.objects)
    return [
        (inspection.state.pod_key(pod), need) for pod, needs in inspection.restarts.unknown.items() for need in needs
    ]


@pytest.mark.slow
def test_the_unchanged_snapshot_has_no_error_and_its_secrets_are_unknown() -> None:
    pods, checked = running(json.loads(recording())["items"]), gxsim.check(SNAPSHOT)
    with_secret = {name(pod) for pod in pods if any(values(pod["spec"], "secret", "secretRef", "secretKeyRef"))}
    bare = [name(pod) for pod in pods if "ownerReferences" not in pod["metadata"]]
    assert [(row["pod"], row["stops"]) for row in checked.not_restartable.rows()] == [(pod, False) for pod in bare]
    assert {(pod, need.kind) for pod, need in list_unknown_needs(SNAPSHOT)} == {(p, "Secret") for p in with_secret}
    assert "65 of 86 running pods" in " ".join(checked.unknown)
    assert [row["severity"] for row in findings(checked)] == ["warning"]


@pytest.mark.slow
@pytest.mark.parametrize("spare", [0, -1])
def test_a_pod_frees_its_own_share_of_a_quota_and_no_more(tmp_path: Path, spare: int) -> None:
    path, pods = changed(tmp_path, quota_of_pods(spare))
    _, not_restartable = inspect_restarts(gxsim.load(path))
    assert {row["pod"] for row in stopped(not_restartable)} == set(map(name, pods))


@pytest.mark.slow
@pytest.mark.parametrize("what", CHANGES)
@pytest.mark.usefixtures("few_scheduling_orders")
def test_check_names_exactly_the_pods_concerned_and_they_stay_away_after_a_loss(tmp_path: Path, what: str) -> None:
    change, stage, words = CHANGES[what]
    path, pods = changed(tmp_path, change)
    case = gxsim.load(path)
    inspection, not_restartable = inspect_restarts(case)
    rows = stopped(not_restartable)
    assert {row["pod"] for row in rows} == set(map(name, pods)) != set()
    lines = path.read_text().splitlines()
    for row in rows:
        field = row["field"].partition(" of ")[0].rpartition(".")[2].partition("[")[0]
        assert (row["stage"], words in row["reason"], f'"{field}"' in lines[row["line"] - 1]) == (stage, True, True)
    reported = [*restart_findings(inspection), *pod_security_findings(inspection), *rejected_pod_findings(inspection)]
    errors = [(finding.object, finding.rule) for finding in reported if finding.severity == "error"]
    rule = "pod-security" if change is baseline else "restart"
    assert sorted(errors) == sorted({(row["workload"], rule) for row in rows})

    host = rows[0]["node"]
    lost, answer = [row for row in rows if row["node"] == host], gxsim.lose(case, host, duration_s="20m", advise=False)
    assert stopped(answer.not_restartable) == lost
    away = {row["workload"] for row in answer.missing_pods.rows() if row["for_good"] and row["cause"] != "bare pod"}
    assert away == {row["workload"] for row in lost if row["kind"] != "DaemonSet"}  # their pods are never deleted


def configured(folder: Path, *others: Object, **container: object) -> Path:
    root = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "kube-root-ca.crt", "namespace": "shop"}}
    return saved(folder, [*snapshot(namespace(), spec(**container)), *map(live, (root, *others))])


def secret(title: str, **data: str) -> Object:
    return {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": title, "namespace": "shop"}, "data": data}


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("others", "optional", "reasons", "unknown"),
    [
        ([], False, [], ["Secret shop/db"]),
        ([secret("other")], False, [], ["Secret shop/db"]),
        ([secret("other")], True, [], []),
        ([secret("db", user="eA==")], False, ["couldn't find key password in Secret shop/db"], []),
        ([secret("db")], False, [], ["key password of Secret shop/db"]),
        ([secret("db", password="eA==")], False, [], []),
    ],
)
def test_a_secret_is_missing_only_where_the_input_shows_that(
    tmp_path: Path, others: list[Object], optional: bool, reasons: list[str], unknown: list[str]
) -> None:
    variable = {"name": "P", "valueFrom": {"secretKeyRef": {"name": "db", "key": "password", "optional": optional}}}
    path = configured(tmp_path, *others, env=[variable])
    assert [*gxsim.check(path).not_restartable.columns["reason"]] == reasons
    assert [need.subject for _, need in list_unknown_needs(path)] == unknown


@pytest.mark.parametrize(("present", "reasons", "unknown"), [("a", [], 2), ("ab", ['secret "c" not found'], 0)])
def test_secrets_are_all_listed_only_with_most_of_those_that_pods_need(
    tmp_path: Path, present: str, reasons: list[str], unknown: int
) -> None:
    path = configured(tmp_path, *map(secret, present), envFrom=[{"secretRef": {"name": n}} for n in "abc"])
    assert [*gxsim.check(path).not_restartable.columns["reason"]] == reasons
    assert len(list_unknown_needs(path)) == unknown


@pytest.mark.slow
@pytest.mark.parametrize(
    ("needed", "files", "reasons", "unknown"),
    [("abc", ["ab"], ['secret "c" not found'], 0), ("abc", ["ax"], [], 2), ("abc", ["a", "b"], [], 1)],
)
def test_secrets_of_another_export_are_judged_unless_they_were_picked(
    tmp_path: Path, needed: str, files: list[str], reasons: list[str], unknown: int
) -> None:
    paths = [configured(tmp_path, envFrom=[{"secretRef": {"name": n}} for n in needed])]
    for names in files:
        paths.append(tmp_path / f"{names}.json")
        items = [live(secret(title)) for title in names]
        paths[-1].write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
    checked = gxsim.check(paths)
    assert ([*checked.not_restartable.columns["reason"]], len(list_unknown_needs(paths))) == (reasons, unknown)


def test_a_gap_in_every_running_pod_is_not_worded_as_a_share(tmp_path: Path) -> None:
    checked = gxsim.check(configured(tmp_path, envFrom=[{"secretRef": {"name": "db"}}]))
    assert "whether the only running pod can restart" in " ".join(checked.unknown)


@pytest.mark.parametrize(
    ("with_secret", "expected"),
    [
        (1, "1 of 3 running pods can restart (the input lacks its Secrets)"),
        (2, "2 of 3 running pods can restart (the input lacks their Secrets)"),
        (3, "all 3 running pods can restart (the input lacks their Secrets)"),
    ],
)
def test_a_gap_counts_the_running_pods_that_have_it(with_secret: int, expected: str) -> None:
    needy = builders.deployment("shop/api", with_secret)
    needy["spec"]["template"]["spec"]["containers"][0]["envFrom"] = [{"secretRef": {"name": "db"}}]
    plain = builders.deployment("shop/web", 3 - with_secret)
    objects = [*builders.running(needy, ["a"] * with_secret), *builders.running(plain, ["a"] * (3 - with_secret))]
    case = gxsim.load([*builders.snapshot(node("a")), *objects])
    [gap] = describe_restart_gaps(Inspection(place_case(case), case.objects), "")
    assert gap == f"It is unknown whether {expected}"


def test_pods_without_their_nodes_are_checked_and_their_restart_is_unknown(tmp_path: Path) -> None:
    path = saved(tmp_path, [obj for obj in snapshot(namespace(), spec()) if obj["kind"] != "Node"])
    checked = gxsim.check(path)
    assert (checked.workloads, checked.fails) == (1, False)
    assert sum("the input lacks" in text for text in checked.unknown) == 1
    assert "pod restarts" not in [note.subject for note in checked.beginning.notes]
    with pytest.raises(gxsim.ScenarioError, match=r"all\.yaml:\d+: .*'a'"):
        gxsim.place(path)


@pytest.mark.slow
def test_a_cordon_is_no_error_where_the_input_lacks_other_nodes(tmp_path: Path) -> None:
    objects = snapshot(namespace(), spec())
    for obj in (obj for obj in objects if obj["kind"] == "Node"):
        obj["spec"] = obj.get("spec", {}) | {"unschedulable": True}
    assert [*gxsim.check(saved(tmp_path, objects)).not_restartable.columns["stage"]] == ["scheduler"]
    # Half of the nodes are missing. Fewer would count as deleted.
    absent = [f"absent-{name(obj)}" for obj in objects if obj["kind"] == "Node"]
    far = [builders.live(builders.pod(f"shop/on-{node}", node, **spec())) for node in absent]
    path = saved(tmp_path, [*objects, *far])
    assert len(gxsim.check(path).not_restartable) == 0
    assert [need.kind for _, need in list_unknown_needs(path)] == ["Node"]


def test_the_file_of_a_static_pod_is_no_running_pod(tmp_path: Path) -> None:
    metadata = {"name": "etcd", "namespace": "kube-system", "labels": {"tier": "control-plane"}}
    host = next(obj for obj in snapshot(namespace(), spec()) if obj["kind"] == "Node")
    pod = {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec() | {"nodeName": name(host)}}
    assert findings(gxsim.check(saved(tmp_path, [host, pod | {"status": {}}]))) == []


def test_a_default_limit_below_the_request_names_its_limit_range(tmp_path: Path) -> None:
    limits = of_shop("LimitRange", "low", {"limits": [{"type": "Container", "default": {"cpu": "50m"}}]})
    checked = gxsim.check(configured(tmp_path, limits, resources={"requests": {"cpu": "100m"}}))
    assert [*checked.not_restartable.columns["field"]] == ["spec.limits of LimitRange shop/low"]


@pytest.mark.slow
def test_a_missing_pull_secret_is_a_warning(tmp_path: Path) -> None:
    pod = spec(envFrom=[{"secretRef": {"name": "other"}}]) | {"imagePullSecrets": [{"name": "registry"}]}
    objects = snapshot(namespace(), pod)
    checked = gxsim.check(saved(tmp_path, [*objects, live(secret("other"))]))
    assert [(row["severity"], "registry" in row["after"]) for row in findings(checked)] == [("warning", True)]


@pytest.mark.slow
def test_survive_says_what_is_broken_before_any_loss(tmp_path: Path) -> None:
    path = configured(tmp_path, envFrom=[{"configMapRef": {"name": "gone"}}])
    answer = gxsim.survive(path, sizes=1, jobs=1, score=False)
    assert [*answer.tables["not_restartable"].rows()] == [*gxsim.check(path).not_restartable.rows()] != []
    assert 'configmap "gone" not found' in answer.tables["not_restartable"].columns["reason"][0]
    assert answer.matrix.columns["pods_short"][0] == 1


@pytest.mark.slow
def test_the_successor_has_the_template_of_its_owner_and_the_room_of_its_predecessor(tmp_path: Path) -> None:
    def reasons(cpu: str) -> list[str]:
        template, pod = (spec(resources={"requests": {"cpu": amount}}) for amount in (cpu, "3"))
        objects = [obj for obj in snapshot(namespace(), template, pod) if (obj["kind"], name(obj)) != ("Node", "b")]
        objects[-1]["metadata"]["labels"] = LABELS | {"pod-template-hash": "old"}
        return [*gxsim.check(saved(tmp_path, objects)).not_restartable.columns["reason"]]

    assert reasons("4") == []
    assert reasons("5") == ["0/1 nodes are available: 1 Insufficient cpu"]


LIMITS = of_shop("LimitRange", "small", {"limits": [{"type": "Container", "max": {"cpu": "1"}}]})
REQUESTS = of_shop("ResourceQuota", "team", {"hard": {"requests.memory": "1Gi"}})
SCOPED = of_shop("ResourceQuota", "team", {"hard": {"pods": "0"}, "scopes": ["BestEffort"]})
OTHER_CLASS = {"apiVersion": "node.k8s.io/v1", "kind": "RuntimeClass", "metadata": {"name": "other"}, "handler": "runc"}


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("other", "fields", "expected"),
    [
        (LIMITS, {}, ["spec.limits of LimitRange shop/small"]),
        (REQUESTS, {}, ["spec.hard.requests.memory of ResourceQuota shop/team"]),
        (SCOPED, {}, []),
        (OTHER_CLASS, {"runtimeClassName": "kata"}, ["spec.template.spec.runtimeClassName of ReplicaSet shop/web"]),
        (OTHER_CLASS, {"nodeSelector": {"disk": "ssd"}}, ["spec.template.spec.nodeSelector of ReplicaSet shop/web"]),
    ],
)
def test_the_field_to_change_is_named(tmp_path: Path, other: Object, fields: Object, expected: list[str]) -> None:
    objects = snapshot(namespace(), spec(resources={"limits": {"cpu": "2"}}) | fields)
    assert [*gxsim.check(saved(tmp_path, [*objects, live(other)])).not_restartable.columns["field"]] == expected


def test_a_template_that_the_kubelet_refuses_counts_where_the_pod_has_another(tmp_path: Path) -> None:
    objects = snapshot(namespace(), spec({"runAsNonRoot": True, "runAsUser": 0}), spec())
    (row,) = gxsim.check(saved(tmp_path, objects)).not_restartable.rows()
    assert (row["stage"], "runAsNonRoot" in row["reason"]) == ("kubelet", True)


@pytest.mark.slow
def test_a_stateful_set_makes_a_missing_claim_anew_which_is_a_warning(tmp_path: Path) -> None:
    def change(items: list[Object]) -> list[Object]:
        items.remove(one(items, "PersistentVolumeClaim", "fabric/orderer-data-orderer0-0"))
        return of_claim(items, "orderer-data-orderer0-0")

    path, pods = changed(tmp_path, change)
    rows = gxsim.check(path, namespace="fabric").not_restartable.rows()
    assert [(row["pod"], row["stage"], row["stops"]) for row in rows] == [(name(pods[0]), "volume", False)]


@pytest.mark.slow
def test_a_pod_is_not_in_the_way_of_its_own_successor(tmp_path: Path) -> None:
    term = {"labelSelector": {"matchLabels": LABELS}, "topologyKey": "kubernetes.io/hostname"}
    apart = {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}
    assert len(gxsim.check(members(tmp_path, affinity=apart)).not_restartable) == 0


def test_a_webhook_refuses_the_successor_of_its_only_pod(tmp_path: Path) -> None:
    hook = {"name": "all.shop.io", "clientConfig": {"service": {"namespace": "shop", "name": "web"}}}
    hook |= {"admissionReviewVersions": ["v1"], "sideEffects": "None"}
    hook["rules"] = [{"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["pods"]}]
    hooks = {"apiVersion": "admissionregistration.k8s.io/v1", "kind": "ValidatingWebhookConfiguration"}
    hooks |= {"metadata": {"name": "all"}, "webhooks": [hook]}
    service = of_shop("Service", "web", {"selector": LABELS, "ports": [{"port": 443}]})
    checked = gxsim.check(saved(tmp_path, [*snapshot(namespace(), spec()), live(hooks), live(service)]))
    (finding,) = findings(checked)
    assert "the only ready endpoint of Service shop/web" in finding["message"]
    assert finding["after"].endswith('no endpoints available for service "web"')


def test_manifests_say_that_no_pod_runs(tmp_path: Path) -> None:
    checked = gxsim.check(saved(tmp_path, [node("a"), namespace(), web(spec())]))
    assert len(checked.not_restartable) == 0
    assert "pod restarts" in [note.subject for note in checked.notes]


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("strategy", "revision", "image", "expected"),
    [
        ("OnDelete", "old", "a:0", ["warning"]),
        ("OnDelete", "old", "a:1", []),
        ("OnDelete", "new", "mirror.example.com/a:1", []),
        ("RollingUpdate", "old", "a:0", []),
    ],
)
def test_an_image_that_on_delete_holds_back_is_a_warning(tmp_path, strategy, revision, image, expected):
    stateful_set, pod = builders.running(builders.stateful_set("shop/db", updateStrategy={"type": strategy}), ["a"])
    stateful_set["status"]["updateRevision"] = "new"
    pod["metadata"]["labels"]["controller-revision-hash"] = revision
    pod["spec"]["containers"][0]["image"] = image
    path = builders.write_list(tmp_path / "cluster.json", builders.snapshot(builders.node("a"), stateful_set, pod))
    assert [row["severity"] for row in gxsim.check(path).findings.rows() if row["rule"] == "restart"] == expected


@pytest.mark.parametrize("is_bare", [False, True])
def test_check_reports_what_pod_security_rejects(is_bare: bool) -> None:
    namespace = builders.resource("Namespace", "shop", labels={"pod-security.kubernetes.io/enforce": "baseline"})
    web = builders.deployment("shop/web", pod_spec={"hostNetwork": True})
    if is_bare:
        web = builders.resource("Pod", "shop/web", spec=web["spec"]["template"]["spec"])
    rows = gxsim.check([builders.node("a"), namespace, web]).findings.rows()
    reported = [(row["object"], row["severity"]) for row in rows if row["rule"] == "pod-security"]
    assert reported == [("shop/web", "error")]
