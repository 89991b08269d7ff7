# The dbt package. docs/guides/dbt.md says how to install and use it.
name: publication
version: "0.1.0"
require-dbt-version: [">=1.11.0", "<2.0.0"]
on-run-start:
  - "{{ publication.publication_check_project() }}"
  - "{{ publication.publication_check_retry() }}"
on-run-end:
  - "{{ publication.publication_finish(results) }}"
