"""The pods of five operators are counted with the operators' defaults, or else stay a gap."""

from pathlib import Path

import pytest

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.outage.effects import Effect
from gxsim.commands.inputs.snapshot.exported_files import read_exported_objects
from gxsim.commands.inputs.snapshot.redact import redact
from gxsim.commands.inputs.snapshot.snapshot_file import write_file
from gxsim.errors import ScenarioError
from gxsim.model.base.notes import GapReason
from gxsim.model.k8s.snapshot_header import SnapshotHeader
from tests.support.builders import ZONE, deployment, dump_yaml, hpa, node, resource, snapshot, with_metadata, write_yaml

NODES = [node("a", cpu="8", memory="32Gi"), node("b", cpu="16", memory="32Gi"), node("c", cpu="16", memory="64Gi")]
GATEWAY_API, MI = "gateway.networking.k8s.io/v1", 2**20
ONE_CPU = {"requests": {"cpu": "1"}}


@pytest.fixture(autouse=True)
def _in_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def gateway(proxy=None, **provider):
    """Build a Gateway and its class, with an EnvoyProxy if there are settings for one."""
    spec = {"controllerName": "gateway.envoyproxy.io/gatewayclass-controller"}
    listeners = [{"name": name, "protocol": "HTTP", "port": 80, "hostname": f"{name}.org"} for name in "ab"]
    objects = [resource("Gateway", "shop/edge", GATEWAY_API, spec={"gatewayClassName": "eg", "listeners": listeners})]
    if proxy or provider:
        spec["parametersRef"] = {"kind": "EnvoyProxy", "name": "eg", "namespace": "infra"}
        settings = {"provider": {"type": "Kubernetes", "kubernetes": provider}, **(proxy or {})}
        objects.append(resource("EnvoyProxy", "infra/eg", "gateway.envoyproxy.io/v1alpha1", spec=settings))
    return [resource("GatewayClass", "eg", GATEWAY_API, spec=spec), *objects]


def rabbitmq(**spec):
    return [resource("RabbitmqCluster", "shop/mq", "rabbitmq.com/v1beta1", spec=spec)]


def overridden_rabbitmq(*containers):
    return rabbitmq(override={"statefulSet": {"spec": {"template": {"spec": {"containers": [*containers]}}}}})


def kafka(**spec):
    return [resource("Kafka", "shop/bus", "kafka.strimzi.io/v1beta2", spec={"kafka": {}} | spec)]


def node_pool(**spec):
    volumes = [{"id": 0, "type": "persistent-claim", "size": "1Gi"}]
    spec = {"replicas": 3, "roles": ["broker", "controller"], "storage": {"type": "jbod", "volumes": volumes}, **spec}
    return [resource("KafkaNodePool", "shop/all", "kafka.strimzi.io/v1beta2", {"strimzi.io/cluster": "bus"}, spec=spec)]


def elasticsearch(**node_set):
    spec = {"nodeSets": [{"name": "hot", "count": 3, **node_set}]}
    return [resource("Elasticsearch", "shop/logs", "elasticsearch.k8s.elastic.co/v1", spec=spec)]


def collector(**spec):
    return [resource("OpenTelemetryCollector", "shop/otel", "opentelemetry.io/v1beta1", spec=spec)]


def load(objects):
    return gxsim.load(write_yaml("all.yaml", [*NODES, deployment("shop/web", cpu="100m"), *objects]))


def unseen_kinds(case):
    gaps = (gap for gap in gxsim.place(case).gaps if gap.reason is GapReason.PODS_NOT_IN_INPUT)
    return sorted(ref.kind for gap in gaps for ref in gap.objects)


ELASTIC_TEMPLATE = {
    "spec": {"initContainers": [{"name": "sysctl"}], "containers": [{"name": "elasticsearch", "resources": ONE_CPU}]}
}


@pytest.mark.parametrize(
    ("objects", "expected"),
    [
        (gateway(), {"envoy-shop-edge": (1, 110, 544)}),
        (
            gateway(envoyDeployment={"replicas": 3, "container": {"resources": ONE_CPU}}),
            {"envoy-shop-edge": (3, 1010, 32)},
        ),
        (gateway(envoyHpa={"minReplicas": 2, "maxReplicas": 5}), {"envoy-shop-edge": (2, 110, 544)}),
        (rabbitmq(replicas=3), {"mq-server": (3, 1000, 2048)}),
        (rabbitmq(resources={}, persistence={"storage": "0Gi"}), {"mq-server": (1, 20, 64)}),
        (overridden_rabbitmq(), {"mq-server": (1, 1000, 2048)}),
        (
            overridden_rabbitmq({"name": "rabbitmq", "env": []}, {"name": "a", "image": "a", "resources": ONE_CPU}),
            {"mq-server": (1, 2000, 2048)},
        ),
        (kafka() + node_pool(resources=ONE_CPU), {"bus-all": (3, 1000, 0)}),
        (
            kafka(kafka={"replicas": 2}, zookeeper={"replicas": 3}, entityOperator={"userOperator": {}}),
            {"bus-kafka": (2, 0, 0), "bus-zookeeper": (3, 0, 0), "bus-entity-operator": (1, 0, 0)},
        ),
        (elasticsearch(), {"logs-es-hot": (3, 0, 2048)}),
        (elasticsearch(podTemplate=ELASTIC_TEMPLATE), {"logs-es-hot": (3, 1000, 0)}),
        (
            collector(autoscaler={"minReplicas": 2, "maxReplicas": 4}, resources=ONE_CPU),
            {"otel-collector": (2, 1000, 0)},
        ),
        (collector(mode="sidecar"), {}),
    ],
)
def test_replicas_and_requests(objects, expected):
    case = load(objects)
    counted = {
        workload.name: (workload.replicas, requests.get("cpu", 0), requests.get("memory", 0) // MI)
        for workload in case.cluster.workloads
        for requests in [workload.template.requests]
        if workload.name != "web"
    }
    assert counted == expected
    assert not unseen_kinds(case)


@pytest.mark.parametrize(
    ("objects", "kind"),
    [
        (gateway({"mergeGateways": True}), "Gateway"),
        (gateway(envoyDeployment={"patch": {"value": {}}}), "Gateway"),
        (gateway(envoyDeployment={"replicas": 2})[:2], "Gateway"),  # without its EnvoyProxy
        (rabbitmq(override={"statefulSet": {"spec": {"replicas": 5}}}), "RabbitmqCluster"),
        (kafka(), "Kafka"),
        (node_pool(), "KafkaNodePool"),
        (elasticsearch(zoneAwareness={}), "Elasticsearch"),
        (collector(mode="sidecar", resources=ONE_CPU), "OpenTelemetryCollector"),
    ],
)
def test_what_a_template_cannot_follow_stays_a_gap(objects, kind):
    assert unseen_kinds(load(objects)) == [kind]


def elastic_sets(*sets):
    node_sets = [{"name": f"n{index}", "count": count, "config": config} for index, (count, config) in enumerate(sets)]
    return [resource("Elasticsearch", "shop/logs", "elasticsearch.k8s.elastic.co/v1", spec={"nodeSets": node_sets})]


def roles(*names):
    return {"node.roles": list(names)}


@pytest.mark.parametrize(
    ("sets", "allowed"),
    [
        ([(1, {})], 1),
        ([(1, {}), (1, {})], 1),
        ([(1, roles("master")), (2, roles("data", "ingest"))], 0),
        ([(3, roles("master")), (2, roles("data"))], 1),
        ([(3, roles("master")), (1, roles("data_hot")), (2, roles("data_frozen"))], 0),
        ([(3, roles("master")), (1, roles("data_hot")), (1, roles("data_warm"))], 1),
        ([(3, roles("master", "data")), (1, roles("ingest"))], 0),
        ([(1, {}), (2, {"node": {"master": False}})], 0),
    ],
)
def test_eck_allows_no_disruption_while_one_node_has_a_role_to_itself(sets, allowed):
    assert [pdb.max_unavailable for pdb in load(elastic_sets(*sets)).cluster.disruption_budgets] == [allowed]


def only_workload(objects):
    [workload] = [workload for workload in load(objects).cluster.workloads if workload.name != "web"]
    return workload


def requiring(*keys):
    terms = [{"matchExpressions": [{"key": key, "operator": "Exists"}]} for key in keys]
    required = {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": terms}}
    return {"pod": {"affinity": {"nodeAffinity": required}}}


@pytest.mark.parametrize(
    ("rack", "pool", "expected"),
    [
        ({"topologyKey": ZONE}, {}, [[ZONE]]),
        ({"topologyKey": ZONE}, {"template": requiring("ssd", "nvme")}, [["ssd", ZONE], ["nvme", ZONE]]),
        ({"topologyKey": ZONE}, {"roles": ["controller"]}, []),
        (None, {"template": requiring("ssd")}, [["ssd"]]),
    ],
)
def test_strimzi_keeps_brokers_on_nodes_with_the_rack_label(rack, pool, expected):
    affinity = only_workload(kafka(kafka={"rack": rack}) + node_pool(**pool)).template.node_affinity
    assert [[rule.key for rule in term.expressions] for term in (affinity.terms if affinity else ())] == expected


@pytest.mark.parametrize(("version", "cpu_milli"), [("v1beta2", 1000), ("v1", 0)])
def test_only_the_older_api_of_strimzi_passes_resources_to_pools(version, cpu_milli):
    [cluster] = kafka(kafka={"resources": ONE_CPU})
    objects = [cluster | {"apiVersion": f"kafka.strimzi.io/{version}"}, *node_pool()]
    assert only_workload(objects).template.requests.get("cpu", 0) == cpu_milli


@pytest.mark.parametrize(("own", "replicas"), [({}, 4), ({"envoyDeployment": {"name": "own"}}, 1)])
def test_the_controller_wide_envoy_proxy_applies_unless_another_replaces_it(own, replicas):
    proxy = {"provider": {"kubernetes": {"envoyDeployment": {"replicas": 4}}}}
    data = {"envoy-gateway.yaml": dump_yaml([{"kind": "EnvoyGateway", "envoyProxy": proxy}])}
    config_map = resource("ConfigMap", "envoy-gateway-system/envoy-gateway-config", data=data)
    assert only_workload([*gateway(**own), config_map]).replicas == replicas


@pytest.mark.slow
def test_diff_takes_an_edit_of_the_controller_wide_envoy_proxy():
    def side(replicas):
        proxy = {"provider": {"kubernetes": {"envoyDeployment": {"replicas": replicas}}}}
        data = {"envoy-gateway.yaml": dump_yaml([{"envoyProxy": proxy}])}
        return [*NODES, *gateway(), resource("ConfigMap", "envoy-gateway-system/envoy-gateway-config", data=data)]

    assert gxsim.diff(side(3), side(1)).verdict > Verdict.UNKNOWN


@pytest.mark.slow
def test_rabbitmq_delays_each_start():
    def downtime_s(**spec):
        path = write_yaml("mq.yaml", [*NODES, *rabbitmq(persistence={"storage": "0Gi"}, **spec)])
        [host] = gxsim.place(path).pods().columns["node"]
        impacts = gxsim.drain(path, host, advise=False).impacts
        return next(impact.downtime_s for impact in impacts if impact.effect is Effect.DOWN)

    at_once = downtime_s(delayStartSeconds=0)
    assert downtime_s() - at_once == pytest.approx(30, abs=10)
    assert downtime_s(delayStartSeconds=120) - at_once == pytest.approx(120, abs=10)


def test_nothing_is_added_to_a_snapshot():
    objects = [*snapshot(*NODES, deployment("shop/web")), *rabbitmq()]
    assert [workload.name for workload in gxsim.load(write_yaml("all.yaml", objects)).cluster.workloads] == ["web"]


def test_an_invalid_value_is_reported_at_its_line():
    path = write_yaml("mq.yaml", rabbitmq(replicas="three"))
    line = next(number for number, text in enumerate(path.read_text().splitlines(), 1) if "three" in text)
    with pytest.raises(ScenarioError, match=f"mq.yaml:{line}"):
        gxsim.survive(path)


@pytest.mark.slow
@pytest.mark.parametrize(("replicas", "is_at_risk"), [(1, True), (3, False)])
def test_a_single_proxy_is_a_single_point_of_failure(replicas, is_at_risk):
    result = gxsim.survive(write_yaml("edge.yaml", gateway(envoyDeployment={"replicas": replicas})), advise=False)
    assert (result.verdict is not Verdict.OK) == is_at_risk


def test_any_object_with_the_target_and_bounds_of_an_hpa_is_one():
    spec = {"scaleTargetRef": {"kind": "Deployment", "name": "web"}, "minReplicas": 3, "maxReplicas": 12}
    case = load([resource("Forecaster", "shop/web", "example.org/v1", spec=spec)])
    assert [(hpa.min_replicas, hpa.max_replicas) for hpa in case.cluster.autoscalers] == [(3, 12)]
    assert case.cluster.workloads[0].replicas == 3
    assert not gxsim.place(case).gaps


def test_a_real_hpa_takes_the_place_of_a_custom_autoscaler():
    spec = {"scaleTargetRef": {"kind": "Deployment", "name": "web"}, "minReplicas": 3, "maxReplicas": 12}
    case = load([resource("Forecaster", "shop/web", "example.org/v1", spec=spec), hpa("shop/web", 2, 5)])
    assert [(scaler.min_replicas, scaler.max_replicas) for scaler in case.cluster.autoscalers] == [(2, 5)]


def save(objects, path="saved.json"):
    """Save *objects* beside the nodes, as ``gxsim snapshot -f`` does."""
    kept, origin = read_exported_objects([write_yaml("all.yaml", [*NODES, *objects])], anonymise=False)
    write_file(redact(kept).objects, origin, Path(path))
    return path


def generated(case):
    return [document.value for document in case.objects if "ownerReferences" in document.value["metadata"]]


POSTGRES = {"instances": 3, "resources": ONE_CPU, "storage": {"size": "5Gi"}, "enablePDB": False}
SCALER = {"scaleTargetRef": {"name": "api"}, "minReplicaCount": 7, "triggers": [{"metadata": {"host": "hunter2"}}]}
SIDECAR = {"name": "proxy", "image": "proxy:1", "resources": ONE_CPU}
TWO_NODE_SETS = [
    {"name": "master", "count": 1, "config": {"node.roles": ["master"], "xpack.token": "hunter2"}},
    {"name": "data", "count": 4, "config": {"node": {"roles": ["data"]}}, "podTemplate": ELASTIC_TEMPLATE},
]


@pytest.mark.parametrize(
    "objects",
    [
        gateway(envoyDeployment={"replicas": 3}, envoyHpa={"maxReplicas": 5}, envoyPDB={"minAvailable": 2}),
        rabbitmq(replicas=5, resources=ONE_CPU, secretBackend={"token": "hunter2"}),
        [resource("RabbitmqCluster", "shop/mq", "rabbitmq.com/v1beta1")],
        kafka(kafka={"config": {"min.insync.replicas": 2, "ssl.key": "hunter2"}}, cruiseControl={}) + node_pool(),
        kafka(kafka={"replicas": 2, "rack": {"topologyKey": "zone"}}, zookeeper={"replicas": 3}),
        [resource("Elasticsearch", "shop/logs", "elasticsearch.k8s.elastic.co/v1", spec={"nodeSets": TWO_NODE_SETS})],
        collector(replicas=2, config={"exporters": {"key": "hunter2"}}, additionalContainers=[SIDECAR]),
        [resource("Cluster", "shop/db", "postgresql.cnpg.io/v1", spec=POSTGRES | {"bootstrap": {"sql": "hunter2"}})],
        [deployment("shop/api"), resource("ScaledObject", "shop/api", "keda.sh/v1alpha1", spec=SCALER)],
        [resource("Prometheus", "shop/main", "monitoring.coreos.com/v1", spec={"containers": [SIDECAR]})],
    ],
)
def test_a_snapshot_keeps_what_objects_are_generated_from_and_nothing_else(objects):
    saved = save(objects)
    assert generated(gxsim.load(saved)) == generated(gxsim.load("all.yaml")) != []
    assert "hunter2" not in Path(saved).read_text()


def test_a_snapshot_masks_passwords_in_the_fields_that_it_keeps():
    settings = rabbitmq(rabbitmq={"additionalConfig": "default_pass = hunter2\nlog.console = true"})
    sidecar = collector(additionalContainers=[SIDECAR | {"env": [{"name": "PASSWORD", "value": "hunter2"}]}])
    text = Path(save(settings + sidecar)).read_text()
    assert ("log.console" in text, "hunter2" in text) == (True, False)


def test_a_snapshot_keeps_that_a_mapping_is_not_empty():
    (cluster,) = elasticsearch()
    cluster["spec"]["podDisruptionBudget"] = {"metadata": {"name": "own"}}
    assert len(gxsim.load(save([cluster])).cluster.disruption_budgets) == 1


def test_a_snapshot_with_workloads_keeps_no_spec_of_a_live_resource():
    assert "4321" not in Path(save(snapshot(deployment("shop/web"), *rabbitmq(replicas=4321)))).read_text()


@pytest.mark.parametrize(
    ("objects", "kind"),
    [
        (rabbitmq(replicas=5), "RabbitmqCluster"),
        (gateway(envoyDeployment={"replicas": 3}), "Gateway"),
        (collector(replicas=5), "OpenTelemetryCollector"),
    ],
)
def test_nothing_is_generated_if_an_older_snapshot_dropped_a_spec(objects, kind):
    del objects[-1]["spec"]
    write_file([*NODES, *objects], SnapshotHeader(), Path("old.json"))
    write_file(*read_exported_objects([Path("old.json")], anonymise=False), Path("again.json"))
    assert unseen_kinds(gxsim.load("old.json")) == unseen_kinds(gxsim.load("again.json")) == [kind]


def test_nothing_is_generated_for_a_gateway_that_was_saved_without_its_ports():
    gateway_class, edge = gateway()
    edge["spec"]["listeners"] = [{"name": "a", "hostname": "a.org"}]
    assert unseen_kinds(load([gateway_class, edge])) == ["Gateway"]


PAUSED = [with_metadata(*rabbitmq(replicas=3), annotations={"rabbitmq.com/pauseReconciliation": "true"})]
SETTING = {"additionalConfig": "log.console = true"}


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("old", "new", "unjudged"),
    [
        (rabbitmq(replicas=3), rabbitmq(replicas=5), ()),
        ([], rabbitmq(replicas=3), ()),
        (elasticsearch(), elasticsearch(count=4), ()),
        (gateway(envoyDeployment={"replicas": 2}), gateway(envoyDeployment={"replicas": 3}), ()),
        (kafka() + node_pool(), kafka() + node_pool(resources=ONE_CPU), ()),
        (rabbitmq(), rabbitmq(replicas=3, tls={"secretName": "a"}), ("RabbitmqCluster shop/mq (tls.secretName)",)),
        (rabbitmq(), rabbitmq(rabbitmq=SETTING), ("RabbitmqCluster shop/mq (rabbitmq.additionalConfig)",)),
        (rabbitmq(), PAUSED, ("RabbitmqCluster shop/mq (rabbitmq.com/pauseReconciliation)",)),
        (rabbitmq(), rabbitmq(override={"statefulSet": {"spec": {"replicas": 5}}}), ("RabbitmqCluster shop/mq",)),
    ],
)
def test_diff_judges_the_edits_that_it_simulates(old, new, unjudged):
    assert gxsim.diff(load(old), load(new)).unjudged == unjudged


def test_a_saved_gateway_stays_a_gap_if_its_settings_were_in_a_config_map():
    proxy = {"provider": {"kubernetes": {"envoyDeployment": {"replicas": 9}}}}
    data = {"envoy-gateway.yaml": dump_yaml([{"kind": "EnvoyGateway", "envoyProxy": proxy}])}
    config_map = resource("ConfigMap", "envoy-gateway-system/envoy-gateway-config", data=data)
    assert unseen_kinds(gxsim.load(save([*gateway(), config_map]))) == ["Gateway"]


def test_an_override_replaces_the_probe_of_rabbitmq_and_is_saved_without_passwords():
    probe, password = {"exec": {"command": ["true"]}}, {"name": "RABBITMQ_DEFAULT_PASS", "value": "hunter2"}
    path = save(overridden_rabbitmq({"name": "rabbitmq", "readinessProbe": probe, "env": [password]}))
    [server] = (obj for obj in generated(gxsim.load(path)) if obj["kind"] == "StatefulSet")
    assert server["spec"]["template"]["spec"]["containers"][0]["readinessProbe"].keys() == {"exec"}
    assert "hunter2" not in Path(path).read_text()


def test_a_manifest_is_saved_with_its_spec_beside_live_workloads():
    paths = [
        write_yaml("live.yaml", snapshot(*NODES, deployment("shop/web"))),
        write_yaml("mq.yaml", rabbitmq(replicas=5)),
    ]
    kept, _ = read_exported_objects(paths, anonymise=False)
    assert [obj.get("spec") for obj in kept if obj["kind"] == "RabbitmqCluster"] == [{"replicas": 5}]
