"""The invariant checker skips an unchanged state and notices a change to any checked column."""

import inspect
import re
from pathlib import Path
from unittest.mock import Mock

import pytest

from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.errors import InvariantError
from gxsim.kube.state import ClusterState
from gxsim.kube.state.cluster_state import CHECKED_COLUMNS, InvariantChecker
from tests.support.small_world import small_world


def test_every_column_that_is_checked_is_watched() -> None:
    state = Mock()
    watched = CHECKED_COLUMNS(state)
    assert {
        getattr(state, name) for name in re.findall(r"\bself\.([a-z]\w+)", inspect.getsource(ClusterState.check))
    } == set(watched)


def test_a_column_that_is_changed_in_place_is_checked_again(tmp_path: Path) -> None:
    state = SimulationStart(small_world(tmp_path)).state
    checker = InvariantChecker(state)
    checker.check()
    state.requested[0, 0] += 1
    for _ in range(2):
        with pytest.raises(InvariantError, match="requested differs"):
            checker.check()
