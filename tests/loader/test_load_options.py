"""The loading options as keywords and as a command line."""

import inspect
from dataclasses import dataclass, field, fields
from pathlib import Path

import pytest

import gxsim
from gxsim.cli.common.loading import with_loading
from gxsim.cli.common.view import parameters_of
from gxsim.loader.load_options import LoadFlag, LoadOptions


def test_each_option_is_a_keyword_of_load_with_the_same_default():
    parameters = inspect.signature(gxsim.load).parameters
    for option in fields(LoadOptions):
        assert parameters[option.name].default == option.default, option.name


def test_keywords_give_the_same_options_and_leave_out_defaults():
    options = LoadOptions(["m6i.xlarge"], "scheduler.yaml", {"TAG": "1"}, strict=True, autoscaling=False)
    assert LoadOptions(**options.keywords) == options
    assert LoadOptions().keywords == {}


def test_a_command_line_has_no_credentials():
    options = LoadOptions("cpu=4,memory=8Gi", variables={"DB_PASSWORD": "correct-horse"})
    assert options.words[:3] == ("--node-shape", "cpu=4,memory=8Gi", "--set-var")
    assert "correct-horse" not in options.words[3]


def test_only_autoscaling_can_change_in_a_loaded_case():
    assert not LoadOptions(autoscaling=False).needs_files
    assert LoadOptions(strict=True).needs_files


def test_each_option_that_needs_files_is_a_keyword_of_cluster():
    assert LoadOptions.list_flags().keys() - inspect.signature(gxsim.cluster).parameters.keys() == {"autoscaling"}


def test_a_further_field_is_repeated_without_further_code():
    @dataclass(frozen=True)
    class Extended(LoadOptions):
        jobs: bool = field(default=True, metadata={"flag": LoadFlag("--no-jobs", bool, "Leave out Jobs.")})

    options = Extended(jobs=False)
    assert (options.keywords, options.words, options.needs_files) == ({"jobs": False}, ("--no-jobs",), True)
    assert (Extended().keywords, Extended().words, Extended().needs_files) == ({}, (), False)


@pytest.mark.parametrize(
    ("given", "keywords"),
    [
        ({}, {}),
        ({"strict": True, "autoscaling": True}, {"strict": True, "autoscaling": False}),  # --no-autoscaling
        (
            {"variables": ["TAG=1"], "scheduler": Path("a.yaml")},
            {"variables": {"TAG": "1"}, "scheduler": Path("a.yaml")},
        ),
    ],
)
def test_a_command_receives_the_flags_as_the_record(given, keywords):
    received = []

    @with_loading()
    def command(loading: LoadOptions):
        received.append(loading.keywords)

    command(**{name: parameter.default for name, parameter in parameters_of(command).items()} | given)
    assert received == [keywords]
