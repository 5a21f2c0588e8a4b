"""The fill level of a disk without configured growth is unknown, not zero."""

import math
from pathlib import Path

from gxsim import forecast
from tests.support.answers import outline
from tests.support.cases.storage import TABLES, first, first_level_bytes, scenario

THIRD = "{apiVersion: v1, kind: Node, metadata: {name: c}, status: {allocatable: {cpu: 1, ephemeral-storage: 9Gi}}}"
SYSTEM = {"name": "system", "level": ["1Gi", "1Gi"], "source": "test"}


def test_a_disk_without_claims_and_host_growth_is_unknown(tmp_path: Path) -> None:
    answer = forecast(scenario(tmp_path, {"growth": [TABLES]}, more=THIRD), paths=10)
    assert math.isnan(first_level_bytes(answer, "c"))
    assert first(answer, "disks", name="c")["full_probability"] is None


def test_the_answer_names_the_disks_whose_system_is_not_counted(tmp_path: Path) -> None:
    on_a = SYSTEM | {"nodeSelector": {"kubernetes.io/hostname": "a"}}
    answer = forecast(scenario(tmp_path, {"growth": [TABLES], "hostGrowth": [on_a]}), paths=10)
    assert [row.name for row in answer.levels.rows if row.kind == "node" and row.has_unknown_host] == ["b"]
    assert "images and logs" in " ".join(outline(answer).foot.not_checked)


def test_host_growth_makes_all_disks_known(tmp_path: Path) -> None:
    answer = forecast(scenario(tmp_path, {"growth": [TABLES], "hostGrowth": [SYSTEM]}, more=THIRD), paths=10)
    assert first_level_bytes(answer, "c") == 2**30
    assert "images and logs" not in " ".join(outline(answer).foot.not_checked)
