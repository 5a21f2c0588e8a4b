"""Run ``gxsim check`` with some of its rules. Those that simulate failures take most of its time."""

from types import ModuleType
from typing import Any
from unittest.mock import patch

from gxsim.analysis.inputs.case import Input
from gxsim.commands.changes.check import check, rule_run
from gxsim.commands.changes.review.base.inspection import Inspection


def check_with(paths: Input, *modules: ModuleType, **options: Any) -> check.CheckResult:
    """Check *paths* with the registered rules that *modules* define, and simulate no node failure."""
    names = {module.__name__ for module in modules}
    rules = [rule for rule in rule_run.RULES if rule.__module__ in names]
    assert {rule.__module__ for rule in rules} == names
    with patch.object(rule_run, "RULES", rules), patch.object(Inspection, "node_damages", {}):
        return check.check(paths, **options)
