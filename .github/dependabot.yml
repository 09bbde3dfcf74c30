# Proposes updates once a week. CI tests each proposal.
version: 2
updates:
  - package-ecosystem: npm
    directory: /
    schedule: { interval: weekly }
    groups:
      minor-and-patch: { update-types: [minor, patch] }
    ignore:
      # The types stay at the oldest Node that package.json allows.
      - { dependency-name: "@types/node", update-types: ["version-update:semver-major"] }
  # The Node that the packages contain. Both architectures must have the same version.
  - package-ecosystem: npm
    directory: /scripts/package/node
    schedule: { interval: weekly }
    groups:
      node: { patterns: ["*"] }
    ignore:
      # Only every second major release has long-term support, so a person chooses the next one.
      - { dependency-name: "*", update-types: ["version-update:semver-major"] }
  - package-ecosystem: github-actions
    directory: /
    schedule: { interval: weekly }
    groups:
      actions: { patterns: ["*"] }
