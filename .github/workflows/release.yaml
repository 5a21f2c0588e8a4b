# Run every test, then build and check the wheel and the manual of a tag. CONTRIBUTING.md has the steps of a release.
name: release
on:
  push: { tags: ["v*"] }
permissions: { contents: read }
jobs:
  every-case:
    uses: ./.github/workflows/ci.yaml
    with: { every-case: true }
  build:
    needs: every-case
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-python@v7
        with: { python-version: "3.15", cache: pip, cache-dependency-path: .ci/constraints.txt }
      - run: .ci/release "$GITHUB_REF_NAME"
      - uses: actions/upload-artifact@v7
        with: { name: "gxsim-${{ github.ref_name }}", path: dist, if-no-files-found: error }
