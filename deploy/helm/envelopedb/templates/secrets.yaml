{{- /*
Generates the passwords and certificates that are missing. They are hooks, and so no part of a revision: no upgrade, rollback or
uninstallation changes a secret that exists. They come before the hook that shrinks, which needs the nodes' certificate.
*/ -}}
{{- $name := include "envelopedb.name" . }}
{{- $secrets := dict }}
{{- $makesCertificates := not (or .Values.tls.existingSecret .Values.tls.certManager.enabled) }}

{{- if and (or $makesCertificates (not .Values.auth.existingSecret)) (not (include "envelopedb.seesCluster" .)) }}
{{- fail "Helm cannot see the cluster's secrets here, and new ones would replace them. For helm template and Argo CD, set auth.existingSecret, and tls.existingSecret or tls.certManager.enabled. For a preview, use --dry-run=server" }}
{{- end }}

{{- if not .Values.auth.existingSecret }}
{{- $secret := include "envelopedb.authSecret" . }}
{{- $data := (lookup "v1" "Secret" .Release.Namespace $secret).data | default dict }}
{{- range list "password" "backup-password" "metrics-password" }}
{{- if not (get $data .) }}
{{- $_ := set $secrets $secret (set $data . (randAlphaNum 32 | b64enc)) }}
{{- end }}
{{- end }}
{{- end }}

{{- if $makesCertificates }}
{{- $authority := (lookup "v1" "Secret" .Release.Namespace (.Values.tls.authoritySecret | default (printf "%s-ca" $name))).data }}
{{- if not $authority }}
{{- with .Values.tls.authoritySecret }}
{{- fail (printf "tls.authoritySecret names %s, which this namespace lacks" .) }}
{{- end }}
{{- range $secret, $_ := include "envelopedb.certificates" . | fromYaml }}
{{- if lookup "v1" "Secret" $.Release.Namespace $secret }}
{{- fail (printf "the secret %s exists without its authority %s-ca: bring that back, or name the first as an existingSecret" $secret $name) }}
{{- end }}
{{- end }}
{{- /* A renewed certificate ends with its authority, so that lasts longer. */}}
{{- $made := genCA "envelopedb-authority" 36500 }}
{{- $authority = dict "tls.crt" (b64enc $made.Cert) "tls.key" (b64enc $made.Key) }}
{{- $_ := set $secrets (printf "%s-ca" $name) $authority }}
{{- end }}
{{- range $secret, $wanted := include "envelopedb.certificates" . | fromYaml }}
{{- if not (lookup "v1" "Secret" $.Release.Namespace $secret).data }}
{{- $signer := buildCustomCert (get $authority "tls.crt") (get $authority "tls.key") }}
{{- $made := genSignedCert $wanted.commonName (list "127.0.0.1" "::1") $wanted.dnsNames 3650 $signer }}
{{- $_ := set $secrets $secret (dict "ca.crt" (get $authority "tls.crt") "tls.crt" (b64enc $made.Cert) "tls.key" (b64enc $made.Key)) }}
{{- end }}
{{- end }}
{{- end }}

{{- range $secret, $data := $secrets }}
---
apiVersion: v1
kind: Secret
metadata:
  {{- include "envelopedb.metadata" (list $ "node" $secret) | nindent 2 }}
  annotations:
    helm.sh/hook: pre-install,pre-upgrade
    helm.sh/hook-weight: "-1"
    helm.sh/resource-policy: keep
type: {{ ternary "kubernetes.io/tls" "Opaque" (hasKey $data "tls.key") }}
data:
  {{- toYaml $data | nindent 2 }}
{{- end }}
