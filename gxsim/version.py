"""The version of gxsim. The package and the manual take it from here."""

VERSION = "0.12.0"
