name: CI
on:
  push:
    branches: [main]
  pull_request:
  workflow_call:
permissions:
  contents: read
concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: true
jobs:
  test:
    name: ${{ matrix.stage }}
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        stage: [lints, live, offline, guest]
    # The tests make namespaces. The live tests start Debian's engine in them, and store its data in /var/tmp.
    container:
      image: rust:1-bookworm
      options: --privileged --cgroupns host --volume /var/tmp
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: ./.github/actions/prepare
        with:
          cache-key: ${{ matrix.stage }}
      - name: Restore the engines and images of the lab
        if: matrix.stage == 'live' || matrix.stage == 'guest'
        uses: actions/cache@v6
        with:
          path: /var/cache/swarm-lab
          key: lab-${{ matrix.stage }}-${{ hashFiles('tests/lab/src/**') }}
      - run: .ci/run --only ${{ matrix.stage }}
  minimum-rust:
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    container: rust:1.100.0-bookworm
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: Swatinem/rust-cache@v2
      - run: cargo +1.100.0 build --locked
