"""The statements of a cluster's documentation, each held against a measure of gxsim."""
