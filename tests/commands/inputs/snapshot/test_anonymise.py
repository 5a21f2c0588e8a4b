"""An anonymised snapshot has no private names or values, and gives the same results."""

import gzip
import json
import re
from pathlib import Path
from random import Random

import pytest
from typer.testing import CliRunner

from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.inputs.case import resolve_case
from gxsim.cli import app
from gxsim.commands.failures.lose.lose import lose
from gxsim.commands.inputs.snapshot.anonymise import anonymise_snapshot
from gxsim.commands.inputs.snapshot.exported_files import read_exported_objects
from gxsim.errors import ScenarioError
from gxsim.model.k8s.snapshot_header import SnapshotHeader
from tests.support.builders import write_list
from tests.support.paths import TESTS

RECORDED = TESTS / "truth" / "snapshot"
OWN = "acme"  # stands in every value of the objects below that a user chose


def obj(kind, version="v1", name=f"{OWN}-payroll", namespace=f"{OWN}-hr", **fields):
    metadata = {
        "name": name,
        "namespace": namespace,
        "uid": f"1b4e-{len(kind)}",
        "labels": {f"{OWN}.example/team": f"{OWN}-blue", "app": OWN, f"{OWN}-key": "true"},
        "annotations": {f"{OWN}.example/contact": f"{OWN}@example.com", "kubernetes.io/description": f"of {OWN}"},
        "finalizers": [f"{OWN}.example/finalizer"],
        "managedFields": [{"manager": f"{OWN}-operator"}],
        "ownerReferences": [{"kind": f"{OWN.title()}Job", "name": f"{OWN}-job", "uid": "1", "controller": True}],
    }
    return {"apiVersion": version, "kind": kind, "metadata": metadata, **fields}


POD_SPEC = {
    "nodeName": f"{OWN}-node-1.{OWN}.example",
    "serviceAccountName": f"{OWN}-robot",
    "imagePullSecrets": [{"name": f"{OWN}-registry"}],
    "hostAliases": [{"ip": "192.0.2.77", "hostnames": [f"{OWN}.example"]}],
    "schedulerName": f"{OWN}-scheduler",
    "priorityClassName": f"{OWN}-high",
    "runtimeClassName": f"{OWN}-runtime",
    "nodeSelector": {f"{OWN}.example/pool": f"{OWN}-pool"},
    "tolerations": [{"key": f"{OWN}.example/only", "operator": "Equal", "value": OWN, "effect": "NoSchedule"}],
    "containers": [
        {
            "name": f"{OWN}-app",
            "image": f"registry.{OWN}.example:5000/{OWN}/redis:{OWN}-7@sha256:{OWN}",
            "command": ["/bin/sh", "-c", f"run --password={OWN}-secret"],
            "args": [f"--user={OWN}", f"--db=postgres://{OWN}:secret@{OWN}-payroll.{OWN}-hr.svc:5432/{OWN}"],
            "env": [
                {"name": f"{OWN.upper()}_PASSWORD", "value": f"{OWN}-password"},
                {"name": "DATABASE_HOST", "value": f"{OWN}-payroll"},
                {"name": "DATABASE_PASSWORD", "value": f"{OWN}-payroll"},
                {"name": "WORD", "value": f"a sentence with {OWN}-payroll in it"},
                {"name": "KEY", "valueFrom": {"secretKeyRef": {"name": f"{OWN}-secret", "key": OWN}}},
            ],
            "workingDir": f"/srv/{OWN}",
            "resources": {"requests": {"cpu": "1", f"{OWN}.example/fpga": "1"}},
            "ports": [{"name": OWN, "containerPort": 80, "hostIP": "192.0.2.78"}],
            "volumeMounts": [{"name": f"{OWN}-files", "mountPath": f"/srv/{OWN}/data", "subPath": OWN}],
            "lifecycle": {"preStop": {"exec": {"command": ["sh", "-c", f"curl {OWN}; sleep 5"]}}},
            "livenessProbe": {"httpGet": {"path": f"/{OWN}", "port": 80, "host": f"{OWN}.example"}},
        }
    ],
    "volumes": [
        {"name": f"{OWN}-files", "hostPath": {"path": f"/srv/{OWN}"}},
        {"name": "share", "nfs": {"server": f"nfs.{OWN}.example", "path": f"/{OWN}"}},
        {"name": "claim", "persistentVolumeClaim": {"claimName": f"{OWN}-claim"}},
        {"name": "secret", "secret": {"secretName": f"{OWN}-secret"}},
        {"name": "csi", "csi": {"driver": f"{OWN}.example", "volumeAttributes": {OWN: OWN}}},
    ],
}
REFUSED = f'pods "{OWN}-payroll-x" is forbidden: exceeded quota: {OWN}-quota, requested: cpu=1, used: cpu=2'
OBJECTS = [
    obj("Namespace", name=f"{OWN}-hr"),
    obj("Pod", spec=POD_SPEC, status={
        "phase": "Running",
        "podIP": "192.0.2.7",
        "hostIP": "192.0.2.8",
        "message": OWN,
        "conditions": [{"type": f"{OWN}.example/gate", "status": "True", "reason": OWN, "message": f"by {OWN}"}],
        "containerStatuses": [{"name": f"{OWN}-app", "image": OWN, "containerID": OWN, "state": {"running": {}}}],
    }),
    obj("Deployment", "apps/v1", spec={
        "replicas": 2,
        "selector": {"matchLabels": {"app": OWN}},
        "template": {"metadata": {"labels": {"app": OWN}, "annotations": {"checksum": OWN}}, "spec": POD_SPEC},
    }, status={"conditions": [
        {"type": "ReplicaFailure", "status": "True", "reason": "FailedCreate", "message": REFUSED}
    ]}),
    obj("Service", spec={
        "selector": {"app": OWN}, "clusterIP": "192.0.2.9", "externalName": f"{OWN}.example",
        "ports": [{"name": OWN, "port": 80, "targetPort": OWN}, {"port": 5432, "targetPort": 8080}],
        "loadBalancerSourceRanges": ["192.0.2.0/24"],
    }),
    obj("ConfigMap", data={f"{OWN}.conf": f"password={OWN}\nurl=http://{OWN}-payroll:8080/{OWN}", "empty": OWN}),
    obj("Secret", data={OWN: OWN}),
    obj("Node", name=f"{OWN}-node-1.{OWN}.example", spec={
        "providerID": f"aws:///{OWN}", "taints": [{"key": f"{OWN}.example/only", "value": OWN, "effect": "NoSchedule"}]
    }, status={
        "addresses": [{"type": "InternalIP", "address": "192.0.2.8"}, {"type": "Hostname", "address": f"{OWN}-node"}],
        "images": [{"names": [f"registry.{OWN}.example:5000/{OWN}/redis:{OWN}-7"], "sizeBytes": 1}],
        "nodeInfo": {"kubeletVersion": "v1.33.1", "machineID": OWN, "osImage": OWN},
        "allocatable": {"cpu": "4", f"{OWN}.example/fpga": "2"},
    }),
    obj("StorageClass", "storage.k8s.io/v1", provisioner=f"{OWN}.csi.example", parameters={OWN: OWN, "repl": "2"}),
    obj("PersistentVolume", spec={
        "csi": {"driver": f"{OWN}.csi.example", "volumeHandle": f"{OWN}-1", "volumeAttributes": {"share": OWN}},
        "storageClassName": f"{OWN}-fast", "mountOptions": [OWN],
    }),
    obj("ResourceQuota", spec={"hard": {
        f"{OWN}-fast.storageclass.storage.k8s.io/requests.storage": "1Ti",
        f"count/widgets.{OWN}.example": "3", f"requests.{OWN}.example/fpga": "2", "count/deployments.apps": "5",
    }}),
    obj(f"{OWN.title()}Widget", f"{OWN}.example/v1", spec={OWN: OWN}),
]  # fmt: skip


@pytest.fixture(scope="module")
def kept():
    return {obj["kind"]: obj for obj in anonymise_snapshot(OBJECTS, SnapshotHeader()).objects}


def test_nothing_of_its_owner_is_left():
    result = anonymise_snapshot(OBJECTS, SnapshotHeader(context=f"admin@{OWN}", namespace=f"{OWN}-hr"))
    text = json.dumps([result.objects, result.header.context, result.header.namespace])
    assert OWN not in text.lower()
    assert "192.0.2" not in text
    assert "secret" not in text.replace('"secret":', "")  # the source of a volume


def test_amounts_and_known_software_stay(kept):
    container = kept["Pod"]["spec"]["containers"][0]
    assert re.fullmatch(r"[\w.:]+/\w+/redis:\w+@\w+", container["image"])
    assert container["resources"]["requests"]["cpu"] == "1"
    assert container["lifecycle"]["preStop"]["exec"]["command"] == ["sh", "-c", "command; sleep 5"]
    assert kept["ResourceQuota"]["spec"]["hard"]["count/deployments.apps"] == "5"
    assert kept["StorageClass"]["parameters"] == {"repl": "2"}
    assert kept["Node"]["status"]["nodeInfo"] == {"kubeletVersion": "v1.33.1"}


def test_names_that_belong_together_still_do(kept):
    pod, node, service = kept["Pod"], kept["Node"], kept["Service"]
    assert pod["spec"]["nodeName"] == node["metadata"]["name"]
    assert pod["metadata"]["labels"]["app"] == service["spec"]["selector"]["app"]
    assert pod["spec"]["containers"][0]["image"].startswith(node["status"]["images"][0]["names"][0])
    assert pod["status"]["hostIP"] == node["status"]["addresses"][0]["address"]
    quota = kept["ResourceQuota"]["spec"]["hard"]
    assert (
        f"{kept['PersistentVolume']['spec']['storageClassName']}.storageclass.storage.k8s.io/requests.storage" in quota
    )


def test_of_variables_arguments_and_config_maps_only_hosts_of_services_stay(kept):
    service, namespace = (kept["Service"]["metadata"][field] for field in ("name", "namespace"))
    container = kept["Pod"]["spec"]["containers"][0]
    assert [variable["value"] for variable in container["env"]] == [service]
    assert container["args"] == [f"{service}.{namespace}.svc:5432"]
    assert list(kept["ConfigMap"]["data"].values()) == [f"{service}:8080"]


def test_why_pods_are_refused_is_still_known(kept):
    message = kept["Deployment"]["status"]["conditions"][0]["message"]
    assert re.fullmatch(r'pods "\S+" is forbidden: exceeded quota: \S+, requested: cpu=1, used: cpu=2', message)


@pytest.mark.parametrize(
    ("message", "kept"),
    [
        (f'admission webhook "{OWN}.svc" denied the request: call 王小明 +49 30 4711815', "denied the request"),
        (f"0/3 nodes are available: 3 node(s) had untolerated taint {{{OWN}: x}}.", "0/3 nodes are available"),
        (f"pods is forbidden: 192.0.2.1 and 2001:db8::{OWN} by {OWN}", "pods is forbidden"),
        (f"the volume of {OWN} is full", ""),
    ],
)
def test_of_messages_only_the_words_of_kubernetes_stay(message, kept):
    event = obj("Event", reason="FailedCreate", message=message)
    (event,) = anonymise_snapshot([event], SnapshotHeader()).objects
    assert kept in event.get("message", "") or not kept
    assert not re.search(f"{OWN}|王|4711|192|2001|db8", event.get("message", ""))


def test_replacements_sort_as_the_names_do_whatever_came_before():
    """The scheduler of gxsim takes the first of equal nodes by name."""
    random, known = Random(0), {}
    pools = ["apps", "default", "zone", "kube-system", "operator", "m4tn", "c7xk", "databases", "db", "backup2"]
    for _ in range(20):
        pools.append("".join(random.choices("abcdefghijklmnopqrstuvwxyz0123456789", k=5)))
        names = [f"pool-{pool}-vm" for pool in random.sample(pools, 8)]
        result = anonymise_snapshot([obj("Node", name=name, namespace=None) for name in names], SnapshotHeader(), known)
        known = result.replacements
        replaced = [node["metadata"]["name"] for node in result.objects]
        assert [name for _, name in sorted(zip(names, replaced, strict=True))] == sorted(replaced)


def test_names_in_any_alphabet_are_replaced():
    assert re.fullmatch(
        r"[a-z0-9 ]+",
        anonymise_snapshot([], SnapshotHeader(context="Прод-Ромашка 云创科技 zörg")).header.context.replace("-", ""),
    )


def test_of_kinds_that_gxsim_does_not_read_the_name_stays():
    volume = obj("Volume", f"{OWN}.example/v1", spec={"frontend": "iscsi"})
    (kept,) = anonymise_snapshot([volume], SnapshotHeader()).objects
    assert kept["metadata"]["name"]
    assert "spec" not in kept


def test_only_pods_and_what_is_named_after_them_have_numbers():
    pod = obj("Pod", name="tenant-7", namespace="tenant-71") | {"spec": {"containers": []}}
    pod["metadata"]["ownerReferences"] = []
    claim = obj("PersistentVolumeClaim", name="files-tenant-7", namespace="tenant-71")
    pod, claim = (kept["metadata"] for kept in anonymise_snapshot([pod, claim], SnapshotHeader()).objects)
    assert pod["name"].endswith("-7")
    assert claim["name"].endswith(pod["name"])
    assert not pod["namespace"].endswith("-71")


def test_disks_that_pods_name_themselves_are_still_told_apart():
    sources = [{"iscsi": {"iqn": f"iqn.{OWN}:{number}", "targetPortal": "192.0.2.3"}} for number in (1, 2, 1)]
    sources.append({"rbd": {"monitors": ["192.0.2.3:6789"], "image": OWN, "pool": "rbd"}})
    pod = obj("Pod", spec={"containers": [], "volumes": [{"name": "disk"} | source for source in sources]})
    first, second, third, rbd = anonymise_snapshot([pod], SnapshotHeader()).objects[0]["spec"]["volumes"]
    assert first["iscsi"] == third["iscsi"] != second["iscsi"]
    assert rbd["rbd"].keys() == {"monitors", "image", "pool"}


def test_the_control_plane_is_still_known():
    command = [
        "kube-apiserver",
        "--etcd-servers=https://192.0.2.8:2379,https://[2001:db8::1]:2379",
        f"--tls-cert-file=/{OWN}/cert",
    ]
    flags = ["--node-monitor-grace-period=20s", f"--cluster-name={OWN}"]
    pod = obj("Pod", name=f"kube-apiserver-{OWN}", namespace="kube-system", spec={"containers": [
        {"name": "kube-apiserver", "image": "registry.k8s.io/kube-apiserver:v1", "command": command},
        {"name": "kube-controller-manager", "image": f"{OWN}/manager:v1", "command": flags},
    ]})  # fmt: skip
    pod["metadata"]["annotations"]["kubernetes.io/config.mirror"] = "5d2f"
    (kept,) = anonymise_snapshot([pod], SnapshotHeader()).objects
    assert kept["metadata"]["annotations"].keys() == {"kubernetes.io/config.mirror", "gxsim/needs"}
    assert kept["metadata"]["annotations"]["kubernetes.io/config.mirror"] == ""
    server, manager = kept["spec"]["containers"]
    assert (server["name"], server["command"]) == (
        "kube-apiserver",
        ["--etcd-servers=https://10.0.0.1,https://[fd00::2]"],
    )
    assert (manager["name"], manager["command"]) == ("kube-controller-manager", ["--node-monitor-grace-period=20s"])


def renamed(value, names):
    """*value* of a table with each name replaced."""
    if isinstance(value, tuple):
        return tuple(renamed(part, names) for part in value)
    return re.sub(r"[\w.-]+", lambda word: names.get(word[0], word[0]), value) if isinstance(value, str) else value


def without_hosts(rows):
    """The *rows* with lists counted and hosts unnamed, since an anonymised snapshot has only their Ingress."""
    for row in rows:
        row = {column: len(value) if isinstance(value, tuple) else value for column, value in row.items()}
        yield {**row, "object": "", "kind": ""} if row["kind"] in ("Host", "Ingress") else row


def replacements(before, after):
    """The names and namespaces of objects, and what stands for them."""
    metadata = {obj["metadata"]["uid"]: obj["metadata"] for obj in after}
    pairs = [(obj["metadata"], metadata.get(obj["metadata"]["uid"], {})) for obj in before]
    return {own[field]: new[field] for field in ("name", "namespace") for own, new in pairs if field in own and new}


@pytest.mark.slow
@pytest.mark.parametrize("file", ["healthy", "node_lost_400s"])
@pytest.mark.usefixtures("short_losses")
def test_the_answers_are_the_same(file, tmp_path):
    recorded = json.loads(gzip.decompress((RECORDED / f"{file}.json.gz").read_bytes()))["items"]
    kept = anonymise_snapshot(recorded, SnapshotHeader()).objects
    names = replacements(recorded, kept)
    original = resolve_case(write_list(tmp_path / "original" / "cluster.json", recorded))  # reasons cite file and line
    replaced = resolve_case(write_list(tmp_path / "replaced" / "cluster.json", kept))
    starts = SimulationStart(original), SimulationStart(replaced)
    for node in original.cluster.nodes:
        before = lose(starts[0], [node.name], advise=False)
        after = lose(starts[1], [names[node.name]], advise=False)
        assert set(before.tables) == set(after.tables)
        for name, table in before.tables.items():
            if name == "fixes":  # risks share one only if their guessed importance is equal
                continue
            skipped = {"successor", "why"} if "needs" in table.columns else {"successor"}  # a reason names a variable
            skipped |= {"application"} if name == "root_causes" else set()  # app:dns is no name from the cluster
            skipped |= {"message"} if name == "impacts" else set()
            skipped |= {"job", "why"} if "cron_job" in table.columns else set()  # the CronJob is called report
            skipped |= {"importance", "importance_reason"}  # the guess reads words such as "staging" in names
            rows = [
                {column: renamed(value, names) for column, value in row.items() if column not in skipped}
                for row in table.rows()
            ]
            others = [
                {column: row[column] for column in row if column not in skipped} for row in after.tables[name].rows()
            ]
            if "store" in table.columns:  # "Fabric orderer" is no name from the cluster, so it must stay the same
                rows = [row | {"store": store["store"]} for row, store in zip(rows, table.rows(), strict=True)]
            if name == "impacts":  # hosts are removed, so their Ingress stands for them
                rows, others = (
                    [{**row, "object": "", "kind": ""} if row["entry_point"] else row for row in side]
                    for side in (rows, others)
                )
            if name in ("connection_errors", "root_causes"):
                rows, others = (list(without_hosts(side)) for side in (rows, others))
            assert sorted(map(str, rows)) == sorted(map(str, others))


def test_a_later_snapshot_has_the_same_names_where_the_first_ones_are_given():
    first = anonymise_snapshot(OBJECTS[:3], SnapshotHeader())
    later = anonymise_snapshot(
        [*OBJECTS[1:3], obj("Service", name=f"{OWN}-zebra")], SnapshotHeader(), first.replacements
    )
    assert later.objects[:2] == first.objects[1:3]
    assert len(set(later.replacements.values())) == len(later.replacements)
    assert first.replacements.items() <= later.replacements.items()


def test_the_command_anonymises_an_export(tmp_path, monkeypatch):
    (tmp_path / "own.json").write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": OBJECTS[6:7]}))
    monkeypatch.chdir(tmp_path)
    arguments = ["snapshot", "shared.json", "-f", "own.json", "--anonymize", "--names", "names.json"]
    result = CliRunner().invoke(app, arguments)
    assert result.exit_code == 0
    assert OWN not in (tmp_path / "shared.json").read_text()
    names = json.loads((tmp_path / "names.json").read_text())
    node = json.loads((tmp_path / "shared.json").read_text())["items"][0]["metadata"]["name"]
    assert re.sub(r"\w+", lambda word: names.get(word[0], word[0]), node) == f"{OWN}-node-1.{OWN}.example"
    first = (tmp_path / "shared.json").read_bytes()
    assert CliRunner().invoke(app, arguments).exit_code == 0
    assert (tmp_path / "shared.json").read_bytes() == first


def test_what_is_not_to_be_shared_is_readable_for_its_owner_only(tmp_path, monkeypatch):
    """Values of environment variables, and the names. Missing folders are made, as for any output."""
    (tmp_path / "own.json").write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": OBJECTS}))
    monkeypatch.chdir(tmp_path)
    (tmp_path / "names").mkdir()
    (tmp_path / "names" / "names.json").write_text("{}")
    (tmp_path / "names" / "names.json").chmod(0o644)
    shared = ["--anonymise", "--names", "names/names.json"]
    for arguments in (["plain/cluster.json"], ["shared/cluster.json", *shared]):
        assert CliRunner().invoke(app, ["snapshot", *arguments, "-f", "own.json"]).exit_code == 0
    modes = {path.parent.name: path.stat().st_mode & 0o777 for path in tmp_path.glob("*/*.json")}
    assert modes == {"plain": 0o600, "names": 0o600, "shared": (tmp_path / "own.json").stat().st_mode & 0o777}


@pytest.mark.parametrize("options", [["--names", "names.json"], ["--anonymise", "-f", "x.json", "-n", "shop"]])
def test_options_that_do_not_go_together_are_refused(options):
    assert CliRunner().invoke(app, ["snapshot", "-", *options]).exit_code == 2


def test_an_export_as_a_snapshot_has_no_secrets_either(tmp_path):
    """Nor the contents of custom resources, of which only the names stay."""
    metadata = {"name": "db", "namespace": "shop", "annotations": {"applied": "hunter2"}}
    postgres = {"apiVersion": "acme.io/v1", "kind": "Postgres", "metadata": metadata, "spec": {"password": "hunter2"}}
    (tmp_path / "own.json").write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": [*OBJECTS, postgres]}))
    result = CliRunner().invoke(app, ["snapshot", str(tmp_path / "s.json"), "-f", str(tmp_path / "own.json")])
    assert result.exit_code == 0
    kept = json.loads((tmp_path / "s.json").read_text())["items"]
    kinds = {obj["kind"] for obj in kept}
    assert {"Deployment", "Postgres"} <= kinds
    assert kinds.isdisjoint({"Secret", "ConfigMap"})
    assert "hunter2" not in json.dumps(kept)


def test_a_file_without_objects_is_no_snapshot(tmp_path: Path) -> None:
    scenario = tmp_path / "scenario.yaml"
    scenario.write_text("apiVersion: gxsim/v1alpha1\nkind: Scenario\nspec: {horizon: 1h}\n")
    with pytest.raises(ScenarioError, match="no Kubernetes objects"):
        read_exported_objects([scenario], anonymise=False)


@pytest.mark.parametrize(
    "key",
    [f"{OWN}.com.node-restriction.kubernetes.io/pci", f"node.kubernetes.io/{OWN}-payments", f"{OWN}.k8s.io/team"],
)
def test_own_keys_below_the_domains_of_kubernetes_are_replaced(key):
    taints = [{"key": key, "effect": "NoSchedule"}, {"key": "node.kubernetes.io/unreachable", "effect": "NoExecute"}]
    node = {"apiVersion": "v1", "kind": "Node", "metadata": {"name": "a", "labels": {key: "true"}}}
    (node,) = anonymise_snapshot([node | {"spec": {"taints": taints}}], SnapshotHeader()).objects
    assert OWN not in json.dumps(node)
    assert [taint["key"] for taint in node["spec"]["taints"]] == [*node["metadata"]["labels"], taints[1]["key"]]


def test_numbers_that_may_be_passwords_and_roles_of_a_user_do_not_stay():
    variables = [{"name": "URL", "value": "redis://db:48291@db:6379"}, {"name": "node.roles", "value": f"master,{OWN}"}]
    pod = obj("Pod", spec={"containers": [{"name": "a", "env": variables}]})
    variables += [{"name": "AUTH", "value": "db:48291"}, {"name": "DSN", "value": "redis://db:48291%21x@db:6379"}]
    service = obj("Service", spec={"ports": [{"port": 6379}]}) | {"metadata": pod["metadata"] | {"name": "db"}}
    event = obj("Event", reason="FailedCreate", message="not found pin=482913; requested: memory=1073741824")
    text = json.dumps(anonymise_snapshot([pod, service, event], SnapshotHeader()).objects)
    assert not re.search(f"48291|{OWN}", text)
    assert all(kept in text for kept in (":6379", '"master"', "memory=1073741824"))
