"""The command lines that reports repeat hold no credentials."""

import pytest
from typer.testing import CliRunner

from gxsim.cli import app
from gxsim.errors import ScenarioError
from gxsim.util.credentials import REDACTED
from gxsim.util.shell_command import check_not_masked, command_words, mask_command_line


@pytest.mark.parametrize(
    ("option", "value", "is_kept"),
    [
        ("--set-var", "REPLICAS=3", True),
        ("--set-var", "STAGE=prod", True),
        ("--set-var", "LOGIN=violet-otter", False),
        ("--set-var", "PASSWORD=otter", False),
        ("--set", "shop/web:spec.template.spec.priorityClassName=business-critical", True),
        ("--set", "node/a:metadata.annotations[gxsim/price]=0.38EUR", True),
        ("--set", "shop/web:metadata.annotations.note=violet-otter", False),
        ("--set", "shop/web:spec.template.spec.containers[0].args[1]=violet-otter", False),
        ("--set", "shop/web:spec.template.spec.containers[0].readinessProbe.httpGet.httpHeaders[0].value=a-1", False),
        ("--set", 'shop/web:spec.template.spec.containers[0]={"args": [violet-otter]}', False),
        ("--set", "shop/web:spec.template.spec.containers[auth].env[PIN].value=4821", False),
        ("--set", "shop/auth:spec.template.spec.containers[auth].resources.requests.cpu=2", True),
        ("--set", "shop/web:spec.template.spec.containers[0].image=example.com/external-secrets:v1", True),
        ("--set", "shop/web:spec.template.spec.nodeSelector.pool=data", True),
        ("--scale", "shop/secret-store=2", True),
    ],
)
def test_an_echoed_option_keeps_only_a_value_that_is_no_credential(option: str, value: str, is_kept: bool) -> None:
    echoed = value if is_kept else f"{value.partition('=')[0]}={REDACTED}"
    assert command_words([], {option: [value]}) == ("gxsim", option, echoed)
    assert mask_command_line([option, value, f"{option}={value}"]) == [option, echoed, f"{option}={echoed}"]


def test_an_echoed_url_has_no_password() -> None:
    assert mask_command_line(["--prometheus=https://app:otter@metrics"]) == [
        f"--prometheus=https://app:{REDACTED}@metrics"
    ]


@pytest.mark.parametrize(
    ("option", "value"), [("--set-var", "POOL=general-1"), ("--set", "web:metadata.annotations.pool=general-1")]
)
def test_an_echoed_command_is_rejected_until_its_values_are_filled_in(option: str, value: str) -> None:
    _, *words = command_words(["place"], {"-f": ["missing.yaml"], option: [value]})
    error = CliRunner().invoke(app, words).exception
    assert isinstance(error, ScenarioError)
    assert str(error).startswith(f"{option} {words[-1]}:")
    check_not_masked(option, value)


def test_a_value_that_a_snapshot_has_redacted_may_be_set() -> None:
    check_not_masked("--set", f"web:metadata.annotations.pool={REDACTED}_x3704")
    with pytest.raises(ScenarioError):
        check_not_masked("--set", f"web:spec.url=https://app:{REDACTED}@db")
