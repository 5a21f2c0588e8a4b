"""The version of gxsim. It must match ``pyproject.toml``."""

VERSION = "0.4.0"
