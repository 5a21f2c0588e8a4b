"""Sentences on the load that a failure adds: caches that have to fill again, and calls that are sent again."""

from collections.abc import Iterator, Mapping

from gxsim.observe.table import Table
from gxsim.observe.traffic import ALL
from gxsim.units import human_duration


def cold_caches(tables: Mapping[str, Table]) -> Iterator[str]:
    """For each cache that starts empty, how long it takes to fill, or that this is unknown."""
    starts = list(tables["caches"].rows()) if "caches" in tables else []
    for step in dict.fromkeys(start["step"] for start in starts):
        own = [start for start in starts if start["step"] == step]
        if own[0]["pages"] is None:
            yield (
                f"The cache {step} restarts, and is played as warm at once: how long it takes to fill is unknown "
                "until its station states `pages`."
            )
        elif max(own, key=lambda start: start["empty_s"])["warm_s"] is None:
            yield f"The cache {step} starts empty, and has not got its {own[0]['pages']:,} pages back by the end."
        else:
            longest_s = max(start["warm_s"] - start["empty_s"] for start in own if start["warm_s"] is not None)
            yield (
                f"The cache {step} starts empty and is warm again after {human_duration(longest_s)}; until then the "
                "steps behind it carry what it misses."
            )


def multiplied_calls(tables: Mapping[str, Table]) -> Iterator[str]:
    """For each step that is called half as often again as usual per request, the most calls that it gets."""
    rates = {one["phase"]: one["rate"] for one in tables["paths"].rows() if one["path"] == ALL}  # all users come last
    phases = [one for one in tables["stations"].rows() if rates.get(one["phase"]) and " > " not in one["step"]]
    usual = {one["step"]: one["visits_per_request"] for one in tables["saturation"].rows()}
    for step in dict.fromkeys(one["step"] for one in phases):
        unserved = (one for one in phases if one["step"] == step and one["unserved_per_second"])
        worst = max(unserved, key=lambda one: one["visits_per_second"] + one["unserved_per_second"], default=None)
        if worst is None:
            continue
        calls = worst["visits_per_second"] + worst["unserved_per_second"]
        if (each := calls / rates[worst["phase"]]) >= 1.5 * usual.get(step, 1.0):
            yield f"Retries multiply: while it fails, {step} is called at {calls:,.0f}/s, {each:.1f} times per request."
