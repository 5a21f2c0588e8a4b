"""The local cache of remote charts, Git sources and files. Only ``fetch_charts`` lets it use the network.

An exact version is downloaded once. A range or a branch is downloaded again with each ``--fetch-charts``.
"""

import base64
import hashlib
import os
import re
import shutil
import threading
from collections.abc import Callable
from pathlib import Path
from tempfile import TemporaryDirectory
from urllib.parse import unquote, urlsplit
lazy from http.client import HTTPException
lazy from urllib.request import Request, urlopen

from gxsim.errors import ScenarioError
from gxsim.loader.files.cache import cache_for
from gxsim.loader.render.options import current_render_options
from gxsim.loader.render.tools import TIMEOUT_S, digest_file, digest_of, run_tool
from gxsim.loader.render.unrendered import CannotRender, RemoteSource, UnrenderedCause, mask_urls

CACHE_VARIABLE = "GXSIM_CHART_CACHE"
_PINNED = re.compile(r"v?\d+\.\d+\.\d+([-+_][\w.+-]+)?|sha256:[0-9a-f]{64}|[0-9a-f]{7,64}")
_CHART_URL = re.compile(r"(https?|oci)://\S+")
_GIT_PROTOCOLS = "https:http:ssh"  # not file or ext, which read local folders and run commands
_FILE = "content.yaml"  # in the entry of a single file
_MAX_FILE_BYTES = 64 << 20
_CHECKSUM = ".gxsim-checksum"  # in each entry, of all its other files
_CHART_CONTENT = ("templates", "crds", "charts")
_DOWNLOADS = threading.Lock()  # releases render in parallel and often share a chart


def cache_folder() -> Path:
    """Return the folder of the cache, which may not exist yet."""
    home = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache")
    return Path(os.environ.get(CACHE_VARIABLE) or home / "gxsim" / "charts").absolute()


def is_pinned(version: str) -> bool:
    """Return True for an exact version, digest or commit, and False for a range or a branch."""
    return bool(_PINNED.fullmatch(version))


def cached_chart(chart: RemoteSource, *, is_plain_http: bool = False) -> Path:
    """Return the folder of a *chart* from a Helm or OCI repository. Raises CannotRender if it is unavailable."""
    chart = chart._replace(repository=chart.repository.rstrip("/"))
    if not _CHART_URL.fullmatch(chart.repository) or chart.chart.startswith("-"):
        raise CannotRender(UnrenderedCause.UNSUPPORTED, "expected an https:// or oci:// repository", chart)
    return _cached(chart, chart, "helm", lambda folder: _pull(chart, folder, is_plain_http=is_plain_http))


def cached_git_tree(source: RemoteSource) -> Path:
    """Return the root folder of another Git repository at a revision. Raises CannotRender if it is unavailable."""
    return _cached(source._replace(chart=""), source, "git", lambda folder: _fetch(source, folder))


def cached_file(url: str) -> Path:
    """Return the file at the HTTP *url*. A version or commit in its path pins it. Raises CannotRender."""
    source = RemoteSource(repository=url)
    if not re.match(r"https?://", url):
        raise CannotRender(UnrenderedCause.UNSUPPORTED, "expected an https:// address", source)
    key = source._replace(version=next(filter(is_pinned, url.split("/")[3:]), ""))
    return _cached(key, source, "", lambda folder: _download(url, folder)) / _FILE


def exported_revision(clone: Path, revision: str) -> Path | None:
    """Return a folder with the files of *revision* in the local *clone*, or None if the clone lacks it."""
    try:
        query = ["rev-parse", "--verify", "--end-of-options", f"{revision}^{{commit}}"]
        commit = run_tool(["git", "-C", str(clone), *query], clone).strip()
        entry = _entry(RemoteSource("commit", commit))
        with _DOWNLOADS:
            if not _is_intact(entry):
                _store(entry, lambda folder: _export(clone, commit, folder))
    except ScenarioError, OSError:
        return None
    return entry


def _entry(key: RemoteSource) -> Path:
    name = key.chart or mask_urls(key.repository).rpartition("/")[2]
    label = re.sub(r"[^\w.-]+", "_", f"{name}-{key.version}")[:80]
    return cache_folder() / f"{label}-{hashlib.sha256(repr(tuple(key)).encode()).hexdigest()[:16]}"


def _cached(key: RemoteSource, source: RemoteSource, tool: str, download: Callable[[Path], Path]) -> Path:
    """Return the cache entry *key*. If fetching is allowed, first *download* it unless it is pinned and intact."""
    entry = _entry(key)
    if not current_render_options().fetch_charts:
        if not entry.is_dir():
            raise CannotRender(UnrenderedCause.NOT_CACHED, remote=source)
        if not _is_intact(entry, is_chart=tool == "helm"):
            raise CannotRender(UnrenderedCause.DAMAGED_CACHE, remote=source)
        return entry
    failures = cache_for("downloads")  # by entry; "" after a success
    failures = {} if failures is None else failures
    with _DOWNLOADS:
        if entry not in failures and not (is_pinned(key.version) and _is_intact(entry, is_chart=tool == "helm")):
            if tool and not shutil.which(tool):
                raise CannotRender(UnrenderedCause.MISSING_TOOL, tool, source)
            try:
                _store(entry, download)
                failures[entry] = ""
            except ScenarioError as error:
                failures[entry] = error.problem.partition(" failed: ")[2] or error.problem
    if failures.get(entry):
        raise CannotRender(UnrenderedCause.FETCH_FAILED, failures[entry], source)
    return entry


def _checksum(entry: Path) -> str:
    """Hash the names and contents of the files in *entry*, without following symbolic links."""
    contents = []
    for folder, _, names in os.walk(entry):
        for file in (Path(folder, name) for name in names if name != _CHECKSUM):
            content = os.readlink(file) if file.is_symlink() else digest_file(file)
            contents.append((file.relative_to(entry).as_posix(), content))
    return digest_of(sorted(contents))


def _is_intact(entry: Path, *, is_chart: bool = False) -> bool:
    """Return True if *entry* has the files that were stored. One without a checksum only has to look complete."""
    verified = cache_for("intact entries")
    if verified and entry in verified:
        return True
    if (entry / _CHECKSUM).is_file():
        is_intact = (entry / _CHECKSUM).read_bytes() == _checksum(entry).encode()
    elif is_chart:
        files = (file for name in _CHART_CONTENT for file in (entry / name).rglob("*"))
        is_intact = (entry / "Chart.yaml").is_file() and any(file.is_file() for file in files)
    else:
        is_intact = any(entry.glob("*"))
    if is_intact and verified is not None:
        verified[entry] = True
    return is_intact


def _store(entry: Path, download: Callable[[Path], Path]) -> None:
    """Move the folder that *download* fills to *entry*, so that an interrupted download leaves nothing behind."""
    entry.parent.mkdir(parents=True, exist_ok=True)
    with TemporaryDirectory(prefix=".partial-", dir=entry.parent) as temporary:
        folder = download(Path(temporary))
        (folder / _CHECKSUM).unlink(missing_ok=True)  # the download may have a link of that name
        (folder / _CHECKSUM).write_bytes(_checksum(folder).encode())
        if entry.exists():
            entry.rename(Path(temporary) / "outdated")
        try:
            folder.rename(entry)
        except OSError:
            if not entry.is_dir():  # otherwise another process stored it meanwhile
                raise


def _pull(chart: RemoteSource, folder: Path, *, is_plain_http: bool) -> Path:
    """Download and unpack *chart* in *folder*, and return the chart's folder."""
    is_digest = chart.version.startswith("sha256:")
    options = ["--untar", f"--destination={folder / 'pulled'}"]
    if chart.version and not is_digest:
        options.append(f"--version={chart.version}")
    if chart.repository.startswith("oci://"):
        reference = f"{chart.repository}/{chart.chart}" + (f"@{chart.version}" if is_digest else "")
        options += ["--plain-http"] if is_plain_http else []
    else:
        reference = chart.chart
        options.append(f"--repo={chart.repository}")
    (folder / "pulled").mkdir()
    run_tool(["helm", "pull", *options, "--", reference], folder)
    if files := sorted(folder.glob("pulled/*/Chart.yaml")):
        return files[0].parent
    raise ScenarioError(str(folder), "the download is not a Helm chart")


def _fetch(source: RemoteSource, folder: Path) -> Path:
    """Fetch one revision of a Git repository into *folder*, and return the folder of its files."""
    clone, revision = folder / "clone", source.version or "HEAD"
    if not re.fullmatch(r"\w[\w./+-]*", revision):
        raise ScenarioError(str(folder), "expected a branch, tag or commit")
    environment = {"GIT_ALLOW_PROTOCOL": _GIT_PROTOCOLS, "GIT_TERMINAL_PROMPT": "0"}
    run_tool(["git", "init", "--quiet", str(clone)], folder)
    fetch = ["git", "-C", str(clone), "fetch", "--quiet"]
    try:
        run_tool([*fetch, "--depth=1", "--", source.repository, revision], folder, environment)
    except ScenarioError as error:
        if "shallow" not in error.problem:
            raise
        run_tool([*fetch, "--", source.repository, revision], folder, environment)
    return _export(clone, "FETCH_HEAD", folder)


def _download(url: str, folder: Path) -> Path:
    """Save the file at *url* in a new folder below *folder*, and return that folder."""
    try:
        address = urlsplit(url)
        login, _, host = address.netloc.rpartition("@")
        request = Request(address._replace(netloc=host).geturl())
        if login:
            request.add_unredirected_header(
                "Authorization", f"Basic {base64.b64encode(unquote(login).encode()).decode()}"
            )
        with urlopen(request, timeout=TIMEOUT_S) as response:
            content = response.read(_MAX_FILE_BYTES + 1)
            is_truncated = bool(response.length)
    except (OSError, ValueError, HTTPException) as error:
        raise ScenarioError(str(folder), str(error)) from None
    if len(content) > _MAX_FILE_BYTES or is_truncated:
        raise ScenarioError(str(folder), f"the file is incomplete, or larger than {_MAX_FILE_BYTES >> 20} MiB")
    (folder / "files").mkdir()
    (folder / "files" / _FILE).write_bytes(content)
    return folder / "files"


def _export(clone: Path, commit: str, folder: Path) -> Path:
    """Write the files of *commit* below *folder* without touching the index of *clone*."""
    files = folder / "files"
    files.mkdir()
    for arguments in (("read-tree", commit), ("checkout-index", "--all", f"--prefix={files}/")):
        run_tool(["git", "-C", str(clone), *arguments], clone, {"GIT_INDEX_FILE": str(folder / "index")})
    return files
