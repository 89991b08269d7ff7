# Generated from charts/publication-operator: make chart
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - clusterpublications.yaml
  - publicationapprovals.yaml
  - publicationclusters.yaml
  - publicationplans.yaml
  - publicationprunes.yaml
  - publicationsets.yaml
  - publicationverdicts.yaml
  - tableplacements.yaml
  - tablerebuilds.yaml
