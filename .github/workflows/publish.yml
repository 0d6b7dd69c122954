# Publishes a version when its tag is pushed: v0.1.0 for the version 0.1.0 in Cargo.toml. It runs .ci/run and
# .ci/full, builds and checks the packages, attaches them to a release, and publishes kafkarium.html with GitHub Pages.
#
# This workflow has not run, because the project is not hosted. Only actionlint has checked it (.ci/lint-scripts).
#
# Before the first tag:
# - Set `repository` in Cargo.toml to the real address. The packages link to it.
# - Choose "GitHub Actions" as the source of Pages, and allow the tags `v*` in the environment `github-pages`.
# - To upload the wheel to PyPI, add the secret PYPI_TOKEN. Without it, that step is skipped.
#
# It does not publish to crates.io, which needs every crate of the workspace, or to npm, where the package would hold
# the program for one processor only.
name: publish

on:
  push:
    tags: ["v[0-9]+.[0-9]+.[0-9]+"]

permissions: {}

concurrency: publish

defaults:
  run:
    shell: bash

jobs:
  checks:
    permissions:
      contents: read
    uses: ./.github/workflows/checks.yml

  packages:
    runs-on: ubuntu-24.04
    # The packages require the glibc of the system that builds them. docs/reference/install.md names that of Debian 12.
    container: rust:1-bookworm
    permissions:
      contents: read
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - name: Compare the tag and the address with Cargo.toml
        run: |
          for line in "version = \"${GITHUB_REF_NAME#v}\"" "repository = \"$GITHUB_SERVER_URL/$GITHUB_REPOSITORY\""; do
            grep -qxF "$line" Cargo.toml || { echo "Cargo.toml lacks the line: $line" >&2; exit 1; }
          done
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      - run: apt-get update && apt-get install --yes --no-install-recommends python3
      - run: scripts/release
      - uses: actions/upload-artifact@v6
        with:
          name: packages
          path: target/packages/kafkarium*
          if-no-files-found: error

  # Not in a container, because the check of the image creates network namespaces.
  check:
    needs: packages
    runs-on: ubuntu-24.04
    permissions:
      contents: read
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v7
        with:
          name: packages
          path: target/packages
      - run: sudo scripts/release --check tar deb wheel npm image
      - run: scripts/release --check source

  page:
    needs: packages
    runs-on: ubuntu-24.04
    permissions:
      contents: read
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v7
        with:
          name: packages
          path: target/native
      - run: .ci/web build
      - name: Test the page in Chromium, and compare it with the native program
        run: |
          tar -xzf target/native/kafkarium-*-linux-x86_64.tar.gz --strip-components 1 -C target/native
          KAFKARIUM=$PWD/target/native/bin/kafkarium .ci/web test
      - uses: actions/upload-artifact@v6
        with:
          name: page
          path: target/packages/kafkarium.html
          if-no-files-found: error

  release:
    needs: [checks, check, page]
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v7
        with:
          pattern: "{packages,page}"
          merge-multiple: true
      - name: Create the release
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: |
          sha256sum kafkarium* > SHA256SUMS
          gh release create "$GITHUB_REF_NAME" kafkarium* SHA256SUMS --verify-tag --title "kafkarium ${GITHUB_REF_NAME#v}" \
            --notes "See the [changelog]($GITHUB_SERVER_URL/$GH_REPO/blob/$GITHUB_REF_NAME/CHANGELOG.md)."

  pages:
    needs: release
    runs-on: ubuntu-24.04
    permissions:
      pages: write
      id-token: write
    environment:
      name: github-pages
      url: ${{ steps.deploy.outputs.page_url }}
    steps:
      - uses: actions/download-artifact@v7
        with:
          name: page
          path: site
      - run: cp site/kafkarium.html site/index.html
      - uses: actions/upload-pages-artifact@v4
        with:
          path: site
      - id: deploy
        uses: actions/deploy-pages@v4

  pypi:
    needs: release
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/download-artifact@v7
        with:
          name: packages
      - name: Upload the wheel
        if: env.TWINE_PASSWORD != ''
        env:
          TWINE_USERNAME: __token__
          TWINE_PASSWORD: ${{ secrets.PYPI_TOKEN }}
        run: pipx run twine==6.2.0 upload --non-interactive kafkarium-*.whl
