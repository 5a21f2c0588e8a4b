"""Rule files and PrometheusRule objects are read as strictly as promtool reads them."""

import pytest

from gxsim.errors import ScenarioError
from gxsim.monitoring.config.rule_files import read_rule_file

RULES = """\
groups:
  - name: shop
    interval: 1m30s
    query_offset: 10s
    limit: 5
    labels: {team: shop, severity: info}
    rules:
      - {record: "job:up:sum", expr: sum by (job) (up)}
      - alert: Down
        expr: up == 0
        for: 5m
        keep_firing_for: 1h
        labels: {severity: critical, tier: 1.0}
"""


def groups_of(tmp_path, text):
    (tmp_path / "rules.yaml").write_text(text)
    return read_rule_file(tmp_path / "rules.yaml")


def test_a_group_has_its_interval_offset_and_limit(tmp_path):
    (group,) = groups_of(tmp_path, RULES)
    assert (group.interval_s, group.query_offset_s, group.limit) == (90, 10, 5)


def test_a_rule_has_its_line_its_waits_and_the_labels_of_its_group(tmp_path):
    recording, alert = groups_of(tmp_path, RULES)[0].rules
    assert not recording.is_alert
    assert (alert.for_s, alert.keep_firing_for_s, alert.source) == (300, 3600, f"{tmp_path}/rules.yaml:9")
    assert alert.labels == {"team": "shop", "severity": "critical", "tier": "1.0"}


def test_prometheus_rules_are_read_among_other_objects(tmp_path):
    text = """\
{apiVersion: v1, kind: Namespace, metadata: {name: shop}}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata: {name: own}
spec: {groups: [{name: a, partial_response_strategy: warn, rules: [{alert: Always, expr: vector(1)}]}]}
"""
    assert [group.name for group in groups_of(tmp_path, text)] == ["a"]


@pytest.mark.parametrize("text", ["", "# nothing yet\n", "groups: []\n"])
def test_a_file_may_have_no_rules(tmp_path, text):
    assert groups_of(tmp_path, text) == ()


@pytest.mark.parametrize(
    ("old", "new", "message"),
    [
        ("for: 5m", "for: 5", "11: groups[0].rules[1].for: expected a duration such as 30s, 5m or 1h30m, got '5'"),
        ("for: 5m", "fro: 5m", "11: groups[0].rules[1].fro: unknown field; did you mean 'for'?"),
        ("for: 5m", "expr: up", "11: the key 'expr' is given twice"),
        ("up == 0", "up ==", "10: groups[0].rules[1].expr: not PromQL: "),
        ("up == 0", "", "10: groups[0].rules[1].expr: expected a PromQL expression"),
        ("alert: Down", "record: down", "11: groups[0].rules[1].for: only alerting rules allow this field"),
        ("alert: Down", "alert:", "9: groups[0].rules[1]: expected one of alert (its name) and record"),
        ("tier: 1.0", "__name__: x", "13: groups[0].rules[1].labels.__name__: no label may have the name '__name__'"),
        ("limit: 5", "limit: [5]", "5: groups[0].limit: expected a whole number, got a list"),
        ("groups:", "groups:\n  - name: shop", "3: groups[1].name: a group 'shop' "),
    ],
)
def test_a_wrong_rule_is_refused_with_its_line_and_field(tmp_path, old, new, message):
    with pytest.raises(ScenarioError) as error:
        groups_of(tmp_path, RULES.replace(old, new, 1))
    assert str(error.value).startswith(f"{tmp_path}/rules.yaml:{message}")
