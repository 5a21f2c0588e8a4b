name: gxsim placement gate
description: Comments on how a pull request affects placement, resilience and capacity, and fails if the change is unsafe.
inputs:
  paths:
    description: Files and folders with workloads, Flux or Argo CD objects, and optionally nodes, one per line. With old and new, the files that both sides share.
    default: ""
  base:
    description: Branch or commit to compare with. Defaults to the target of the pull request.
    default: ""
  node-shapes:
    description: Nodes to judge capacity on if paths has none, one shape per line, such as `count=3,cpu=8,memory=32Gi`. A case of the suite has its own nodeShapes.
    default: ""
  values:
    description: Values files for the Helm charts in paths, one per line.
    default: ""
  releases:
    description: Namespace and release name of each Helm chart, one [CHART=]NAMESPACE[/NAME] per line.
    default: ""
  api-versions:
    description: API versions available to Helm charts, as printed by `kubectl api-versions`.
    default: ""
  destination:
    description: The cluster to check, if the Argo CD Applications deploy to several.
    default: ""
  fetch-charts:
    description: Whether to download the remote charts and kustomize bases that the manifests name. They are cached between runs.
    default: "false"
  allow-unrendered:
    description: Whether the job passes although a changed release could not be rendered.
    default: "false"
  render-command:
    description: Shell command that prints manifests, such as `helmfile template`. It runs on both sides, so it executes the code of the pull request.
    default: ""
  exclude:
    description: Files, folders and patterns to leave out, one per line.
    default: ""
  fail-on:
    description: Lowest severity that fails the job (error, warning or never). Lost data, an outage without an end and a stalled release are errors.
    default: error
  comment:
    description: Name that identifies the comment. Use a different one for each use in a pull request, or an empty one to skip the comment.
    default: placement
  token:
    description: Token used to write the comment.
    default: ${{ github.token }}
  suite:
    description: Suite or BenchSuite file. Its targets and exceptions apply to the change, and its cases are measured. A Suite within paths applies anyway.
    default: ""
  max-downtime:
    description: Recovery target for a rollout, and for a node failure or removal, wherever the suite has none, such as 2m.
    default: ""
  baseline:
    description: Baseline metrics, as written by `gxsim bench --update`.
    default: ""
  old:
    description: Manifests or a scenario before the change, instead of base.
    default: ""
  new:
    description: Manifests or a scenario after the change.
    default: ""
  junit:
    description: File for the JUnit XML report of the suite.
    default: gxsim-placement.xml
  python-version:
    description: Python version for gxsim, 3.15 or newer.
    default: "3.15"
runs:
  using: composite
  steps:
    # gxsim gets its own virtual environment. Nothing is added to the PATH of the caller's later steps.
    - id: python
      uses: actions/setup-python@v7
      with: { python-version: "${{ inputs.python-version }}", update-environment: false }
    - name: Locate the environment
      id: venv
      shell: bash
      env:
        PYTHON: ${{ steps.python.outputs.python-path }}
      run: |
        # Self-hosted runners do not find libpython by themselves (actions/setup-python#131).
        export LD_LIBRARY_PATH="$(dirname "$PYTHON")/../lib${LD_LIBRARY_PATH:+:$LD_LIBRARY_PATH}"
        # hashFiles() sees only the workspace. A virtual environment is tied to its own path and its interpreter's.
        digest=$({ echo "$PYTHON $RUNNER_TEMP ${ImageOS:-}"; cat "$GITHUB_ACTION_PATH/pyproject.toml"; } |
          "$PYTHON" -I -c 'import hashlib, sys; print(hashlib.sha256(sys.stdin.buffer.read()).hexdigest()[:16])')
        venv="$RUNNER_TEMP/gxsim-$digest"
        bin="$venv/bin"
        if [ "$RUNNER_OS" = Windows ]; then bin=$(cygpath "$venv/Scripts"); fi
        printf '%s\n' "key=gxsim-$RUNNER_OS-$RUNNER_ARCH-$digest" "path=$venv" "bin=$bin" "libraries=$LD_LIBRARY_PATH" >> "$GITHUB_OUTPUT"
    - id: cache
      uses: actions/cache/restore@v6
      with: { path: "${{ steps.venv.outputs.path }}", key: "${{ steps.venv.outputs.key }}" }
    - name: Install gxsim
      shell: bash
      env:
        PYTHON: ${{ steps.python.outputs.python-path }}
        VENV: ${{ steps.venv.outputs.path }}
        VENV_BIN: ${{ steps.venv.outputs.bin }}
        LD_LIBRARY_PATH: ${{ steps.venv.outputs.libraries }}
      run: |
        if [ ! -d "$VENV_BIN" ]; then "$PYTHON" -I -m venv "$VENV"; fi
        # pip keeps the cached dependencies and always reinstalls a local project.
        "$VENV_BIN/python" -I -m pip install --quiet "$GITHUB_ACTION_PATH"
    # Saved now, because actions/cache would skip it whenever the gate fails the job.
    - if: ${{ steps.cache.outputs.cache-hit != 'true' }}
      uses: actions/cache/save@v6
      with: { path: "${{ steps.venv.outputs.path }}", key: "${{ steps.venv.outputs.key }}" }
    - id: charts
      if: ${{ inputs.fetch-charts == 'true' }}
      uses: actions/cache/restore@v6
      with: { path: "${{ runner.temp }}/gxsim-charts", key: gxsim-charts, restore-keys: gxsim-charts- }
    - id: compiled
      uses: actions/cache/restore@v6
      with:
        path: ${{ runner.temp }}/gxsim-compiled
        key: compiled-${{ steps.venv.outputs.key }}
        restore-keys: compiled-${{ steps.venv.outputs.key }}-
    - name: Compare the placements
      if: ${{ inputs.paths != '' || inputs.render-command != '' || inputs.old != '' && inputs.new != '' }}
      shell: bash
      env:
        VENV_BIN: ${{ steps.venv.outputs.bin }}
        LD_LIBRARY_PATH: ${{ steps.venv.outputs.libraries }}
        PATHS: ${{ inputs.paths }}
        BASE: ${{ inputs.base }}
        NODE_SHAPES: ${{ inputs.node-shapes }}
        VALUES: ${{ inputs.values }}
        API_VERSIONS: ${{ inputs.api-versions }}
        RELEASES: ${{ inputs.releases }}
        DESTINATION: ${{ inputs.destination }}
        FETCH_CHARTS: ${{ inputs.fetch-charts }}
        RENDER_COMMAND: ${{ inputs.render-command }}
        EXCLUDE: ${{ inputs.exclude }}
        ALLOW_UNRENDERED: ${{ inputs.allow-unrendered }}
        SUITE: ${{ inputs.suite }}
        MAX_DOWNTIME: ${{ inputs.max-downtime }}
        OLD: ${{ inputs.old }}
        NEW: ${{ inputs.new }}
        FAIL_ON: ${{ inputs.fail-on }}
        COMMENT: ${{ inputs.comment }}
        TOKEN: ${{ inputs.token }}
        PULL_REQUEST: ${{ github.event.pull_request.number }}
      run: |
        # Runners differ in their CPU model, and only generic machine code suits them all.
        export NUMBA_CACHE_DIR="$RUNNER_TEMP/gxsim-compiled" NUMBA_CPU_NAME=generic
        words=(--fail-on "${FAIL_ON:-error}" ${SUITE:+--suite "$SUITE"} ${API_VERSIONS:+--api-versions "$API_VERSIONS"})
        words+=(${DESTINATION:+--destination "$DESTINATION"} ${RENDER_COMMAND:+--render-command "$RENDER_COMMAND"})
        words+=(${MAX_DOWNTIME:+--max-downtime "$MAX_DOWNTIME"})
        if [ "$ALLOW_UNRENDERED" = true ]; then words+=(--allow-unrendered); fi
        if [ "$FETCH_CHARTS" = true ]; then
          words+=(--fetch-charts)
          export GXSIM_CHART_CACHE="$RUNNER_TEMP/gxsim-charts"
        fi
        while read -r path; do
          if [ -n "$path" ]; then words+=(-f "$path"); fi
        done <<< "$PATHS"
        while read -r shape; do
          if [ -n "$shape" ]; then words+=(--node-shape "$shape"); fi
        done <<< "$NODE_SHAPES"
        while read -r path; do
          if [ -n "$path" ]; then words+=(--values "$path"); fi
        done <<< "$VALUES"
        while read -r release; do
          if [ -n "$release" ]; then words+=(--release "$release"); fi
        done <<< "$RELEASES"
        while read -r pattern; do
          if [ -n "$pattern" ]; then words+=(--exclude "$pattern"); fi
        done <<< "$EXCLUDE"
        if [ -n "$OLD$NEW" ]; then
          words+=("$OLD" "$NEW" -v)
        elif [ -n "$BASE$GITHUB_BASE_REF" ]; then
          words+=(--base "${BASE:-origin/$GITHUB_BASE_REF}")
        else
          echo "::error title=gxsim::Outside a pull request, set the base input."
          exit 2
        fi
        out=$(mktemp -d "${RUNNER_TEMP:-/tmp}/gxsim.XXXXXX")
        code=0
        # The render command does not inherit the token.
        TOKEN="" "$VENV_BIN/gxsim" diff "${words[@]}" --markdown "$out/comment.md" -o json > "$out/result.json" 2> "$out/errors" || code=$?
        cat "$out/errors" >&2
        # Exit code 2 comes with a full result if only some releases could not be rendered.
        if [ "$code" -gt 2 ] || [ ! -s "$out/comment.md" ]; then
          { printf '### gxsim: this change could not be checked\n\n'; sed '/^progress: /d' "$out/errors" | tail -c 10000 | sed 's/^/    /'; } > "$out/comment.md"
          : > "$out/result.json"
        fi
        { cat "$out/comment.md"; echo; } | tee -a "$GITHUB_STEP_SUMMARY"
        "$VENV_BIN/python" -P -m gxsim.cli.github "$out/comment.md" "$out/result.json"
        exit "$code"
    # A cache entry cannot be updated, so each set of charts gets its own key.
    - name: List the charts
      id: fetched
      if: ${{ !cancelled() && inputs.fetch-charts == 'true' }}
      shell: bash
      run: |
        cd "$RUNNER_TEMP/gxsim-charts" 2> /dev/null || exit 0
        echo "key=gxsim-charts-$(find . -type f | LC_ALL=C sort | git hash-object --stdin)" >> "$GITHUB_OUTPUT"
    - if: ${{ !cancelled() && steps.fetched.outputs.key && steps.fetched.outputs.key != steps.charts.outputs.cache-matched-key }}
      uses: actions/cache/save@v6
      with: { path: "${{ runner.temp }}/gxsim-charts", key: "${{ steps.fetched.outputs.key }}" }
    - name: Compare the metrics
      if: ${{ !cancelled() && inputs.suite != '' }}
      shell: bash
      env:
        VENV_BIN: ${{ steps.venv.outputs.bin }}
        LD_LIBRARY_PATH: ${{ steps.venv.outputs.libraries }}
        SUITE: ${{ inputs.suite }}
        BASELINE: ${{ inputs.baseline }}
        JUNIT: ${{ inputs.junit }}
        CHANGE: ${{ inputs.paths }}${{ inputs.old }}${{ inputs.render-command }}
      run: |
        # A suite that only has expectations and exceptions has no cases to measure.
        if [ -n "$CHANGE" ] && [ -z "$BASELINE" ] && [ -f "$SUITE" ] && ! grep -Eq "^[^#]*cases[\"']? *:" "$SUITE"; then exit 0; fi
        export NUMBA_CACHE_DIR="$RUNNER_TEMP/gxsim-compiled" NUMBA_CPU_NAME=generic
        "$VENV_BIN/gxsim" bench "$SUITE" ${BASELINE:+--baseline "$BASELINE"} --junit "$JUNIT" --markdown "$GITHUB_STEP_SUMMARY"
    # Only a large simulation of requests compiles anything, so most jobs have nothing to save.
    - name: List the machine code
      id: machine-code
      if: ${{ !cancelled() }}
      shell: bash
      env:
        VENV_KEY: ${{ steps.venv.outputs.key }}
      run: |
        cd "$RUNNER_TEMP/gxsim-compiled" 2> /dev/null || exit 0
        files=$(find . -name '*.nbc' | LC_ALL=C sort)
        if [ -n "$files" ]; then echo "key=compiled-$VENV_KEY-$(git hash-object --stdin <<< "$files")" >> "$GITHUB_OUTPUT"; fi
    - if: ${{ !cancelled() && steps.machine-code.outputs.key && steps.machine-code.outputs.key != steps.compiled.outputs.cache-matched-key }}
      uses: actions/cache/save@v6
      with: { path: "${{ runner.temp }}/gxsim-compiled", key: "${{ steps.machine-code.outputs.key }}" }
