"""The manual matches the code: generated pages, example output, links and names."""

import inspect
import re
import runpy
from types import SimpleNamespace

import pytest

import gxsim
from gxsim.loader.objects.objects import READERS
from gxsim.model.base.notes import GapReason
from gxsim.model.k8s.export_command import EXPORTED_KINDS
from tests.support.paths import ROOT

DOCS = ROOT / "docs"
GENERATE = SimpleNamespace(**runpy.run_path(str(DOCS / "generate.py")))
EXAMPLES = SimpleNamespace(**runpy.run_path(str(DOCS / "examples.py")))
PAGES = [*sorted(ROOT.glob("*.md")), *sorted(DOCS.rglob("*.md")), *sorted((ROOT / "scenarios").rglob("*.md"))]
READ_BESIDE = {  # kinds without an entry in READERS, and where they are read
    "Namespace": "objects.cluster",
    "EndpointSlice": "endpoints",
    "Event": "objects.cluster",
    "HorizontalPodAutoscaler": "horizontal_autoscalers",
    "Ingress": "ingresses",
    "IngressClass": "ingresses",
    "Lease": "objects.newest_unix_s",
    "RuntimeClass": "pod_fields",
    "MutatingWebhookConfiguration": "webhooks",
    "ValidatingWebhookConfiguration": "webhooks",
}


@pytest.mark.slow
@pytest.mark.parametrize("name", GENERATE.PAGES)
def test_reference_page_is_current(name):
    assert (DOCS / "reference" / f"{name}.md").read_text() == GENERATE.page_text(name), "run `make docs`"


@pytest.mark.slow
@pytest.mark.parametrize("page", EXAMPLES.pages_with_examples(), ids=lambda page: page.stem)
def test_examples_print_what_the_page_shows(page):
    assert page.read_text() == EXAMPLES.with_current_output(page), "run `make docs`"


def test_snapshot_has_every_kind_that_the_loader_reads():
    assert {kind.name for kind in EXPORTED_KINDS} == READERS.keys() | READ_BESIDE.keys()


def test_linked_files_exist():
    links = [(page, link) for page in PAGES for link in re.findall(r"\]\(([^)#:]+)(?:#[^)]*)?\)", page.read_text())]
    assert links
    assert [(page.name, link) for page, link in links if not (page.parent / link).exists()] == []


@pytest.mark.slow
def test_pages_that_the_source_cites_exist():
    sections = "|".join(
        ["quickstart", "guides/", "fabric/", "development/", "concepts/[a-z-]+[.]", "reference/[a-z-]+[.]"]
    )
    citation = re.compile(rf"(?<![\w/])docs/(?={sections})[\w/-]+\.md")
    cited = {name for path in ROOT.glob("gxsim/**/*.py") for name in citation.findall(path.read_text())}
    assert cited
    assert [name for name in cited if not (ROOT / name).exists()] == []


def test_named_make_targets_exist():
    targets = set(re.findall(r"^([a-z-]+):", (ROOT / "Makefile").read_text(), re.MULTILINE))
    named = {
        word for page in PAGES for line in re.findall(r"`make ([a-z -]+)`", page.read_text()) for word in line.split()
    }
    assert named <= targets


def test_architecture_names_existing_modules():
    modules = re.findall(r"`([\w/]+\.py)`", (DOCS / "development" / "architecture.md").read_text())
    assert modules
    assert [module for module in modules if not (ROOT / "gxsim" / module).exists()] == []


def test_limitations_name_every_reason_for_unknown():
    rows = re.findall(r"^\| (`.*?) \|", (DOCS / "concepts" / "limitations.md").read_text(), re.MULTILINE)
    assert set(re.findall(r"`([\w-]+)`", " ".join(rows))) == {reason.value for reason in GapReason}


def test_a_parameter_that_links_to_a_function_is_described_there():
    members = [*(getattr(gxsim, name) for name in gxsim.__all__), *dict(inspect.getmembers(gxsim.Cluster)).values()]
    links = [
        (name, targets)
        for member in filter(inspect.isfunction, members)
        for term, description in GENERATE.describe_parameters(member)
        if (targets := re.findall(r"\(#gxsim(\w+)\)", description))
        for name in GENERATE.parameter_names(term)
    ]
    assert ("selector", ["lose"]) in links

    def is_described(name, target):
        return re.search(rf"\b{name.lstrip('*')}\b", str(GENERATE.describe_parameters(getattr(gxsim, target))))

    assert [(name, targets) for name, targets in links if not any(is_described(name, t) for t in targets)] == []


@pytest.mark.slow
def test_the_reference_has_the_tables_that_the_guides_name():
    mention = re.compile(r"(?:--table |\.table\(\"|[Tt]he table `)([a-z_]+)")
    pages = (page for page in DOCS.rglob("*.md") if page.parent.name not in ("reference", "development"))
    named = {name for page in pages for name in mention.findall(page.read_text())}
    assert named
    assert named - {schema.name for schema in GENERATE.promised_tables()} == set()


def test_the_reference_has_the_promised_attributes_and_no_internal_ones():
    def documented(name):
        entries = GENERATE.describe_attributes(getattr(gxsim, name))
        return {attribute for term, _ in entries for attribute in GENERATE.parameter_names(term)}

    for name, attributes in GENERATE.promised.ATTRIBUTES.items():
        assert set(attributes.split()) <= documented(name), name
    assert "extra_details" not in documented("Impact")
    assert "allocatable" in documented("NodeColumns")


def test_model_guide_shows_the_whole_example():
    parts = re.findall(r"```yaml\n(  .*?)```", (DOCS / "guides" / "model.md").read_text(), re.DOTALL)
    assert "\n".join(parts) == (DOCS / "example" / "model.yaml").read_text().partition("spec:\n")[2]


@pytest.mark.slow
def test_the_table_attributes_are_current():
    assert GENERATE.TABLE_ATTRIBUTES.read_text("utf-8") == GENERATE.table_attributes_source(), "run make docs"
