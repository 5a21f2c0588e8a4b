# Checks how a merge request affects placement, resilience and capacity.
gxsim:
  image: python:3.15
  rules:
    - if: $CI_PIPELINE_SOURCE == "merge_request_event"
  variables:
    GIT_DEPTH: "0"
    GXSIM_CHART_CACHE: $CI_PROJECT_DIR/.cache/gxsim-charts
  cache: { key: gxsim-charts, paths: [.cache/gxsim-charts], when: always }
  before_script:
    - python -m pip install --quiet "${GXSIM_PACKAGE:?set it to the pip requirement for gxsim}"
  script:
    - |
      if [ -z "${GXSIM_RENDER_COMMAND:-}" ]; then : "${GXSIM_PATHS:?set it to the files and folders to compare, one per line}"; fi
      words=(--fail-on "${GXSIM_FAIL_ON:-error}" ${GXSIM_SUITE:+--suite "$GXSIM_SUITE"} ${GXSIM_API_VERSIONS:+--api-versions "$GXSIM_API_VERSIONS"})
      words+=(${GXSIM_DESTINATION:+--destination "$GXSIM_DESTINATION"} ${GXSIM_RENDER_COMMAND:+--render-command "$GXSIM_RENDER_COMMAND"})
      if [ "${GXSIM_FETCH_CHARTS:-}" = true ]; then words+=(--fetch-charts); fi
      if [ "${GXSIM_ALLOW_UNRENDERED:-}" = true ]; then words+=(--allow-unrendered); fi
      while read -r path; do
        if [ -n "$path" ]; then words+=(-f "$path"); fi
      done <<< "${GXSIM_PATHS:-}"
      while read -r shape; do
        if [ -n "$shape" ]; then words+=(--node-shape "$shape"); fi
      done <<< "${GXSIM_NODE_SHAPES:-}"
      while read -r pattern; do
        if [ -n "$pattern" ]; then words+=(--exclude "$pattern"); fi
      done <<< "${GXSIM_EXCLUDE:-}"
      while read -r path; do
        if [ -n "$path" ]; then words+=(--values "$path"); fi
      done <<< "${GXSIM_VALUES:-}"
      while read -r release; do
        if [ -n "$release" ]; then words+=(--release "$release"); fi
      done <<< "${GXSIM_RELEASES:-}"
      # A pipeline for merged results also contains the newest commit of the target branch.
      base="${CI_MERGE_REQUEST_TARGET_BRANCH_SHA:-$CI_MERGE_REQUEST_DIFF_BASE_SHA}"
      set -o pipefail
      gxsim diff --base "$base" "${words[@]}" --code-quality gxsim-quality.json -o markdown | tee gxsim.md
  artifacts:
    when: always
    expose_as: gxsim
    paths: [gxsim.md]
    reports: { codequality: gxsim-quality.json }
