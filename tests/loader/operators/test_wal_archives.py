"""A CloudNativePG Cluster with a WAL archive and a base backup keeps its data when its only disk is lost."""

import pytest

import gxsim
from gxsim.simulation.storage.rpo_rto import Copy
from tests.support import builders as b
from tests.support.cases.operator_clusters import cnpg, load
from tests.support.saved_forms import save_forms

STORE = {"backup": {"barmanObjectStore": {"destinationPath": "s3://private-bucket"}}}
PLUGIN = {"plugins": [{"name": "barman-cloud.cloudnative-pg.io", "isWALArchiver": True}]}
FAILING = {"conditions": [{"type": "ContinuousArchiving", "status": "False", "message": "private-bucket"}]}


def timeout(text):
    return {"postgresql": {"parameters": {"archive_timeout": text}}}


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("spec", "status", "schedule", "lost_s"),
    [
        (STORE, {}, {}, 300),
        (PLUGIN | timeout("1min"), {}, {}, 60),
        (STORE, {"firstRecoverabilityPoint": "2026-01-01T00:00:00Z"}, {"suspend": True}, 300),
        (STORE, {}, {"suspend": True}, None),
        ({"plugins": [PLUGIN["plugins"][0] | {"enabled": False}]}, {}, {}, None),
        (STORE, FAILING, {}, None),
        (STORE | timeout("0"), {}, {}, None),
        ({}, {}, {}, None),
    ],
)
def test_the_archive_bounds_the_loss_in_every_form(tmp_path, spec, status, schedule, lost_s):
    database = b.resource("Cluster", "pg/main", "postgresql.cnpg.io/v1", spec=spec, status=status)
    schedule = {"cluster": {"name": "main"}, **schedule}
    backup = b.resource("ScheduledBackup", "pg/daily", "postgresql.cnpg.io/v1", spec=schedule)
    load(tmp_path, *cnpg("a"), database, backup)
    for form in save_forms(tmp_path, [tmp_path / "cluster.json"]):
        [loss] = gxsim.lose(form.paths, form.rename("a"), advise=False).disk_losses
        assert (loss.recovery.copy, loss.recovery.lost_s) == (Copy.ARCHIVE if lost_s else Copy.UNDECLARED, lost_s)
    assert "private" not in (tmp_path / "saved.json").read_text() + (tmp_path / "anonymised.json").read_text()
