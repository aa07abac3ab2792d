# Tells the cluster to have at most $REPLICAS members, through the first founder that works. Founders never leave.
tls=/etc/envelopedb/tls
login="--tls-ca $tls/ca.crt --tls-cert $tls/tls.crt --tls-key $tls/tls.key"
is_ready() {
  node -e 'fetch(process.argv[1], { signal: AbortSignal.timeout(5000) }).then(({ ok }) => process.exit(ok ? 0 : 1), () => process.exit(1))' \
    "http://${1%:*}:9101/readyz"
}
for node in $FOUNDERS; do
  if is_ready "$node"; then
    if ! envelopedb cli "$node" $login INFO replication | grep -q '^standby_source:'; then
      exec envelopedb member shrink "$REPLICAS" --node "$node" $login
    fi
    # A standby has no members.
    [ "$IS_STANDBY" = false ] || exit 0
    echo "refused: $node is still a standby. Promote it before you clear standby.of" >&2
    exit 1
  fi
done
if getent hosts "$FIRST_LEAVING" >/dev/null; then
  echo "refused: no founder is ready, so $FIRST_LEAVING cannot be drained" >&2
  exit 1
fi
# A cluster that is down must not block the upgrade or rollback that repairs it.
echo "no founder is ready, and no pod leaves"
