"""A command that reports a harm names its cause, and its fix ends the harm or says what remains.

Each cluster has one planted cause, for two workloads. The fix is read from the screen, as a user would.
"""

import copy
import re
from typing import NamedTuple

import pytest
from typer.testing import CliRunner

import gxsim
from gxsim.cli import app as cli
from tests.support import builders as k8s

NAMES = ("cart", "mail")
NEW_NODES = re.compile(r"(?:Add|and) (a|\d+) nodes? like (\w+)")
HARM = re.compile(r"1[1-9]\d%|\d pods? (stay )?(Pending|missing|not replaced)|until (repair|uncordon)|blocks the drain")
AFTER_FAILURE = ("lose a", "survive", "drain a", "headroom")


class Plant(NamedTuple):
    cause: str  # a regular expression
    objects: list
    commands: tuple = AFTER_FAILURE


def nodes(**options):
    return [k8s.node(name, cpu=cpu, zone=f"zone-{name}", **options) for name, cpu in zip("abc", "864", strict=True)]


def app(name, on, cpu="100m", **options):
    return [*k8s.running(k8s.deployment(f"shop/{name}", cpu=cpu, **options), on), k8s.service(f"shop/{name}")]


def both(build):
    return [item for name in NAMES for item in build(name)]


def spread_out(name):
    rule = {"maxSkew": 1, "topologyKey": k8s.ZONE, "whenUnsatisfiable": "DoNotSchedule"}
    rule["labelSelector"] = {"matchLabels": {"app": name}}
    return app(name, "abc", pod_spec={"topologySpreadConstraints": [rule]})


def kept_apart(name):
    return app(name, "abc", pod_spec={"affinity": k8s.anti_affinity(name)})


def protected(name):
    return [*app(name, "abc"), k8s.pdb(f"shop/{name}", minAvailable=3)]


def in_own_pool(name):
    """Build two full nodes, and a workload that may use only them."""
    hosts, pool = ("ab" if name == NAMES[0] else "cd"), {"pool": name}
    pool_nodes = [k8s.node(host, cpu=cpu, labels=pool) for host, cpu in zip(hosts, "54", strict=True)]
    return [*pool_nodes, *app(name, hosts, cpu="3", pod_spec={"nodeSelector": pool})]


def on_zonal_volume(name):
    host = "ab"[NAMES.index(name)]
    in_zone = {"matchExpressions": [{"key": k8s.ZONE, "operator": "In", "values": [f"zone-{host}"]}]}
    disk = {"capacity": {"storage": "1Gi"}, "accessModes": ["ReadWriteOnce"]}
    disk["csi"] = {"driver": "ebs.csi.aws.com", "volumeHandle": name}
    disk["nodeAffinity"] = {"required": {"nodeSelectorTerms": [in_zone]}}
    volumes = [{"name": "data", "persistentVolumeClaim": {"claimName": name}}]
    storage = [k8s.pvc(f"shop/{name}", bound_to=name), k8s.resource("PersistentVolume", name, spec=disk)]
    return [*app(name, host, pod_spec={"volumes": volumes}), *storage]


PLANTS = {
    "CPU": Plant("CPU|Insufficient cpu", both(in_own_pool), (*AFTER_FAILURE, "check", "whatif --remove-node a")),
    "pod limit": Plant(
        "pods per node|limit of pods|too many pods", [*nodes(pods="2"), *both(lambda name: app(name, "abc"))]
    ),
    "spread": Plant("topology spread", [*nodes(), *both(spread_out)], (*AFTER_FAILURE, "check")),
    "anti-affinity": Plant("anti-affinity", [*nodes(), *both(kept_apart)]),
    "zonal volume": Plant("volume.*zone", [*nodes(), *both(on_zonal_volume)]),
    "PDB": Plant("PDB", [*nodes(), *both(protected)], ("drain a",)),
}


def ask(command, objects, folder):
    path = k8s.write_list(folder / "cluster.json", k8s.snapshot(*objects))
    wide = {"COLUMNS": "120"}  # a phrase in a wrapped cell would escape HARM
    return CliRunner().invoke(cli, [*command.split(), "-f", str(path)], env=wide, catch_exceptions=False).stdout


def read_advice(screen):
    return " ".join(" ".join(re.findall(r"^ *(?:Fix|To do): .*(?:\n +\S.*)*", screen, re.MULTILINE)).split())


def follow(advice, objects):
    """Return the *objects* after the steps of *advice*."""
    objects = copy.deepcopy(objects)
    for count, like in NEW_NODES.findall(advice):
        original = next(item for item in objects if (item["kind"], item["metadata"]["name"]) == ("Node", like))
        for _ in range(1 if count == "a" else int(count)):
            added = copy.deepcopy(original)
            added["metadata"]["name"] = added["metadata"]["labels"][k8s.HOSTNAME] = f"new{len(objects)}"
            objects.append(added)
    for names, limit in re.findall(r"maxPods on (.+?) to (\d+)", advice):
        for node in (item for item in objects if item["kind"] == "Node"):
            if node["metadata"]["name"] in re.split(", | and ", names):
                node["status"]["allocatable"]["pods"] = limit
    for name in (name for name in NAMES if name in advice):
        for item in (item for item in objects if item["metadata"]["name"].startswith(name)):
            pod_spec = item["spec"].get("template", item)["spec"]
            for rule in pod_spec.get("topologySpreadConstraints", ()) if "nodeTaintsPolicy: Honor" in advice else ():
                rule["nodeTaintsPolicy"] = "Honor"
        if "replicas 3 → 4" in advice:
            others = [item for item in objects if item["kind"] == "Node" or name not in item["metadata"]["name"]]
            objects = [*others, *app(name, "abcb"), k8s.pdb(f"shop/{name}", minAvailable=3)]
    return objects


@pytest.mark.slow_variations
@pytest.mark.parametrize(("name", "command"), [(name, command) for name in PLANTS for command in PLANTS[name].commands])
def test_the_cause_is_named_and_the_fix_ends_the_harm(name, command, tmp_path):
    plant = PLANTS[name]
    screen = ask(command, plant.objects, tmp_path)
    advice = read_advice(screen)
    assert HARM.search(screen), screen
    assert re.search(plant.cause, " ".join(screen.split())), screen
    assert bool(NEW_NODES.search(advice)) == (name not in ("spread", "PDB", "pod limit")), (
        screen
    )  # a setting comes first
    after = ask(command, follow(advice, plant.objects), tmp_path)
    if "volume stays attached" in after:
        assert "tainted out-of-service" in advice, screen + after
    else:  # the table of whatif also warns of a further node failure
        assert not HARM.search(after.partition("\n")[0] if command.startswith("whatif") else after), screen + after


@pytest.mark.slow
def test_a_drain_that_strands_a_zonal_volume_needs_a_node_and_no_migration(tmp_path):
    advice = read_advice(ask("drain a", PLANTS["zonal volume"].objects, tmp_path))
    assert advice.startswith("Fix: Add a node like a")
    assert "out-of-service" not in advice


@pytest.mark.slow
def test_a_pending_pod_needs_no_repair(tmp_path):
    assert "Repair" not in read_advice(ask("whatif --remove-node a", PLANTS["CPU"].objects, tmp_path))


def read_why(screen):
    return " ".join(" ".join(re.findall(r"^( +)Why: (.*(?:\n\1 +\S.*)*)", screen, re.MULTILINE)[0]).split())


@pytest.mark.slow
def test_survive_names_the_resource_that_leaves_pods_pending_without_an_outage(tmp_path):
    objects = [*nodes(), *app("cart", "aaabbc", cpu="2500m"), *app("mail", "abc")]
    why = read_why(ask("survive", objects, tmp_path))
    assert "shop/cart is blocked by CPU" in why
    assert "mail" not in why


@pytest.mark.slow
def test_check_names_the_rule_that_leaves_no_node_for_the_surge_pod(tmp_path):
    why = read_why(ask("check", [*nodes(), *kept_apart("cart")], tmp_path))
    assert "anti-affinity" in why
    assert "CPU" not in why


@pytest.mark.slow
@pytest.mark.parametrize(("neighbour_cpu", "needs_node"), [("3", True), ("500m", False)])
def test_a_second_replica_that_is_left_to_a_person_comes_with_the_node_that_it_needs(neighbour_cpu, needs_node):
    shipper = [*k8s.running(k8s.stateful_set("shop/shipper", cpu="3"), "a"), k8s.service("shop/shipper")]
    objects = k8s.snapshot(k8s.node("a", cpu="5"), k8s.node("b", cpu="4"), *shipper, *app("web", "b", neighbour_cpu))
    text = gxsim.cluster(objects).lose("a").fixes.text[0]
    assert "2 replicas" in text
    assert bool(NEW_NODES.search(text)) == needs_node
