# The tests that do not fit into the gate of each change. This workflow has not run yet.
name: drawn

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  drawn:
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    env:
      CARGO_INCREMENTAL: "0"
      # Each night takes the next part, also of the same commit.
      ROUND: ${{ github.run_number }}
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/setup-python@v5
        with:
          python-version: "3.15"
      # The hosts and the cluster need root.
      - run: sudo --preserve-env env "PATH=$PATH" make drawn
