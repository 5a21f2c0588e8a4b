"""Recreate the screenshots in docs/images (``make screenshots``). Needs Chromium on PATH."""

import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

DOCS = Path(__file__).resolve().parent
IMAGES = DOCS / "images"
SHOP = str(DOCS / "example" / "shop.yaml")
PAGES = {
    "page.png": ["lose", "worker-2", "-f", SHOP, "--for", "1h"],
    "survive-page.png": ["survive", "-f", SHOP, "--max-downtime", "2m"],
}


def screenshot(arguments: list[str], image: Path) -> None:
    """Save the first screen of the page that the command with *arguments* writes."""
    browser = shutil.which("chromium") or shutil.which("chromium-browser") or sys.exit("chromium is not on PATH")
    with tempfile.TemporaryDirectory() as folder:
        # Exit code 1 only means that the cluster has an outage.
        subprocess.run([sys.executable, "-m", "gxsim", *arguments, "-q", "--out", folder], check=False)
        page = Path(folder, "report.html").resolve(strict=True)
        options = ["--headless", "--disable-gpu", "--disable-background-networking", "--disable-component-update"]
        options += ["--hide-scrollbars", "--window-size=1366,768", f"--user-data-dir={folder}/profile"]
        if hasattr(os, "geteuid") and os.geteuid() == 0:
            options.append("--no-sandbox")  # Chromium does not start as root otherwise
        subprocess.run([browser, *options, f"--screenshot={image}", page.as_uri()], check=True, capture_output=True)


if __name__ == "__main__":
    for name, command in PAGES.items():
        screenshot(command, IMAGES / name)
