# Generated from charts/publication-operator: make chart
apiVersion: apps/v1
kind: Deployment
metadata:
  name: publication-operator
  namespace: "publication-system"
  labels:
    app.kubernetes.io/name: "publication-operator"
    app.kubernetes.io/instance: "publication-operator"
    app.kubernetes.io/version: "0.3.0"
spec:
  replicas: 2
  strategy:
    type: RollingUpdate
  selector:
    matchLabels:
      app.kubernetes.io/name: "publication-operator"
      app.kubernetes.io/instance: "publication-operator"
  template:
    metadata:
      labels:
        app.kubernetes.io/instance: publication-operator
        app.kubernetes.io/name: publication-operator
        app.kubernetes.io/version: 0.3.0
        istio.io/dataplane-mode: none
        kuma.io/sidecar-injection: disabled
        sidecar.istio.io/inject: "false"
      annotations:
        consul.hashicorp.com/connect-inject: "false"
        linkerd.io/inject: disabled
        sidecar.istio.io/inject: "false"
    spec:
      serviceAccountName: publication-operator
      automountServiceAccountToken: true
      enableServiceLinks: false
      terminationGracePeriodSeconds: 60
      securityContext:
        # Whose number the image says, or the platform: OpenShift gives each namespace its own.
        runAsNonRoot: true
        seccompProfile:
          type: RuntimeDefault
      # On different nodes where there are some.
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: "publication-operator"
              app.kubernetes.io/instance: "publication-operator"
      containers:
        - name: operator
          image: "publication-operator:0.3.0"
          imagePullPolicy: IfNotPresent
          args: [run, --listen, "[::]:8080"]
          env:
            - name: LOG_FORMAT
              value: "json"
            - name: RUST_LOG
              value: "info"
            - name: LEADER_ELECT
              value: "true"
            - name: LEASE_NAME
              value: "publication-operator"
            - name: LEASE_DURATION_SECONDS
              value: "15"
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
          ports:
            # Probes and metrics.
            - name: http
              containerPort: 8080
              protocol: TCP
          livenessProbe:
            httpGet:
              path: /livez
              port: http
            periodSeconds: 10
            timeoutSeconds: 3
            failureThreshold: 6
          readinessProbe:
            httpGet:
              path: /readyz
              port: http
            periodSeconds: 5
            timeoutSeconds: 3
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          resources:
            limits:
              memory: 256Mi
            requests:
              cpu: 50m
              memory: 64Mi
