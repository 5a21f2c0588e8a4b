"""Open a page in headless Chromium, to run a script on it or to use it as a reader does."""

import html
import json
import re
import shutil
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

import pytest

TIMEOUT_S = 300


def in_chromium(page: str, script: str, folder: Path, *options: str) -> dict[str, Any]:
    """Return the JSON with which *script* replaces the body of *page*."""
    chromium = _find_chromium()
    (folder / "report.html").write_text(page.replace("</body>", f"<script>{script}</script></body>"))
    command = [chromium, "--headless", "--disable-background-networking", "--window-size=500,900", "--dump-dom"]
    command += ["--no-sandbox", f"--user-data-dir={folder}/profile"]  # as root, in a container, there is no sandbox
    command += [*options, (folder / "report.html").as_uri()]
    done = subprocess.run(command, capture_output=True, text=True, timeout=TIMEOUT_S, check=True)
    found = re.search(r"<pre>([^<]*)</pre>\s*</body>", done.stdout)
    assert found, "a script on the page failed"
    return json.loads(html.unescape(found[1]))


@contextmanager
def open_page(page: str) -> Iterator[Any]:
    """Yield Playwright's tab with *page*, which takes real clicks and keys. An error in a script fails the test."""
    with pytest.importorskip("playwright.sync_api").sync_playwright() as playwright, TemporaryDirectory() as folder:
        browser = playwright.chromium.launch(executable_path=_find_chromium(), timeout=1000 * TIMEOUT_S)
        tab = browser.new_page(viewport={"width": 1280, "height": 720})
        errors: list[Exception] = []
        tab.on("pageerror", lambda error: errors.append(error))
        tab.set_default_timeout(1000 * TIMEOUT_S)
        Path(folder, "report.html").write_text(page)
        tab.goto(Path(folder, "report.html").as_uri())
        yield tab
        assert not errors


def _find_chromium() -> str:
    return shutil.which("chromium") or pytest.skip("needs chromium on the PATH, such as Debian's package")
