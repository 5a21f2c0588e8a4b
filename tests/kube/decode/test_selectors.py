"""Label and field selectors in kubectl's syntax."""

import pytest

from gxsim.kube.decode.selectors import parse_field_query, parse_label_query, selector_from_dict
from gxsim.model.k8s.selectors import Requirement


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("", []),
        ("app=web, tier == db", [("app", "In", ("web",)), ("tier", "In", ("db",))]),
        ("example.com/app!=", [("example.com/app", "NotIn", ("",))]),
        ("zone in (a, b),zone notin (b)", [("zone", "In", ("a", "b")), ("zone", "NotIn", ("b",))]),
        ("app,!spot", [("app", "Exists"), ("spot", "DoesNotExist")]),
    ],
)
def test_each_term_of_a_label_selector_is_a_requirement(text, expected):
    assert parse_label_query(text).requirements == tuple(Requirement(*term) for term in expected)


@pytest.mark.parametrize("text", ["!app=web", "!app!=web", "!zone in (a)", "app=a:b", "app web", "zone in (a", "=web"])
def test_an_invalid_label_selector_is_rejected(text):
    with pytest.raises(ValueError, match="expected a label selector"):
        parse_label_query(text)


def test_a_selector_may_have_only_expressions():
    selector = selector_from_dict({"matchExpressions": [{"key": "app", "operator": "Exists"}]})
    assert selector.requirements == (Requirement("app", "Exists"),)


def test_a_field_selector_compares_values_that_no_label_could_have():
    assert parse_field_query("status.podIP=fd00::1,status.phase!=Failed") == (
        Requirement("status.podIP", "In", ("fd00::1",)),
        Requirement("status.phase", "NotIn", ("Failed",)),
    )


@pytest.mark.parametrize("text", ["metadata.name", "!metadata.name=a", "metadata.name in (a)"])
def test_a_field_selector_has_only_equality_operators(text):
    with pytest.raises(ValueError, match="expected a field selector"):
        parse_field_query(text)
