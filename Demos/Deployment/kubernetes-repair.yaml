# An idle pod with the volume, the user and the secrets of one server of kubernetes.yaml, for a repair or a restore.
apiVersion: v1
kind: Pod
metadata:
  name: conclave-repair
spec:
  automountServiceAccountToken: false
  terminationGracePeriodSeconds: 1
  securityContext:
    runAsNonRoot: true
    fsGroup: 10001
    fsGroupChangePolicy: OnRootMismatch
    seccompProfile: {type: RuntimeDefault}
  containers:
    - name: conclave
      image: registry.example/conclave:VERSION
      command: [sleep, infinity]
      securityContext: {readOnlyRootFilesystem: true, allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
      volumeMounts:
        - {name: data, mountPath: /data}
        - {name: secrets, mountPath: /secrets, readOnly: true}
        - {name: tmp, mountPath: /tmp}
  volumes:
    - {name: tmp, emptyDir: {}} # for the backup of a restore
    - {name: data, persistentVolumeClaim: {claimName: data-conclave-SERVER}}
    - {name: secrets, secret: {secretName: conclave, defaultMode: 0440}}
