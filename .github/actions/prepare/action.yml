name: Prepare a test job
description: Restores the compiled dependencies, and installs the package managers that `cargo xtask test` uses besides apt and pip.
inputs:
  cache-key:
    description: Keeps apart the caches of the jobs of a matrix.
    default: ""
runs:
  using: composite
  steps:
    - name: Install npm
      shell: bash
      run: apt-get update && apt-get install -y --no-install-recommends npm
    - uses: mamba-org/setup-micromamba@v3
      with:
        micromamba-binary-path: /usr/local/bin/micromamba
        init-shell: none
    - uses: Swatinem/rust-cache@v2
      with:
        key: ${{ inputs.cache-key }}
        cache-on-failure: true
