name: gxsim placement gate
description: Places the manifests of a pull request, names the pods that move and the survival that is lost, and fails if it got worse.
inputs:
  suite:
    description: A BenchSuite file; empty leaves the benchmark out.
    default: ""
  baseline:
    description: The figures to compare with, as `gxsim bench --update` writes them.
    default: ""
  old:
    description: Manifests, or a scenario, before the change; empty leaves the comparison of placements out.
    default: ""
  new:
    description: The same after the change.
    default: ""
  junit:
    description: Where to write the verdicts as JUnit XML.
    default: gxsim-placement.xml
  python-version:
    description: Python to run gxsim with, 3.11 or newer.
    default: "3.13"
runs:
  using: composite
  steps:
    - uses: actions/setup-python@v5
      with: { python-version: "${{ inputs.python-version }}" }
    - name: Install gxsim
      shell: bash
      run: python -m pip install --quiet "$GITHUB_ACTION_PATH"
    - name: Compare the placements
      if: ${{ inputs.old != '' && inputs.new != '' }}
      shell: bash
      env: { OLD: "${{ inputs.old }}", NEW: "${{ inputs.new }}" }
      run: gxsim diff "$OLD" "$NEW" -o markdown -v | tee -a "$GITHUB_STEP_SUMMARY"
    - name: Compare the figures
      if: ${{ !cancelled() && inputs.suite != '' }}
      shell: bash
      env: { SUITE: "${{ inputs.suite }}", BASELINE: "${{ inputs.baseline }}", JUNIT: "${{ inputs.junit }}" }
      run: gxsim bench "$SUITE" ${BASELINE:+--baseline "$BASELINE"} --junit "$JUNIT" --markdown "$GITHUB_STEP_SUMMARY"
