{{- $name := include "strata.name" . }}
{{- if lt (int .Values.replicas) 3 }}
{{- fail "replicas must be at least 3, so that any one machine may fail" }}
{{- end }}
{{- range .Values.extraVolumes }}
{{- if has .name (list "data" "tmp" "manager-tmp" "account" "tls") }}
{{- fail (printf "the chart has a volume %s of its own: choose another name in extraVolumes" .name) }}
{{- end }}
{{- end }}
{{- $probe := list "strata-kubernetes" "ready" }}
{{- range .Values.readyWith | default (list "datastore") }}
{{- $port := get (dict "datastore" "8081" "bigtable" "8086") (toString .) }}
{{- $probe = append $probe (required "readyWith may list datastore and bigtable" $port) }}
{{- end }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- include "strata.labels" . | nindent 4 }}
spec:
  replicas: {{ int .Values.replicas }}
  podManagementPolicy: Parallel # no pod is ready before most of them run
  serviceName: {{ $name }}-machines
  minReadySeconds: {{ int .Values.minReadySeconds }}
  selector:
    matchLabels: {{- include "strata.machineLabels" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "strata.machineLabels" . | nindent 8 }}
      annotations: {{ merge (dict "kubectl.kubernetes.io/default-container" "machine") .Values.podAnnotations | toJson }}
    spec:
      terminationGracePeriodSeconds: 120 # a machine stops its tasks in order
      {{- include "strata.pod" . | nindent 6 }}
        {{- range .Values.extraVolumes }}
        - {{ toJson . }}
        {{- end }}
      {{- if .Values.spreadBy }}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: {{ quote .Values.spreadBy }}
              labelSelector:
                matchLabels: {{- include "strata.machineLabels" . | nindent 18 }}
      {{- end }}
      initContainers:
        - name: enter
          args: [enter{{ with .Values.offlineUpgradeTo }}, {{ quote . }}{{ end }}]
          resources: {{ toJson .Values.resources }}
          {{- include "strata.manager" . | nindent 10 }}
            - { name: data, mountPath: /var/lib/strata }
            {{- range .Values.extraVolumeMounts }}
            - {{ toJson . }}
            {{- end }}
      containers:
        - name: machine
          {{- include "strata.container" . | nindent 10 }}
          resources: {{ toJson .Values.resources }}
          ports:
            - { name: datastore, containerPort: 8081 }
            - { name: bigtable, containerPort: 8086 }
            - { name: metrics, containerPort: 7339 }
          # There is no liveness probe. The clusteragent restarts a task alone, whereas a probe
          # would stop the whole machine.
          readinessProbe:
            exec: { command: {{ toJson $probe }} }
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 2
          lifecycle: # the Service stops sending new clients before the ports close
            preStop: { exec: { command: [sleep, "3"] } }
          volumeMounts:
            - { name: data, mountPath: /var/lib/strata }
            - { name: tmp, mountPath: /tmp }
            {{- range .Values.extraVolumeMounts }}
            - {{ toJson . }}
            {{- end }}
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        resources: { requests: { storage: {{ quote .Values.storage.size }} } }
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
  labels: {{- include "strata.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1 # the newest writes are on only two machines
  selector:
    matchLabels: {{- include "strata.machineLabels" . | nindent 6 }}
