"""The frames of a cluster agree with arithmetic and with each other, and its methods follow Python's conventions."""

import inspect

import pytest

import gxsim
from gxsim.notebook.commands import ClusterCommands
from gxsim.notebook.names import LOADING_KEYWORDS

GIB = 2**30
COMMANDS = sorted(set(vars(ClusterCommands)) & set(gxsim.__all__) - {"place", "explain", "whatif"})


def node(name, price="1", **extended):
    resources = {"cpu": "4", "memory": "16Gi", "pods": "110", **extended}
    return f"name={name},price={price}," + ",".join(f"{key}={value}" for key, value in resources.items())


def deployment(namespace, name, replicas, requests, limits=None):
    labels = {"app": name, "team": namespace}
    container = {"name": name, "image": name, "resources": {"requests": requests, "limits": limits or {}}}
    template = {"metadata": {"labels": labels}, "spec": {"containers": [container]}}
    spec = {"replicas": replicas, "selector": {"matchLabels": labels}, "template": template}
    metadata = {"name": name, "namespace": namespace}
    return {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": metadata, "spec": spec}


WEB = deployment("shop", "web", 2, {"cpu": "1", "memory": "2Gi"}, {"memory": "3Gi"})
TRAIN = deployment("ml", "train", 1, {"cpu": "2", "memory": "4Gi"}, {"nvidia.com/gpu": "3"})
HUGE = deployment("ml", "huge", 1, {"cpu": "9"})


@pytest.fixture(scope="module")
def cluster():
    return gxsim.cluster(WEB, TRAIN, HUGE, node_shapes=node("gpu", **{"nvidia.com/gpu": "4"}))


def test_one_groupby_splits_the_cost_by_namespace_and_idle(cluster):
    shares = cluster.resources.groupby("namespace").cost_per_month.sum() / cluster.nodes.cost_per_month.sum()
    shop, ml = (2 / 4 + 4 / 16 + 0) / 3, (2 / 4 + 4 / 16 + 3 / 4) / 3
    assert shares.to_dict() == pytest.approx({"shop": shop, "ml": ml, "(idle)": 1 - shop - ml})
    assert cluster.nodes.idle_cost_per_month.item() == pytest.approx(730 * (1 - shop - ml))


@pytest.mark.parametrize("column", ["requests_cpu_milli", "requests_nvidia.com/gpu", "limits_memory_bytes"])
def test_the_frames_add_up_alike(cluster, column):
    pods = cluster.pods
    assert pods[column].sum() == cluster.workloads[column].sum() == cluster.resources[column].sum() > 0
    assert pods[pods.node != ""][column].sum() == cluster.nodes[column].sum()


def test_nodes_have_extended_resources_and_limits(cluster):
    gpu = cluster.nodes.iloc[0]
    assert gpu[["allocatable_nvidia.com/gpu", "free_nvidia.com/gpu", "limits_memory_bytes"]].tolist() == [4, 1, 6 * GIB]


def test_labels_group_rows(cluster):
    workloads = cluster.workloads.drop_duplicates()
    assert workloads.groupby(workloads.labels.str.get("team")).pods.sum().to_dict() == {"ml": 2, "shop": 2}


def test_cost_without_a_price_is_unknown():
    assert gxsim.cluster(WEB, node_shapes="cpu=4,memory=16Gi").resources.cost_per_month.isna().all()


def test_an_empty_frame_keeps_its_column_types(cluster):
    assert cluster.devices.dtypes.equals(gxsim.cluster(WEB, node_shapes=node("a")).devices.dtypes)
    assert cluster.volumes.claim.str.startswith("shop/").empty


@pytest.mark.slow
def test_headroom_names_what_is_free_as_the_cluster_does():
    cluster = gxsim.cluster(WEB, node_shapes=node("a"))
    free = ["free_cpu_milli", "free_memory_bytes", "free_pods"]
    headroom = cluster.headroom(podspec=deployment("shop", "new", 1, {"cpu": "500m"}))
    assert headroom.nodes[free].equals(cluster.nodes[free])
    assert headroom.nodes.takes.item() == 4


@pytest.mark.slow
def test_signatures_list_each_keyword(cluster):
    methods = [method for name, method in inspect.getmembers(type(cluster), inspect.isfunction) if name[0] != "_"]
    parameters = [entry for method in methods for entry in inspect.signature(method).parameters.values()]
    assert not [entry for entry in parameters if entry.kind == entry.VAR_KEYWORD]


@pytest.mark.slow
@pytest.mark.parametrize("function", [*COMMANDS, "upgrade"])
def test_a_method_has_the_keywords_and_defaults_of_its_function(function):
    method = inspect.signature(getattr(ClusterCommands, function.replace("upgrade", "drain"))).parameters
    expected = {
        name: entry.default
        for name, entry in inspect.signature(getattr(gxsim, function)).parameters.items()
        if entry.kind == entry.KEYWORD_ONLY and name not in (*LOADING_KEYWORDS, "timeout_s")
    }
    assert {name: method[name].default for name in expected if name in method} == expected


def test_a_misplaced_keyword_is_explained(cluster):
    with pytest.raises(TypeError, match="shapes as positional"):
        cluster.size(shapes=["m6i.large"])
    with pytest.raises(gxsim.ScenarioError, match=r"pass it to gxsim\.cluster"):
        cluster.graph(strict=True)
    with pytest.raises(TypeError, match="only with all=True"):
        cluster.drain("gpu", surge=1)


@pytest.mark.slow
def test_size_takes_a_number_as_growth():
    cluster = gxsim.cluster(WEB, node_shapes=node("a"))
    assert len(cluster.size(node("b"), growth=3).answer.state.bound_pods()) == 6


def test_schedulers_are_compared_on_pods_that_already_run():
    apps = [deployment("shop", name, 1, {"cpu": "1", "memory": "4Gi"}) for name in "abc"]
    cluster = gxsim.cluster(apps, node_shapes=[node(name) for name in "xyz"])
    fit = {"name": "NodeResourcesFit", "args": {"scoringStrategy": {"type": "MostAllocated"}}}
    packing = {"apiVersion": "kubescheduler.config.k8s.io/v1", "kind": "KubeSchedulerConfiguration"}
    compared = cluster.compare_schedulers(packing | {"profiles": [{"pluginConfig": [fit]}]})
    assert compared[["pending", "nodes_used", "cost_per_month"]].values.tolist() == [[0, 3, 3 * 730], [0, 1, 730]]
