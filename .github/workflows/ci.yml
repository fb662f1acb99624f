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
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    # The live tests start Debian's engine in namespaces, and store its data in /var/tmp.
    container:
      image: rust:1-bookworm
      options: --privileged --cgroupns host --volume /var/tmp
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - run: .ci/run
  minimum-rust:
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    container: rust:1.88.0-bookworm
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - run: cargo +1.88.0 build --locked
