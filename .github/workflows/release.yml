# Builds the packages for a tag such as v0.1.0, and publishes them as its release.
name: release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  test:
    uses: ./.github/workflows/run.yml
    with:
      command: .ci/run

  packages:
    uses: ./.github/workflows/run.yml
    with:
      command: rustup target add aarch64-unknown-linux-gnu && cargo xtask dist --check
      keep: target/dist

  publish:
    needs: [test, packages]
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v7
        with:
          name: kept
      - name: Check that both architectures have the tag's version
        run: |
          sha256sum --check SHA256SUMS
          ls "netsplit-${GITHUB_REF_NAME#v}"-{x86_64,aarch64}.tar.gz
      - run: gh release create "$GITHUB_REF_NAME" ./* --repo "$GITHUB_REPOSITORY" --verify-tag --generate-notes
        env:
          GH_TOKEN: ${{ github.token }}
