# Runs the suites of .ci/run on each push and pull request, one job for each, and those of the tier `changed`
# that the change selects. Each night it runs the slow suites whose turn it is, and tests HashiCorp's
# newest Consul. Started by hand, it runs every suite.
name: test

on:
  push:
    branches: ["**"]
  pull_request:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  plan:
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    outputs:
      commands: ${{ steps.plan.outputs.commands }}
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - id: plan
        name: Choose the commands
        env:
          BASE: ${{ github.event.pull_request.base.sha || github.event.before }}
          DEFAULT_BRANCH: ${{ github.event.repository.default_branch }}
        run: |
          case $GITHUB_EVENT_NAME in
            schedule) command='npm test -- ' choice=(--night "$(LC_ALL=C date -u +%A)") ;;
            workflow_dispatch) command='npm test -- ' choice=(--all) ;;
            *) command='.ci/run ' choice=(--ci) ;;
          esac
          suites=$(npm test -s -- "${choice[@]}" --list --json)
          if [ "${choice[0]}" = --ci ]; then
            # A new branch has no earlier commit, and a forced push may have removed it.
            git cat-file -e "$BASE^{commit}" || BASE=origin/$DEFAULT_BRANCH
            suites+=$(npm test -s -- --changed "$BASE" --list --json)
          fi
          commands=$(jq -cs --arg command "$command" 'add | unique | map($command + .)' <<<"$suites")
          test -n "$commands"
          echo "commands=$commands" >>"$GITHUB_OUTPUT"

  test:
    name: ${{ matrix.command }}
    needs: plan
    runs-on: ubuntu-24.04
    # On two slow cores, a third of the pairs of faults takes more than two hours.
    timeout-minutes: 300
    strategy:
      fail-fast: false
      matrix:
        command: ${{ fromJSON(needs.plan.outputs.commands) }}
    # The suites install OpenStack on Debian 12, create network namespaces, and boot hosts with systemd.
    container:
      image: node:26-bookworm
      options: --privileged --init
    steps:
      - uses: actions/checkout@v7
        with:
          # The rolling upgrade builds earlier releases from the history.
          fetch-depth: 0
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
      - run: ${{ matrix.command }}
      - if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: logs-${{ strategy.job-index }}
          path: .cache/logs
          include-hidden-files: true
          if-no-files-found: ignore

  newest-consul:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    container:
      image: node:26-bookworm
      options: --privileged --init
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0
      - name: Trust the checkout, which belongs to the runner's user
        run: git config --global --add safe.directory '*'
      - name: Download the newest Consul, and verify its checksum
        run: |
          binary=$(sh test/support/setup/newest-consul)
          "$binary" version
          echo "CONSUL_BIN=$binary" >>"$GITHUB_ENV"
      - run: npm test -- consul
      - if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: logs-newest-consul
          path: .cache/logs
          include-hidden-files: true
          if-no-files-found: ignore
