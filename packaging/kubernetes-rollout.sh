#!/bin/sh
# Replaces the pods of kubernetes.yaml that do not have its current image and settings, and waits until all are ready.
# It evicts them, so the disruption budget decides which pod may stop, and the others remain a majority.
# Arguments are passed to kubectl, for example `--namespace shop`. You can interrupt it, and run it again.
set -eu

# Without the budget, every eviction would be allowed.
namespace=$(kubectl "$@" get poddisruptionbudget zonemq --output 'jsonpath={.metadata.namespace}')
generation=$(kubectl "$@" get statefulset zonemq --output 'jsonpath={.metadata.generation}')
kubectl "$@" wait statefulset/zonemq --for "jsonpath={.status.observedGeneration}=$generation" >/dev/null

reported=""
while :; do
    wanted=$(kubectl "$@" get statefulset zonemq --output 'jsonpath={.spec.replicas} {.status.updateRevision}')
    pods=$(kubectl "$@" get pods --selector app=zonemq,statefulset.kubernetes.io/pod-name --no-headers --ignore-not-found \
        --output 'custom-columns=:metadata.name,:metadata.uid,:metadata.labels.controller-revision-hash,:status.conditions[?(@.type=="Ready")].status,:metadata.deletionTimestamp')
    finished=0 waiting=""
    while read -r name uid revision ready deleted; do
        if [ -z "$name" ]; then
            continue
        elif [ "$deleted" != "<none>" ]; then
            waiting="$waiting $name is stopping."
        elif [ "$revision" != "${wanted#* }" ]; then
            # With the uid, a pod that has been replaced meanwhile is not evicted again.
            eviction='{"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": "'$name'"},
                "deleteOptions": {"preconditions": {"uid": "'$uid'"}}}'
            path=/api/v1/namespaces/$namespace/pods/$name/eviction
            if response=$(echo "$eviction" | kubectl "$@" create --raw "$path" --filename - 2>&1); then
                echo "Evicted $name."
                continue
            fi
            case $response in
            *"disruption budget"*) waiting="$waiting $name must keep running for the majority." ;;
            *"(Conflict)"* | *"(NotFound)"* | *"(TooManyRequests)"*) ;;
            *) echo "$0: cannot evict $name: $response" >&2 && exit 1 ;;
            esac
        elif [ "$ready" != True ]; then
            waiting="$waiting $name is not ready."
        else
            finished=$((finished + 1))
        fi
    done <<PODS
$pods
PODS
    [ "$finished" != "${wanted% *}" ] || break
    [ -z "$waiting" ] || [ "$waiting" = "$reported" ] || echo "Waiting:$waiting"
    reported=$waiting
    sleep 1
done
echo "All $finished pods are up to date and ready."
