"""Members of a scaled-down datastore keep their votes, unless a note says that they are removed first."""

from pathlib import Path

import pytest

from gxsim.analysis.inputs.case import resolve_case
from gxsim.analysis.questions.scenario.simulate import simulate
from gxsim.commands.capacity.explain.explain_failure import explain_failure
from tests.support.small_runs import Object, app, node, write

GROUP = {"name": "e", "namespace": "default", "podSelector": {"app": "store"}, "source": "test"}


def scaled(folder: Path, image: str, replicas: int, groups: list[Object]) -> Path:
    """A store of three members, of which so many are left after two minutes."""
    store = app("store", 3, kind="StatefulSet", containers=[{"name": "store", "image": image}])
    scale = {"kind": "Operation", "action": "scale", "selector": {"workloads": ["sts/store"]}, "at": "2m"}
    faults = [scale | {"parameters": {"replicas": replicas}}]
    return write(folder, [node("a"), *store], faults, "20m", consensusGroups=groups)


@pytest.mark.slow_variations
@pytest.mark.parametrize("groups", [[], [GROUP]])
@pytest.mark.parametrize(("replicas", "state"), [(1, "fails"), (2, "degraded")])
def test_etcd_keeps_its_voters_whether_its_group_is_stated_or_not(
    tmp_path: Path, replicas: int, state: str, groups: list[Object]
) -> None:
    case = resolve_case(scaled(tmp_path, "quay.io/coreos/etcd:v3.5.9", replicas, groups))
    assert explain_failure(case, "svc/store", "10m").state == state


@pytest.mark.slow_variations
@pytest.mark.parametrize(("image", "notes"), [("bitnami/etcd:3.5", 1), ("zookeeper:3.9", 1), ("etcd:3.5", 0)])
def test_run_and_explain_say_where_members_are_taken_to_be_removed(tmp_path: Path, image: str, notes: int) -> None:
    path = scaled(tmp_path, image, 1, [])
    for answer in (simulate(path), explain_failure(resolve_case(path), "svc/store", "10m")):
        assert (
            sum(
                "member" in f"{note.subject} {note.reason}" and "remove" in f"{note.subject} {note.reason}"
                for note in answer.beginning.notes
            )
            == notes
        )
