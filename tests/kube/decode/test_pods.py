"""What a decoded pod template keeps of its manifest."""

from gxsim.kube.decode.pods import decode_pod_template

SPEC = {"containers": [{"name": "web"}]}


def test_a_template_shares_its_labels_and_annotations_with_the_manifest():
    metadata = {"labels": {"app": "web"}, "annotations": {"team": "shop"}}
    template = decode_pod_template("shop", metadata, SPEC)
    assert template.labels is metadata["labels"]
    assert template.annotations is metadata["annotations"]


def test_the_spec_before_admission_is_empty_if_it_is_unknown():
    assert decode_pod_template("shop", {}, SPEC).written == {}
    assert decode_pod_template("shop", {}, SPEC, written=SPEC).written == SPEC
