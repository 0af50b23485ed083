# A release for a namespace with rules, whose pods a change of the template would replace.
server:
  updateStrategyType: RollingUpdate
  extraLabels: {team: platform}
  resources:
    requests: {cpu: 20m, memory: 64Mi}
