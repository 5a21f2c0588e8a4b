"""All measures by their names."""

from gxsim.statements.measure import Measure
from gxsim.statements.measures import runs, volumes

SUBJECTS = {
    "The run of a scenario": runs.MEASURES,
    "Volumes": volumes.MEASURES,
}
MEASURES: dict[str, Measure] = {name: measure for own in SUBJECTS.values() for name, measure in own.items()}
assert len(MEASURES) == sum(map(len, SUBJECTS.values())), "two measures have one name"
