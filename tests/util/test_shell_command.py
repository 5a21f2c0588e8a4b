"""The command lines that reports repeat hold no credentials."""

import pytest

from gxsim.util.credentials import REDACTED
from gxsim.util.shell_command import command_words, mask_command_line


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
