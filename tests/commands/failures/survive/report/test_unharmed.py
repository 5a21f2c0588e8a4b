"""The sentence on the applications that have no outage."""

import gxsim
from gxsim.commands.report.render import render
from tests.support import builders
from tests.support.builders import deployment, node, service


def test_the_few_unharmed_applications_of_a_namespace_are_named(tmp_path):
    objects = [node(name, cpu=cpu, ready=True) for name, cpu in zip("abc", "248", strict=True)]
    for key, nodes in (("shop/web", "abc"), ("shop/cart", "a")):
        objects += [*builders.running(deployment(key), on=nodes), service(key)]
    cluster = builders.write_list(tmp_path / "cluster.json", builders.snapshot(*objects))
    assert "1 of 2 applications (web) has no" in " ".join(render(gxsim.survive(cluster, namespace="shop")).foot.checked)
    assert "1 of 2 applications has no" in " ".join(render(gxsim.survive(cluster)).foot.checked)
