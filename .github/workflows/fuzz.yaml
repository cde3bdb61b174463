name: Fuzz

on:
  schedule:
    - cron: "17 3 * * 1"
  workflow_dispatch:

permissions:
  contents: read

env:
  DECANT_TEST_NO_SKIPS: "1"

jobs:
  fuzz:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    # The fuzzers need root on Debian, and loop devices.
    container:
      image: node:26-bookworm
      options: --privileged --init --cgroupns=host
      volumes: ["/dev:/dev", "/tmp:/tmp"]
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      # The checkout belongs to the runner's user, and git refuses to read another user's repository.
      - run: chown -R 0:0 . "$HOME"
      - run: npm ci
      - run: npm run fuzz -- 60
