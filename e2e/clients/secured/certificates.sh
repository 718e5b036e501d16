#!/bin/bash
# Writes an authority, its certificates and their stores into the working directory. NAME.pem has the key and the certificate.
set -euo pipefail
key=(-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes)
openssl req -x509 "${key[@]}" -subj /CN=authority -addext keyUsage=keyCertSign -keyout ca.key -out ca.crt
touch issued
printf '%s\n' '[ca]' default_ca=ca database=issued rand_serial=yes serial=serial new_certs_dir=. default_md=sha256 policy=policy \
  '[policy]' commonName=supplied > ca.conf

issue() { # NAME HOSTS VALIDITY...
  openssl req "${key[@]}" -subj "/CN=$1" -keyout "$1.key" -out "$1.csr"
  openssl ca -batch -notext -config ca.conf -cert ca.crt -keyfile ca.key -in "$1.csr" -out "$1.crt" -extfile <(echo "subjectAltName=$2") "${@:3}"
  cat "$1.key" "$1.crt" > "$1.pem"
  openssl pkcs12 -export -in "$1.pem" -out "$1.p12" -passout pass:keystore-secret
}
issue broker DNS:localhost,IP:127.0.0.1 -days 30
issue misnamed DNS:other.example -days 30
issue client DNS:client.example -days 30
issue expired DNS:localhost,IP:127.0.0.1 -startdate 200101000000Z -enddate 200102000000Z

keytool -importcert -noprompt -file ca.crt -storetype JKS -keystore trust.jks -storepass truststore-secret
