{{- if include "grove.isEnabled" . }}
{{- $name := include "grove.clusterName" . }}
# The servers record the id of their cluster here, so that they start no empty one when volumes are lost.
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "grove.metadata" (list . "member" "-cluster") | nindent 2 }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "grove.metadata" (list . "member" "") | nindent 2 }}
---
# The servers read the number of replicas, and add and remove members to match it.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  {{- include "grove.metadata" (list . "member" "") | nindent 2 }}
rules:
  - {apiGroups: [apps], resources: [statefulsets], resourceNames: [{{ quote $name }}], verbs: [get]}
  - {apiGroups: [""], resources: [configmaps], resourceNames: [{{ $name }}-cluster], verbs: [get, patch]}
  # The servers read the address of a new pod, which DNS caches hide for a while.
  - {apiGroups: [""], resources: [pods], resourceNames: [{{ range until 5 }}{{ if . }}, {{ end }}{{ $name }}-{{ . }}{{ end }}], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  {{- include "grove.metadata" (list . "member" "") | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ quote $name }}}
subjects:
  - {kind: ServiceAccount, name: {{ quote $name }}}
{{- end }}
