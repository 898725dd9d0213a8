name: Deploy with Stellar
description: Installs sctl, logs in to a Stellar cluster and deploys a Compose project.

inputs:
  login:
    description: The output of `sctl access grant`. Pass it from a secret.
    required: true
  pull:
    description: The services that get the newest image of their tag, separated by commas, or `all` or `none`.
    required: true
  arguments:
    description: More arguments for `sctl deploy`, separated by spaces.
    default: ""
  directory:
    description: The directory of the project.
    default: .
  release-url:
    description: The URL of the release's files. The default is the release of this action's version.
    default: ""
  public-key:
    description: The content of the release's `signing-key.pub`. The action runs sctl only if this key signed it.
    required: true

runs:
  using: composite
  steps:
    - shell: bash
      working-directory: ${{ inputs.directory }}
      env:
        LOGIN: ${{ inputs.login }}
        PULL: ${{ inputs.pull }}
        ARGUMENTS: ${{ inputs.arguments }}
        RELEASE: ${{ inputs.release-url }}
        PUBLIC_KEY: ${{ inputs.public-key }}
        REPOSITORY: ${{ github.server_url }}/${{ github.action_repository }}
      run: '"$GITHUB_ACTION_PATH/Packaging/action.sh"'
