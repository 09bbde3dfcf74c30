# Each night, plays the random tests with a seed that they have never had. A failure here is a
# discovery, and says nothing about the last commit: test.yml plays fixed seeds. Every seed of the
# search finds some rare harm, so that job fails only on a fault that may not stay open.
name: new seeds

on:
  schedule:
    - cron: "47 3 * * *"
  workflow_dispatch:
    inputs:
      seed:
        description: The seed of an earlier run, to repeat it
        required: false

permissions:
  contents: read

jobs:
  play:
    name: ${{ matrix.suite }}
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    strategy:
      fail-fast: false
      matrix:
        suite: [search, model/long, nemesis]
    container:
      image: node:26-bookworm
      options: --init
    defaults:
      run:
        shell: bash
    steps:
      - uses: actions/checkout@v7
      - name: Play
        env:
          SEED: ${{ inputs.seed }}
          STORIES: 8000
        run: |
          export SEED=${SEED:-$((SRANDOM % 1000000000))}
          npm test -- ${{ matrix.suite }} 2>&1 | tee played.log
      - name: Report the seed, and the rate of each harm
        if: always()
        run: sed 's/^/    /' played.log >>"$GITHUB_STEP_SUMMARY"
      - name: Keep the shrunk stories
        if: always()
        uses: actions/upload-artifact@v7
        with:
          name: stories-${{ strategy.job-index }}
          path: .cache/search
          include-hidden-files: true
          if-no-files-found: ignore
