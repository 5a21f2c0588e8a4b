"""The cluster with which ``survive`` compares a snapshot and its source."""

import gxsim
from gxsim.commands.failures.survive.drift import _without_source
from tests.support import builders as b


def test_the_running_cluster_keeps_added_nodes_but_no_other_manifests(tmp_path):
    running = b.running(b.deployment("shop/web", cpu="1"), ["live"])
    files = [
        b.write_list(tmp_path / "snapshot.json", [b.live(b.node("live")), *running]),
        b.write_yaml(tmp_path / "source.yaml", [b.deployment("shop/web", 2, cpu="1")]),
        b.write_yaml(tmp_path / "more.yaml", [b.node("added"), b.service("shop/web")]),
    ]
    cluster = _without_source(gxsim.load(files)).cluster
    assert sorted(node.name for node in cluster.nodes) == ["added", "live"]
    assert [workload.replicas for workload in cluster.workloads if workload.kind == "Deployment"] == [1]
    assert not cluster.services
