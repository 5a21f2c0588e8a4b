"""The reports of ``gxsim validate``."""

import gzip
import json

import pytest

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.commands.report.render import render
from gxsim.commands.studies.validate.conformance import Agreement, DisagreementRow, FamilyAgreement
from tests.support.answers import assert_transcript, grid_rows, screen
from tests.support.builders import write_list
from tests.support.paths import TESTS

SNAPSHOTS = TESTS / "truth" / "snapshot"
AGREEING = FamilyAgreement(name="quota", bound=1.0, recordings=2, checks=40, agreed=40)
ALMOST = FamilyAgreement(
    name="scheduler",
    bound=1.0,
    recordings=3,
    checks=50_000,
    agreed=49_999,
    worst=(
        DisagreementRow(family="scheduler", recording="gates-00.json.gz", check="step 7", detail="chose a, recorded b"),
    ),
)


@pytest.mark.slow
def test_transcript_of_a_correct_prediction(request):
    result = gxsim.compare(SNAPSHOTS / "healthy.json.gz", SNAPSHOTS / "node_lost_75s.json.gz")
    assert_transcript(request, "validate_as_predicted", screen(result))


@pytest.mark.slow
def test_transcript_of_a_missing_pod(request, tmp_path):
    items = json.loads(gzip.decompress((SNAPSHOTS / "node_lost_75s.json.gz").read_bytes()))["items"]
    items = [item for item in items if (item["kind"], item["metadata"]["name"]) != ("Pod", "postgres-0")]
    result = gxsim.compare(SNAPSHOTS / "healthy.json.gz", write_list(tmp_path / "after.json", items))
    assert not result.good
    assert_transcript(request, "validate_mismatch", screen(result))


def test_transcript_of_recordings(request):
    assert_transcript(request, "validate_recordings", screen(Agreement(families=(AGREEING, ALMOST)), verbose=True))


def test_a_family_below_its_bound_comes_first_and_is_not_rounded_to_full_agreement():
    rows = grid_rows(render(Agreement(families=(AGREEING, ALMOST))).table)
    assert [(row["Family"], row["Agreement"]) for row in rows] == [("scheduler", "99.9%"), ("quota", "100%")]


@pytest.mark.parametrize(
    ("families", "verdict"), [((), Verdict.UNKNOWN), ((AGREEING,), Verdict.OK), ((AGREEING, ALMOST), Verdict.AT_RISK)]
)
def test_the_verdict_follows_the_worst_family(families, verdict):
    assert render(Agreement(families=families)).verdict is verdict
