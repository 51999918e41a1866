# The servers record the id of their cluster here, so that they start no empty one when volumes are lost.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}-cluster
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ quote .Release.Name }}
---
# The servers read the number of replicas, and add and remove members to match it.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ quote .Release.Name }}
rules:
  - {apiGroups: [apps], resources: [statefulsets], resourceNames: [{{ quote .Release.Name }}], verbs: [get]}
  - {apiGroups: [""], resources: [configmaps], resourceNames: [{{ .Release.Name }}-cluster], verbs: [get, patch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ quote .Release.Name }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ quote .Release.Name }}}
subjects:
  - {kind: ServiceAccount, name: {{ quote .Release.Name }}}
