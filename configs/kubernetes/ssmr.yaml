# Three ssmr nodes. Create the Secrets ssmr-certs and ssmr-password, and set the image first; see docs/guides/deployment.md.
apiVersion: v1
kind: ConfigMap
metadata:
  name: ssmr
data:
  ssmr.yaml: |
    data-dir: /var/lib/ssmr/data
    listen: ":5433"
    http-listen: ":8433"
    cluster:
      listen: ":5441"
      nodes:
        - {name: ssmr-0, address: "ssmr-0.ssmr-nodes:5441"}
        - {name: ssmr-1, address: "ssmr-1.ssmr-nodes:5441"}
        - {name: ssmr-2, address: "ssmr-2.ssmr-nodes:5441"}
    tls:
      dir: /etc/ssmr/certs
    access:
      - hostssl all all all scram-sha-256
    limits:
      memory: 60%  # of the container's limit
    log:
      format: json
---
# Gives each pod the host name under which the other nodes reach it.
apiVersion: v1
kind: Service
metadata:
  name: ssmr-nodes
spec:
  clusterIP: None
  # No pod is ready until it has reached the others, so the names must resolve before that.
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: ssmr
  ports:
    - {name: cluster, port: 5441, targetPort: cluster}
    - {name: http, port: 8433, targetPort: http}
---
# Sends clients to the pods that are ready.
apiVersion: v1
kind: Service
metadata:
  name: ssmr
spec:
  selector:
    app.kubernetes.io/name: ssmr
  ports:
    - {name: sql, port: 5433, targetPort: sql}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: ssmr
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: ssmr
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: ssmr
spec:
  serviceName: ssmr-nodes
  # A new cluster needs the pods in cluster.nodes. Before you change this, read "Add and remove nodes" in the guide.
  replicas: 3
  # By default, Kubernetes would wait for ssmr-0 to be ready, and ssmr-0 would wait for the other pods.
  podManagementPolicy: Parallel
  # A rolling update gives each restarted node this long to catch up before it stops the next one.
  minReadySeconds: 30
  selector:
    matchLabels:
      app.kubernetes.io/name: ssmr
  template:
    metadata:
      labels:
        app.kubernetes.io/name: ssmr
    spec:
      terminationGracePeriodSeconds: 40  # longer than preStop and timing.drain together
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      # One pod per machine. Delete this to try ssmr on a Kubernetes cluster with fewer than three.
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  app.kubernetes.io/name: ssmr
      containers:
        - name: ssmr
          image: registry.example.com/ssmr:0.2.0
          args: [--config=/etc/ssmr/config/ssmr.yaml]
          env:
            - name: SSMR_NODE
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
          ports:
            - {name: sql, containerPort: 5433}
            - {name: cluster, containerPort: 5441}
            - {name: http, containerPort: 8433}
          # SIGTERM closes the client port, so it must wait until the Service has stopped sending clients to this pod.
          lifecycle:
            preStop:
              exec: {command: [sleep, "10"]}
          # /healthz does not depend on other nodes. With /readyz here, losing the majority would restart every pod.
          livenessProbe:
            httpGet: {path: /healthz, port: http, scheme: HTTPS}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: http, scheme: HTTPS}
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 2
          resources:
            requests: {cpu: "1", memory: 4Gi}
            limits: {memory: 4Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/ssmr}
            - {name: config, mountPath: /etc/ssmr/config, readOnly: true}
            - {name: certs, mountPath: /etc/ssmr/certs, readOnly: true}
            - {name: password, mountPath: /etc/ssmr/secret, readOnly: true}  # see SSMR_PASSWORD_FILE in the image
            - {name: tmp, mountPath: /tmp}  # for the sockets of plugins
      volumes:
        - name: config
          configMap: {name: ssmr}
        - name: certs
          secret: {secretName: ssmr-certs, defaultMode: 288}  # 0440
        # A cluster that has a password does not need this Secret. A new cluster admits no client until it exists.
        - name: password
          secret: {secretName: ssmr-password, defaultMode: 288, optional: true}
        - name: tmp
          emptyDir: {}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 50Gi}
