# expect: secrets.namespaces[0]: the operator does not watch namespace platform: add platform to watchNamespaces, or remove it from secrets.namespaces
watchNamespaces: [shop]
secrets:
  namespaces: [platform]
