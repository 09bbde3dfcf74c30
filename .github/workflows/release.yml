# For a tag such as v0.9.0, or v0.9.0-rc.1 for a release candidate: runs the release's gate. If that passes,
# it attaches the packages, the Ansible collection, the bill of materials and the manual's web site to the release.
name: release

on:
  push:
    tags: ["v[0-9]+.[0-9]+.[0-9]+", "v[0-9]+.[0-9]+.[0-9]+-rc.[0-9]+"]

permissions:
  contents: read

jobs:
  gate:
    runs-on: ubuntu-24.04
    # The gate has 150 minutes, and a bare machine first installs its programs.
    timeout-minutes: 210
    # The suites install OpenStack on Debian 12, create network namespaces, and boot hosts with systemd.
    container:
      image: node:26-bookworm
      options: --privileged --init
    defaults:
      run:
        shell: bash
    steps:
      - uses: actions/checkout@v7
        with:
          # The rolling upgrade builds earlier releases from the history.
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-go@v7
        with:
          go-version: stable
          cache: false
      - uses: astral-sh/setup-uv@v7
        with:
          # Debian 12's Python is too old for Ansible and Sphinx. This puts that of .python-version on PATH.
          activate-environment: true
      - name: Trust the checkout, which belongs to the runner's user
        run: git config --global --add safe.directory '*'
      - name: Check that the tag is the version in package.json
        run: test "$GITHUB_REF_NAME" = "v$(node -p 'require("./package.json").version')"
      - run: npm test -- --release 2>&1 | tee "$RUNNER_TEMP/gate.log"
      - name: Report the gate's table
        if: always()
        run: sed -n '/^| Suite /,$p' "$RUNNER_TEMP/gate.log" >>"$GITHUB_STEP_SUMMARY"
      - if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: logs
          path: .cache/logs
          include-hidden-files: true
          if-no-files-found: ignore

  release:
    needs: gate
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v7
        with:
          # A package's version has the commit's time, which is computed from the whole history.
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - uses: actions/setup-go@v7
        with:
          go-version: stable
          cache: false
      - uses: actions/setup-python@v6
        with:
          python-version-file: .python-version
      - run: npm run package -- --arch amd64 --arch arm64 --out "$RUNNER_TEMP/release"
      - run: npm run site -- --out "$RUNNER_TEMP/release"
      - name: Attach the files to the release
        working-directory: ${{ runner.temp }}/release
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
          IS_CANDIDATE: ${{ contains(github.ref_name, '-rc.') }}
        run: |
          # A candidate's packages have a ~ in their names. GitHub would replace it, and SHA256SUMS would not match.
          shopt -s nullglob
          for file in *~*; do mv "$file" "${file//\~/-}"; done
          sha256sum hostmonitor* >SHA256SUMS
          gh release view "$GITHUB_REF_NAME" >/dev/null 2>&1 ||
            gh release create "$GITHUB_REF_NAME" --verify-tag --prerelease="$IS_CANDIDATE" --notes 'See CHANGELOG.md.'
          gh release upload "$GITHUB_REF_NAME" --clobber ./*
