#!/bin/sh
# The broker's image has this script under the names of three of Kafka's tools. It serves the calls that health checks,
# set-up containers and Testcontainers make, and refuses all others.
set -euf
tool=$(basename "$0" .sh)

refuse() {
  echo "$tool: this image has no Java tools, and does not support $1; \`klamm --help\` lists its commands" >&2
  exit 2
}

action='' topic='' if='' id='' options=''
while [ $# -gt 0 ]; do
  option=$1
  shift
  case $option in --*=*) set -- "${option#*=}" "$@"; option=${option%%=*} ;; esac
  case $option in
    --list | --describe | --create | --delete | format | random-uuid) action=${option#--}; continue ;;
    --if-not-exists | --if-exists) if=${option#--if-}; continue ;;
    --ignore-formatted) continue ;;
  esac
  [ $# -gt 0 ] || refuse "$option"
  case $tool,$option in
    *,--bootstrap-server) KLAMM_BOOTSTRAP=$(echo "$1" | sed 's|[A-Za-z_]*://||g'); export KLAMM_BOOTSTRAP ;;
    *,--command-config) export KLAMM_COMMAND_CONFIG="$1" ;;
    kafka-topics,--topic) topic=$1 ;;
    kafka-topics,--replication-factor) options="$options --replicas=$1" ;;
    kafka-topics,--partitions | kafka-topics,--config | kafka-storage,--add-scram) options="$options $option=$1" ;;
    kafka-storage,-t | kafka-storage,--cluster-id) id=$1 ;;
    kafka-storage,-c | kafka-storage,--config) ;; # the broker reads the variables itself
    *) refuse "$option" ;;
  esac
  shift
done

list() {
  table=$(klamm topics list) || exit
  echo "$table" | awk 'NR > 1 { print $1 }'
}

if [ -n "$if" ]; then
  names=$(list)
  if echo "$names" | grep -qxF -- "$topic"; then state=exists; else state=not-exists; fi
  [ "$if" = "$state" ] || exit 0
fi

# shellcheck disable=SC2086 # $options has several words
case $tool,$action in
  kafka-topics,list) list ;;
  kafka-topics,describe) if [ -n "$topic" ]; then klamm topics describe "$topic"; else klamm topics list; fi ;;
  kafka-topics,create | kafka-topics,delete) klamm topics "$action" "$topic" $options ;;
  kafka-broker-api-versions,) list >/dev/null && echo "${KLAMM_BOOTSTRAP:-localhost:9092} answers" ;;
  kafka-storage,random-uuid) head -c 16 /dev/urandom | base64 | tr -d = | tr +/ AB ;;
  kafka-storage,format) klamm-broker format --cluster-id="${CLUSTER_ID:-$id}" $options ;;
  *) refuse "this call" ;;
esac
