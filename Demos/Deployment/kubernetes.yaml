# Three servers on Kubernetes 1.31 or later. Needs the secret "conclave", with the keys password and cluster-secret.
apiVersion: v1
kind: Service
metadata:
  name: conclave # for clients: only servers that are ready
spec:
  selector: {app: conclave}
  ports: [{name: client, port: 7001}]
---
apiVersion: v1
kind: Service
metadata:
  name: conclave-peers # gives each server a name
spec:
  clusterIP: None
  publishNotReadyAddresses: true # no server is ready before they have found each other
  selector: {app: conclave}
  ports: [{name: peer, port: 7101}]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: conclave
spec:
  maxUnavailable: 1
  selector: {matchLabels: {app: conclave}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: conclave
spec:
  serviceName: conclave-peers
  replicas: 3 # must match --peers
  ordinals: {start: 1} # the ids of the servers
  podManagementPolicy: Parallel # a new cluster needs all founders
  updateStrategy: {type: OnDelete} # with Parallel, a rolling update stops a pod even while another is down
  selector: {matchLabels: {app: conclave}}
  template:
    metadata:
      labels: {app: conclave}
    spec:
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault} # the "restricted" level of Pod Security requires one
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: conclave}}}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          labelSelector: {matchLabels: {app: conclave}}
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway # DoNotSchedule would exclude machines without a zone
      containers:
        - name: conclave
          image: registry.example/conclave:VERSION
          args:
            - node
            - --id=$(ID)
            - --peers=1=conclave-1.conclave-peers:7101,2=conclave-2.conclave-peers:7101,3=conclave-3.conclave-peers:7101
            - --host=0.0.0.0 # for IPv6, write "--host=::" with the quotes
            # - --cluster-id=ID # after a restore
            - --client-port=7001
            - --http-port=7080
            - --data=/data
            - --password-file=/secrets/password
            - --cluster-secret-file=/secrets/cluster-secret
          env:
            - name: ID
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}}
          resources:
            requests: {cpu: 500m}
            limits: {memory: 1Gi} # the server reads this limit
          securityContext: {readOnlyRootFilesystem: true, allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          # The port opens when the data is loaded.
          startupProbe: {httpGet: {path: /livez, port: 7080}, periodSeconds: 2, failureThreshold: 300}
          livenessProbe: {httpGet: {path: /livez, port: 7080}, timeoutSeconds: 5, failureThreshold: 6}
          readinessProbe: {httpGet: {path: /readyz, port: 7080}, periodSeconds: 3, timeoutSeconds: 3}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: secrets, mountPath: /secrets, readOnly: true}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - {name: tmp, emptyDir: {}} # for backups
        - {name: secrets, secret: {secretName: conclave, defaultMode: 0440}}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 10Gi}}}
