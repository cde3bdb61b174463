name: Checks

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:
    inputs:
      require-nodes:
        description: Keep Kubernetes' stock timers, and fail if the runner cannot run nodes
        type: boolean

permissions:
  contents: read

concurrency:
  group: checks-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  fast:
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - run: npm ci
      - run: npm test

  part:
    strategy:
      fail-fast: false
      matrix:
        part: [static, data, cluster, package]
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    # The tests need root on Debian, loop devices and cgroups, and a /tmp that is not on overlayfs.
    container:
      image: node:26-bookworm
      options: --privileged --init --cgroupns=host
      volumes: ["/dev:/dev", "/tmp:/tmp"]
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      # The checkout belongs to the runner's user, and git refuses to read another user's repository.
      - run: chown -R 0:0 . "$HOME"
      - run: .ci/run ${{ matrix.part }}
        env:
          REQUIRE_NODES: ${{ inputs.require-nodes }}
