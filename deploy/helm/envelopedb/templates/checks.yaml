{{- /* Refuses the values that the schema cannot judge. It makes no object. */ -}}
{{- $replicas := int .Values.replicas }}
{{- $founders := int .Values.founders }}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace (include "envelopedb.name" .) }}
{{- $before := dig "metadata" "annotations" "envelopedb/founders" (toString $founders) . }}
{{- if ne $before (toString $founders) }}
{{- fail (printf "founders cannot change from %s to %d, because their list names the cluster: change only replicas" $before $founders) }}
{{- end }}
{{- end }}
{{- if and .Values.guards (semverCompare "<1.30.0-0" .Capabilities.KubeVersion.Version) }}
{{- fail "the guards need Kubernetes 1.30. With guards=false, an upgrade can stop a node while another is down" }}
{{- end }}
{{- if lt $replicas $founders }}
{{- fail (printf "replicas (%d) cannot be below founders (%d). To begin with one node, install with both set to 1" $replicas $founders) }}
{{- end }}
{{- if and .Values.tls.existingSecret .Values.tls.certManager.enabled }}
{{- fail "set only one of tls.existingSecret and tls.certManager.enabled" }}
{{- end }}
{{- if and .Values.tls.existingSecret .Values.proxy.enabled (not .Values.proxy.existingSecret) }}
{{- fail "with tls.existingSecret, the proxy needs its certificate in proxy.existingSecret" }}
{{- end }}
{{- range $name, $address := dict "backup.to" .Values.backup.to "restore.from" .Values.restore.from "standby.of" .Values.standby.of }}
{{- if and (hasPrefix "/" $address) (not $.Values.backupStore.existingClaim) }}
{{- fail (printf "%s is a folder, so it needs a volume: set backupStore.existingClaim" $name) }}
{{- end }}
{{- end }}
{{- if and .Values.restore.at (not .Values.restore.from) }}
{{- fail "restore.at needs restore.from" }}
{{- end }}
{{- if and .Values.tls.authoritySecret (or .Values.tls.existingSecret .Values.tls.certManager.enabled) }}
{{- fail "tls.authoritySecret is only for the certificates that the chart makes" }}
{{- end }}
{{- if .Values.standby.of }}
{{- if .Values.restore.from }}
{{- fail "a standby takes its data from standby.of: clear restore.from" }}
{{- end }}
{{- if not .Values.auth.existingSecret }}
{{- fail "a standby has its primary's users, and would change their passwords after its promotion: name a copy of the primary's secret as auth.existingSecret" }}
{{- end }}
{{- if ne $replicas $founders }}
{{- fail (printf "a standby has exactly its founders: set replicas to %d, and raise it after the promotion" $founders) }}
{{- end }}
{{- end }}
