"""A run's notes on inputs that only monitoring reads."""

import pytest

from tests.support.messages import Like
from tests.support.small_runs import app, node, run


@pytest.mark.parametrize("alerts", [[], [{"alert": "Down", "expr": "up == 0", "source": "chosen"}]])
def test_a_run_lists_the_alerts_of_its_model_as_without_effect(tmp_path, alerts):
    notes = run(tmp_path, [node("n1"), *app("web")], [], "1m", alerts=alerts).beginning.notes
    assert sum(note.subject == Like("alerts ... Model") for note in notes) == len(alerts)
