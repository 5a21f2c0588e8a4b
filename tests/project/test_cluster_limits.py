"""Limits of a cluster other than CPU, memory and bytes on disks: each is reached."""

from pathlib import Path

import pytest

import gxsim
from gxsim.analysis.questions.scenario.traffic_problems import ProblemKind, find_problems
from gxsim.commands.capacity.headroom.result import Headroom
from gxsim.errors import ScenarioError
from gxsim.model.base.notes import Action
from tests.support.paths import ROOT
from tests.support.paths_text import first_lines

NODE = """\
apiVersion: v1
kind: Node
metadata: {{name: {name}}}
spec: {{podCIDR: {network}}}
status: {{allocatable: {{cpu: "64", memory: 64Gi, pods: "110"}}}}
---
"""
WEB = """\
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  replicas: 1
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec: {containers: [{name: web, image: web}]}
---
"""
POD = """\
apiVersion: v1
kind: Pod
metadata: {{name: seen}}
spec: {{nodeName: a, hostNetwork: {host_network}, containers: [{{name: seen, image: seen}}]}}
status: {{phase: Running, podIP: {address}}}
---
"""


def fits(answer: Headroom) -> int:
    """How many more copies fit now, as the scheduler counts."""
    return next(row["fits"] for row in answer.fits.rows() if row["situation"] == "now")


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("network", "most"),
    [
        ("10.42.0.0/24", 109),  # the pods of a node are fewer
        ("10.42.0.0/26", 60),  # 64 less the network's own address, the gateway's and the broadcast address
        ("10.42.0.0/28", 12),
        ("fd00:10:42::/64", 109),
    ],
)
def test_a_node_has_no_more_pods_than_its_pod_network_has_addresses(tmp_path: Path, network: str, most: int) -> None:
    path = tmp_path / "cluster.yaml"
    path.write_text(NODE.format(name="a", network=network) + WEB)
    assert fits(gxsim.headroom(path, workload="web")) == most


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("host_network", "address", "most"),
    [
        ("false", "10.42.0.7", 59),
        ("true", "192.168.0.4", 60),  # it has the address of its node
        ("false", "10.244.3.7", 108),  # from a pool that is no node's, as with Calico
    ],
)
def test_pods_show_whether_their_addresses_come_from_the_network_of_their_node(
    tmp_path: Path, host_network: str, address: str, most: int
) -> None:
    path = tmp_path / "cluster.yaml"
    pod = POD.format(host_network=host_network, address=address)
    path.write_text(NODE.format(name="a", network="10.42.0.0/26") + WEB + pod)
    assert fits(gxsim.headroom(path, workload="web")) == most


def test_a_pod_network_that_is_none_is_refused_as_the_api_does(tmp_path: Path) -> None:
    path = tmp_path / "cluster.yaml"
    path.write_text(NODE.format(name="a", network="10.42.0.0") + WEB)
    with pytest.raises(ScenarioError, match=r'spec.podCIDRs\[0\]: Invalid value: "10.42.0.0": must be valid CIDR'):
        gxsim.place(path)


SERVERS = """\
{{apiVersion: v1, kind: Node, metadata: {{name: s1, labels: {{node-role.kubernetes.io/etcd: "true"}}}},
  status: {{allocatable: {{cpu: 4, memory: 8Gi, pods: "110", ephemeral-storage: 100G}}}}}}
---
apiVersion: gxsim/v1alpha1
kind: Model
metadata: {{name: etcd}}
spec:
  controlPlane: {{{quota}}}
  hostGrowth: [{{name: {name}, level: [300M, 300M], perDay: [40M, 40M], source: measured}}]
---
apiVersion: gxsim/v1alpha1
kind: Scenario
metadata: {{name: growth}}
spec: {{horizon: 90d}}
"""


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("name", "quota", "day"),
    [
        ("etcd database", "", 46),  # (2147 − 300) / 40
        ("etcd", "etcdQuota: 3G", 67),
        ("etcd", "etcdQuota: 8Gi", None),
        ("etcd snapshots", "", None),
        ("images", "", None),
    ],
)
def test_etcd_takes_no_write_once_its_database_has_reached_its_quota(
    tmp_path: Path, name: str, quota: str, day: int | None
) -> None:
    path = tmp_path / "cluster.yaml"
    path.write_text(SERVERS.format(name=name, quota=quota))
    levels = gxsim.forecast(path, horizon_days=90, paths=10).tables["disks"].rows()
    full = [row["p50_full_days"] for row in levels if row["kind"] == "etcd" and row["p50_full_days"] <= 90]
    assert [int(days) - 1 for days in full] == ([] if day is None else [day])  # the first whole day above it
    result = gxsim.run(path)
    alarms = [event.time_s // 86_400 for event in result.timeline.fault_events]
    assert alarms == ([] if day is None else [day])
    assert result.tables["health"].columns["kind"].count("ControlPlane") == (day is not None)


def test_the_quota_of_a_database_that_is_larger_than_the_default_is_unknown(tmp_path: Path) -> None:
    path = tmp_path / "cluster.yaml"
    path.write_text(SERVERS.format(name="etcd", quota="").replace("[300M, 300M]", "[3G, 3G]"))
    result = gxsim.run(path)
    assert not result.timeline.fault_events
    assert [note.subject for note in result.beginning.notes if note.category == "unknown"] == ["controlPlane.etcdQuota"]
    assert not result.gaps
    assert [gap.reason.value for gap in result.beginning.touching(Action.FILL).gaps] == ["unread-input"]


@pytest.mark.parametrize(("flag", "gibibytes"), [("8589934592", 8), ("0", 2)])
def test_the_quota_of_etcd_is_read_from_its_pod(tmp_path: Path, flag: str, gibibytes: int) -> None:
    path = tmp_path / "cluster.yaml"
    flag = f"--quota-backend-bytes={flag}"
    pod = f"spec: {{nodeName: s1, containers: [{{name: etcd, image: etcd, command: [etcd, {flag}]}}]}}"
    pod = f"---\n{{apiVersion: v1, kind: Pod, metadata: {{name: etcd-s1, namespace: kube-system}}, {pod}}}\n"
    path.write_text(SERVERS.format(name="etcd", quota="") + pod)
    assert gxsim.load(path).model.control_plane.etcd_quota_bytes == gibibytes * 2**30


DATABASE = """\
apiVersion: apps/v1
kind: StatefulSet
metadata: {{name: db}}
spec:
  serviceName: db
  selector: {{matchLabels: {{app: db}}}}
  template: {{metadata: {{labels: {{app: db}}}}, spec: {{containers: [{{name: db, {container}}}]}}}}
---
{{apiVersion: v1, kind: Service, metadata: {{name: db}}, spec: {{selector: {{app: db}}, ports: [{{port: 5432}}]}}}}
---
{{apiVersion: v1, kind: Service, metadata: {{name: web}}, spec: {{selector: {{app: web}}, ports: [{{port: 80}}]}}}}
---
apiVersion: gxsim/v1alpha1
kind: Model
metadata: {{name: pools}}
spec:
  edges: [{{name: gateway, nodes: [a], source: chosen}}]
  populations: [{{name: users, latitude: 50, longitude: 8, edge: a, rate: 1, clients: 9, source: chosen}}]
  paths: [{{name: page, steps: [gateway, default/web, default/db], share: 1, source: chosen}}]
  stations:
    - {{step: default/db, serviceTime: 4ms, pool: 25, {station}source: chosen}}
    - {{step: "*", serviceTime: 1ms, source: chosen}}
---
apiVersion: gxsim/v1alpha1
kind: Scenario
metadata: {{name: scaled}}
spec:
  horizon: 10m
  faults:
    - {{kind: Operation, action: scale, selector: {{workloads: [default/Deployment/web]}}, at: 5m,
       parameters: {{replicas: 5}}}}
"""


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("container", "station", "accepted"),
    [
        ("image: 'postgres:17'", "", 97),  # 100, of which 3 are for superusers
        ("image: 'postgres:17', args: [-c, max_connections=110]", "", 107),
        ("image: 'postgres:17', args: [-c, max_connections=200]", "", 197),
        ("image: 'bitnami/postgresql:17', env: [{name: POSTGRESQL_MAX_CONNECTIONS, value: '50'}]", "", 47),
        ("image: 'mysql:8', args: [--max-connections=90]", "", 90),
        ("image: 'mysql:8'", "", 151),
        ("image: 'postgres:17'", "maxConnections: 120, ", 120),
    ],
)
def test_a_database_accepts_a_number_of_connections(
    tmp_path: Path, container: str, station: str, accepted: int
) -> None:
    """One pod of a caller becomes five, and each opens 25."""
    path = tmp_path / "cluster.yaml"
    network = NODE.format(name="a", network="10.42.0.0/24")
    path.write_text(network + WEB + DATABASE.format(container=container, station=station))
    result = gxsim.run(path)
    (row,) = result.tables["connections"].rows()
    assert (row["at_start"], row["most"], row["accepted"]) == (25, 125, accepted)
    assert (row["refused_from_s"] is not None and row["refused_from_s"] > 300) == (accepted < 125)


@pytest.mark.slow
def test_the_advised_max_connections_is_enough_despite_the_reserved_ones(tmp_path: Path) -> None:
    def find_fixes(limit: int) -> list[str]:
        path = tmp_path / f"{limit}.yaml"
        database = DATABASE.format(container=f"image: 'postgres:17', args: [-c, max_connections={limit}]", station="")
        path.write_text(NODE.format(name="a", network="10.42.0.0/24") + WEB + database)
        problems = find_problems(gxsim.paths(path).tables)
        return [problem.fix for problem in problems if problem.kind is ProblemKind.CONNECTION_LIMIT]

    (fix,) = find_fixes(125)
    assert " by 3," in fix
    assert not find_fixes(128)


@pytest.mark.slow
def test_old_and_new_pods_of_a_rollout_have_connections_at_once(tmp_path: Path) -> None:
    path = tmp_path / "cluster.yaml"
    database = DATABASE.format(container="image: 'postgres:17'", station="maxConnections: 25, ")
    rollout = database.replace("action: scale", "action: rollout-restart").replace("{replicas: 5}", "{}")
    path.write_text(NODE.format(name="a", network="10.42.0.0/24") + WEB + rollout)
    (row,) = gxsim.run(path).tables["connections"].rows()
    assert row["most"] == 50
    assert row["refused_from_s"] > 300
    assert any(line.startswith("default/db accepts 25") for line in first_lines(gxsim.paths(path)))


def test_a_program_that_is_no_known_database_has_no_known_limit(tmp_path: Path) -> None:
    path = tmp_path / "cluster.yaml"
    database = DATABASE.format(container="image: pgbouncer", station="")
    path.write_text(NODE.format(name="a", network="10.42.0.0/24") + WEB + database)
    assert "connections" not in gxsim.run(path).tables


VM = "{apiVersion: v1, kind: Node, metadata: {name: a}, status: {allocatable: {cpu: 8, memory: 8Gi, pods: '%d'}}}"
PODS = """\
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  replicas: 3
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec: {containers: [{name: web, image: web%s}]%s}
"""
DRIVER = "disk.example.com"
CLAIMS = f"""\
{{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {{name: disk}}, provisioner: {DRIVER}}}
---
apiVersion: storage.k8s.io/v1
kind: CSINode
metadata: {{name: a}}
spec: {{drivers: [{{name: {DRIVER}, nodeID: a, topologyKeys: [], allocatable: {{count: 2}}}}]}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {{name: web}}
spec:
  serviceName: web
  podManagementPolicy: Parallel
  replicas: 3
  selector: {{matchLabels: {{app: web}}}}
  template: {{metadata: {{labels: {{app: web}}}}, spec: {{containers: [{{name: web, image: web}}]}}}}
  volumeClaimTemplates:
    - metadata: {{name: data}}
      spec: {{storageClassName: disk, accessModes: [ReadWriteOnce], resources: {{requests: {{storage: 1Gi}}}}}}
"""
SHARED = """\
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: local-path}
provisioner: rancher.io/local-path
volumeBindingMode: WaitForFirstConsumer
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data}
spec: {storageClassName: local-path, accessModes: [ReadWriteOncePod], resources: {requests: {storage: 1Gi}}}
"""
QUOTA = "{apiVersion: v1, kind: ResourceQuota, metadata: {name: few}, spec: {hard: {pods: '2'}}}"
LIMIT_RANGE = """\
{apiVersion: v1, kind: LimitRange, metadata: {name: small}, spec: {limits: [{type: Container, max: {cpu: 1}}]}}
"""
BINDING = {  # by the name of the limit: objects, how many of three pods have no place, and why
    "pods of a node": ([VM % 2, PODS % ("", "")], 1, "Too many pods"),
    "addresses of a node's pod network": (
        [VM.replace("status", "spec: {podCIDR: 10.42.0.0/30}, status") % 9, PODS % ("", "")],
        2,
        "Insufficient pod addresses",
    ),
    "GPUs, huge pages and other extended resources": (
        [
            VM.replace("cpu: 8", "cpu: 8, nvidia.com/gpu: 2") % 9,
            PODS % (", resources: {limits: {nvidia.com/gpu: 1}}", ""),
        ],
        1,
        "Insufficient nvidia.com/gpu",
    ),
    "ports of a node": (
        [VM % 9, PODS % (", ports: [{containerPort: 80, hostPort: 80}]", "")],
        2,
        "didn't have free ports",
    ),
    "volumes attached to a node": ([VM % 9, CLAIMS], 1, "exceed max volume count"),
    "pods that share a volume": (
        [VM % 9, SHARED, PODS % ("", ", volumes: [{name: data, persistentVolumeClaim: {claimName: data}}]")],
        2,
        "ReadWriteOncePod",
    ),
    "objects and requests of a namespace": ([VM % 9, QUOTA, PODS % ("", "")], 1, "exceeded quota: few"),
    "size of a container or pod": (
        [VM % 9, LIMIT_RANGE, PODS % (", resources: {limits: {cpu: 2}}", "")],
        3,
        "maximum cpu usage per Container is 1",
    ),
}
PLAYED = {"size of etcd's database", "connections to a database"}  # by the tests above
HIDDEN = {"addresses from the Amazon VPC CNI", "disk for images"}  # by tests/kube/kubelet/test_hidden_limits.py


@pytest.mark.parametrize("limit", BINDING)
def test_a_limit_that_objects_state_binds(tmp_path: Path, limit: str) -> None:
    objects, waiting, why = BINDING[limit]
    path = tmp_path / "cluster.yaml"
    path.write_text("\n---\n".join(objects))
    placed = gxsim.place(path)
    assert placed.waiting == waiting
    assert why in " ".join([*placed.pods().columns["why"], *placed.refused().columns["why"]])


def test_the_page_names_the_limits_that_are_counted() -> None:
    section = (ROOT / "docs" / "guides" / "inputs.md").read_text().split("## Cluster limits")[1].split("##")[0]
    limits = {line.removeprefix("- ") for line in section.splitlines() if line.startswith("- ")}
    assert limits == {*BINDING, *PLAYED, *HIDDEN}
