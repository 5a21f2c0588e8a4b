"""The object behind ``gxsim.cluster``: a Case with the functions behind the commands as methods."""
