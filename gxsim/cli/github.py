"""Publish the result of ``gxsim diff`` from the GitHub Action, as annotations and one updated comment.

``python -m gxsim.cli.github COMMENT RESULT`` reads the files that ``--markdown`` and ``-o json`` wrote; RESULT is
empty if the change could not be checked. Sources: "Workflow commands" and "REST API endpoints for issue comments" of
docs.github.com.
"""

import itertools
import json
import os
import sys
from collections.abc import Iterator, Mapping
from http.client import HTTPException
from pathlib import Path
from typing import Any
from urllib.parse import quote
from urllib.request import Request, urlopen

MAX_ANNOTATIONS = 10  # GitHub's limit per severity and step
PAGE_SIZE = 100  # GitHub's limit of comments per response
TIMEOUT_S = 30


def annotations(findings: Mapping[str, list[Any]]) -> Iterator[str]:
    """Yield workflow commands for the worst errors and warnings, given the columns of the ``findings`` table."""
    rows = (dict(zip(findings, row, strict=True)) for row in zip(*findings.values(), strict=True))
    for row in itertools.islice((row for row in rows if row["severity"] in ("error", "warning")), MAX_ANNOTATIONS):
        place = {"file": row["file"], "line": row["line"]} if row["file"] else {}
        message = f"{row['object']}: {row['message']}. {row['fix_label']}: {row['fix']}."
        yield _command(row["severity"], message, **place, title=f"gxsim: {row['rule']}")


def _command(name: str, message: str, **properties: object) -> str:
    """Format a GitHub Actions workflow command: ``::name key=value::message``."""
    given = (
        f"{key}={_escaped(str(value)).replace(':', '%3A').replace(',', '%2C')}"
        for key, value in properties.items()
        if value
    )
    return f"::{name} {','.join(given)}::{_escaped(message)}"


def _escaped(text: str) -> str:
    return text.replace("%", "%25").replace("\r", "%0D").replace("\n", "%0A")


def post(text: str, *, pull_request: int, name: str, may_be_new: bool) -> None:
    """Update the pull request comment tagged *name*, or create it if it is missing and *may_be_new* is set.

    Raises OSError, HTTPException or ValueError if that fails.
    """
    mark = f"<!-- gxsim: {quote(name)[:200]} -->"
    body = f"{mark}\n{text}"
    old = next((comment for comment in _comments(pull_request) if (comment.get("body") or "").startswith(mark)), None)
    if old is None and may_be_new:
        _call_api("POST", f"{pull_request}/comments", body)
    elif old is not None and old["body"] != body:
        _call_api("PATCH", f"comments/{old['id']}", body)


def _comments(pull_request: int) -> Iterator[dict[str, Any]]:
    for page in itertools.count(1):
        comments = _call_api("GET", f"{pull_request}/comments?per_page={PAGE_SIZE}&page={page}")
        yield from comments
        if len(comments) < PAGE_SIZE:
            return


def _call_api(method: str, path: str, body: str = "") -> Any:
    """Send a request to *path* under the repository's GitHub issues API, and return the decoded JSON response."""
    request = Request(
        f"{os.environ['GITHUB_API_URL']}/repos/{os.environ['GITHUB_REPOSITORY']}/issues/{path}",
        data=json.dumps({"body": body}).encode() if body else None,
        headers={"Accept": "application/vnd.github+json", "Content-Type": "application/json"},
        method=method,
    )
    request.add_unredirected_header("Authorization", f"Bearer {os.environ['TOKEN']}")
    with urlopen(request, timeout=TIMEOUT_S) as response:
        return json.load(response)


def main(comment: Path, result: Path) -> None:
    """Print annotations for the findings in the JSON file *result*, and post the file *comment* to the pull request.

    A rejected comment, as on a pull request from a fork, does not fail the job.
    """
    document = json.loads(result.read_text(encoding="utf-8") or "{}")
    for line in annotations(document["tables"]["findings"]["columns"] if document else {}):
        print(line)
    name, number = os.environ.get("COMMENT"), os.environ.get("PULL_REQUEST")
    if not (name and number):
        return
    text = comment.read_text(encoding="utf-8", errors="replace").strip()
    try:
        post(text, pull_request=int(number), name=name, may_be_new=document.get("hasEffect", True))
    except (OSError, HTTPException, ValueError) as error:
        needs = "A comment needs `pull-requests: write`, which a pull request from a fork does not get"
        hint = f" {needs}." if getattr(error, "code", None) == 403 else ""
        print(_command("notice", f"No comment was written ({error}); see the job summary.{hint}", title="gxsim"))


if __name__ == "__main__":
    main(*map(Path, sys.argv[1:]))
