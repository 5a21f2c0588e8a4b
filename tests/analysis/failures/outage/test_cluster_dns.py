"""An answer says that cluster DNS stays up only if it loses a pod, and nothing puts it in doubt."""

import pytest

import gxsim
from gxsim.analysis.failures.outage.cluster_dns import find_kept_dns
from gxsim.commands.report.render import render
from gxsim.model.base.notes import Gap, GapReason
from gxsim.model.base.object_ref import ObjectRef
from tests.support import builders
from tests.support.builders import deployment, node, pdb, service

STAYS_UP = "Cluster DNS stays up."


def write_cluster(tmp_path, dns_nodes):
    nodes = [node(name, cpu=cpu, ready=True) for name, cpu in zip("abc", "248", strict=True)]
    dns = builders.running(deployment("kube-system/kube-dns"), on=dns_nodes)
    web = builders.running(deployment("shop/web"), on="abc")
    web += [service("shop/web"), pdb("shop/web", minAvailable=1)]
    objects = builders.snapshot(*nodes, *dns, service("kube-system/kube-dns"), *web)
    return builders.write_list(tmp_path / "cluster.json", objects)


@pytest.mark.slow_variations
@pytest.mark.parametrize(("dns_nodes", "is_kept"), [("ab", True), ("aa", False), ("bc", False)])
def test_dns_is_kept_if_it_loses_some_but_not_all_pods(tmp_path, dns_nodes, is_kept):
    cluster = write_cluster(tmp_path, dns_nodes)
    assert (find_kept_dns(gxsim.lose(cluster, "a", advise=False).health) is not None) == is_kept
    assert any(STAYS_UP in fact for fact in render(gxsim.drain(cluster, "a")).foot.sentences) == is_kept


def test_a_gap_or_another_namespace_leaves_dns_in_doubt(tmp_path):
    dns = find_kept_dns(gxsim.lose(write_cluster(tmp_path, "ab"), "a", advise=False).health)
    reason = GapReason.UNKNOWN_SCHEDULER
    assert dns.is_certain([], [Gap((ObjectRef("Deployment", "shop", "web"),), reason)], "kube-system")
    assert not dns.is_certain([], [Gap(dns.workloads, reason)])
    assert not dns.is_certain([], [Gap((), reason)])
    assert not dns.is_certain([], [], "shop")
