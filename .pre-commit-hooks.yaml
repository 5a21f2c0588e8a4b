- id: gxsim-diff
  name: gxsim diff
  description: Names what a commit does to placement, resilience and capacity, and stops it if it is not safe or cannot be rendered.
  language: python
  entry: gxsim diff --base HEAD
  args: [-f, cluster, -f, apps]
  pass_filenames: false
  always_run: true  # pre-commit does not count a deleted file as changed
  stages: [pre-commit]
  minimum_pre_commit_version: "3.2.0"
