"""The law of advice: with any two blockers, a command's printed fix ends the harm that it reports.

Each case applies the values on the default screen literally, and runs the same command again. With
``GXSIM_FEW_EXAMPLES=1``, as in CI, a fixed sample of the cases runs.
"""

import copy
import re
import zlib
from dataclasses import dataclass, field, replace
from itertools import combinations
from math import inf

import pytest

import gxsim
from gxsim.analysis.base.verdict import Verdict
from tests.support import builders as k8s
from tests.support.answers import screen
from tests.support.printed_fixes import add_nodes, edit_objects, read_advice
from tests.support.sampling import examples

pytestmark = [pytest.mark.slow, pytest.mark.every_case]

HARMS = re.compile(r"pods? (Pending|missing)|not replaced|until (repair|uncordon)|is blocked|stalls|reject|Add \d")


@dataclass
class Scene:
    """Three unequal nodes in three zones, and the workload ``web``, which had so many replicas *before* a change."""

    before: int
    replicas: int
    kind: str = "Deployment"
    nodes: list = field(default_factory=list)
    container: dict = field(default_factory=lambda: k8s.container(cpu="100m", memory="100Mi"))
    pod: dict = field(default_factory=dict)
    others: list = field(default_factory=list)  # on both sides of a change
    added: list = field(default_factory=list)  # only on its new side

    def build(self, replicas, image):
        main = copy.deepcopy(self.container) | {"image": image, "readinessProbe": {"tcpSocket": {"port": 80}}}
        web = k8s.workload(self.kind, "shop/web", replicas, containers=[main], pod_spec=copy.deepcopy(self.pod))
        return [web, k8s.service("shop/web"), *self.others]


def full_cpu(scene):
    scene.container["resources"]["requests"]["cpu"] = "3"


def full_memory(scene):
    scene.container["resources"]["requests"]["memory"] = "6Gi"


def pod_limit(scene):
    for node in scene.nodes:
        node["status"]["allocatable"]["pods"] = "1"


def anti_affinity(scene):
    scene.pod["affinity"] = k8s.anti_affinity("web")


def host_port(scene):
    scene.container["ports"] = [{"containerPort": 80, "hostPort": 8080}]


def hard_spread(scene):
    rule = {"topologyKey": k8s.ZONE, "maxSkew": 1, "whenUnsatisfiable": "DoNotSchedule"}
    scene.pod["topologySpreadConstraints"] = [rule | {"labelSelector": {"matchLabels": {"app": "web"}}}]


def taint(scene):
    """Leave the workload only as many nodes as it has pods, and tempt the fix with a small one that it may not use."""
    reserved = [{"key": "team", "value": "ml", "effect": "NoSchedule"}]
    for node in scene.nodes[scene.before :]:
        node["spec"] = {"taints": reserved}
    scene.nodes.append(k8s.node("a-ml", cpu="3500m", memory="7Gi", zone="z1", taints=reserved))


def node_selector(scene):
    scene.pod["nodeSelector"] = {"disk": "ssd"}
    for node in scene.nodes[: scene.before]:
        node["metadata"]["labels"]["disk"] = "ssd"
    scene.nodes.append(k8s.node("a-hdd", cpu="3500m", memory="7Gi", zone="z2"))


def quota(scene):
    scene.others.append(k8s.resource("ResourceQuota", "shop/cap", spec={"hard": {"pods": str(scene.before)}}))


def strict_pdb(scene):
    scene.added.append(k8s.pdb("shop/web", minAvailable=scene.replicas))


def overlapping_pdbs(scene):
    scene.added += [k8s.pdb(f"shop/{name}", {"app": "web"}, minAvailable=scene.replicas) for name in ("old", "team")]


BLOCKERS = [full_cpu, full_memory, pod_limit, anti_affinity, host_port, hard_spread, taint, node_selector, quota]
BLOCKERS += [strict_pdb, overlapping_pdbs]
COMMANDS = {
    "diff": lambda nodes, old, new: gxsim.diff([*nodes, *old], [*nodes, *new]),
    "whatif": lambda nodes, old, new: gxsim.whatif([*nodes, *old], apply=new),
    "remove": lambda nodes, old, new: gxsim.whatif([*nodes, *new], remove_node="n1"),
    "check": lambda nodes, old, new: gxsim.check([*nodes, *new]),
    "lose": lambda nodes, old, new: gxsim.lose([*nodes, *new], "n1"),
    "drain": lambda nodes, old, new: gxsim.drain([*nodes, *new], "n1"),
    "survive": lambda nodes, old, new: gxsim.survive([*nodes, *new], sizes=1, score=False),
    "headroom": lambda nodes, old, new: gxsim.headroom([*nodes, *new]),
}
SITUATIONS = {
    "scale": (Scene(3, 5), ["diff", "whatif", "check"]),
    "scale-stateful": (Scene(3, 5, "StatefulSet"), ["diff", "check"]),
    "rollout": (Scene(3, 3), ["diff", "whatif", "check"]),
    "failure": (Scene(3, 3), ["lose", "drain", "survive", "headroom", "remove"]),
    "single": (Scene(1, 1), ["lose", "drain", "check"]),
}
# A spare node would end their harm too, but reveal another, which the node alone does not end.
TWO_HARMS = [("rollout", (anti_affinity, hard_spread), "check"), ("rollout", (host_port, hard_spread), "check")]
# A second replica would lack nodeTaintsPolicy: Honor here. A test of its own checks that the fix is only the node.
INCOMPLETE = ("single", (hard_spread, taint), "lose")
# The fix for one blocker changes what the other needs, so the next answer has one more fix.
TWO_ROUNDS = [
    ("single", (node_selector, strict_pdb), "drain"),
    ("single", (node_selector, overlapping_pdbs), "drain"),
    ("single", (anti_affinity, quota), "check"),
]


def list_cases():
    """Return every situation with every pair of blockers and every command, in a fixed but mixed order."""
    cases = []
    for situation, (_, commands) in SITUATIONS.items():
        for pair in combinations(BLOCKERS, 2):
            names = "+".join(blocker.__name__ for blocker in pair)
            for command in commands:
                if (situation, pair, command) not in (INCOMPLETE, *TWO_ROUNDS):
                    cases.append(pytest.param(situation, pair, command, id=f"{situation}-{names}-{command}"))
    return sorted(cases, key=lambda case: zlib.crc32(case.id.encode()))


def build_sides(situation, blockers):
    """Return the nodes, and the objects before and after the change."""
    nodes = [k8s.node(f"n{i}", cpu=cpu, zone=f"z{i}") for i, cpu in enumerate(("5", "4", "4"), 1)]
    scene = replace(copy.deepcopy(SITUATIONS[situation][0]), nodes=nodes)
    for blocker in blockers:
        blocker(scene)
    new_image = "shop:2" if situation == "rollout" else "shop:1"
    return nodes, scene.build(scene.before, "shop:1"), [*scene.build(scene.replicas, new_image), *scene.added]


def follow_advice(situation, blockers, command):
    """Return the result before and after its printed fixes are applied. The latter is None if it reports no harm."""
    nodes, old, new = build_sides(situation, blockers)
    before = COMMANDS[command](nodes, old, new)
    text = screen(before)
    if not (before.verdict.is_error or HARMS.search(text.partition("\n\n")[0])):
        return before, None
    advice = read_advice(text)
    return before, COMMANDS[command](add_nodes(advice, nodes), old, edit_objects(advice, new))


def is_cleared(before, after):
    """Return True if no error is left, and a mere warning is no longer the headline.

    An outage may remain if the fix has promised it, or one of seconds. A second replica on a second node promises only
    to end the outage, so one of the two may be missing while its node is down.
    """
    headline, advice = screen(after).partition("\n\n")[0], read_advice(screen(before))
    if re.search(r"(→|to) ~\d+s\)", advice) and re.search(r"for [\d~-]+s\.", headline):
        return True
    if any(f"for {left}." in headline for left in re.findall(r"cuts the downtime to (~\d+m)\)", advice)):
        return True
    adds_pair = re.search(r"can run on no other node.* replicas 1 → 2 .*(to brief errors|ends the downtime)\)", advice)
    if adds_pair and before.verdict.is_error and after.verdict is Verdict.DEGRADED:
        return True
    return not after.verdict.is_error and (before.verdict.is_error or not HARMS.search(headline))


CASES = list_cases()


@pytest.mark.parametrize(("situation", "blockers", "command"), CASES[: examples(len(CASES), few=60)])
def test_the_printed_fix_ends_the_harm(situation, blockers, command):
    before, after = follow_advice(situation, blockers, command)
    if after is None:
        pytest.skip("these blockers do no harm here")
    assert is_cleared(before, after), f"{screen(before)}\nAfter the fix:\n{screen(after)}"


@pytest.mark.parametrize(("situation", "blockers", "command"), TWO_HARMS, ids=["anti-affinity", "host port"])
def test_a_spread_is_blamed_once_a_spare_node_makes_it_the_only_blocker(situation, blockers, command):
    nodes, old, new = build_sides(situation, blockers)
    first = screen(COMMANDS[command](nodes, old, new))
    assert "stalls" in first
    assert "nodeTaintsPolicy" not in first  # with one pod per node and no spare, that setting would place no pod

    nodes = add_nodes("Add a node like n2", nodes)
    with_spare_node = COMMANDS[command](nodes, old, new)
    second = screen(with_spare_node)
    assert "stalls" not in second
    assert "nodeTaintsPolicy" in second

    fixed = edit_objects(read_advice(second), new)
    assert is_cleared(with_spare_node, COMMANDS[command](nodes, old, fixed))


@pytest.mark.parametrize(("situation", "blockers", "command"), TWO_ROUNDS, ids=["PDB", "two PDBs", "quota"])
def test_the_second_answer_ends_what_the_first_fixes_leave(situation, blockers, command):
    nodes, old, new = build_sides(situation, blockers)
    for _ in range(2):
        before = COMMANDS[command](nodes, old, new)
        advice = read_advice(screen(before))
        nodes, new = add_nodes(advice, nodes), edit_objects(advice, new)
    after = COMMANDS[command](nodes, old, new)
    assert is_cleared(before, after), f"{screen(before)}\nAfter the fix:\n{screen(after)}"


def test_a_second_replica_does_not_lean_on_the_quota_of_another_fix():
    nodes, old, new = build_sides("single", (anti_affinity, quota))
    options = COMMANDS["check"](nodes, old, new).fixes.columns["options"]
    [with_replica] = {option for option in options if "replica=" in option}
    assert "quota/cap" in with_replica


def test_a_fix_whose_second_replica_stays_pending_gives_way_to_its_node():
    before, after = follow_advice(*INCOMPLETE)
    [fix] = before.fixes.rows()
    assert (fix["label"], fix["options"], fix["before"]) == ("Fix", "--with node=n1", inf)
    assert max(after.tables["root_causes"].columns["downtime_s"]) == pytest.approx(fix["after"], rel=0.1)
