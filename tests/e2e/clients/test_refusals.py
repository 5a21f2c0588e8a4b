"""The command and the client refuse to run where they do not belong. These tests start nothing and send nothing."""

from dataclasses import replace
from pathlib import Path

import pytest

from tests.e2e.clients import requirements
from tests.e2e.clients.__main__ import main
from tests.e2e.clients.client import NODE_MAC, find_refusal
from tests.e2e.clients.requirements import PROGRAMS, Machine, find_unmet_requirements

SUITABLE = Machine(
    release="debian 12",
    architecture="x86_64",
    is_root=True,
    has_writable_cgroup_v1=True,
    can_unshare=True,
    programs=frozenset([*PROGRAMS, "micromamba"]),
    folders=(Path("/srv/gxsim"), Path("/tmp")),
)


def test_a_suitable_machine_is_accepted():
    assert find_unmet_requirements(SUITABLE) == []


@pytest.mark.parametrize(
    ("change", "keyword"),
    [
        ({"release": "Darwin"}, "Debian 12"),
        ({"architecture": "aarch64"}, "aarch64"),
        ({"is_root": False, "can_unshare": False, "has_writable_cgroup_v1": False}, "root"),
        ({"has_writable_cgroup_v1": False}, "cgroups v1"),
        ({"can_unshare": False}, "namespaces"),
        ({"programs": SUITABLE.programs - {"ip"}}, "iproute2"),
        ({"programs": SUITABLE.programs - {"micromamba"}}, "micromamba"),
        ({"folders": (Path("/var/tmp"),)}, "/var/tmp"),
    ],
)
def test_each_unmet_requirement_is_named_once(change, keyword):
    (problem,) = find_unmet_requirements(replace(SUITABLE, **change))
    assert keyword in problem


def test_a_refusal_lists_every_problem_and_creates_nothing(tmp_path, monkeypatch, capsys):
    machine = replace(SUITABLE, is_root=False, programs=SUITABLE.programs - {"gcc"})
    monkeypatch.setattr(requirements, "inspect_machine", lambda *_: machine)
    assert main(["--out", str(tmp_path / "out"), "--tools", str(tmp_path / "tools")]) == 2
    assert capsys.readouterr().out.splitlines()[1:] == [f"- {problem}" for problem in find_unmet_requirements(machine)]
    assert list(tmp_path.iterdir()) == []


def test_an_earlier_run_is_not_overwritten(tmp_path, monkeypatch, capsys):
    monkeypatch.setattr(requirements, "inspect_machine", lambda *_: SUITABLE)
    (tmp_path / "seed-5").mkdir()
    assert main(["--seed", "5", "--out", str(tmp_path), "--tools", str(tmp_path / "tools")]) == 2
    assert "earlier run" in capsys.readouterr().out


def test_the_client_calls_only_services_from_inside_the_sandbox():
    node, routes = [{"address": NODE_MAC}], [{"dst": "10.96.0.0/16"}]
    assert find_refusal(["10.96.3.4"], node, routes) is None
    assert "namespace of node-3" in find_refusal(["10.96.3.4"], [{"address": "00:00:00:00:00:00"}], routes)
    assert "default route" in find_refusal(["10.96.3.4"], node, [*routes, {"dst": "default"}])
    assert "127.0.0.1" in find_refusal(["10.96.3.4", "127.0.0.1"], node, routes)
