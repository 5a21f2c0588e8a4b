"""Trials that gxsim once got wrong, scored again from their snapshots. These tests need no control plane."""

from pathlib import Path

import pytest

from tests.e2e.scoring import find_errors
from tests.e2e.trial import predict_again

RECORDINGS = Path(__file__).parent / "recordings"
QUICK = "drain-preempts-bystander"


@pytest.mark.parametrize(
    "name",
    [
        pytest.param(folder.name, marks=() if folder.name == QUICK else pytest.mark.slow)
        for folder in sorted(RECORDINGS.iterdir())
    ],
)
def test_the_prediction_covers_what_happened(name):
    trial = predict_again(RECORDINGS / name)
    assert find_errors(trial.prediction, trial.outcome) == []
