name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  checks:
    uses: ./.github/workflows/checks.yaml
    with:
      require-nodes: true

  image:
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - run: .ci/release notes "$GITHUB_REF_NAME"
      - run: sudo apt-get update -q && sudo apt-get install -y -q buildah
      - run: .ci/release image --label "org.opencontainers.image.source=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY"
      - run: .ci/release archive
      - uses: actions/upload-artifact@v7
        with:
          name: image-${{ matrix.runner }}
          path: release/

  # Apart from publishing, so that no dependency's code runs with a token that can write.
  files:
    needs: image
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v7
        with:
          pattern: image-*
          merge-multiple: true
          path: release/
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - run: micromamba create -y -p "$RUNNER_TEMP/tools" -c conda-forge kubernetes-helm=4 syft=1
      - run: npm ci
      - run: PATH="$RUNNER_TEMP/tools/bin:$PATH" .ci/release files "ghcr.io/${GITHUB_REPOSITORY,,}" "$TREE_URL"
        env:
          TREE_URL: ${{ github.server_url }}/${{ github.repository }}/blob/${{ github.ref_name }}
      - uses: actions/upload-artifact@v7
        with:
          name: release
          path: release/

  publish:
    needs: [checks, files]
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      attestations: write
      contents: write
      id-token: write
      packages: write
    env:
      GH_TOKEN: ${{ github.token }}
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v7
        with:
          name: release
          path: release/
      - run: sudo apt-get update -q && sudo apt-get install -y -q buildah
      - run: buildah login --username "$GITHUB_ACTOR" --password-stdin ghcr.io <<< "$GH_TOKEN"
      - run: helm registry login --username "$GITHUB_ACTOR" --password-stdin ghcr.io <<< "$GH_TOKEN"
      - name: Refuse to replace the image of a published release
        run: if gh release view "$GITHUB_REF_NAME"; then exit 1; fi
      - run: .ci/release notes "$GITHUB_REF_NAME" > "$RUNNER_TEMP/notes.md"
      - uses: actions/attest-build-provenance@v3
        with:
          subject-checksums: release/SHA256SUMS
      - run: .ci/release push "ghcr.io/${GITHUB_REPOSITORY,,}"
      - run: .ci/release push-chart "ghcr.io/${GITHUB_REPOSITORY,,}"
      - run: gh release create "$GITHUB_REF_NAME" --verify-tag --notes-file "$RUNNER_TEMP/notes.md" release/*
