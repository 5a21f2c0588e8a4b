name: ci
on:
  push: { branches: [main] }
  pull_request:
  workflow_call:
    inputs:
      every-case: { description: Run all random examples and all cases of the slow tests, type: boolean, default: false }
permissions: { contents: read }
jobs:
  stage:
    name: ${{ matrix.stage }}
    runs-on: ubuntu-latest
    strategy:
      fail-fast: false
      matrix:
        stage: [check, docs, package, newest, hook, released, tests, e2e, bench]
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-python@v7
        with: { python-version: "3.15", cache: pip, cache-dependency-path: .ci/constraints.txt }
      - uses: mamba-org/setup-micromamba@v3
      - run: .ci/run ${{ matrix.stage }}
        env:
          GXSIM_FEW_EXAMPLES: ${{ inputs.every-case && '0' || '1' }}
  smoke:
    strategy:
      fail-fast: false
      matrix:
        os: [macos-latest, windows-latest]
    runs-on: ${{ matrix.os }}
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-python@v7
        with: { python-version: "3.15", cache: pip, cache-dependency-path: pyproject.toml }
      - run: python -m pip install .
      - run: python .ci/smoke.py
