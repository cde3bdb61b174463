version: 2
updates:
  # Run `npm run lock` on these branches: scripts/strip-engines.ts says why.
  - package-ecosystem: npm
    directory: /
    schedule:
      interval: weekly
    cooldown:
      default-days: 7
    groups:
      npm:
        update-types: [minor, patch]
    # A new major version of Node.js also changes bin/pinned-node.
    ignore:
      - dependency-name: node-linux-*
        update-types: ["version-update:semver-major"]
      - dependency-name: "@types/node"
        update-types: ["version-update:semver-major"]

  - package-ecosystem: gomod
    directories: ["/companions/*", "/test/**/*"]
    schedule:
      interval: monthly
    groups:
      go:
        patterns: ["*"]

  - package-ecosystem: github-actions
    directory: /
    schedule:
      interval: monthly
    groups:
      actions:
        patterns: ["*"]
