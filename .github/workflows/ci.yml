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
  gate:
    uses: ./.github/workflows/stages.yml
    with:
      command: .ci/run
      minutes: 60

  vulnerabilities:
    uses: ./.github/workflows/stages.yml
    with:
      command: .ci/run vulnerabilities
      minutes: 30

  full:
    if: github.event_name != 'pull_request'
    uses: ./.github/workflows/stages.yml
    with:
      command: make full
      minutes: 150

  nightly:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    strategy:
      fail-fast: false
      matrix:
        command:
          - make nightly
          - .ci/run install fuzz
    uses: ./.github/workflows/stages.yml
    with:
      command: ${{ matrix.command }}
      minutes: 360
