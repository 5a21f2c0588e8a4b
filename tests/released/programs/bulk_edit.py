"""What does a log shipper in each pod cost in quota and nodes? Written from the manual of 0.12.0."""

import pickle

import gxsim


def add_shipper(workload):
    shipper = {"name": "shipper", "image": "fluent-bit", "resources": {"requests": {"cpu": "100m"}}}
    workload["spec"]["template"]["spec"]["containers"].append(shipper)


shop = gxsim.cluster("stored/0.12.0/shop.yaml")
logged = shop.edit("shop/*", add_shipper)
assert logged.pods.requests_cpu_milli.sum() - shop.pods.requests_cpu_milli.sum() == 300

tripled = logged.set("shop/deploy/*:spec.replicas*=3")
assert tripled.quotas.query("wanted > hard").resource.tolist() == ["requests.cpu"]
assert shop.eligibility.query("eligible").merge(shop.nodes).groupby("workload").node.nunique()["shop/web"] == 3

with gxsim.use_workers(jobs=1):
    reasons = logged.size(survive="node").node_count
    failure = gxsim.lose("stored/0.12.0/shop.yaml", "n1", advise=False)
assert round(reasons.nodes.sum()) == 3
assert failure.fails_on() and not failure.fails_on("never")
assert pickle.loads(pickle.dumps(failure)).verdict == failure.verdict

measured = gxsim.cluster("stored/0.3.0/busy.json", "stored/0.3.0/series.csv")
assert measured.usage_history.groupby("time").usage_cpu_milli.sum().max() == 2550
