# Publishes the sandbox of a release with GitHub Pages. Run it from the default branch: unless it is configured otherwise,
# the environment github-pages rejects runs from a tag. The source of Pages must be GitHub Actions in the repository's settings.
name: pages
on:
  workflow_dispatch:
    inputs:
      tag:
        description: The tag of a published release, such as v0.9.0
        required: true

jobs:
  sandbox:
    runs-on: ubuntu-24.04
    permissions:
      contents: read
      pages: write
      id-token: write
    environment:
      name: github-pages
      url: ${{ steps.deploy.outputs.page_url }}
    steps:
      - run: mkdir site && gh release download "$TAG" --pattern sandbox.html --output site/index.html
        env: { GH_TOKEN: "${{ github.token }}", GH_REPO: "${{ github.repository }}", TAG: "${{ inputs.tag }}" }
      - uses: actions/upload-pages-artifact@v5
        with: { path: site }
      - id: deploy
        uses: actions/deploy-pages@v5
