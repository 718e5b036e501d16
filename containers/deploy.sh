#!/usr/bin/env bash
# Builds the images from this checkout, gives them to a Kubernetes cluster, and installs the operator.
set -euo pipefail
cd "$(dirname "$0")/.."

usage() {
  cat >&2 <<TEXT
Usage: $0 kind [NAME]          loads the images into this cluster of kind, which is created if it is missing
       $0 registry REGISTRY    pushes them, for example to registry.example.com/klamm, for kubectl's current context
TEXT
  exit 2
}

need() {
  for program; do
    command -v "$program" >/dev/null || { echo "$0: $program is missing; install it" >&2; exit 1; }
  done
}

version=$(sed -n 's/^appVersion: //p' charts/klamm/Chart.yaml)
placeholder=$(sed -n 's/^  registry: //p' charts/klamm/values.yaml)
case ${1:-},$# in
  kind,1 | kind,2)
    need docker kubectl kind
    cluster=${2:-kind} registry=$placeholder policy=IfNotPresent context=kind-$cluster
    clusters=$(kind get clusters)
    grep -qxF -- "$cluster" <<<"$clusters" || kind create cluster --name "$cluster"
    ;;
  registry,2)
    need docker kubectl
    # The tag stays the same between two builds, so the nodes must not use the operator that they have.
    cluster='' registry=${2%/} policy=Always context=$(kubectl config current-context)
    ;;
  *) usage ;;
esac

# The nodes may have another architecture than this machine. The request also fails early if the cluster is down.
architecture=$(kubectl --context "$context" get nodes --output 'jsonpath={.items[0].status.nodeInfo.architecture}')
revision=$(git rev-parse HEAD 2>/dev/null || echo unknown)
# Each build starts only as many compilers as fit into the memory that the running cluster leaves.
for name in operator broker connect worker; do
  image=$registry/klamm-$name:$version
  DOCKER_BUILDKIT=1 docker build --platform "linux/$architecture" --file "Dockerfile.$name" --tag "$image" \
    --build-arg "VERSION=$version" --build-arg "REVISION=$revision" .
  if [ -n "$cluster" ]; then kind load docker-image --name "$cluster" "$image"; else docker push "$image"; fi
done

operator=(--context "$context" --namespace klamm-system)
installed=$(kubectl "${operator[@]}" get deployment klamm-operator --ignore-not-found --output name)
sed -e "s|$placeholder|$registry|" -e "s|imagePullPolicy: IfNotPresent|imagePullPolicy: $policy|" \
  manifests/install.yaml | kubectl --context "$context" apply --server-side --filename -
[ -z "$installed" ] || kubectl "${operator[@]}" rollout restart deployment/klamm-operator
kubectl "${operator[@]}" rollout status deployment/klamm-operator --timeout 10m
echo "The operator runs. This starts a cluster: kubectl --context $context apply -f manifests/examples/quickstart.yaml"
