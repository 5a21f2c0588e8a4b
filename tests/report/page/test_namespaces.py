"""The namespaces under which the filter of a page shows an entry."""

from types import SimpleNamespace

import pytest

import gxsim
from gxsim.analysis.failures.targets.applications import ALL_USERS, DNS_APPLICATION, Application, ApplicationKind
from gxsim.report.page.namespaces import list_namespaces

CHANNEL = Application(ApplicationKind.CHANNEL, "", "mainnet")
LOKI = Application(ApplicationKind.APP, "monitoring", "loki")


@pytest.fixture(scope="module")
def model():
    return gxsim.cluster("gx").case.model


@pytest.mark.parametrize(
    ("subjects", "dependants", "namespaces"),
    [
        ([LOKI], [], ["monitoring"]),
        ([CHANNEL], [], ["backend-mainnet", "fabric"]),
        ([LOKI], [CHANNEL], ["backend-mainnet", "fabric", "monitoring"]),
        ([LOKI], [ALL_USERS], ["monitoring"]),
        ([LOKI, DNS_APPLICATION], [CHANNEL], []),
    ],
)
def test_an_entry_concerns_its_subjects_and_what_they_break(model, subjects, dependants, namespaces):
    judgements = [SimpleNamespace(application=application) for application in dependants]
    assert list_namespaces(model, subjects, judgements) == namespaces


def test_users_concern_only_the_namespaces_that_their_requests_visit(model):
    namespaces = list_namespaces(model, [ALL_USERS])
    assert ("backend-mainnet" in namespaces, "monitoring" in namespaces) == (True, False)
