"""An active descheduler is named as not simulated."""

import pytest

import gxsim
from tests.support import builders


@pytest.mark.parametrize("kind", ["Deployment", "CronJob"])
@pytest.mark.parametrize(
    ("runs", "args", "is_named"), [(True, [], True), (False, [], False), (True, ["--dry-run"], False)]
)
def test_only_a_descheduler_that_evicts_is_named(kind, runs, args, is_named):
    containers = [builders.container(image="registry.k8s.io/descheduler/descheduler:v0.33.0", args=args)]
    descheduler = builders.deployment("ops/mover", int(runs), containers=containers)
    if kind == "CronJob":
        job = {"spec": {"template": {"spec": {"containers": containers, "restartPolicy": "Never"}}}}
        spec = {"schedule": "*/5 * * * *", "suspend": not runs, "jobTemplate": job}
        descheduler = builders.resource(kind, "ops/mover", spec=spec)
    notes = gxsim.check([builders.node("a"), builders.node("b"), descheduler]).notes
    assert any(note.first and note.subject == "the descheduler ops/mover" for note in notes) is is_named
