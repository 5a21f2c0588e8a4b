"""kube-state-metrics: the objects of the cluster as the API server has them, whatever is true of them."""
