# docs/operate/kubernetes.md is the manual.

# The number of machines, at least 3. Remove a machine from the cluster before you lower it.
replicas: 3

image:
  repository: strata
  tag: "" # the default is the chart's appVersion
  pullPolicy: IfNotPresent
  pullSecrets: [] # such as [{ name: registry }]

# Of each machine. Its clusteragent places tasks and sizes their caches within the limits.
# Without `requests`, Kubernetes reserves the limits.
resources:
  limits: { cpu: "2", memory: 4Gi }

# Of each machine's volume. Kubernetes does not let an upgrade change these.
storage:
  size: 100Gi
  className: ""

# Further volumes of the machines' pods, and where they are mounted, as in a pod's spec. The Jobs
# do not get them.
extraVolumes: [] # such as [{ name: backups, persistentVolumeClaim: { claimName: backups } }]
extraVolumeMounts: [] # such as [{ name: backups, mountPath: /mnt/backups }]

# The ServiceAccount of the machines.
serviceAccount:
  annotations: {} # such as { eks.amazonaws.com/role-arn: ROLE }

# No two machines share a value of this node label. With "" they may share a node, for trials.
spreadBy: kubernetes.io/hostname
nodeSelector: {}
tolerations: []
priorityClassName: ""
podAnnotations: {}
# How long a restarted machine has to catch up, before a rollout restarts the next.
minReadySeconds: 30

# The Service for clients.
service:
  type: ClusterIP
  annotations: {}
# The Service sends the clients of both APIs to the pods in which these endpoints are ready.
readyWith: [datastore] # or [bigtable], or [datastore, bigtable]
clusterDomain: cluster.local

tls:
  # Further DNS names for the server certificate. New credentials name the first in `token_uri`.
  names: []
  # A Secret of type kubernetes.io/tls, instead of a certificate from the chart's own CA. It must
  # be valid for the first of `names`, or else for SERVICE.NAMESPACE.svc.
  secretName: ""

# A version, such as 1.6.0. A pod with that version's image runs `strata upgrade offline` before it
# starts. That is for a stopped cluster of an older release, and has no rollback.
offlineUpgradeTo: ""

# The Jobs that upgrade the cluster and renew its certificates.
jobs:
  renewSchedule: "17 3 * * *"
  upgradeFlags: [] # of `strata upgrade`, such as [--timeout, 5m]
  resources:
    requests: { cpu: 100m, memory: 128Mi }
    limits: { cpu: "1", memory: 512Mi }

prometheus:
  # Create a ScrapeConfig for the Prometheus Operator, with the labels that it selects.
  scrapeConfig: false
  labels: {}
