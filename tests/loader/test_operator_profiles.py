"""Reading OperatorProfile documents, and finding the pods that they describe."""

from importlib import resources

import pytest

from gxsim.errors import ScenarioError
from gxsim.kube.datastores import catalog
from gxsim.kube.datastores.catalog import find_datastores
from gxsim.loader.operators.documents import BUILT_IN_HINTS, built_in_profile
from gxsim.loader.operators.storage_systems import find_storage_system
from gxsim.model.base.notes import ASSUMED, NOT_MODELLED
from gxsim.model.k8s.operator_profile import StoredData
from tests.support import builders as b
from tests.support.cases import operator_clusters as ops

PROFILE = """\
apiVersion: gxsim/v1alpha1
kind: OperatorProfile
metadata: {name: queue}
spec:
  title: Queue Operator
  components:
    - name: member
      match: {owners: [Queue]}
      groupLabel: queue
      role:
        labels: [state]
        leader: [active]
        failover: {detection: Lock, delay: 7s, promotion: 3s}
      recreate: {like: StatefulSet}
      overrides:
        - {set: role.failover.delay, resource: Queue.example.com, field: spec.ttl}
"""
OWNER = b.owner_reference("Queue", "jobs")
QUEUE = [
    b.pod("mq/jobs-0", "a", labels={"queue": "jobs", "state": "active"}, owner=OWNER),
    b.pod("mq/jobs-1", "b", labels={"queue": "jobs"}, owner=OWNER),
    b.service("mq/jobs", selector={"queue": "jobs", "state": "active"}),
]


def load_queue(tmp_path, text=PROFILE, **spec):
    resource = [b.resource("Queue", "mq/jobs", "example.com/v1", spec=spec)] if spec else []
    return ops.load(tmp_path, *QUEUE, *resource, also=[b.write_text(tmp_path / "profile.yaml", text)])


@pytest.mark.slow_variations
def test_a_profile_of_the_user_changes_the_answer(tmp_path):
    assert ops.downtimes_s(ops.load(tmp_path, *QUEUE), "a")["mq/jobs"] > 300
    assert ops.downtimes_s(load_queue(tmp_path), "a") == {"mq/jobs": pytest.approx(7 + 3)}
    assert ops.downtimes_s(load_queue(tmp_path, ttl="1m"), "a") == {"mq/jobs": pytest.approx(60 + 3)}


def test_an_invalid_value_in_the_cluster_keeps_the_default_with_a_note(tmp_path):
    case = load_queue(tmp_path, ttl="soon")
    assert case.cluster.pods[0].template.managed.component.role.failover.delay_s == 7
    assert [(note.category, note.subject) for note in case.notes if note.first] == [(NOT_MODELLED, "Queue mq/jobs")]


@pytest.mark.parametrize(
    ("old", "new", "category"),
    [("owners: [Queue]", "owners: [Topic]", NOT_MODELLED), ("groupLabel: queue", "groupLabel: name", ASSUMED)],
)
def test_a_profile_that_does_not_fit_the_pods_is_named(tmp_path, old, new, category):
    notes = [note for note in load_queue(tmp_path, PROFILE.replace(old, new)).notes if note.first]
    assert [note.category for note in notes if "OperatorProfile queue" in note.subject] == [category]


@pytest.mark.parametrize(
    ("driver", "facts"),
    [
        (ops.LONGHORN, ("Longhorn", ("numberOfReplicas",), (("dataLocality", "strict-local"),), False)),
        ("storage.rbd.csi.ceph.com", ("Ceph", (), (), True)),
        ("cephfs.csi.ceph.com", ("Ceph", (), (), True)),
        ("pxd.portworx.com", ("Portworx", ("repl",), (), False)),
        ("nfs.csi.ceph.com", None),
    ],
)
def test_a_storage_system_is_known_without_its_pods(tmp_path, driver, facts):
    [volume] = ops.load(tmp_path, *ops.csi_volume("shop/files", driver)).cluster.volumes
    system = find_storage_system(volume)
    assert (system and (system.name, system.copies, system.local, system.elsewhere)) == facts


def test_a_profile_replaces_the_built_in_one_of_its_name(tmp_path):
    profile = b.write_text(tmp_path / "profile.yaml", PROFILE.replace("name: queue", "name: cloudnative-pg"))
    assert not any(pod.template.managed for pod in ops.load(tmp_path, *ops.cnpg(), also=[profile]).cluster.pods)


@pytest.mark.parametrize(
    ("old", "new", "line", "problem"),
    [
        ("detection: Lock", "detection: Ping", 13, "expected one of Readiness, Lock"),
        ("groupLabel:", "grouplabel:", 9, "did you mean 'groupLabel'?"),
        ("{owners: [Queue]}", "{}", 8, "set labels, images or owners"),
        ("set: role.failover.delay", "set: role.failover.wait", 16, "expected one of detection, delay"),
        ("set: role.failover.delay", "set: pdbs.release", 16, "does not set 'pdbs'"),
        ("field: spec.ttl", "field: spec.ttl, values: {slow: never}", 16, "expected a duration"),
        ("{name: queue}", "{}", 3, "must contain a name"),
        ("gxsim/v1alpha1", "v1alpha1", 1, "expected 'gxsim/v1alpha1'"),
        ("{owners: [Queue]}", "{images: ['example.com/queue:1']}", 8, "write 'queue'"),
        ("Queue.example.com", "Queue", 16, "add the API group"),
    ],
)
def test_a_mistake_gets_file_line_and_choices(tmp_path, old, new, line, problem):
    with pytest.raises(ScenarioError) as error:
        load_queue(tmp_path, PROFILE.replace(old, new))
    assert f"profile.yaml:{line}" in str(error.value)
    assert problem in str(error.value)


@pytest.mark.parametrize(
    ("labels", "expected"),
    [
        ({"strimzi.io/component-type": "zookeeper"}, [("ZooKeeper", True)]),
        ({"strimzi.io/component-type": "kafka", "strimzi.io/controller-role": "true"}, [("Kafka", True)]),
        ({"strimzi.io/component-type": "kafka", "strimzi.io/controller-role": "false"}, [("Kafka", False)]),
        ({"strimzi.io/component-type": "kafka-connect"}, []),
        ({"app": "rook-ceph-mon"}, [("Ceph", True)]),
    ],
)
def test_a_profile_decides_the_datastore_in_place_of_the_image(tmp_path, labels, expected):
    pod = b.pod("mq/member", "a", labels=labels, containers=[b.container(image="kafka:4")])
    datastores = find_datastores(ops.load(tmp_path, pod).cluster.pods[0].template, has_volume=True)
    assert [(datastore.name, datastore.quorum is not None) for datastore in datastores] == expected


def test_jobs_with_the_labels_of_a_component_are_not_members(tmp_path):
    job = b.pod(
        "pg/backup",
        "a",
        labels={"application": "spilo", "cluster-name": "acid"},
        owner=b.owner_reference("Job", "backup"),
    )
    assert ops.load(tmp_path, job).cluster.pods[0].template.managed is None


def test_every_built_in_component_has_a_source_and_a_hint():
    files = resources.files("gxsim.loader.operators") / "profiles"
    assert sorted(file.name.removesuffix(".yaml") for file in files.iterdir()) == sorted(BUILT_IN_HINTS)
    for name, hints in BUILT_IN_HINTS.items():
        for component in built_in_profile(name).components:
            labels = component.match.labels
            assert component.source
            assert {*labels, labels.get("app")} & set(hints), component.name


@pytest.mark.parametrize("text", ["", "reads and writes fail", "Reads and writes fail", "nothing works"])
@pytest.mark.parametrize("serves", [False, True])
def test_the_wording_of_a_lost_quorum_decides_nothing(text, serves):
    stored = StoredData(name="Ledger", votes=True, without_quorum=text, serves_without_quorum=serves)
    assert catalog._from_profile(stored, "a test", "ledger").quorum.stops_all is not serves
