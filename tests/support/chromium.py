"""Run a script on a page in headless Chromium."""

import html
import json
import re
import shutil
import subprocess
from pathlib import Path
from typing import Any

import pytest


def in_chromium(page: str, script: str, folder: Path, *options: str) -> dict[str, Any]:
    """Return the JSON with which *script* replaces the body of *page*."""
    chromium = shutil.which("chromium")
    if chromium is None:
        pytest.skip("needs chromium on the PATH, such as Debian's package")
    (folder / "report.html").write_text(page.replace("</body>", f"<script>{script}</script></body>"))
    command = [chromium, "--headless", "--disable-background-networking", "--window-size=500,900", "--dump-dom"]
    command += ["--no-sandbox", f"--user-data-dir={folder}/profile"]  # as root, in a container, there is no sandbox
    command += [*options, (folder / "report.html").as_uri()]
    done = subprocess.run(command, capture_output=True, text=True, timeout=300, check=True)
    found = re.search(r"<pre>([^<]*)</pre>\s*</body>", done.stdout)
    assert found, "a script on the page failed"
    return json.loads(html.unescape(found[1]))
