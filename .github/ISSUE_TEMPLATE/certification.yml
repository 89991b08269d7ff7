name: Certification report
description: Tell us what `certify` found on your servers, also if everything has passed.
title: "Certification: ClickHouse "
body:
  - type: markdown
    attributes:
      value: |
        Run `publication-operator certify DATABASE --report report.json`, as docs/guides/certify.md describes.
        The report has no secret and no row of yours. It does name your hosts, database and users, so replace what should not be public.
  - type: dropdown
    id: result
    attributes:
      label: Result
      options: [Passed, Failed, Could not tell]
    validations:
      required: true
  - type: input
    id: installation
    attributes:
      label: How is ClickHouse installed?
      description: Name the installer, the image, and the version of Keeper or ZooKeeper, which the report cannot tell.
    validations:
      required: true
  - type: textarea
    id: report
    attributes:
      label: report.json
      description: Attach the file, or paste it. If you have signed it, attach it unchanged, and paste report.json.sig.
    validations:
      required: true
