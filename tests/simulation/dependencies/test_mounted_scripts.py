"""An init container's mounted script counts as its command."""

import pytest

import gxsim
from tests.support import builders as b

LOOKUP = "until getent hosts db; do sleep 2; done\n"
CONNECT = "until nc -z db 80; do sleep 2; done\n"
LAUNCHES = {
    "shell argument": (["sh", "-e", "/conf/wait"], {"mountPath": "/conf"}),
    "renamed by subPath": (["/bin/prepare.sh"], {"mountPath": "/bin/prepare.sh", "subPath": "wait"}),
}


@pytest.mark.slow_variations
@pytest.mark.parametrize(("command", "mount"), LAUNCHES.values(), ids=LAUNCHES)
@pytest.mark.parametrize(("script", "downtime_s"), [(LOOKUP, 55), (CONNECT, 3600)], ids=["lookup", "connection"])
def test_only_a_script_that_connects_waits_for_endpoints(tmp_path, command, mount, script, downtime_s):
    init = b.container("prepare", command=command, volumeMounts=[{"name": "conf", **mount}])
    pod_spec = {"initContainers": [init], "volumes": [{"name": "conf", "configMap": {"name": "web"}}]}
    objects = [
        *b.snapshot(b.node("a"), b.node("b"), b.service("shop/web"), b.service("shop/db")),
        *b.running(b.stateful_set("shop/db"), "a"),
        *b.running(b.deployment("shop/web", pod_spec=pod_spec), "a"),
        b.live(b.resource("ConfigMap", "shop/web", data={"wait": script, "routes.conf": "server db:80;"})),
    ]
    answer = gxsim.lose(b.write_list(tmp_path / "cluster.json", objects), "a", duration_s=3600, advise=False)
    downtimes_s = {row["service"]: row["none_s"] for row in answer.tables["services"].rows()}
    assert downtimes_s["shop/web"] == pytest.approx(downtime_s, abs=40)
