#!/usr/bin/env bash
# Writes a chain of each kind with openssl, the authorities into trust.pem, and Java's verdicts into java.txt.
set -euo pipefail
cd "$(dirname "$0")"
rm -f -- *.pem
work=$(mktemp -d)
trap 'rm -r "$work"' EXIT
quietly() { "$@" 2>"$work/log" || { cat "$work/log" >&2; return 1; }; }

# issue NAME ISSUER EXTENSIONS [OPTIONS OF THE SIGNATURE]. Without extensions OpenSSL up to 3.1 writes version 1.
# KEY, SUBJECT and DAYS change the certificate. The file NAME.chain has it and its issuers.
issue() {
  local file=$work/$1 issuer=$work/$2 key signer extensions=()
  case ${KEY:-P-256} in
    P-*) key=(ec -pkeyopt "ec_paramgen_curve:${KEY:-P-256}") ;;
    *) key=("$KEY") ;;
  esac
  signer=(-CA "$issuer.crt" -CAkey "$issuer.key")
  [ "$1" != "$2" ] || signer=(-key "$file.key")
  [ -z "$3" ] || { tr ' ' '\n' <<<"$3" >"$file.ext"; extensions=(-extfile "$file.ext"); }
  quietly openssl req -new -newkey "${key[@]}" -nodes -subj "${SUBJECT:-/CN=$1}" -keyout "$file.key" -out "$file.csr"
  quietly openssl x509 -req -in "$file.csr" -days "${DAYS:-36500}" "${signer[@]}" "${extensions[@]}" "${@:4}" \
    -out "$file.crt"
  cat "$file.crt" >"$file.chain"
  [ "$1" = "$2" ] || [ -e "$issuer.trusted" ] || cat "$issuer.chain" >>"$file.chain"
}
trust() { cat "$work/$1.crt" >>trust.pem; touch "$work/$1.trusted"; }
root() { issue "$1" "$1" "${2-$CA}"; trust "$1"; }
peer() { issue "$@"; cp "$work/$1.chain" "$1.pem"; }
with_key() { peer "$@"; cat "$work/$1.key" >>"$1.pem"; }
# below NAME ISSUER EXTENSIONS: an intermediate authority and a peer of it
below() { issue "$1-authority" "$2" "$3"; DAYS='' peer "$1" "$1-authority" "${4:-$V3}"; }
CA=basicConstraints=critical,CA:TRUE V3=basicConstraints=CA:FALSE

root root
KEY=rsa:2048 root rsa
KEY=P-384 root p384
KEY=P-521 root p521
KEY=ed25519 root ed25519
KEY=rsa:1024 root short
DAYS=-1 root expired
root old ''
root unmarked "$V3"

with_key ordinary root subjectAltName=DNS:localhost,IP:127.0.0.1
SUBJECT=/O=Shop/CN=localhost KEY=rsa:2048 with_key version-1 root ''
SUBJECT=/CN=localhost peer common-name-beside-dns root subjectAltName=DNS:other.example
SUBJECT=/CN=127.0.0.1 peer address-as-common-name root "$V3"
peer marked-as-authority root "$CA"
peer any-usage root extendedKeyUsage=anyExtendedKeyUsage
with_key only-server root extendedKeyUsage=serverAuth
peer only-client root extendedKeyUsage=critical,clientAuth
peer netscape-server root nsCertType=server
peer no-digital-signature root keyUsage=keyAgreement
peer critical-policies root certificatePolicies=critical,1.2.3.4
peer critical-unknown root 1.2.3.4=critical,ASN1:NULL
DAYS=-1 peer expired-peer root "$V3"
KEY=P-521 peer key-p521 root "$V3"
KEY=rsa:1024 peer key-rsa-1024 root "$V3"
peer p256-sha512 root "$V3" -sha512
peer p384-sha512 p384 "$V3" -sha512
peer p521-sha256 p521 "$V3" -sha256
peer p521-sha512 p521 "$V3" -sha512
peer signed-ed25519 ed25519 "$V3"
peer pss-longest-salt rsa "$V3" -sigopt rsa_padding_mode:pss -sigopt rsa_pss_saltlen:max
peer pss-usual-salt rsa "$V3" -sha384 -sigopt rsa_padding_mode:pss -sigopt rsa_pss_saltlen:digest
peer sha1 rsa "$V3" -sha1
peer root-rsa-1024 short "$V3"
peer root-expired expired "$V3"
peer root-version-1 old "$V3"
peer root-no-authority unmarked "$V3"
with_key stranger stranger "$V3"
SUBJECT=/CN=root issue twin twin "$CA"
touch "$work/twin.trusted"
peer root-of-the-same-name twin "$V3"
DAYS=-1 peer trusted-itself trusted-itself keyUsage=keyAgreement
trust trusted-itself
issue other other "$CA"
issue trusted-client other ''
trust trusted-client
peer issued-by-trusted-client trusted-client "$V3"

below intermediate root "$CA,pathlen:0"
below path-too-long intermediate-authority "$CA"
below issued-by-peer root "$V3"
below issued-by-version-1 root ''
below intermediate-without-signing root "$CA keyUsage=digitalSignature"
below intermediate-for-mail root "$CA extendedKeyUsage=emailProtection"
DAYS=-1 below intermediate-expired root "$CA"
below name-permitted root "$CA nameConstraints=critical,permitted;DNS:shop.example" subjectAltName=DNS:a.shop.example
peer name-forbidden name-permitted-authority subjectAltName=DNS:a.shop.example,DNS:localhost
SUBJECT=/CN=localhost peer common-name-forbidden name-permitted-authority ''
issue lower rsa "$CA"
issue lowest lower "$CA"
issue disordered lowest "$V3"
cat "$work"/{disordered,stranger,lower,lowest}.crt >disordered.pem

java Verdicts.java >java.txt
