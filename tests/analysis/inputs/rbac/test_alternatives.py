"""A way to an outcome is kept only if removing one source can make it the first."""

from gxsim.analysis.inputs.rbac.privileges import Alternatives


def needed(*ways):
    alternatives = Alternatives()
    return [alternatives.add(outcome, sources) for outcome, sources in ways]


def test_a_way_with_all_sources_of_the_first_is_not_needed():
    assert needed(("admin", {"a"}), ("admin", {"a"}), ("admin", {"a", "b"})) == [True, False, False]


def test_ways_are_needed_until_no_source_is_common_to_them():
    ways = [("admin", {"a", "b"}), ("admin", {"a", "c"}), ("admin", {"a", "d"}), ("admin", {"b"}), ("admin", {"e"})]
    assert needed(*ways) == [True, True, False, True, False]


def test_each_outcome_has_its_own_ways():
    assert needed(("admin", {"a"}), ("node", {"a"})) == [True, True]
