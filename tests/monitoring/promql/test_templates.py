"""Label and annotation templates expand to the same text as in Prometheus."""

import json
import shutil
import subprocess

import numpy as np
import pytest

from gxsim.monitoring.promql.series import Vectors
from gxsim.monitoring.promql.templates import find_template_error, render, uses_value

LABELS = {"__name__": "load", "instance": "db-1.shop.example:9100", "job": "node exporter", "size": "2048"}
VALUE = 1234567.891
ERROR = "<error expanding template: error executing template __alert_A: template: __alert_A:1:{}: executing "
ERROR += '"__alert_A" at {}>'
EXPANDED = {
    "{{ $value }} {{ .Value }} {{ 100000.0 }} {{ 1e6 }} {{ 0.00001 }} {{ 0x10 }} {{ 'a' }}": (
        "1.234567891e+06 1.234567891e+06 100000 1e+06 1e-05 16 97"
    ),
    "{{ $labels }}": "map[__name__:load instance:db-1.shop.example:9100 job:node exporter size:2048]",
    "[{{ $labels.none }}{{ .Labels.job }}] {{ $externalLabels.site }} {{ $externalURL }}": (
        "[node exporter] east http://prometheus.example/a"
    ),
    'a {{- /* }} */ -}} b {{- " c" }} {{ `\\n` -}}\n d{{ "\\t\\u00e9" }}': "ab c \\nd\té",
    '{{ printf "%.2f|%8.1e|%-6s|%05d|%+.0f|%x|%q|%v|%%|%.3s" $value $value "a" -42 2.5 255 "a\\n" true "abcd" }}': (
        '1234567.89| 1.2e+06|a     |-0042|+2|ff|"a\\n"|true|%|abc'
    ),
    '{{ printf "%d %s %.2f %d" $value 1.5 $labels.size }}{{ printf "" 1 "a" }}{{ printf "%[2]v%[1]T" 1 2 }}': (
        "%!d(float64=1.234567891e+06) %!s(float64=1.5) %!f(string=20) %!d(MISSING)%!(EXTRA int=1, string=a)2int"
    ),
    '{{ print 1 2 "a" 3 }} {{ println 1 "a" }}{{ html "<a>" }} {{ urlquery "a b&" }} {{ js "<\'" }}': (
        "1 2a3 1 a\n&lt;a&gt; a+b%26 \\u003C\\'"
    ),
    '{{ if gt $value 2e6 }}a{{ else if eq $labels.job "x" "node exporter" }}b{{ else }}c{{ end }}': "b",
    "{{ with $labels.none }}a{{ else }}b{{ end }}{{ with $x := $labels.size }}{{ . }}{{ $x | len }}{{ end }}": "b20484",
    '{{ or $labels.none "x" }} {{ and 1 0 (first (query "none")) }}'
    " {{ not 0 }} {{ slice $labels.job 1 3 }}": "x 0 true od",
    '{{ range $k, $v := $labels }}{{ if eq $k "job" }}'
    "{{ continue }}{{ end }}{{ $k }},{{ end }}": "__name__,instance,size,",
    '{{ $n := "" }}{{ range $labels }}{{ $n = . }}{{ break }}{{ end }}{{ $n }} {{ index $labels "job" }}': (
        "load node exporter"
    ),
    '{{ define "x" }}{{ .arg1 }}{{ .arg2 }}{{ end }}{{ template "x" (args 1 "b") }}{{ block "y" 3 }}{{ $ }}{{ end }}': (
        "b<no value>3"
    ),
    "{{ humanize $value }} {{ humanize 0.0012 }} {{ humanize 0 }}"
    " {{ humanize1024 $labels.size }} {{ humanize -1e30 }}": ("1.235M 1.2m 0 2ki -1e+06Y"),
    "{{ humanizeDuration $value }}|{{ humanizeDuration -3600 }}"
    "|{{ humanizeDuration 61 }}|{{ humanizeDuration 0.25 }}": ("14d 6h 56m 7s|-1h 0m 0s|1m 1s|250ms"),
    "{{ humanizePercentage 0.12345 }} {{ humanizeTimestamp $value }}"
    ' {{ humanize "+Inf" }} {{ parseDuration "1h5ms" }}': ("12.35% 1970-01-15 06:56:07.891 +0000 UTC +Inf 3600.005"),
    '{{ (toTime $value).Format "Mon Jan _2 3:04:05.00PM 2006 Z07:00" }} {{ ($value | toTime).UTC.Unix }}': (
        "Thu Jan 15 6:56:07.89AM 1970 Z 1234567"
    ),
    '{{ $labels.instance | stripPort }} {{ $labels.instance | stripDomain }} {{ stripDomain "10.0.0.1:80" }}': (
        "db-1.shop.example db-1:9100 10.0.0.1:80"
    ),
    '{{ reReplaceAll "(.*):.*" "${1}x$1x$$" $labels.instance }}'
    ' {{ reReplaceAll "b*" "-" "abc" }} {{ match "^n" "on" }}': ("db-1.shop.examplex$ -a-c- false"),
    '{{ title $labels.job }} {{ toUpper "a" }} {{ graphLink "a > 1" }}'
    "": "Node Exporter A /graph?g0.expr=a+%3E+1&g0.tab=0",
    '{{ range query "load" | sortByLabel "job" }}{{ .Labels.size }}={{ . | value }} {{ label "job" . }}{{ end }}': (
        "2048=1.234567891e+06 node exporter"
    ),
    '{{ query "none" | first }}': ERROR.format(
        130, "<first>: error calling first: first() called on vector with no elements"
    ),
    "{{ if gt $value 1 }}{{ end }}": ERROR.format(
        118, "<gt $value 1>: error calling gt: incompatible types for comparison"
    ),
    "{{ $labels.job | humanize }}": ERROR.format(
        129, '<humanize>: error calling humanize: strconv.ParseFloat: parsing "node exporter": invalid syntax'
    ),
    "{{ $value.x }}": ERROR.format(121, "<$value.x>: can't evaluate field x in type float64"),
    "{{ toUpper $value }}": ERROR.format(123, "<$value>: wrong type for value; expected string; got float64"),
    "{{ humanize 1 2 }}": ERROR.format(115, "<humanize>: wrong number of args for humanize: want 1 got 2"),
}


def query(expression: str) -> Vectors:
    return Vectors([tuple(LABELS.items())], np.array([[VALUE]]), np.array([[expression == "load"]]))


def expanded(text: str, **more) -> str:
    outside = {"external_labels": {"site": "east"}, "external_url": "http://prometheus.example/a"}
    return render(text, labels=LABELS, value=VALUE, query=query, alert="A", **outside, **more)


@pytest.mark.parametrize("text", EXPANDED)
def test_a_template_is_expanded_as_by_prometheus(text):
    assert expanded(text) == EXPANDED[text]


@pytest.mark.skipif(not shutil.which("promtool"), reason="needs promtool")
def test_promtool_gives_the_same_texts(tmp_path):
    texts = {f"a{number}": text for number, text in enumerate(EXPANDED)}
    rules = {"groups": [{"name": "g", "rules": [{"alert": "A", "expr": "load", "annotations": texts}]}]}
    labels = {name: value for name, value in LABELS.items() if name != "__name__"}
    alert = {"exp_labels": labels, "exp_annotations": {name: EXPANDED[text] for name, text in texts.items()}}
    series = "load{" + ",".join(f'{name}="{value}"' for name, value in labels.items()) + "}"
    test = {
        "interval": "1m",
        "input_series": [{"series": series, "values": str(VALUE)}],
        "external_labels": {"site": "east"},
        "external_url": "http://prometheus.example/a",
        "alert_rule_test": [{"alertname": "A", "exp_alerts": [alert]}],
    }
    (tmp_path / "rules.yaml").write_text(json.dumps(rules))
    (tmp_path / "test.yaml").write_text(json.dumps({"rule_files": ["rules.yaml"], "tests": [test]}))
    done = subprocess.run(["promtool", "test", "rules", tmp_path / "test.yaml"], capture_output=True, text=True)
    assert done.returncode == 0, done.stderr


def test_the_functions_of_version_3_know_the_time_of_the_evaluation():
    text = "{{ now }} {{ toDuration 3723.5 }} {{ toDuration 0.0015 }} {{ ((toTime now).Add (toDuration 60)).Minute }}"
    assert expanded(text, time_ms=120_000) == "120 1h2m3.5s 1.5ms 3"


def test_a_dot_parts_words_in_version_2_only():
    assert [expanded('{{ title "a.b c-d" }}', version=version) for version in (2, 3)] == ["A.B C-D", "A.b C-D"]


@pytest.mark.parametrize(
    ("text", "problem"),
    [
        ("{{ $label.job }}", 'undefined variable "$label"'),
        ("{{ $value | round }}", 'function "round" not defined'),
        ("{{ $value", "unclosed action"),
        ("{{ if 1 }}", "unexpected EOF"),
        ("{{ end }}", "unexpected {{end}}"),
        ("{{ }}", "missing value for command"),
        ("{{ $labels.app-name }}", "bad character '-'"),
        ('{{ "\\d" }}', "invalid syntax"),
        ("{{" + "(" * 999, "unclosed action"),
        ("{{" + "(" * 999 + "}}", "max expression depth exceeded"),
    ],
)
def test_a_template_that_go_refuses_has_a_problem(text, problem):
    assert find_template_error(text) == problem


def test_a_template_that_calls_itself_for_ever_gives_an_error():
    assert "exceeded the 150 levels" in expanded('{{ define "x" }}{{ template "x" }}{{ end }}{{ template "x" }}')


def test_only_an_action_uses_the_value():
    texts = ("{{ $value | humanize }}", "{{ $.Value }}", "$value", '{{ "$value" }} {{ $labels.value }}')
    assert [uses_value(text) for text in texts] == [True, True, False, False]
