"""Environments that are not production are recognised by whole words."""

import pytest

from gxsim.analysis.failures.targets.environments import Purpose, classify_labels, classify_name, classify_suffix


@pytest.mark.parametrize(
    "name",
    [
        *("dev", "shop-dev", "qa2", "team_uat", "shop.staging", "stg-eu", "Sandbox", "preview-482"),
        *("pr-482", "shop-pr482", "shop-mr-7-web", "review-12", "pre-prod", "preprod", "non-production"),
    ],
)
def test_a_test_environment_is_not_production(name):
    assert classify_name(name) is Purpose.NOT_PRODUCTION


@pytest.mark.parametrize("name", ["devices", "contest", "latest", "backstage", "pr", "review", "reviews-2", "expr-42"])
def test_part_of_a_word_says_nothing(name):
    assert classify_name(name) is Purpose.UNKNOWN


@pytest.mark.parametrize("name", ["prod", "test-prod", "prod-demo", "live2"])
def test_a_word_for_production_overrules_the_others(name):
    assert classify_name(name) is Purpose.PRODUCTION


def test_only_a_known_value_of_an_environment_label_counts():
    assert classify_labels({"tags.datadoghq.com/env": "staging"}) is Purpose.NOT_PRODUCTION
    assert classify_labels({"env": "eu", "environment": "prod"}) is Purpose.PRODUCTION
    assert classify_labels({"env": "eu", "team": "qa"}) is Purpose.UNKNOWN


def test_the_name_of_an_application_counts_only_by_a_plain_ending():
    assert {classify_suffix(name) for name in ("billing-staging", "web-dev", "web-pre-prod")} == {
        Purpose.NOT_PRODUCTION
    }
    assert classify_suffix("minio-prod") is Purpose.PRODUCTION
    assert {classify_suffix(name) for name in ("link-preview", "ab-test", "dev-portal", "dev")} == {Purpose.UNKNOWN}
