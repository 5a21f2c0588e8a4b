"""A change gives the same result on manifests with node shapes, on a snapshot, and on an anonymised snapshot.

Names differ between the forms, so nodes and workloads are told apart by their CPU. Unequal nodes also leave the
scheduler no ties, which it would break by name.
"""

import random
from collections import Counter
from functools import cache
from typing import NamedTuple

import numpy as np
import pytest

import gxsim
from gxsim.analysis.base.change import Change
from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.fit.placement.place import place_case
from gxsim.analysis.fixes.edits.revisions import apply_changes
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.commands.inputs.snapshot.anonymise import anonymise_snapshot
from gxsim.commands.inputs.snapshot.exported_files import read_exported_objects
from gxsim.commands.inputs.snapshot.snapshot_file import write_file
from gxsim.kube.state import PENDING, pod_workload_key
from gxsim.kube.state.roles import current_leader
from gxsim.model.k8s.pod import DEFAULT_TOLERATION_S
from tests.support import builders as k8s
from tests.support.cases import remedy_clusters
from tests.support.sampling import examples

ZONES = ("east", "west", "north", "east")
NODES = ("ash-0", "birch-0", "cedar-0", "elm-0")
CPU_MILLI = {"web": 310, "api": 420, "mail": 130, "pinned": 240, "db": 550, "new": 660}
POOL = {"pool": "special"}  # only the second node has it


class Form(NamedTuple):
    """The cluster as one kind of input gives it, and its words for those of the manifests."""

    case: gxsim.Case
    words: dict[str, str]


class Kind(NamedTuple):
    """The *changes* of one kind, with the words of the manifests in braces, and the workloads that may move."""

    changes: tuple[Change, ...]
    touched: tuple[str, ...] = ()


def shorthand(text, *touched, first=()):
    return Kind((*first, Change("changes", text)), touched)


def assign(text):
    return Change("set", text)


TAINT = assign('node/{birch-0}:spec.taints=[{{"key":"dedicated","effect":"NoSchedule"}}]')
KINDS = {
    "add-node": Kind((Change("add_node", "cpu=40,memory=64Gi"), Change("scale", "{shop}/{web}=4")), ("web",)),
    "add-node-like": Kind((Change("add_node", "like={cedar-0}"),)),
    "apply": Kind((Change("apply", "{file}"),), ("new",)),
    "set": Kind((assign("{shop}/{api}:spec.template.spec.containers[0].resources.requests.memory=1Gi"),), ("api",)),
    "scale": Kind((Change("scale", "{shop}/{api}=5"),), ("api",)),
    "grow": Kind((Change("grow", "{shop}/{api}=2x"),), ("api",)),
    "load": Kind((Change("load", "3x"),), ("mail",)),
    "remove-node": Kind((Change("remove_node", "{elm-0}"),), ("web", "api", "mail")),
    "replica": shorthand("replica={shop}/{web}", "web"),
    "replica-by-hpa": shorthand("replica={shop}/{mail}", "mail"),
    "spread": shorthand("spread={shop}/{api}", "api"),
    "zone-spread": shorthand("zone-spread={shop}/{api}", "api"),
    "toleration": shorthand("toleration={shop}/{web}"),
    "budget": shorthand("budget={shop}/{api}"),
    "max-replicas": shorthand("max-replicas={shop}/{mail}:7"),
    "standby": shorthand("standby={shop}/{db}", "db"),
    "any-node": shorthand("any-node={shop}/{pinned}", "pinned"),
    "priority": shorthand("priority={shop}/{api}", "api"),
    "taint": shorthand("taint={shop}/{pinned}:dedicated", "pinned", first=[TAINT]),
    "uncordon": shorthand("uncordon={elm-0}", first=[assign("node/{elm-0}:spec.unschedulable=true")]),
    "node": shorthand("node={cedar-0}"),
    "volume": shorthand("volume={shop}/{db}-0:{cedar-0}", "db"),
    "servers": shorthand("servers=3"),
    "zone-servers": shorthand("zone-servers=3"),
    "remedy": shorthand("remedy=cloudnative-pg:{shop}/{db}", "db"),
    "no-quota": shorthand("no-quota={shop}"),
    "dns-checks": shorthand("dns-checks=30s"),
}


def build_workloads(rng):
    def deployment(name, replicas=1, **options):
        return k8s.deployment(f"shop/{name}", replicas, cpu=f"{CPU_MILLI[name]}m", **options)

    mounts = [{"name": "data", "mountPath": "/var/lib/postgresql/data"}]
    postgres = k8s.container(image="postgres:17", cpu=f"{CPU_MILLI['db']}m", volumeMounts=mounts)
    return [
        deployment("web"),
        deployment("api", rng.randint(2, 3)),
        deployment("mail"),
        deployment("pinned", pod_spec={"nodeSelector": POOL}),
        k8s.stateful_set("shop/db", 1, containers=[postgres], storage=k8s.pvc_spec(storageClassName="local")),
    ]


def build_other_objects():
    metric = {"type": "Resource", "resource": {"name": "cpu", "target": {"type": "Utilization"}}}
    metric["resource"]["target"]["averageUtilization"] = 50
    return [
        k8s.resource("Namespace", "shop"),
        *(k8s.service(f"shop/{name}") for name in ("web", "api", "db")),
        k8s.hpa("shop/mail", 1, 5, metrics=[metric]),
        k8s.resource("ResourceQuota", "shop/cap", spec={"hard": {"pods": "30"}}),
        k8s.storage_class("local"),
        k8s.pvc("shop/data-db-0", bound_to="disk", storageClassName="local"),
        k8s.local_pv("disk", NODES[0], bound_to="shop/data-db-0", storageClassName="local"),
    ]


def build_model(words):
    return k8s.document(
        "Model",
        controlPlane={"servers": [words[NODES[0]]]},
        dns={"name": "shop.example.com", "ttl": "60s"},
        usage=[{"namespace": words["shop"], "workload": words["mail"], "cpu": "60m", "memory": "10Mi"}],
    )


@pytest.fixture(scope="module")
def build_forms(tmp_path_factory):
    """Return a function that gives the three forms of the cluster that a seed draws."""

    @cache
    def build(seed):
        rng, folder = random.Random(seed), tmp_path_factory.mktemp("forms")
        cpus, workloads, others = rng.sample([3, 5, 7, 11], 4), build_workloads(rng), build_other_objects()
        words = {word: word for word in (*NODES, *CPU_MILLI, "shop")}
        shapes, nodes = [], []
        for name, cpu, zone in zip(NODES, cpus, ZONES, strict=True):
            labels = POOL if name == NODES[1] else {}
            fields = [f"name={name[:-2]},cpu={cpu},memory={4 * cpu}Gi,zone={zone}"]
            shapes.append(",".join(fields + [f"label:{key}={value}" for key, value in labels.items()]))
            nodes.append(k8s.node(name, cpu=str(cpu), memory=f"{4 * cpu}Gi", zone=zone, labels=labels, ready=True))
        manifests = gxsim.load([*workloads, *others, build_model(words)], shapes)

        state, objects = place_case(manifests).state, k8s.snapshot(*nodes, *others)
        for workload in workloads:
            key = f"shop/{workload['metadata']['name']}"
            pods = [pod for pod in range(len(state.pod_names)) if pod_workload_key(state, pod) == key]
            objects += k8s.running(workload, [state.nodes[state.pod_node[pod]].name for pod in pods])
        dump = k8s.write_list(folder / "dump.json", objects)
        anonymised = anonymise(dump)
        renamed = {word: find_pseudonym(word, anonymised.replacements) for word in words}
        return [
            Form(manifests, words),
            Form(gxsim.load([dump, build_model(words)]), words),
            Form(gxsim.load([dump.with_name("shared.json"), build_model(renamed)]), renamed),
        ]

    return build


def anonymise(dump):
    """Write ``shared.json`` beside *dump*, as ``gxsim snapshot --anonymise`` does."""
    anonymised = anonymise_snapshot(*read_exported_objects([dump], anonymise=True))
    write_file(anonymised.objects, anonymised.header, dump.with_name("shared.json"))
    return anonymised


def find_pseudonym(name, replacements):
    return replacements.get(name) or "-".join(replacements.get(word, word) for word in name.split("-"))


def list_pods(state):
    """Count the pods by their CPU request, the CPU of their node, and their readiness."""
    pods = Counter()
    for pod in np.flatnonzero(state.pod_active).tolist():
        node = int(state.pod_node[pod])
        node_milli = None if node == PENDING else state.nodes[node].allocatable["cpu"]
        pods[state.template_of(pod).requests["cpu"], node_milli, bool(state.pod_ready[pod])] += 1
    return pods


def describe(case):
    """Return what any of the changes can alter, without names."""
    start = SimulationStart(case)
    state, cluster = start.state, start.state.cluster
    templates = set()
    for template in map(state.template_of, np.flatnonzero(state.pod_active).tolist()):
        tolerations = frozenset(toleration.toleration_s for toleration in template.tolerations) - {DEFAULT_TOLERATION_S}
        spreads = tuple(rule.topology_key for rule in template.topology_spread_constraints)
        requests = tuple(sorted(template.requests.items()))
        templates.add((requests, tolerations, spreads, len(template.node_selector), template.priority))
    return {
        "pods": list_pods(state),
        "templates": templates,
        "nodes": sorted((node.allocatable["cpu"], node.unschedulable) for node in state.nodes),
        "PDBs": sorted(str(pdb.max_unavailable) for pdb in cluster.disruption_budgets),
        "HPAs": [(hpa.min_replicas, hpa.max_replicas) for hpa in cluster.autoscalers],
        "quotas": len(cluster.quotas),
        "control plane": len(start.control_plane_nodes),
        "DNS checks": case.model.dns.check_interval_s,
    }


def change(form, changes, folder):
    new = k8s.deployment(f"{form.words['shop']}/new", 2, cpu=f"{CPU_MILLI['new']}m")
    words = form.words | {"file": k8s.write_yaml(folder / "new.yaml", [new])}
    return apply_changes(form.case, [item._replace(value=item.value.format_map(words)) for item in changes])


def test_every_kind_of_change_is_tested():
    assert {remedy.facts.option for remedy in Remedy if remedy.facts.option} - set(KINDS) == {
        "up",
        "max-nodes",
        "shared-service",
        "off-node-backup",
    }  # they need a failed node, an autoscaler, Fabric peers or backups


@pytest.mark.slow_variations
@pytest.mark.parametrize("name", KINDS)
def test_a_change_gives_the_same_result_on_every_form_and_moves_no_other_pod(build_forms, tmp_path, name):
    kind = KINDS[name]
    touched = {CPU_MILLI[workload] for workload in kind.touched}
    for seed in range(examples(3)):
        results = []
        for form in build_forms(seed):
            before = describe(change(form, kind.changes[:-1], tmp_path))
            after = describe(change(form, kind.changes, tmp_path))
            assert after != before
            assert {cpu_milli for cpu_milli, _, _ in (before["pods"] - after["pods"])} <= touched
            assert all(is_ready for _, _, is_ready in after["pods"])
            if name == "remove-node":  # the names of its pods decide their order, and so where each one goes
                after["pods"] = sorted(cpu_milli for cpu_milli, _, _ in after["pods"].elements())
            results.append(after)
        for aspect, expected in results[0].items():
            assert [result[aspect] for result in results[1:]] == [expected, expected], aspect


def test_a_restored_node_stays_ready_through_later_changes(tmp_path):
    nodes = [k8s.node("a", cpu="3", ready="Unknown"), k8s.node("b", cpu="5", ready=True)]
    nodes[0]["spec"] = {"taints": [{"key": "node.kubernetes.io/unreachable", "effect": "NoExecute"}]}
    dump = k8s.write_list(
        tmp_path / "dump.json", [*k8s.snapshot(*nodes), *k8s.running(k8s.deployment("web", cpu="1"), "a")]
    )
    renamed = find_pseudonym("a", anonymise(dump).replacements)
    for path, name in ((dump, "a"), (tmp_path / "shared.json", renamed)):
        restored = apply_changes(gxsim.load(path), {"changes": f"up={name}"})
        state = place_case(apply_changes(restored, {"add_node": "cpu=9,memory=8Gi"})).state
        assert list_pods(state) == {(1000, 3000, True): 1}
        assert all(node.ready and not node.taints for node in state.nodes)


def test_an_operator_adds_the_same_instances_to_an_anonymised_snapshot(tmp_path):
    objects = k8s.snapshot(*remedy_clusters.NODES, remedy_clusters.DISKS, *remedy_clusters.cnpg())
    dump = k8s.write_list(tmp_path / "dump.json", objects)
    words = anonymise(dump).replacements
    results = []
    for path, rename in ((dump, str), (tmp_path / "shared.json", lambda name: find_pseudonym(name, words))):
        case = apply_changes(gxsim.load(path), {"changes": f"remedy=instances:{rename('pg')}/{rename('main')}"})
        lost = gxsim.lose(case, rename("a"), advise=False).lost
        results.append((len(case.cluster.pods), [row.none_s for row in lost]))
    (pods, downtimes_s), (anonymised_pods, anonymised_downtimes_s) = results
    assert anonymised_pods == pods == len(gxsim.load(dump).cluster.pods) + 2
    assert 30 < max(downtimes_s) < 120
    assert anonymised_downtimes_s == pytest.approx(downtimes_s, abs=15)


def test_edited_role_labels_switch_a_running_primary_over():
    case = remedy_clusters.load(*remedy_clusters.cnpg("ab"))
    roles = {"main-2": "primary", "main-1": "replica"}
    labels = [f"pg/pod/{pod}:metadata.labels[cnpg.io/instanceRole]={role}" for pod, role in roles.items()]

    def find_primary(case):
        state = place_case(case).state
        group = next(template.managed for template in state.templates if template.namespace == "pg")
        return state.pod_names[current_leader(state, group)]

    assert (find_primary(case), find_primary(apply_changes(case, {"set": labels}))) == ("main-1", "main-2")


def test_a_label_that_is_set_to_null_leaves_the_running_pod():
    case = gxsim.load([*k8s.snapshot(k8s.node("a")), *k8s.running(k8s.stateful_set("db"), "a")])
    labelled = apply_changes(case, {"set": "pod/db-0:metadata.labels.role=primary"})
    unlabelled = apply_changes(labelled, {"set": "pod/db-0:metadata.labels.role=null"})
    assert [side.cluster.pods[0].template.labels.get("role") for side in (labelled, unlabelled)] == ["primary", None]


def test_scaling_after_shorter_tolerations_replaces_no_pod(build_forms, tmp_path):
    for form in build_forms(0):
        tolerant = change(form, KINDS["toleration"].changes, tmp_path)
        scaled = change(form._replace(case=tolerant), [Change("scale", "{shop}/{web}=2")], tmp_path)
        before, after = ({*place_case(case).state.pod_names} for case in (tolerant, scaled))
        assert before < after
        assert describe(scaled)["templates"] == describe(tolerant)["templates"]
