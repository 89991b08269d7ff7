# expect: replicas: more than one replica needs leader election: set leaderElection.enabled to true, or replicas to 1
leaderElection:
  enabled: false
