# A cluster of three machines on Kubernetes: each pod is a machine, each on a node of its own.
# The Helm chart (docs/operate/kubernetes.md) needs no further command. This file needs these, and
# the third pod joins like the second:
#   kubectl exec strata-0 -- strata cluster init --advertise strata-0.strata-machines
#   kubectl exec strata-0 -- strata machine token
#   kubectl exec strata-1 -- strata machine join ADDRESS TOKEN --machine m2 --advertise strata-1.strata-machines
# Every pod needs both client endpoints. So with N machines, N above 3, run `strata job scale JOB N`
# for queryserver and tabletserver. Clients that dial the Service need `strata tls set` for its name.
apiVersion: v1
kind: Service
metadata: { name: strata-machines }
spec: # gives each machine a name that stays, also while it starts
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app: strata }
---
apiVersion: v1
kind: Service
metadata: { name: strata }
spec: # for clients
  selector: { app: strata }
  ports:
    - { name: datastore, port: 8081 }
    - { name: bigtable, port: 8086 }
    - { name: datastore-443, port: 443, targetPort: 8081 } # Python's client dials no other
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: { name: strata }
spec: # a majority must stay
  maxUnavailable: 1
  selector: { matchLabels: { app: strata } }
---
apiVersion: apps/v1
kind: StatefulSet
metadata: { name: strata }
spec:
  replicas: 3
  podManagementPolicy: Parallel # no pod is ready before most of them run
  serviceName: strata-machines
  selector: { matchLabels: { app: strata } }
  minReadySeconds: 30 # an update goes on to the next machine when this one has caught up
  template:
    metadata: { labels: { app: strata } }
    spec:
      terminationGracePeriodSeconds: 120 # it stops its tasks in order
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - { topologyKey: kubernetes.io/hostname, labelSelector: { matchLabels: { app: strata } } }
      containers:
        - name: machine
          image: strata:1.5.0
          securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: [ALL] } }
          ports:
            - { name: datastore, containerPort: 8081 }
            - { name: bigtable, containerPort: 8086 }
          # There is no liveness probe. The clusteragent watches each task and restarts it alone; a probe would stop the whole machine.
          readinessProbe:
            exec: { command: [strata-kubernetes, ready, "8081"] } # Datastore's port; Bigtable's is 8086
            periodSeconds: 10
            timeoutSeconds: 5
          resources: { limits: { cpu: "2", memory: 4Gi } } # also reserved; the clusteragent stays within them
          volumeMounts:
            - { name: data, mountPath: /var/lib/strata }
  volumeClaimTemplates:
    - metadata: { name: data }
      spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 100Gi } } }
