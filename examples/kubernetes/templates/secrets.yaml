{{- define "grove.secretsPod" }}
{{- $name := include "grove.clusterName" . }}
{{- $ownsBackups := include "grove.ownsBackupClaim" . -}}
metadata:
  labels:
    {{- include "grove.labelsOfPod" (list . "secrets") | nindent 4 }}
spec:
  serviceAccountName: {{ $name }}-secrets
  restartPolicy: OnFailure
  {{- include "grove.pod" . | nindent 2 }}
  containers:
    - name: secrets
      {{- include "grove.jobContainer" . | nindent 6 }}
      env:
        - {name: POD_NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
      args:
        - init
        - secrets
        - --api=https://kubernetes.default.svc
        - --account=/var/run/secrets/kubernetes.io/serviceaccount
        - --login={{ $name }}-super=super
        {{- if not .Values.admin.existingSecret }}
        - --login={{ $name }}-admin=admin
        {{- end }}
        {{- if not (or .Values.tls.existingSecret .Values.tls.issuerRef) }}
        - --certificate={{ $name }}-tls
        - --hosts={{ include "grove.certifiedNames" (list . "$(POD_NAMESPACE)") }}
        {{- end }}
  {{- if $ownsBackups }}
      volumeMounts:
        - {name: backups, mountPath: /backups, readOnly: true}
  # Many storage classes make a volume only for its first pod. Without this one, 'helm --wait' would wait for the first backup.
  volumes:
    - {name: backups, persistentVolumeClaim: {claimName: {{ include "grove.backupClaim" . }}}}
  {{- end }}
{{- end }}
{{- if include "grove.isEnabled" . }}
{{- $name := include "grove.clusterName" . }}
{{- $pod := include "grove.secretsPod" . }}
# Makes the certificates and the passwords, unless their secrets exist. The servers wait for those.
apiVersion: batch/v1
kind: Job
metadata:
  {{- /* Kubernetes cannot change a job, so each revision has its own. */}}
  {{- include "grove.metadata" (list . "secrets" (print "-secrets-" (print .Release.Revision $pod | sha256sum | trunc 8))) | nindent 2 }}
spec:
  {{- with .Values.secretsJobTTL }}
  ttlSecondsAfterFinished: {{ . }}
  {{- end }}
  template:
    {{- $pod | nindent 4 }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "grove.metadata" (list . "secrets" "-secrets") | nindent 2 }}
---
# The job can neither read nor change a secret.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  {{- include "grove.metadata" (list . "secrets" "-secrets") | nindent 2 }}
rules:
  - {apiGroups: [""], resources: [secrets], verbs: [create]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  {{- include "grove.metadata" (list . "secrets" "-secrets") | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}-secrets}
subjects:
  - {kind: ServiceAccount, name: {{ $name }}-secrets}
{{- with .Values.tls.issuerRef }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  {{- include "grove.metadata" (list $ "secrets" "") | nindent 2 }}
spec:
  secretName: {{ include "grove.tlsSecret" $ }}
  issuerRef: {{ toJson . }}
  commonName: {{ quote $name }}
  {{- $names := include "grove.certifiedNames" (list $ $.Release.Namespace) | splitList "," }}
  {{- $addresses := list }}
  {{- range $.Values.tls.extraNames }}
    {{- if regexMatch "^[0-9.]+$" . }}{{ $names = without $names . }}{{ $addresses = append $addresses . }}{{ end }}
  {{- end }}
  dnsNames: {{ toJson $names }}
  {{- with $addresses }}
  ipAddresses: {{ toJson . }}
  {{- end }}
  # 40 days, because an alert fires at 30, where cert-manager would renew by default.
  renewBefore: 960h
  usages: [digital signature, server auth, client auth]
  privateKey: {algorithm: ECDSA, encoding: PKCS8}
{{- end }}
{{- end }}
