#!/bin/sh
# Makes an authority and the certificates node, admin, backup and proxy, with OpenSSL 3. The nodes' certificate is valid for
# localhost and for each NAME, which is a host name or an address. A second run renews all four, with the same authority.
set -eu
if [ $# -lt 1 ]; then
  echo "usage: sh certificates.sh DIRECTORY [NAME...]" >&2
  exit 2
fi
umask 077
mkdir -p "$1"
cd "$1"
shift
chmod 700 .

names=DNS:localhost,IP:127.0.0.1
for name in "$@"; do
  case $name in
    *:*) names=$names,IP:$name ;;
    *[!0-9.]*) names=$names,DNS:$name ;;
    *) names=$names,IP:$name ;;
  esac
done

request() {
  file=$1
  shift
  said=$(openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc -keyout "$file.key" -out "$file.crt" "$@" 2>&1) || {
    echo "$said" >&2
    exit 1
  }
}

issue() {
  request "$@" -days 365 -CA ca.crt -CAkey ca.key -addext basicConstraints=CA:FALSE
}

[ -f ca.crt ] || request ca -days 3650 -subj /CN=envelopedb-authority -addext keyUsage=critical,keyCertSign
issue node -subj /CN=envelopedb-node -addext "subjectAltName=$names"
issue admin -subj /CN=admin
issue backup -subj /CN=backup
issue proxy -subj /CN=envelopedb-proxy
# A container reads these as another user. The directory keeps the users of this machine out.
chmod 644 ca.crt node.crt node.key
