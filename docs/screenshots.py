"""Recreate the pictures in docs/images (``make screenshots``), or only those whose file names are given.

Pages need Chromium on PATH, and the explorer needs jupyter-lab too.
"""

import json
import os
import secrets
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from datetime import date
from functools import partial
from pathlib import Path

import nbformat
from matplotlib.figure import Figure
from playwright.sync_api import Page, sync_playwright

import gxsim

DOCS = Path(__file__).resolve().parent
IMAGES = DOCS / "images"
SHOP = str(DOCS / "example" / "shop.yaml")
BUDGET = DOCS / "example-budget"
PAGES = {
    "page.png": ["lose", "worker-2", "-f", SHOP, "--for", "1h"],
    "survive-page.png": ["survive", "-f", SHOP],
    "budget-page.png": [
        *("forecast", "-f", f"{BUDGET}/datacenter.yaml", "--start=2027-01-01", "--horizon=1y"),
        *("--growth=2%..3%..5%/month", "--growth=monitoring=0", f"--apply={BUDGET}/tenant.yaml@2027-09"),
        *("--remove-node=w-1@2027-06", "--remove-node=w-2@2027-06", "--lead-time=12w", "--purchase-price=9000EUR"),
    ],
}
MODEL, TRACES = DOCS / "example" / "model.yaml", DOCS / "example-traces"
OBJECTIVES = {"apiVersion": "gxsim/v1alpha1", "kind": "Suite", "spec": {"expect": ["p99(all) < 600ms"]}}
START = date(2027, 1, 1)
# Each repeats the example that stands above its picture in the manual.
FIGURES: dict[str, Callable[[], Figure]] = {
    "nodes.png": lambda: gxsim.cluster(SHOP).plot(),
    "latency.png": lambda: gxsim.cluster(TRACES).paths(suite=OBJECTIVES, advise=False).plot(),
    "readme-capacity.png": lambda: gxsim.cluster("gx/production").capacity("namespace").plot(),
    "plan.png": lambda: gxsim.cluster(SHOP, MODEL).forecast(growth="5%/month", start=START).plot(),
    "tutorial-plan.png": lambda: gxsim.cluster("gx").forecast(growth="5%/month", start=START).plot(),
}
EXPLORER_CELL = """\
import gxsim
explorer = gxsim.cluster("gx").explore("limits")
explorer.lost.value = ("srv1092158",)
explorer"""
TIMEOUT_S = 180
# Keep JupyterLab from asking the internet for news, updates and extensions.
OFFLINE = (
    "--LabApp.news_url=None",
    "--LabApp.check_for_updates_class=jupyterlab.NeverCheckForUpdate",
    "--LabApp.extension_manager=readonly",
)


def find_chromium() -> str:
    return shutil.which("chromium") or shutil.which("chromium-browser") or sys.exit("chromium is not on PATH")


def screenshot(arguments: list[str], image: Path) -> None:
    """Save the first screen of the page that the command with *arguments* writes."""
    browser = find_chromium()
    with tempfile.TemporaryDirectory() as folder:
        # Exit code 1 only means that the cluster has an outage.
        subprocess.run([sys.executable, "-m", "gxsim", *arguments, "-q", "--out", folder], check=False)
        page = Path(folder, "report.html").resolve(strict=True)
        options = ["--headless", "--disable-gpu", "--disable-background-networking", "--disable-component-update"]
        options += ["--hide-scrollbars", "--window-size=1366,768", f"--user-data-dir={folder}/profile"]
        if hasattr(os, "geteuid") and os.geteuid() == 0:
            options.append("--no-sandbox")  # Chromium does not start as root otherwise
        subprocess.run([browser, *options, f"--screenshot={image}", page.as_uri()], check=True, capture_output=True)


@contextmanager
def serve_jupyterlab(folder: Path, token: str) -> Iterator[str]:
    """Serve *folder* on localhost with this Python as the kernel, and yield the URL."""
    lab = shutil.which("jupyter-lab", path=Path(sys.executable).parent) or shutil.which("jupyter-lab")
    if lab is None:
        sys.exit("jupyter-lab is not on PATH: pip install '.[notebooks]'")
    subprocess.run([sys.executable, "-m", "ipykernel", "install", "--prefix", folder], check=True, capture_output=True)
    environment = os.environ | {"JUPYTER_PATH": str(folder / "share" / "jupyter"), "JUPYTER_TOKEN": token}
    environment |= dict.fromkeys(("JUPYTER_CONFIG_DIR", "JUPYTER_DATA_DIR", "JUPYTER_RUNTIME_DIR"), str(folder))
    options = ["--no-browser", "--allow-root", "--ip=127.0.0.1", "--log-level=ERROR", *OFFLINE]
    with subprocess.Popen([lab, *options], cwd=folder, env=environment) as server:
        try:
            info, deadline_s = folder / f"jpserver-{server.pid}.json", time.monotonic() + TIMEOUT_S
            while not (info.exists() and info.stat().st_size):
                if server.poll() is not None or time.monotonic() > deadline_s:
                    sys.exit("JupyterLab did not start")
                time.sleep(0.5)
            time.sleep(2)  # it writes the file just before it listens
            yield json.loads(info.read_text())["url"]
        finally:
            server.terminate()


@contextmanager
def run_in_jupyterlab(source: str) -> Iterator[Page]:
    """Run a notebook whose only cell is *source*, and yield the browser's page."""
    token, metadata = secrets.token_hex(), {"kernelspec": {"name": "python3", "display_name": "Python 3"}}
    notebook = nbformat.v4.new_notebook(cells=[nbformat.v4.new_code_cell(source)], metadata=metadata)
    with tempfile.TemporaryDirectory() as folder, serve_jupyterlab(Path(folder), token) as url:
        nbformat.write(notebook, Path(folder, "cell.ipynb"))
        with sync_playwright() as playwright:
            browser = playwright.chromium.launch(executable_path=find_chromium())
            page = browser.new_page(viewport={"width": 1520, "height": 1300})
            page.set_default_timeout(1000 * TIMEOUT_S)
            page.goto(f"{url}lab/tree/cell.ipynb?token={token}")
            page.get_by_text("| Idle").wait_for()
            page.locator(".jp-CodeCell .cm-content").press("Control+Enter")
            yield page


def screenshot_explorer(image: Path) -> None:
    with run_in_jupyterlab(EXPLORER_CELL) as page:
        page.locator(".widget-html table").first.wait_for()
        page.get_by_text("Not final").wait_for(state="hidden")
        page.locator(".jp-OutputArea-output .widget-vbox").first.screenshot(path=image)


def save_figure(draw: Callable[[], Figure], image: Path) -> None:
    draw().savefig(image, dpi=100)


if __name__ == "__main__":
    makers: dict[str, Callable[[Path], None]] = {name: partial(save_figure, draw) for name, draw in FIGURES.items()}
    makers |= {name: partial(screenshot, command) for name, command in PAGES.items()}
    makers["explorer.png"] = screenshot_explorer
    for name in sys.argv[1:] or makers:
        makers[name](IMAGES / name)
