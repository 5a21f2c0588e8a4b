"""Names that are fitted into a cell."""

import pytest

from gxsim.report.text.short_names import fit_names


@pytest.mark.parametrize(
    ("names", "width", "text"),
    [
        ([], 10, ""),
        (["cart", "web"], 9, "cart, web"),
        (["cart", "web", "postgres-primary"], 20, "cart, web, 1 other"),
        (["prometheus-server-0", "a" * 20, "b"], 19, "prom…er-0, 2 others"),
    ],
)
def test_names_that_do_not_fit_are_counted(names, width, text):
    assert fit_names(names, width) == text


def test_the_namespace_is_dropped_before_a_name_is_cut():
    assert fit_names(["openshift-marketplace/community-operators"], 30) == "community-operators"
