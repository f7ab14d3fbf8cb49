name: CI

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  commit:
    if: github.event_name == 'push' || github.event_name == 'pull_request'
    strategy:
      fail-fast: false
      matrix:
        stages:
          - build lint
          - build test long planted
          - race
          - install build integration
          - install build cluster
    uses: ./.github/workflows/stages.yml
    with:
      stages: ${{ matrix.stages }}
      minutes: 60

  nightly:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    strategy:
      fail-fast: false
      matrix:
        stages:
          - install build nightly
          - install fuzz
    uses: ./.github/workflows/stages.yml
    with:
      stages: ${{ matrix.stages }}
      minutes: 360
