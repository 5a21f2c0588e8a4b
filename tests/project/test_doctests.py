"""The examples in the docstrings of the public functions run as written."""

import doctest
import inspect
import shutil

import pytest

import gxsim
from tests.support.paths import ROOT

PUBLIC = [name for name in gxsim.__all__ if not name.startswith("_")]


@pytest.mark.slow
@pytest.mark.parametrize("name", PUBLIC)
def test_public_name_has_a_working_example(name, tmp_path, monkeypatch):
    for folder in ("example", "example-study"):
        shutil.copytree(ROOT / "docs" / folder, tmp_path / folder)
    monkeypatch.chdir(tmp_path / "example")
    public = getattr(gxsim, name)
    test = doctest.DocTestParser().get_doctest(inspect.getdoc(public), {"gxsim": gxsim}, name, None, 0)
    result = doctest.DocTestRunner(optionflags=doctest.ELLIPSIS | doctest.NORMALIZE_WHITESPACE).run(test)
    assert result.failed == 0
    assert result.attempted or inspect.isclass(public)
