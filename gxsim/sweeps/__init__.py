"""Studies: one scenario at many values of its input, on local processes or a Dask cluster; two scenarios in pairs."""
