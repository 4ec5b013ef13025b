name: Bug report
description: Something does not work as documented.
labels: [bug]
body:
  - type: textarea
    id: problem
    attributes:
      label: What happened, and what did you expect?
      description: Include the commands, their output, and the smallest Compose file that shows the problem.
    validations:
      required: true
  - type: textarea
    id: versions
    attributes:
      label: Versions
      description: The output of `swarmd --version`, `swarmctl --version` and `docker version`, and your operating system.
      render: text
    validations:
      required: true
  - type: textarea
    id: doctor
    attributes:
      label: Output of swarmctl cluster doctor
      description: Remove passwords, tokens and addresses that should not be public.
      render: text
