"""``diff`` leaves out the assessments of ``survive`` only if these would read the same on both sides."""

import inspect

import pytest

import gxsim
from gxsim.analysis.failures.targets.suite import resolve_suite
from gxsim.commands.changes.diff.rules.edit_reach import read_cluster
from gxsim.commands.changes.diff.suite import target_changes
from gxsim.commands.changes.review.base.change import ClusterView
from gxsim.commands.failures.survive.assess import AssessOptions, assess
from tests.support import builders as b
from tests.support.seeded_edits import Shop

LOGGING = {"name": "LOG_LEVEL", "value": "debug"}


class AssessedError(Exception):
    """Raised in place of an assessment."""


def is_assessed(monkeypatch, old, new):
    def refuse(*_):
        raise AssessedError

    monkeypatch.setattr(target_changes, "assess", refuse)
    try:
        gxsim.diff(old, new, max_downtime="10m")
    except AssessedError:
        return True
    return False


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "fields", "expected"),
    [
        ("api", {}, False),
        ("api", {"image": "example.org/api:2", "env": [LOGGING]}, False),
        ("cache", {"image": "redis:7.4"}, False),
        ("api", {"image": "example.org/postgres:1"}, True),
        ("api", {"env": [{"name": "REPORTS_URL", "value": "http://reports"}]}, True),
        ("cache", {"env": [LOGGING]}, True),
        ("api", {"workingDir": "/srv"}, True),
    ],
    ids=["nothing", "tag and logging", "tag of a store", "image", "dependency", "store setting", "any other field"],
)
def test_only_tags_and_variables_that_no_reader_notices_are_not_assessed(monkeypatch, name, fields, expected):
    old, new = Shop.on("three nodes"), Shop.on("three nodes")
    new.container(name).update(fields)
    assert is_assessed(monkeypatch, old.documents, new.documents) == expected


class WatchedContainer(dict):
    """The fields of a container, which record the functions that ask for its variables."""

    readers: set[str]

    def get(self, name, default=None):
        self._record(name)
        return super().get(name, default)

    def __getitem__(self, name):
        self._record(name)
        return super().__getitem__(name)

    def _record(self, name):
        if name == "env":
            frames = inspect.stack(0)[2:4]  # the reader and its caller, since several share one reader
            self.readers.add(" < ".join(frame.function for frame in frames))


def list_readers(use):
    """List the functions that read the variables of an unknown program while *use* gets the Case."""
    options = {"containers": [b.container(env=[LOGGING])], "storage": b.pvc_spec()}
    objects = [b.stateful_set("shop/queue", 3, **options), b.service("shop/queue"), b.storage_class("local")]
    case = gxsim.load([*(b.node(name, zone=name) for name in "abc"), *objects])
    containers = case.cluster.workloads[0].template.manifest["spec"]["containers"]
    containers[0] = WatchedContainer(containers[0])
    containers[0].readers = set()
    use(case)
    return containers[0].readers


@pytest.mark.slow
def test_the_comparison_asks_every_reader_of_variables_that_the_evaluator_asks():
    """If this fails, add the new reader's result to ``read_cluster``."""
    suite = resolve_suite(None, max_downtime="2m")
    evaluated = list_readers(lambda case: assess(case, suite, AssessOptions(with_zones=True)))
    compared = list_readers(lambda case: read_cluster(ClusterView(gxsim.place(case))))
    assert evaluated
    assert evaluated <= compared


@pytest.mark.slow
@pytest.mark.parametrize(("nodes", "expected"), [("abc", False), ("a", True)], ids=["apart", "packed"])
def test_a_new_tag_on_a_snapshot_is_assessed_only_if_the_restart_packs_the_pods(monkeypatch, nodes, expected):
    old, new = (b.deployment("shop/web", 2, containers=[b.container(image=f"web:{tag}")]) for tag in (1, 2))
    cordoned = [b.node(name, unschedulable=name not in nodes) for name in "abc"]
    snapshot = b.snapshot(*cordoned, *b.running(old, on=["a", "b"]))
    assert is_assessed(monkeypatch, snapshot, [*snapshot, new]) == expected


@pytest.mark.slow
def test_whatif_assesses_neither_a_new_tag_nor_no_change(monkeypatch):
    monkeypatch.delattr(target_changes, "assess")
    old, new = Shop.on("three nodes"), Shop.on("three nodes")
    new.container("api")["image"] = "example.org/api:2"
    assert not gxsim.whatif(old.documents).fails_on()
    assert not gxsim.whatif(old.documents, apply=new.find("Deployment", "api")).fails_on()
