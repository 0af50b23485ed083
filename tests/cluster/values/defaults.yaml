# In place of standalone-file.yaml: the server has the chart's defaults, and so no hook.
# The cluster has no image of the injector, so no pod may wait for its webhook.
injector:
  replicas: 0
  webhook:
    objectSelector: {matchLabels: {inject: "true"}}
