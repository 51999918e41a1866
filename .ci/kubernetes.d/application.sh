# shellcheck shell=bash
# shellcheck disable=SC2154 # judge.sh sets work

# application CHART ALIAS...: writes the chart $work/shop, which is Helm's example with a volume. It depends on CHART once for each alias.
application() {
  local alias
  rm -rf "$work/shop"
  helm create "$work/shop"
  cp -r "$1" "$work/shop/charts/grove"
  cat >"$work/shop/templates/claim.yaml" <<'YAML'
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: orders-{{ .Release.Name }}
  labels: {{- include "shop.labels" . | nindent 4 }}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
YAML
  echo dependencies: >>"$work/shop/Chart.yaml"
  for alias in "${@:2}"; do
    echo "  - {name: grove, version: '*', alias: $alias, condition: $alias.enabled}" >>"$work/shop/Chart.yaml"
  done
}
