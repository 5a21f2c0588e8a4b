"""Names that are listed in a cell."""

import pytest

from gxsim.report.text.short_names import list_whole_names


@pytest.mark.parametrize(
    ("names", "width", "text"),
    [
        ([], 10, ""),
        (["cart", "web"], 9, "cart, web"),
        (["cart", "web", "postgres-primary"], 20, "cart, web and 1 more"),
        (["prometheus-server-0", "a" * 20, "b"], 19, "prometheus-server-0 and 2 more"),
        (["openshift-marketplace/community-operators"], 0, "openshift-marketplace/community-operators"),
    ],
)
def test_names_that_do_not_fit_are_counted_and_never_cut(names, width, text):
    assert list_whole_names(names, width) == text
