# Three Patroni pods, pg-0 to pg-2, with Kubernetes as their store. The manifest fits any namespace.
#
# The image has only busybox. PostgreSQL, Python and Patroni are mounted from the node.
apiVersion: v1
kind: ServiceAccount
metadata: {name: patroni}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: patroni}
rules:
  - apiGroups: [""]
    resources: [configmaps]
    verbs: [create, get, list, patch, update, watch, delete]
  - apiGroups: [""]
    resources: [pods]
    verbs: [get, list, patch, update, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: patroni}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: patroni}
subjects: [{kind: ServiceAccount, name: patroni}]
---
apiVersion: v1
kind: Service
metadata:
  name: pg
  labels: {application: patroni, cluster-name: pg}
spec:
  selector: {application: patroni, cluster-name: pg, role: primary}
  ports: [{name: postgresql, port: 5432}]
---
apiVersion: v1
kind: Service
metadata:
  name: pg-replicas
  labels: {application: patroni, cluster-name: pg}
spec:
  selector: {application: patroni, cluster-name: pg, role: replica}
  ports: [{name: postgresql, port: 5432}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: pg}
spec:
  replicas: 3
  podManagementPolicy: Parallel
  selector:
    matchLabels: {application: patroni, cluster-name: pg}
  template:
    metadata:
      labels: {application: patroni, cluster-name: pg}
    spec:
      serviceAccountName: patroni
      terminationGracePeriodSeconds: 5
      # The node has no DNS server.
      dnsPolicy: Default
      securityContext: {runAsNonRoot: true, runAsUser: 999, runAsGroup: 999}
      containers:
        - name: postgres
          image: netsplit.test/busybox:1
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
          ports:
            - {name: postgresql, containerPort: 5432}
            - {name: patroni, containerPort: 8008}
          readinessProbe:
            httpGet: {path: /readiness, port: 8008}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 3
          command:
            - sh
            - -c
            - |
              cat > /home/postgres/patroni.yml <<END
              bootstrap:
                dcs:
                  ttl: 20
                  loop_wait: 1
                  retry_timeout: 3
                  postgresql:
                    use_pg_rewind: true
                    parameters: {shared_buffers: 16MB, wal_keep_size: 64MB, wal_retrieve_retry_interval: 1s}
                initdb: [data-checksums, no-sync, {encoding: UTF8}, {locale: C}, {wal-segsize: "1"}]
              restapi:
                listen: 0.0.0.0:8008
                connect_address: $PATRONI_KUBERNETES_POD_IP:8008
              postgresql:
                listen: 0.0.0.0:5432
                connect_address: $PATRONI_KUBERNETES_POD_IP:5432
                data_dir: /home/postgres/pgdata/data
                bin_dir: /usr/lib/postgresql/$(ls /usr/lib/postgresql | sort -n | tail -n 1)/bin
                use_unix_socket: true
                basebackup: {checkpoint: fast}
                parameters: {unix_socket_directories: /var/run/postgresql}
                pg_hba:
                  - local all all trust
                  - local replication all trust
                  - host all all all scram-sha-256
                  - host replication replicator all scram-sha-256
              END
              exec patroni /home/postgres/patroni.yml
          env:
            - {name: PATH, value: "/var/lib/netsplit/patroni/@PATRONI@/bin:/usr/bin:/bin"}
            - {name: PATRONI_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: PATRONI_KUBERNETES_NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
            - {name: PATRONI_KUBERNETES_POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
            - {name: PATRONI_KUBERNETES_LABELS, value: "{application: patroni}"}
            - {name: PATRONI_KUBERNETES_SCOPE_LABEL, value: cluster-name}
            - {name: PATRONI_SCOPE, value: pg}
            - {name: PATRONI_SUPERUSER_USERNAME, value: postgres}
            - {name: PATRONI_SUPERUSER_PASSWORD, value: test-superuser}
            - {name: PATRONI_REPLICATION_USERNAME, value: replicator}
            - {name: PATRONI_REPLICATION_PASSWORD, value: test-replicator}
          volumeMounts:
            - name: data
              mountPath: /home/postgres/pgdata
              subPathExpr: $(PATRONI_KUBERNETES_NAMESPACE)/$(PATRONI_NAME)
            - {name: libraries, mountPath: /usr/lib, readOnly: true}
            - {name: shared, mountPath: /usr/share, readOnly: true}
            - {name: python, mountPath: /usr/bin/python3, readOnly: true}
            - {name: patroni, mountPath: /var/lib/netsplit/patroni, readOnly: true}
      volumes:
        - {name: data, hostPath: {path: /var/lib/volumes}}
        - {name: libraries, hostPath: {path: /usr/lib}}
        - {name: shared, hostPath: {path: /usr/share}}
        - {name: python, hostPath: {path: /usr/bin/python3}}
        - {name: patroni, hostPath: {path: /run/node/patroni}}
