"""A notebook advises in Python, and shows a mistake without gxsim's frames."""

import sys

import pytest
from IPython.core.interactiveshell import InteractiveShell

import gxsim
from gxsim.notebook.python_advice import advising_in_python, spell_as_python
from gxsim.report.html import code, paragraph
from gxsim.util.sentences import Code, Command, Option, Sentence, parse_command
from tests.support.builders import deployment, node, write_yaml

PRICE = "node/*:metadata.annotations[gxsim/price]=0.20USD"


@pytest.mark.parametrize(
    ("part", "python"),
    [
        (Option("--runs", "24"), "runs=24"),
        (Option("--by", "namespace"), 'by="namespace"'),
        (Option("--growth"), "growth=…"),
        (Option("--no-autoscaling"), "autoscaling=False"),
        (Option("--max-replicas"), "max_replicas=True"),
        (Option("--add-node", "like=worker-1,count=1"), 'cluster.add_nodes("like=worker-1,count=1")'),
        (Option("--remove-node", "w-1@2027-06"), 'remove_node="w-1@2027-06"'),
        (Option("--set", PRICE), f'cluster.set("{PRICE}")'),
        (Option("--prometheus", "URL"), "gxsim.cluster(…, prometheus=URL)"),
        (Option("--table", "pod_security"), ".pod_security"),
        (parse_command(["check", "-f", "x"]), "cluster.check()"),
        (
            parse_command(["drain", "pool/jobs", "--all", "--surge", "1"]),
            'cluster.drain("pool/jobs", all=True, surge=1)',
        ),
        (
            parse_command(["lose", "w-1", "--add-node", "m6i.xlarge", "--with", "pdb=a", "--with", "pdb=b"]),
            'cluster.add_nodes("m6i.xlarge").lose("w-1", changes=["pdb=a", "pdb=b"])',
        ),
    ],
    ids=str,
)
def test_commands_and_options_become_python(part, python):
    assert spell_as_python(part) == Code(python)


@pytest.mark.parametrize(
    "part",
    [
        Command("kubectl", ("drain", "w-1"), (Option("--timeout", "5m"),)),
        parse_command(["snapshot", "--prometheus", "URL"]),
        "Run gxsim survive --runs 2",
    ],
    ids=str,
)
def test_other_programs_and_plain_text_stay(part):
    assert spell_as_python(part) == part


def test_only_a_notebook_advises_in_python_and_text_stays_text():
    sentence = Sentence("<b> needs ", Option("--runs", "2"))
    with advising_in_python():
        assert paragraph([sentence]) == f"<p>&lt;b&gt; needs {code('runs=2')}</p>"
    assert paragraph([sentence]) == f"<p>&lt;b&gt; needs {code('--runs 2')}</p>"


@pytest.fixture
def cluster(tmp_path):
    objects = [node("a"), node("b", cpu="8"), deployment("shop/web", 2, cpu="1")]
    return gxsim.cluster(write_yaml(tmp_path / "c.yaml", objects))


def test_the_advice_of_an_answer_runs(cluster):
    advice = f'cluster.set("{PRICE}")'
    assert advice.replace('"', "&quot;") in cluster.capacity()._repr_html_()
    assert eval(advice).nodes.cost_per_month.notna().all()  # noqa: S307


def test_the_advice_calls_the_cluster_by_the_name_that_it_has_in_the_notebook(cluster, monkeypatch):
    for name, value in (("_", cluster), ("other", cluster.scale("shop/web", 3)), ("shop", cluster)):
        monkeypatch.setattr(sys.modules["__main__"], name, value, raising=False)
    assert ">shop.set(" in cluster.capacity()._repr_html_()


@pytest.mark.slow
@pytest.mark.parametrize(("replicas", "is_at_risk"), [(2, False), (6, True)])
def test_size_names_the_nodes_for_a_failure(cluster, replicas, is_at_risk):
    html = cluster.size(scale=f"shop/web={replicas}")._repr_html_()
    assert ("fit after a node failure" in html) == is_at_risk


@pytest.mark.parametrize(
    ("mistake", "hint"),
    [('lose("pool/worker")', "pool/workers"), ("nodez", "'nodes'"), ('lose("a", hour=1)', "'hours'")],
)
def test_ipython_shows_only_the_line_and_the_message_of_a_mistake(cluster, monkeypatch, tmp_path, mistake, hint):
    monkeypatch.setenv("IPYTHONDIR", str(tmp_path))
    monkeypatch.setitem(sys.modules, "__main__", sys.modules["__main__"])  # The shell replaces it, which breaks pickle.
    shell, shown = InteractiveShell(user_ns={"cluster": cluster}), []
    monkeypatch.setattr(shell, "_showtraceback", lambda kind, error, lines: shown.extend(lines))
    shell.run_cell(f"count = 1\ncluster.{mistake}")
    line, message = shown
    assert line == f"Line 2: cluster.{mistake}"
    assert hint in message
