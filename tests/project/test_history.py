"""The recorded incidents of the GX cluster, whose expectations are model-labelled, and the page about them."""

import ipaddress
import re
import runpy
from pathlib import Path
from types import SimpleNamespace

import pytest
import yaml

import gxsim
from gxsim.loader.files.reader import read_one
from gxsim.loader.scenario.kinds import bundled_folder, find_scenario, incident_names, read_kind
from tests.support.answers import assert_fits_screen, screen
from tests.support.loading import judge_expectations
from tests.support.paths import ROOT

PAGE = SimpleNamespace(**runpy.run_path(str(ROOT / "docs" / "incidents.py")))
NAMES = incident_names()
DISAGREE = PAGE.LABELS["disagree"]
SOURCE = re.compile(r"(gx-protocol-backend|gx-infra-arch): \S*[/.]\S+.*\b\d{1,2} (Nov|Dec) 2025")
FOR_DOCUMENTATION = [ipaddress.ip_network(f"{net}.0/24") for net in ("192.0.2", "198.51.100", "203.0.113")]  # RFC 5737


@pytest.fixture(scope="module")
def runs():
    return PAGE.replay()


@pytest.mark.slow
def test_the_incidents_agree_with_the_record_but_for_those_named_with_a_reason(runs):
    failing = {name: PAGE.failed_expectations(run) for name, run in runs.items() if PAGE.failed_expectations(run)}
    assert failing == {name: one["fails"] for name, one in DISAGREE.items()}
    assert all(one["why"] for one in DISAGREE.values())


@pytest.mark.slow
def test_the_page_is_current(runs):
    assert PAGE.PATH.read_text() == PAGE.page(runs), "run `make history`"


@pytest.mark.slow
def test_every_replay_fits_the_screen(runs):
    for result in runs.values():
        assert_fits_screen(screen(result))


def test_each_of_the_27_incidents_is_replayed_or_listed_and_at_least_15_are_replayed():
    replayed = set(NAMES) - set(PAGE.LABELS["foundLater"])
    assert len(replayed) >= 15
    assert len(replayed) + len(PAGE.LABELS["notReplayed"]) == 27


@pytest.mark.parametrize("name", NAMES)
def test_an_incident_has_a_question_and_names_the_record_of_each_expectation(name):
    scenario = read_kind(read_one(find_scenario(name)), "Scenario")
    assert all((scenario.question, scenario.incident.happened, scenario.incident.differs, scenario.expect))
    sources = [scenario.incident.source, *(one.source for one in scenario.expect)]
    assert [source for source in sources if not SOURCE.search(source)] == []


def without_cause(name, folder):
    """A copy of the scenario *name* without its faults and its files that end in ``-cause.yaml``."""
    document = yaml.safe_load(Path(find_scenario(name)).read_text())
    spec = document["spec"]
    causes = spec.pop("faults", [])
    for field in {"patches", "overlays"}.intersection(spec):
        causes += [file for file in spec[field] if file.endswith("-cause.yaml")]
        spec[field] = [str(bundled_folder() / file) for file in spec[field] if not file.endswith("-cause.yaml")]
    assert causes
    copy = folder / "without-cause.yaml"
    copy.write_text(yaml.safe_dump(document))
    return copy


@pytest.mark.slow
@pytest.mark.parametrize("name", NAMES)
def test_without_the_recorded_cause_an_expectation_fails_that_held(name, tmp_path):
    verdicts = judge_expectations(gxsim.load(without_cause(name, tmp_path)))
    measured = {one.expectation.text for one in verdicts if not (one.holds or one.why_unknown)}
    assert measured - set(DISAGREE.get(name, {}).get("fails", ()))


def is_public(text):
    address = ipaddress.ip_address(text)
    return address.is_global and not any(address in network for network in FOR_DOCUMENTATION)


def test_no_file_about_the_incidents_has_an_address_or_the_home_folder_of_a_person():
    files = [*map(find_scenario, NAMES), *(bundled_folder() / "gx" / "overlays" / "history").rglob("*.yaml")]
    files += [bundled_folder() / "gx" / "claims.yaml", PAGE.PATH, ROOT / "docs" / "incidents.yaml"]
    for file in files:
        text = Path(file).read_text()
        assert re.findall(r"[\w.+-]+@[\w-]+\.[a-z]{2,}|/(?:home|Users)/\w+", text) == [], file
        assert [*filter(is_public, re.findall(r"\b\d{1,3}(?:\.\d{1,3}){3}\b", text))] == [], file
