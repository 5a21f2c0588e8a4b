"""The loading options as keywords and as a command line."""

import inspect
from dataclasses import fields

import gxsim
from gxsim.analysis.inputs.load_options import LoadOptions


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
