"""What the explorer says about the limits at one load."""

import pytest

from gxsim.commands.capacity.headroom.fullness import Fullness, Level, LimitLevels, NodeRequests, QuotaUse
from gxsim.commands.capacity.headroom.report.fullness import describe_fullest, describe_fullest_pool, fullness_html
from gxsim.kube.state import CPU, MEMORY
from gxsim.report.charts.palette import LIGHT
from gxsim.util.units import Quantity
from tests.support.cases.headroom import limit_row, shortage


def fullness(levels=(), **fields):
    """Build the fullness from the *levels* of each workload."""
    limits = [LimitLevels(limit_row(causes=[shortage(name)]), entries) for name, entries in dict(levels).items()]
    empty = {"omitted": 0, "omitted_overloads": 0, "quotas": [], "pools": [], "failed_nodes": []}
    return Fullness(limits=limits, **empty | {"stopped_paths": frozenset(), "serves_nothing": False} | fields)


@pytest.mark.parametrize(
    ("levels", "beginning"),
    [
        ({"web": [Level(None)]}, "No workload"),
        ({"web": [Level(0.5)], "db": [Level(0.6)]}, "Fullest at 2x load if no node fails: CPU limits of shop/db"),
        ({"web": [Level(0.5), Level(0.5)]}, "Fullest at 2x load if no node fails"),
        ({"web": [Level(0.5), Level(1.1, True)]}, "Overloaded at 2x load after the failure"),
    ],
)
def test_the_fullest_limit(levels, beginning):
    assert describe_fullest(fullness(levels), 2).startswith(beginning)


def test_the_fullest_pool_is_judged_after_the_failure():
    pool = [NodeRequests("main", CPU, [0.6, 0.7], "a", 0.6), NodeRequests("main", MEMORY, [0.5, 0.9], "a", 0.5)]
    assert describe_fullest_pool(fullness(pools=[pool], failed_nodes=["a"])).endswith("(memory requests, 90%).")


@pytest.mark.parametrize(
    ("fields", "colours"),
    [
        ({"levels": {"web": [Level(0.8)]}}, ["answering"]),
        ({"levels": {"web": [Level(0.9), Level(1.1, True)]}}, ["warn", "bad"]),
        ({"levels": {"web": [Level(0.5), Level(None)]}}, ["answering"]),
        ({"levels": {"web": [Level(0.5), Level(0.5)]}, "stopped_paths": frozenset({"buy"})}, ["answering", "down"]),
        ({"levels": {"web": [Level(0.5)]}, "serves_nothing": True}, []),
        ({"pools": [[NodeRequests("main", CPU, [1.0, 1.01], "a", 1.0)]]}, ["warn", "bad"]),
        ({"quotas": [QuotaUse("shop", "team", "pods", Quantity(4), Quantity(4))]}, ["bad"]),
        ({"quotas": [QuotaUse("shop", "team", "pods", Quantity(0), Quantity(0))]}, ["answering"]),
    ],
)
def test_the_colours_of_the_bars(fields, colours):
    _, *bars = fullness_html(fullness(**fields), "a", has_outage=False).split("%;background:")
    assert [bar.partition('"')[0] for bar in bars] == [LIGHT[colour] for colour in colours]


@pytest.mark.parametrize(
    ("fields", "words"),
    [
        ({}, []),
        ({"omitted": 2}, ["Not shown"]),
        ({"failed_nodes": ["a"]}, ["Without a"]),
        ({"failed_nodes": ["a"], "levels": {"web": [Level(0.5)]}}, ["Without a", "Limit on load", "right after"]),
        ({"stopped_paths": frozenset({"buy"}), "levels": {"web": [Level(0.5)]}}, ["Limit on load", "Grey bars"]),
    ],
)
def test_headings_and_notes_appear_only_where_they_apply(fields, words):
    html = fullness_html(fullness(**fields), "a", has_outage=False)
    optional = ("Without a", "Limit on load", "right after", "Grey bars", "Not shown")
    assert [text for text in optional if text in html] == words
