"""Matching names against glob patterns."""

from fnmatch import fnmatchcase

import pytest
from hypothesis import given
from hypothesis import strategies as st

from gxsim.util.glob_patterns import GlobPatterns


@pytest.mark.slow
@given(st.lists(st.text("a/*?[]", max_size=4), max_size=6), st.text("ab/*", max_size=3))
def test_the_first_pattern_is_the_one_that_a_loop_finds(patterns, name):
    expected = next((position for position, pattern in enumerate(patterns) if fnmatchcase(name, pattern)), None)
    assert GlobPatterns(patterns).first(name) == expected
