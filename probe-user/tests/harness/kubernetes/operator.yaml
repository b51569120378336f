# Two pods with the traits that CloudNativePG gives its own: the standby replicates through the Service db-rw, the superuser has no password and
# logs in as the system's user, applications have a Secret, and the kubelet probes a port of the instance manager. Nothing fails over.
apiVersion: v1
kind: Secret
metadata: {name: db-app}
stringData: {username: app, user: app, password: of-the-application, dbname: app}
---
apiVersion: v1
kind: Service
metadata: {name: db-rw}
spec:
  selector: {cnpg.io/cluster: db, cnpg.io/instanceRole: primary}
  ports: [{name: postgres, port: 5432}]
---
apiVersion: v1
kind: List
items:
  - apiVersion: v1
    kind: Pod
    metadata:
      name: db-1
      labels: {cnpg.io/cluster: db, cnpg.io/instanceRole: primary}
    spec: &instance
      terminationGracePeriodSeconds: 1
      dnsPolicy: Default
      securityContext: {runAsNonRoot: true, runAsUser: 999, runAsGroup: 999}
      containers:
        - name: postgres
          image: netsplit.test/busybox:1
          ports: [{name: postgresql, containerPort: 5432}, {name: status, containerPort: 8000}]
          startupProbe: {tcpSocket: {port: status}, periodSeconds: 1, failureThreshold: 120}
          livenessProbe: {tcpSocket: {port: status}, periodSeconds: 1, timeoutSeconds: 1, failureThreshold: 4}
          env: [{name: PGDATA, value: /home/postgres/pgdata/data}]
          command:
            - sh
            - -ec
            - |
              PATH=$PATH:/usr/lib/postgresql/$(ls /usr/lib/postgresql | sort -n | tail -n 1)/bin
              if [ -e $PGDATA ]; then rm -f $PGDATA/postmaster.pid /var/run/postgresql/.s.*
              elif [ $HOSTNAME = db-2 ]; then until pg_basebackup -h $DB_RW_SERVICE_HOST -R -c fast -N -D $PGDATA; do sleep 1; done
              else
                initdb --no-sync --locale C --wal-segsize 1 --auth-local peer
                printf '%s\n' 'local all all peer' 'host replication all all trust' 'host all all all scram-sha-256' > $PGDATA/pg_hba.conf
                printf '%s\n' "CREATE ROLE app LOGIN PASSWORD 'of-the-application'" 'CREATE DATABASE app OWNER app' | postgres --single postgres
              fi
              httpd -p 8000
              exec postgres -h '*' -F -c shared_buffers=16MB -c wal_keep_size=64MB -c wal_retrieve_retry_interval=1s
          volumeMounts:
            - {name: data, mountPath: /home/postgres/pgdata}
            - {name: libraries, mountPath: /usr/lib, readOnly: true}
            - {name: shared, mountPath: /usr/share, readOnly: true}
      volumes:
        - {name: data, emptyDir: {}}
        - {name: libraries, hostPath: {path: /usr/lib}}
        - {name: shared, hostPath: {path: /usr/share}}
  - apiVersion: v1
    kind: Pod
    metadata:
      name: db-2
      labels: {cnpg.io/cluster: db, cnpg.io/instanceRole: replica}
    spec: *instance
