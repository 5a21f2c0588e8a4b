"""``-o``, ``--table``, ``-n``, ``-q`` and ``-v`` mean the same in every command; the help has examples."""

import copy
import csv
import io
import json
import pkgutil
import re
import shlex

import pytest
import typer
import yaml
from typer.testing import CliRunner

from gxsim.cli import app, commands
from gxsim.cli.help import GROUPS, MAX_HELP_LINES, example_lines, split_parameters
from gxsim.errors import ScenarioError
from tests.support import builders

WITHOUT_NAMESPACES = {"audit", "bench", "sweep", "scenarios", "validate"}
PARSED = typer.main.get_command(app).commands


def deployment(namespace, name):
    return builders.deployment(
        f"{namespace}/{name}", 2, labels={"app": name}, containers=[builders.container(image="main:1")]
    )


@pytest.fixture
def place(tmp_path):
    (file := tmp_path / "apps.json").write_text(json.dumps([deployment("shop", "web"), deployment("mail", "relay")]))
    words = ["place", "-f", str(file), "--node-shape", "count=2,cpu=4,memory=8Gi"]
    return lambda *options: CliRunner().invoke(app, [*words, *options], catch_exceptions=False).stdout


@pytest.mark.parametrize("name", sorted(PARSED.keys() - {"snapshot", "init"}))
def test_each_command_has_the_options_of_the_output(name):
    options = {spelling for option in PARSED[name].params for spelling in option.opts}
    assert {"-o", "--table", "-q", "-v", *["-n"] * (name not in WITHOUT_NAMESPACES)} <= options
    offered = re.findall(r"\w+", CliRunner().invoke(app, [name, "-o", "other"]).output)
    assert {"table", "wide", "json", "yaml", "csv", "markdown", "rows"} <= set(offered)


def test_yaml_holds_what_json_holds(place):
    assert yaml.safe_load(place("-o", "yaml")) == json.loads(place("-o", "json"))


def test_rows_and_csv_hold_the_rows_of_the_table(place):
    pods = json.loads(place("-o", "json"))["tables"]["placement"]["columns"]["pod"]
    assert [row["pod"] for row in json.loads(place("-o", "rows"))["tables"]["placement"]] == pods
    assert [row["pod"] for row in csv.DictReader(io.StringIO(place("-o", "csv")))] == pods


def test_a_table_is_chosen_by_its_name(place):
    assert list(json.loads(place("-o", "rows", "--table", "nodes"))["tables"]) == ["nodes"]


def test_an_unknown_table_is_refused_with_the_names_of_the_others(place):
    with pytest.raises(ScenarioError, match=r"no table 'pod'; it has placement, nodes"):
        place("-o", "csv", "--table", "pod")


@pytest.mark.parametrize("output", ["table", "markdown", "csv", "rows"])
def test_a_namespace_leaves_out_the_rows_of_others(place, output):
    assert set(re.findall(r"(shop|mail)/\w+-", place("-n", "shop", "-v", "-o", output))) == {"shop"}


@pytest.mark.slow_variations
@pytest.mark.parametrize("words", ["explain web", "headroom --workload deploy/web", "whatif --scale deploy/web=3"])
def test_a_name_is_looked_for_in_the_namespace(tmp_path, words):
    (file := tmp_path / "apps.json").write_text(json.dumps([deployment(name, "web") for name in ("mail", "shop")]))
    options = ["-f", str(file), "--node-shape", "count=2,cpu=4,memory=8Gi", "-n", "shop"]
    text = CliRunner().invoke(app, [*words.split(), *options], catch_exceptions=False).stdout
    assert ("shop/web" in text, "mail/web" in text) == (True, False)


def test_an_unknown_namespace_is_refused_with_the_nearest_one(place):
    with pytest.raises(ScenarioError, match="did you mean 'shop'"):
        place("-n", "shp")


def test_the_help_lists_every_command_in_its_group():
    text = CliRunner().invoke(app, ["--help"]).stdout.partition("Options:")[0]
    listed = re.findall(r"^(?:([A-Z][\w ]+):$|  ([a-z][a-z-]*)  )", text, re.MULTILINE)
    lines = [group or name for group, name in listed if group not in ("Get started", "Three kinds of growth")]
    assert lines == [line for group in GROUPS for line in (group, *GROUPS[group])]
    assert lines[1:9] == ["snapshot", "survive", "lose", "drain", "headroom", "size", "forecast", "diff"]
    assert {module.name.replace("_", "-") for module in pkgutil.iter_modules(commands.__path__)} == PARSED.keys()


@pytest.mark.parametrize("name", ["", *sorted(PARSED)])
def test_the_help_shows_no_python_types(name):
    text = CliRunner().invoke(app, [*name.split(), "--help"]).stdout
    assert text.count("Usage:") == 1
    assert not re.search(r"<(?:bool|str|int|float|Path|list)", text)


def test_an_american_spelling_is_accepted_but_not_shown():
    assert any("--anonymize" in parameter.opts for parameter in PARSED["snapshot"].params)
    assert "--anonymize" not in CliRunner().invoke(app, ["snapshot", "--help"]).stdout


@pytest.mark.parametrize("name", sorted(PARSED))
def test_the_help_of_a_command_begins_with_examples_that_it_takes(name):
    heading, *examples = CliRunner().invoke(app, [name, "--help"]).stdout.split("\n\n")[2].splitlines()
    assert [heading, *examples] == example_lines(name)
    for example in examples:
        PARSED[name].make_context(name, shlex.split(example.partition(" > ")[0])[2:])


@pytest.mark.parametrize("name", sorted(PARSED))
def test_the_help_fits_about_one_screen_and_names_every_option(name):
    text = CliRunner().invoke(app, [name, "--help"], prog_name="gxsim").stdout
    assert len(text.splitlines()) <= MAX_HELP_LINES + 8
    words = set(re.split(r"[\s,]+", text))
    options = [option for option in PARSED[name].params if option.param_type_name == "option" and not option.hidden]
    assert [option.name for option in options if words.isdisjoint(option.opts) and option.name != "help_all"] == []


def test_only_the_full_help_explains_the_shared_options():
    brief, full = (CliRunner().invoke(app, ["size", option]) for option in ("--help", "--help-all"))
    assert ["KubeSchedulerConfiguration" in result.stdout for result in (brief, full)] == [False, True]
    assert ["Repeatable" in result.stdout for result in (brief, full)] == [False, True]
    assert full.exit_code == 0


@pytest.mark.parametrize(("limit", "has_description"), [(1000, True), (1, False)])
def test_the_help_keeps_its_description_only_if_it_fits(monkeypatch, limit, has_description):
    monkeypatch.setattr("gxsim.cli.help.MAX_HELP_LINES", limit)
    text = " ".join(CliRunner().invoke(app, ["whatif", "--help"]).stdout.split())
    summary, description, *_, exit_codes = (" ".join(part.split()) for part in PARSED["whatif"].help.split("\n\n"))
    assert (summary in text, description in text, exit_codes in text) == (True, has_description, True)


def test_the_help_has_no_heading_without_shared_options():
    assert list(split_parameters(PARSED["scenarios"])[1]) == ["Output"]
    command = copy.copy(PARSED["scenarios"])
    command.params = []
    assert "Shared options" not in command.get_help(command.make_context("scenarios", []))


def test_a_shared_option_means_the_same_in_every_command():
    texts = {}
    for command in PARSED.values():
        for options in split_parameters(command)[1].values():
            for option in options:
                texts.setdefault(option.opts[0], set()).add(option.help)
    assert [name for name in texts if len(texts[name]) > 1] == []


def test_the_shell_completes_a_shared_option():
    words = {"_GXSIM_COMPLETE": "complete_bash", "COMP_WORDS": "gxsim size --sched", "COMP_CWORD": "2"}
    assert CliRunner().invoke(app, env=words, prog_name="gxsim").stdout.split() == ["--scheduler-config"]


def test_the_shell_completes_the_values_of_an_option():
    words = {"_GXSIM_COMPLETE": "complete_bash", "COMP_WORDS": "gxsim place -o ya", "COMP_CWORD": "3"}
    assert CliRunner().invoke(app, env=words, prog_name="gxsim").stdout.split() == ["yaml"]


@pytest.mark.slow
def test_a_namespace_that_only_the_change_has_is_left_out_too(tmp_path):
    (old := tmp_path / "old.json").write_text(json.dumps([deployment("shop", "web")]))
    (new := tmp_path / "new.json").write_text(json.dumps([deployment("shop", "web"), deployment("mail", "relay")]))
    words = ["diff", str(old), str(new), "--node-shape", "count=2,cpu=4,memory=8Gi", "-o", "csv", "-n"]
    rows = [CliRunner().invoke(app, [*words, name]).stdout.count("mail/relay") > 0 for name in ("shop", "mail")]
    assert rows == [False, True]


@pytest.fixture
def ask(tmp_path, monkeypatch):
    """Runs a command beside old.json, where the pods of mail are Pending, and new.json, where there are more."""
    web, relay = deployment("shop", "web"), deployment("mail", "relay")
    relay["spec"]["template"]["spec"]["nodeSelector"] = {"disk": "none"}
    quota = {"apiVersion": "v1", "kind": "ResourceQuota", "metadata": {"name": "few", "namespace": "shop"}}
    objects = [web, relay, quota | {"spec": {"hard": {"pods": "5"}}}]
    (tmp_path / "old.json").write_text(json.dumps(objects))
    relay["spec"]["replicas"] = 3
    (tmp_path / "new.json").write_text(json.dumps(objects))
    monkeypatch.chdir(tmp_path)
    shape = ["--node-shape", "count=2,cpu=4,memory=8Gi,zone=b"]
    return lambda words: CliRunner().invoke(app, [*shlex.split(words), *shape], catch_exceptions=False)


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    "words", ["place -f old.json", "diff old.json new.json", "whatif -f old.json --apply new.json"]
)
def test_a_pending_pod_counts_in_its_own_namespace_only(ask, words):
    shop, mail = ask(f"{words} -n shop"), ask(f"{words} -n mail")
    assert (shop.exit_code, "mail/" in shop.stdout, mail.exit_code, "mail/" in mail.stdout) == (0, False, 1, True)


@pytest.mark.slow
def test_what_a_change_does_to_other_namespaces_is_said_behind_the_answer(ask):
    verdict, _, rest = ask("diff old.json new.json -n shop").stdout.partition("\n")
    assert (verdict.split()[0], "mail" in verdict, "mail" in rest) == ("OK", False, True)


@pytest.mark.slow
def test_a_field_is_set_in_the_namespace_and_on_a_node(ask):
    node = json.loads(ask("place -f old.json -o rows").stdout)["tables"]["nodes"][0]["node"]
    changes = f"--set web:spec.replicas=3 --set node/{node}:metadata.labels.rack=a"
    moves = json.loads(ask(f"whatif -f old.json {changes} -n shop -o rows").stdout)["tables"]["moves"]
    assert [(move["workload"], move["old"], move["pods"]) for move in moves] == [("shop/web", "", 1)]


@pytest.mark.slow
def test_the_headroom_of_a_namespace_is_within_its_quota(ask):
    now = json.loads(ask("headroom -f old.json -n shop -o rows").stdout)["tables"]["headroom"][0]
    assert (now["fits"], now["quota"]) == (3, "few")


@pytest.mark.slow
def test_a_change_names_the_cause_in_a_few_words_and_the_whole_message_with_v(ask):
    brief, verbose = (" ".join(ask(f"diff old.json new.json {flag}").stdout.split()) for flag in ("", "-v"))
    assert ("node affinity" in brief, "0/2 nodes are available" in brief) == (True, False)
    assert "0/2 nodes are available" in verbose


def test_a_forecast_without_growth_gives_an_option_that_it_takes(ask):
    with pytest.raises(ScenarioError, match="no growth") as refusal:
        ask("forecast -f old.json")
    option = str(refusal.value)[str(refusal.value).index("--set ") :]
    assert ask(f"forecast -f old.json {option} --paths 100").exit_code == 0


def test_a_label_in_place_of_a_zone_is_pointed_to_the_zone(ask):
    with pytest.raises(ScenarioError, match="did you mean 'zone/b'"):
        ask("lose topology.kubernetes.io/zone=b -f old.json")


@pytest.fixture
def run_quietly(tmp_path):
    service = {"apiVersion": "v1", "kind": "Service", "metadata": {"name": "db", "namespace": "shop"}}
    service["spec"] = {"selector": {"app": "db"}, "ports": [{"port": 5432}]}
    pending = deployment("shop", "db")
    pending["spec"]["template"]["spec"]["nodeSelector"] = {"disk": "none"}
    (tmp_path / "apps.json").write_text(json.dumps([pending, service]))

    def run(*expect):
        spec = {"manifests": ["apps.json"], "horizon": "5m", "expect": expect}
        scenario = {"apiVersion": "gxsim/v1alpha1", "kind": "Scenario", "metadata": {"name": "quiet"}, "spec": spec}
        (file := tmp_path / "scenario.json").write_text(json.dumps(scenario))
        options = ["--node-shape", "count=2,cpu=4,memory=8Gi", "-q", "--no-report", "--out", str(tmp_path / "out")]
        return CliRunner().invoke(app, ["run", str(file), *options], catch_exceptions=False)

    return run


def test_a_quiet_run_without_expectations_gives_its_answer(run_quietly):
    assert run_quietly().stdout.startswith("OUTAGE")


def test_a_service_that_never_serves_does_not_pass_as_available(run_quietly):
    assert run_quietly("unavailable(shop/db) < 1s").exit_code == 1


def test_the_help_cuts_no_name_at_80_columns(monkeypatch):
    monkeypatch.setenv("COLUMNS", "80")
    text = CliRunner().invoke(app, ["headroom", "--help"]).stdout
    assert ("--scheduler-config" in text, "--prometheus-selector" in text, "…" in text) == (True, True, False)
