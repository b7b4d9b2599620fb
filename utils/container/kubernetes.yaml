# A ring of three nodes. Set `image` to your build of the Dockerfile, and create
# the secret from the two files of deployment.md:
#
#   kubectl create secret generic kula \
#       --from-file=ring.secret --from-file=password.conf
#   kubectl apply -f kubernetes.yaml
#
# Clients connect to kula:6379.
apiVersion: v1
kind: ConfigMap
metadata:
  name: kula
data:
  kula.conf: |
    port 6379
    bind *
    bus-bind *
    admin-bind *
    admin-port 8379
    include /run/kula/password.conf
    ring-secret-file /run/kula/ring.secret
    ring-seeds kula-nodes:16379
    bootstrap-expect 3
    appendonly yes
    maxmemory-policy allkeys-lru
---
apiVersion: v1
kind: Service
metadata:
  name: kula
spec:
  selector: {app.kubernetes.io/name: kula}
  ports:
    - {name: client, port: 6379}
---
# Nodes find each other through this name, before any of them is ready.
apiVersion: v1
kind: Service
metadata:
  name: kula-nodes
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: kula}
  ports:
    - {name: bus, port: 16379}
    - {name: admin, port: 8379}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: kula
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: kula}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: kula
spec:
  serviceName: kula-nodes
  replicas: 3
  podManagementPolicy: Parallel
  minReadySeconds: 10
  selector:
    matchLabels: {app.kubernetes.io/name: kula}
  template:
    metadata:
      labels: {app.kubernetes.io/name: kula}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 120
      securityContext:
        runAsNonRoot: true
        fsGroup: 10001
        # Otherwise every start makes the data files group-writable.
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app.kubernetes.io/name: kula}
      containers:
        - name: kula
          image: kula
          imagePullPolicy: IfNotPresent
          args:
            - /etc/kula/kula.conf
            - --node-name
            - $(POD_NAME)
            - --announce-address
            - $(POD_NAME).kula-nodes
            - --rack
            - $(HOST_NAME)
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: HOST_NAME
              valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
          ports:
            - {name: client, containerPort: 6379}
            - {name: admin, containerPort: 8379}
            - {name: bus, containerPort: 16379}
          livenessProbe:
            httpGet: {path: /healthz, port: admin}
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: admin}
            periodSeconds: 2
          lifecycle:
            # In a rolling update, wait for the previous node to catch up.
            preStop:
              exec:
                command:
                  - sh
                  - -c
                  - >-
                    REDISCLI_AUTH=$(cut -d ' ' -f 2 /run/kula/password.conf)
                    kula-ctl -p 6379 safe-to-stop "$POD_NAME" --wait=60
          resources:
            # maxmemory is 80 % of the memory limit. There is a worker per CPU.
            requests: {cpu: "1", memory: 1Gi}
            limits: {cpu: "2", memory: 1Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: config, mountPath: /etc/kula}
            - {name: secrets, mountPath: /run/kula}
      volumes:
        - name: config
          configMap: {name: kula}
        - name: secrets
          secret: {secretName: kula, defaultMode: 0440}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 10Gi}
