# Copy this file to .github/workflows/ in your project. docs/deploy/ci.md lists its variables and secrets.
name: Deploy

on:
  push:
    branches: [main]
  pull_request:
    types: [opened, reopened, synchronize, closed]

permissions:
  contents: read

concurrency: deploy-${{ github.event.number || 'main' }}

jobs:
  deploy:
    # Pull requests from forks and from Dependabot get no key.
    if: >-
      github.event_name == 'push' ||
      (github.event.pull_request.head.repo.full_name == github.repository && github.actor != 'dependabot[bot]')
    # For arm64 servers, use ubuntu-24.04-arm and the tarball for arm64.
    runs-on: ubuntu-latest
    timeout-minutes: 30
    environment:
      # GitHub shows only the last deployment of an environment as active, so each pull request has its own.
      name: ${{ github.event_name == 'push' && 'production' || 'preview-' }}${{ github.event.number }}
      url: ${{ steps.preview.outputs.url }}
    env:
      SWARM_CONTEXT: swarm
      PREVIEW: shop-pr-${{ github.event.number }}
    steps:
      - uses: actions/checkout@v5
        if: github.event.action != 'closed'
        with:
          persist-credentials: false

      - name: Install swarmctl
        env:
          URL: ${{ vars.SWARMCTL_URL }}
          SHA256: ${{ vars.SWARMCTL_SHA256 }}
        run: |
          cd "$RUNNER_TEMP"
          curl --fail --silent --show-error --location --output swarmkit-ts.tar.gz "$URL"
          echo "$SHA256  swarmkit-ts.tar.gz" | sha256sum --check
          tar -xf swarmkit-ts.tar.gz
          echo "$PWD/swarmkit-ts/bin" >>"$GITHUB_PATH"

      - name: Connect to the swarm
        env:
          MANAGER: ${{ vars.SWARM_MANAGER }}
          KEYS: ${{ github.event_name == 'push' && secrets.SWARM_KEYS || secrets.PREVIEW_KEYS }}
        run: |
          cd "$RUNNER_TEMP"
          echo "$KEYS" | base64 --decode | tar -xz
          docker context create swarm --docker "host=tcp://$MANAGER,ca=ca.pem,cert=cert.pem,key=key.pem"

      - name: Deploy production
        if: github.event_name == 'push'
        run: |
          swarmctl stack deploy shop --yes

      - name: Deploy the preview
        id: preview
        if: github.event_name == 'pull_request' && github.event.action != 'closed'
        env:
          SHOP_DOMAIN: shop-pr-${{ github.event.number }}.${{ vars.PREVIEW_DOMAIN }}
          DB_PASSWORD: ${{ secrets.PREVIEW_DB_PASSWORD }}
        run: |
          swarmctl stack deploy "$PREVIEW" --preview 3d --prune --yes
          echo "url=https://$SHOP_DOMAIN" >>"$GITHUB_OUTPUT"
          echo "Preview: https://$SHOP_DOMAIN" >>"$GITHUB_STEP_SUMMARY"

      - name: Remove the preview
        if: github.event.action == 'closed'
        run: |
          swarmctl stack rm "$PREVIEW"
