{{/* "true" on OpenShift, and otherwise empty. */}}
{{- define "sluice.onOpenShift" -}}
{{- if .Capabilities.APIVersions.Has "security.openshift.io/v1" }}true{{ end -}}
{{- end -}}

{{/* The annotations that nodes and gateways share, as YAML. */}}
{{- define "sluice.podAnnotations" -}}
{{- if include "sluice.onOpenShift" . -}}
{{- /* The constraint anyuid would take precedence where it is granted, and sets no group for the Secrets. */ -}}
openshift.io/required-scc: restricted-v2
{{- end -}}
{{- end -}}

{{/* The fields of a pod that nodes and gateways share. */}}
{{- define "sluice.podSettings" -}}
automountServiceAccountToken: false
# Kubernetes would set SLUICE_* variables for the Services, and Sluice would read them as flags.
enableServiceLinks: false
securityContext:
  runAsNonRoot: true
  {{- if not (include "sluice.onOpenShift" .) }}{{/* OpenShift assigns IDs from the namespace's range. */}}
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  {{- end }}
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ . }}
  {{- end }}
{{- end }}
{{- end -}}

{{- define "sluice.containerSecurity" -}}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]
{{- end -}}

{{- define "sluice.dnsEgress" -}}
# DNS, to any server.
- ports:
    - {port: 53, protocol: UDP}
    - {port: 53, protocol: TCP}
    {{- if include "sluice.onOpenShift" . }}
    - {port: 5353, protocol: UDP}
    - {port: 5353, protocol: TCP}
    {{- end }}
{{- end -}}
