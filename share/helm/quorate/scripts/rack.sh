#!/bin/bash
# Reads the label $TOPOLOGY_KEY of this pod's Kubernetes node, for start.sh.
account=/etc/quorate/kubernetes
address=$KUBERNETES_SERVICE_HOST
if [[ $address = *:* ]]; then address="[$address]"; fi

node=$(printf '%s\r\n' "GET /api/v1/nodes/$KUBERNETES_NODE HTTP/1.0" \
    "Authorization: Bearer $(<$account/token)" \
    "Accept: application/json;as=PartialObjectMetadata;g=meta.k8s.io;v=v1" "" |
    timeout 60 openssl s_client -quiet -verify_quiet -ignore_unexpected_eof -verify_return_error \
        -CAfile $account/ca.crt -verify_ip "$KUBERNETES_SERVICE_HOST" \
        -connect "$address:$KUBERNETES_SERVICE_PORT")

labels=$(grep -oE '"labels":\{[^}]*' <<<"$node") || fail "$node"
[[ $labels =~ \""$TOPOLOGY_KEY"\":\"([^\"]+) ]] ||
    fail "the node $KUBERNETES_NODE has no label $TOPOLOGY_KEY"
echo "${BASH_REMATCH[1]}" >/run/quorate/rack
