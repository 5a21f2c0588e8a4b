"""How much of the time the Services of a cluster are down, and why: the cluster as parts that fail at random."""
