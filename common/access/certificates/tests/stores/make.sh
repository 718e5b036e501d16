#!/usr/bin/env bash
# Writes the key stores and trust stores of the tests with keytool and openssl. All have the same key and certificates.
set -euo pipefail
cd "$(dirname "$0")"
rm -f -- *.jks *.p12 *.pem
work=$(mktemp -d)
trap 'rm -r "$work"' EXIT
quietly() { "$@" >"$work/log" 2>&1 || { cat "$work/log" >&2; return 1; }; }

quietly openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 36500 -subj '/CN=Klamm test authority' \
  -keyout "$work/ca.key" -out trust.pem
quietly openssl req -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj '/O=Klamm/CN=broker' -keyout "$work/key" -out "$work/request"
quietly openssl x509 -req -in "$work/request" -days 36500 -CA trust.pem -CAkey "$work/ca.key" -CAcreateserial -CAserial "$work/serial" -out "$work/broker.crt" \
  -extfile <(echo 'subjectAltName=DNS:localhost,IP:127.0.0.1')
cat "$work/key" "$work/broker.crt" trust.pem >plain.pem
pem() { { openssl pkcs8 -topk8 -in "$work/key" -passout pass:key-password "${@:2}"; cat "$work/broker.crt" trust.pem; } >"$1"; }
pem aes.pem -v2 aes-256-cbc
pem 3des.pem -v1 PBE-SHA1-3DES

p12() { quietly openssl pkcs12 -export -name broker -inkey "$work/key" -in "$work/broker.crt" -certfile trust.pem -passout pass:store-password "${@:2}" -out "$1"; }
p12 openssl.p12
p12 openssl-legacy.p12 -legacy
quietly openssl pkcs12 -export -nokeys -in trust.pem -passout pass:store-password -out openssl-trust.p12

import() { quietly keytool -importkeystore -srckeystore openssl.p12 -srcstorepass store-password -deststorepass store-password -destkeystore "$@"; }
import keytool.p12 -deststoretype PKCS12
import keytool-legacy.p12 -deststoretype PKCS12 -J-Dkeystore.pkcs12.legacy
import keytool.jks -deststoretype JKS -srcalias broker -destalias broker -srckeypass store-password -destkeypass key-password
trust() { quietly keytool -importcert -noprompt -alias authority -file trust.pem -storepass store-password -keystore "$@"; }
trust keytool-trust.p12 -storetype PKCS12
trust keytool-trust.jks -storetype JKS
trust keytool.jks
trust keytool.p12

# Java generates keys on elliptic curves without their public part.
quietly keytool -genkeypair -alias broker -keyalg EC -groupname secp384r1 -dname CN=broker -validity 36500 -storepass store-password \
  -keystore generated.p12
