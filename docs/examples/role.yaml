# The rights that netsplit needs, all in the namespace of the pods. Replace `dba` with the name of your user.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: netsplit
rules:
  - apiGroups: [""]
    resources: [pods]
    verbs: [get, list, watch]
  # Only the step `delete_pod` needs this rule.
  - apiGroups: [""]
    resources: [pods]
    verbs: [delete]
  - apiGroups: [""]
    resources: [pods/ephemeralcontainers]
    verbs: [patch]
  - apiGroups: [""]
    resources: [pods/exec]
    verbs: [create, get]
  - apiGroups: [""]
    resources: [pods/log]
    verbs: [get]
  - apiGroups: [""]
    resources: [services]
    verbs: [get, list]
  # With this rule, a report names the probe that has caused a restart.
  - apiGroups: [""]
    resources: [events]
    verbs: [list]
  - apiGroups: [discovery.k8s.io]
    resources: [endpointslices]
    verbs: [get, list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: netsplit
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: netsplit
subjects:
  - apiGroup: rbac.authorization.k8s.io
    kind: User
    name: dba
