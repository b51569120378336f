# Runs all parts of the tests. Each gets a new machine, which also shows that its own set-up is enough.
name: nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  test:
    uses: ./.github/workflows/run.yml
    with:
      command: .ci/run

  heavy:
    strategy:
      fail-fast: false
      matrix:
        part: [failovers, kernels, hosts, pacemaker, pods, containers, paths, psql-18, stores, deployed, systems, drill, labs, container-cuts, bench, packages]
    uses: ./.github/workflows/run.yml
    with:
      command: cargo xtask test --part ${{ matrix.part }}

  simulate:
    uses: ./.github/workflows/run.yml
    with:
      command: cargo xtask simulate
