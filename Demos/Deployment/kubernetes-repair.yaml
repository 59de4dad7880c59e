# An idle pod with the volume, the user and the secrets of one server of kubernetes.yaml, for the commands of a repair.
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
  volumes:
    - {name: data, persistentVolumeClaim: {claimName: data-conclave-SERVER}}
    - {name: secrets, secret: {secretName: conclave, defaultMode: 0440}}
