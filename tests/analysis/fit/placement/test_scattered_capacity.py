"""Moving pods to make space for Pending ones."""

import pytest

import gxsim
from gxsim.analysis.fit.placement.blocker_labels import describe_blockers
from gxsim.analysis.fit.placement.scattered_capacity import MAX_MOVES
from tests.support import builders as b
from tests.support.answers import screen

GPU = "nvidia.com/gpu"


def gpu_app(name, gpus, replicas=1, **pod_spec):
    container = b.container(resources={"requests": {"cpu": "4", GPU: str(gpus)}, "limits": {GPU: str(gpus)}})
    return b.deployment(f"ml/{name}", replicas, containers=[container], pod_spec=pod_spec)


def write_cluster(folder, *extra, train_replicas=1, **serving_spec):
    """``train`` needs all 4 GPUs of node ``big``. One is taken, and node ``little`` has one of its 2 free."""
    objects = [b.node("cpu-only", cpu="2")]
    for name, gpus in (("big", "4"), ("little", "2")):
        allocatable = {"cpu": "32", "memory": "64Gi", "pods": "110", GPU: gpus}
        objects.append(b.node(name, status={"allocatable": allocatable}))
    objects += [*b.running(gpu_app("serving", 1, **serving_spec), ["big"]), *b.running(gpu_app("other", 1), ["little"])]
    return b.write_list(folder / "c.json", [*b.snapshot(*objects, *extra), gpu_app("train", 4, train_replicas)])


def find(path, namespace=""):
    return gxsim.place(path).find_pod_moves(namespace)


def test_one_move_joins_the_free_gpus(tmp_path):
    assert find(write_cluster(tmp_path)) == ((GPU,), ("big",), ("ml/serving",))


def test_moves_are_offered_only_for_the_namespace_in_question(tmp_path):
    assert find(write_cluster(tmp_path), "ml").nodes == ("big",)
    assert find(write_cluster(tmp_path), "shop") is None


def test_only_the_resource_that_every_node_lacks_is_named(tmp_path):
    placed = gxsim.place(write_cluster(tmp_path))
    (pod,) = placed.state.pending_pods()
    assert describe_blockers(placed.framework.decide(pod).fit_error) == f"blocked by {GPU}"


def test_no_move_is_offered_unless_every_pod_then_runs(tmp_path):
    assert find(write_cluster(tmp_path, train_replicas=2)) is None
    assert find(write_cluster(tmp_path, affinity=b.anti_affinity("other"))) is None


@pytest.mark.parametrize("count", [MAX_MOVES, MAX_MOVES + 1])
def test_only_a_few_pods_are_moved(tmp_path, count):
    """Each large node has a small pod, which fits on a small node."""
    large = [f"large-{number}" for number in range(count)]
    nodes = [b.node(name, cpu="4") for name in large] + [b.node(f"small-{number}", cpu="3") for number in range(count)]
    running = b.running(b.deployment("shop/web", count, cpu="1"), large)
    objects = [*b.snapshot(*nodes, *running), b.deployment("shop/batch", count, cpu="3500m")]
    moves = find(b.write_list(tmp_path / "c.json", objects))
    assert (moves and len(moves.workloads)) == (count if count == MAX_MOVES else None)


@pytest.mark.parametrize(
    ("source", "path", "is_moved"),
    [
        ({"emptyDir": {}}, "/tmp", True),
        ({"emptyDir": {}}, "/var/lib/postgresql/data", False),
        ({"hostPath": {"path": "/srv/files"}}, "/files", False),
    ],
)
def test_a_pod_that_would_lose_its_data_stays(tmp_path, source, path, is_moved):
    container = b.container(resources={"requests": {"cpu": "1"}}) | {"volumeMounts": [{"name": "v", "mountPath": path}]}
    app = b.deployment("shop/app", 1, containers=[container], pod_spec={"volumes": [{"name": "v"} | source]})
    objects = b.snapshot(b.node("large", cpu="4"), b.node("small", cpu="3"), *b.running(app, ["large"]))
    moves = find(b.write_list(tmp_path / "c.json", [*objects, b.deployment("shop/batch", 1, cpu="3500m")]))
    assert (moves is not None) == is_moved


def test_a_pod_that_its_pdb_protects_stays(tmp_path):
    assert find(write_cluster(tmp_path, b.pdb("ml/serving", maxUnavailable=0))) is None


@pytest.mark.slow
@pytest.mark.parametrize("command", [gxsim.place, gxsim.check, gxsim.headroom, gxsim.size])
def test_commands_offer_the_move(tmp_path, command):
    assert "move 1 pod of ml/serving: cordon big" in " ".join(screen(command(write_cluster(tmp_path))).split())
