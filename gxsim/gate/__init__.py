"""Whether a change may pass: findings between two states of a repository, and figures against a baseline."""
