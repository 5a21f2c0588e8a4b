"""A cluster answers a repeated question from memory."""

import pickle

import pytest

import gxsim
from gxsim.notebook.memory import MAX_REPLIES
from tests.support import builders as b


@pytest.fixture
def cluster(tmp_path):
    objects = [b.node("small", cpu="2"), b.node("large", cpu="8"), b.deployment("shop/web", 1), b.service("shop/web")]
    return gxsim.cluster(b.write_yaml(tmp_path / "cluster.yaml", objects))


@pytest.mark.slow
def test_only_the_same_question_gets_the_same_reply(cluster):
    reply = cluster.lose("small")
    assert cluster.lose("small") is reply
    assert cluster.lose("large") is not reply
    assert cluster.lose("small", seed=2) is not reply
    assert cluster.scale("shop/web", 2).lose("small") is not reply


def test_a_suite_is_read_again_and_a_callback_runs_again(cluster, tmp_path):
    suite = str(b.write_yaml(tmp_path / "suite.yaml", [b.document("Suite", "shop")]))
    assert cluster.lose("small", suite=suite) is not cluster.lose("small", suite=suite)
    assert cluster.lose("small", progress=print) is not cluster.lose("small", progress=print)


@pytest.mark.slow
def test_the_reply_that_was_used_longest_ago_is_forgotten(cluster):
    replies = [cluster.lose("small", seed=seed) for seed in range(MAX_REPLIES)]
    cluster.lose("small", seed=0)
    cluster.lose("large")
    assert cluster.lose("small", seed=0) is replies[0]
    assert cluster.lose("small", seed=1) is not replies[1]


def test_a_pickled_cluster_carries_no_replies(cluster):
    cluster.lose("small")
    assert not pickle.loads(pickle.dumps(cluster))._replies
