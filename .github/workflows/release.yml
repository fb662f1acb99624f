name: Release
on:
  push:
    tags: ["v*"]
permissions:
  contents: read
jobs:
  test:
    uses: ./.github/workflows/ci.yml
  package:
    needs: test
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - name: Install the tools for ARM
        run: |
          sudo apt-get update
          sudo apt-get install -y crossbuild-essential-arm64 qemu-user
          rustup target add aarch64-unknown-linux-gnu
      - run: cargo xtask package
      - name: Compare the version with the tag
        run: test "$(target/dist/swarm-doctor --version)" = "swarm-doctor ${GITHUB_REF_NAME#v}"
      - uses: actions/upload-artifact@v7
        with:
          name: packages
          path: target/package/*
  # A job of its own, so that no build script sees a token that may write.
  publish:
    needs: package
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v8
        with:
          name: packages
      - run: gh release create "$GITHUB_REF_NAME" --draft --verify-tag --generate-notes ./*
        env:
          GH_REPO: ${{ github.repository }}
          GH_TOKEN: ${{ github.token }}
