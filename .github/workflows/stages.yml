# Runs stages of .ci/run in the environment that .ci/install expects.
name: Stages

on:
  workflow_call:
    inputs:
      command:
        description: A call of .ci/run, or of a target that calls it
        type: string
        required: true
      minutes:
        description: The time limit
        type: number
        required: true

jobs:
  run:
    runs-on: ubuntu-latest
    timeout-minutes: ${{ inputs.minutes }}
    container:
      image: golang:1.26-bookworm
      # The tests need an init process that reaps orphans, and tests/fault writes to the memory of nodes to shift their clocks.
      options: --init --cap-add SYS_PTRACE --shm-size 1g
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # the upgrade test builds the last release from the history
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/setup-node@v4
        with:
          node-version: 20
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - run: ${{ inputs.command }}
