"""A word stays in a saved cluster only if it cannot be a credential, or if gxsim reads it."""

import pytest

from gxsim.commands.inputs.snapshot.harmless_text import reduce_text
from gxsim.commands.inputs.snapshot.vocabulary import build_vocabulary, is_read_annotation
from gxsim.util.credentials import REDACTED
from tests.support import builders as b


def reduce(name: str, text: str) -> str:
    vocabulary = build_vocabulary([b.service("shop/orders-db"), b.service("shop/peers")])
    return reduce_text(name, text, vocabulary).replace(REDACTED, "?")


@pytest.mark.parametrize(
    ("name", "text"),
    [
        *(("X", text) for text in ("", "true", "8080", "512Mi", "1m30s", "v1.2.3", "10.0.0.1:80", "600000")),
        *(("X", text) for text in ("orders-db", "orders-db-0.peers.shop:5432", "https://api.example.com:8443/")),
        *(("X", text) for text in ("/var/lib/ledger", "start.sh", "-Xmx2g -XX:MaxRAMPercentage=75")),
        ("X", "ledger.$(POD_NAMESPACE).svc"),
        ("SMTP_HOST", "mailbox"),
        ("PGDATA", "/database"),
        ("MINIO_STORAGE_CLASS_STANDARD", "EC:1"),
        ("OTEL_SERVICE_NAME", "ledger"),
        ("", "--quota-backend-bytes=8589934592"),
        ("", "max_connections=123456"),
        ("", "--feature-gates=PodLevelResources=true,Other=false"),
        ("", "peer=orders-db; until nc -z $peer 5432; do sleep 2; done"),
        ("", "nc -z orders-db $q"),
        ("", "zork=5432; nc -z orders-db $zork"),
        ("X", "s3://ledger"),
        ("", "gunicorn -w4 -k gevent"),
    ],
)
def test_what_stays(name: str, text: str) -> None:
    assert reduce(name, text) == text


@pytest.mark.parametrize(
    ("name", "text", "reduced"),
    [
        ("X", "mailbox", "?"),
        ("X", "1073741824", "?"),
        ("PIN", "4821", "?"),
        ("X", "otter:4821", "?"),
        ("X", "zq9;4|wq=zb", "?"),
        ("X", "/api/otter", "?"),
        ("X", "postgres://otter@orders-db:5432/ledger", "postgres://?@orders-db:5432/?"),
        ("X", "otter@tcp(orders-db:3306)/shop", "?@tcp(orders-db:3306)/shop"),
        ("", "--feature-gates=Other=false --login=otter", "--feature-gates=Other=false --login=?"),
        ("", "sleep 1 # otter", "sleep 1 # ?"),
        ("", "gunicorn -k uvicorn.workers.UvicornWorker", "gunicorn -k ?_uvicorn"),
    ],
)
def test_what_goes(name: str, text: str, reduced: str) -> None:
    assert reduce(name, text) == reduced


def test_only_the_annotations_that_are_read_keep_their_text() -> None:
    assert all(map(is_read_annotation, ("gxsim/store", "helm.sh/hook", "meta.helm.sh/release-name")))
    assert not any(map(is_read_annotation, ("kubernetes.io/change-cause", "k3s.io/node-args", "checksum/secret")))
