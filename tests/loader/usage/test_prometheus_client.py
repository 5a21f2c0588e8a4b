"""Authentication, selectors and query limits, against a local mock of the Prometheus API."""

import json
import threading
from base64 import b64encode
from http.server import BaseHTTPRequestHandler, HTTPServer
from urllib.parse import parse_qsl, urlsplit

import pytest
from typer.testing import CliRunner

from gxsim.cli import app
from gxsim.cli.common.prometheus import COMMANDS_WITH_USAGE
from gxsim.errors import ScenarioError
from gxsim.loader.usage.prometheus_client import HEADERS, PASSWORD, USER, query_usage
from gxsim.loader.usage_formats.series import CPU
from gxsim.notebook.source import Prometheus
from gxsim.util.shell_command import command_words, mask_command_line
from tests.support.builders import document, write_yaml
from tests.support.cases.load import web, write_cluster

NOW_S, WEEK_S = 1_800_000_000, 7 * 86_400
BASIC = b64encode(b"ops:s3c/ret").decode()


class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        query = dict(parse_qsl(urlsplit(self.path).query))
        self.server.last_headers = self.headers
        status, body = self.respond(query)
        self.send_response(status)
        self.end_headers()
        self.wfile.write(json.dumps(body).encode())

    def respond(self, query):
        data = {"resultType": "vector", "result": [{"metric": {}, "value": [NOW_S, str(NOW_S)]}]}  # as VictoriaMetrics
        if "max_over_time" in query["query"]:  # it has no call metrics
            data = {"resultType": "vector", "result": []}
        if "step" in query:
            self.server.last_query = query["query"]
            values = [[time_s, "1"] for time_s in range(int(query["start"]), int(query["end"]) + 1, int(query["step"]))]
            if len(values) > self.server.max_points:
                return self.server.status, {"status": "error", "error": self.server.error}
            if "cpu" in query["query"] and self.server.busy_for:
                self.server.busy_for -= 1
                return 429, "slow down"
            labels = {"pod": "web-0", "resource": "cpu" if "cpu" in query["query"] else "memory"}
            series = [{"metric": labels | {"cluster": name}, "values": values} for name in self.server.clusters]
            data = {"resultType": "matrix", "result": series}
        return 200, {"status": "success", "data": data}


@pytest.fixture
def server():
    with HTTPServer(("127.0.0.1", 0), Handler) as mock:
        mock.url, mock.clusters, mock.max_points = f"http://127.0.0.1:{mock.server_port}", ["prod"], 11_000
        mock.status, mock.busy_for = 422, 0
        threading.Thread(target=mock.serve_forever, args=(0.01,), daemon=True).start()
        yield mock
        mock.shutdown()


@pytest.mark.slow
@pytest.mark.parametrize(
    ("status", "error"),
    [
        (400, "-search.maxSamplesPerQuery"),
        (422, "too many samples"),
        (422, "a new limit"),
        (503, "timed out"),
        (504, ""),
    ],
)
def test_a_split_query_returns_each_point_once(server, status, error):
    server.max_points, server.status, server.error = 300, status, error
    cpu = [series for series in query_usage(server.url).usage.series if series.resource == CPU]
    assert [time_s for series in cpu for time_s in series.times_s] == [*range(NOW_S - WEEK_S, NOW_S + 1, 300)]


def test_a_busy_server_is_retried_a_few_times(server, monkeypatch):
    monkeypatch.setattr("gxsim.loader.usage.prometheus_client.RETRY_DELAYS_S", (0, 0))
    server.busy_for = 2
    assert len(query_usage(server.url, "1h").usage.series) == 2
    server.busy_for = 3
    with pytest.raises(ScenarioError, match=r"busy.*429"):
        query_usage(server.url, "1h")


def test_splitting_ends_at_one_point(server):
    server.max_points, server.error = 0, "too many samples"
    with pytest.raises(ScenarioError, match="prometheus_selector"):
        query_usage(server.url)


def test_credentials_are_sent_and_never_quoted(server, monkeypatch):
    for name, value in {USER: "ops", PASSWORD: "s3c/ret", HEADERS: "X-Scope-OrgID: shop\nX-Key: k3y\n"}.items():
        monkeypatch.setenv(name, value)
    server.max_points, server.error = 0, f"denied s3c/ret {BASIC} k3y"
    with pytest.raises(ScenarioError, match=r"denied … … …; select"):
        query_usage(server.url)
    sent = [server.last_headers[name] for name in ("Authorization", "X-Scope-OrgID", "X-Key")]
    assert sent == [f"Basic {BASIC}", "shop", "k3y"]


def test_a_password_in_the_url_is_sent_and_not_kept(server):
    url = server.url.replace("//", "//ops:s3c%2Fret@")
    source = Prometheus(url, "1h", "")
    assert server.last_headers["Authorization"] == f"Basic {BASIC}"
    assert "s3c" not in repr([source.input, source.arguments, *mask_command_line(["--prometheus", url])])


@pytest.mark.parametrize("selector", ["cluster=prod,env!~a|b", '{cluster="prod", env!~"a|b"}'])
def test_the_selector_restricts_the_query(server, selector):
    query_usage(server.url, "1h", selector)
    assert ',cluster="prod",env!~"a|b"}' in server.last_query


def test_several_clusters_are_not_merged(server):
    server.clusters = ["prod", "staging"]
    with pytest.raises(ScenarioError, match="cluster=prod"):
        query_usage(server.url)


QUESTIONS = {
    "forecast": ["--growth", "shop/web=5%/month"],
    "drain": ["a1"],
    "explain": ["shop/web"],
    "lose": ["a1"],
    "whatif": ["--scale", "shop/web=1"],
}


@pytest.mark.parametrize(
    "command", [pytest.param(name, marks=() if name == "place" else pytest.mark.slow) for name in COMMANDS_WITH_USAGE]
)
def test_commands_read_usage_from_the_server(server, tmp_path, command):
    files = [write_cluster(tmp_path, *web(None, on=["a1", "b1"], kind="StatefulSet"), nodes=["a1", "b1"])]
    if command == "run":
        files.append(write_yaml(tmp_path / "day.yaml", [document("Scenario", "day", horizon="1m")]))
    sides = [str(files[0])] * 2 if command == "diff" else [word for file in files for word in ("-f", str(file))]
    question = [command, *QUESTIONS.get(command, ()), *sides, "--prometheus", server.url, "--since", "1h", "-v"]
    result = CliRunner().invoke(app, question, catch_exceptions=False)
    assert result.exit_code in (0, 1), result.stderr
    assert "memory" in server.last_query


def test_suggested_commands_name_the_server_without_its_password(server):
    usage = query_usage(server.url.replace("//", "//ops:s3c@"), "1h")
    assert command_words(["lose"], {"-f": [usage]}) == ("gxsim", "lose", "--prometheus", server.url, "--since", "1h")
