"""Recognise development, test and preview environments by their labels and names."""

import re
from collections.abc import Mapping
from enum import Enum, auto

SAVED_SIGN = "gxsim/not-production"  # the label in which an anonymised snapshot keeps an EnvironmentSign
ENVIRONMENT_LABELS = ("environment", "env")  # with any prefix, as in tags.datadoghq.com/env
PRODUCTION_WORDS = frozenset({"prod", "production", "prd", "live"})
NEGATIONS = frozenset({"non", "pre"})  # as in non-prod and pre-production
DEVELOPMENT_WORDS = ("dev", "devel", "develop", "development", "sandbox", "sbx", "playground", "scratch", "demo")
TEST_WORDS = ("test", "tests", "testing", "tst", "qa", "uat", "e2e", "loadtest", "perftest")
STAGING_WORDS = ("staging", "stage", "stg", "preprod", "preproduction", "nonprod", "nonproduction")
PREVIEW_WORDS = ("preview", "previews", "ephemeral")
NON_PRODUCTION_WORDS = frozenset((*DEVELOPMENT_WORDS, *TEST_WORDS, *STAGING_WORDS, *PREVIEW_WORDS))
# Unlike "link-preview" or "ab-test", the name of an application rarely ends in one of these for another reason.
SUFFIX_WORDS = frozenset({"dev", "qa", "uat", "stg", "staging", *PRODUCTION_WORDS})
# These have other meanings too, so they count only before the number of a pull request, as in shop-pr-482.
PULL_REQUEST = re.compile(r"(?:^|[^a-z0-9])(?:pr|mr|pull|pull-request|merge-request|review)[-_.]?\d+(?:$|[^a-z0-9])")


class Purpose(Enum):
    """The purpose of a workload, as its name or a label indicates it."""

    PRODUCTION = auto()
    NOT_PRODUCTION = auto()
    UNKNOWN = auto()


class EnvironmentSign(Enum):
    """A sign that a workload is not production. Snapshots store the values."""

    LABEL = "label"
    APPLICATION_NAME = "name"
    NAMESPACE_NAME = "namespace"


def find_non_production_sign(
    application: str, namespace: str, labels: Mapping[str, str], namespace_labels: Mapping[str, str]
) -> EnvironmentSign | None:
    """Return what shows that a workload of *application* is not production, or None. The first known sign decides."""
    for sign in EnvironmentSign:
        if labels.get(SAVED_SIGN) == sign.value:
            return sign
    signals = (
        (classify_labels(labels), EnvironmentSign.LABEL),
        (classify_labels(namespace_labels), EnvironmentSign.LABEL),
        (classify_suffix(application), EnvironmentSign.APPLICATION_NAME),
        (classify_name(namespace), EnvironmentSign.NAMESPACE_NAME),
    )
    for purpose, sign in signals:
        if purpose is not Purpose.UNKNOWN:
            return sign if purpose is Purpose.NOT_PRODUCTION else None
    return None


def classify_name(name: str) -> Purpose:
    """Classify *name* by its whole words, so that ``shop-dev`` and ``qa2`` are not production, but ``devices`` may be.

    A word for production overrules the others, because folding production away is the worse mistake.
    """
    name = name.lower()
    environment = Purpose.NOT_PRODUCTION if PULL_REQUEST.search(name) else Purpose.UNKNOWN
    previous = ""
    for numbered_word in re.split(r"[^a-z0-9]+", name):
        word = numbered_word.rstrip("0123456789")
        if word in PRODUCTION_WORDS and previous not in NEGATIONS:
            return Purpose.PRODUCTION
        if word in PRODUCTION_WORDS or word in NON_PRODUCTION_WORDS:
            environment = Purpose.NOT_PRODUCTION
        previous = word
    return environment


def classify_suffix(name: str) -> Purpose:
    """Classify the *name* of an application by its ending, as in ``billing-staging``."""
    *others, last = name.lower().split("-")
    if not others or last not in SUFFIX_WORDS:
        return Purpose.UNKNOWN
    return classify_name(f"{others[-1]}-{last}" if others[-1] in NEGATIONS else last)


def classify_labels(labels: Mapping[str, str]) -> Purpose:
    """Classify the first of *labels* that names a known environment."""
    for key in sorted(labels):
        if key.rpartition("/")[2].lower() in ENVIRONMENT_LABELS:
            environment = classify_name(str(labels[key]))
            if environment is not Purpose.UNKNOWN:
                return environment
    return Purpose.UNKNOWN
