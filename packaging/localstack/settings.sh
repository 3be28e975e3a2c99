# shellcheck shell=sh disable=SC2034 # The scripts that source this file use its variables.
# Reads LocalStack's variables, so that the server, its health check and the AWS CLI agree on port and region.

# GATEWAY_LISTEN is a list of addresses, whose ports are optional.
zonemq_port=${GATEWAY_LISTEN%%,*}
case $zonemq_port in
*:*[0-9]) zonemq_port=${zonemq_port##*:} ;;
*) zonemq_port=${EDGE_PORT:-4566} ;;
esac
zonemq_region=${AWS_DEFAULT_REGION:-${ZONEMQ_REGION:-$DEFAULT_REGION}}
zonemq_aws_config=${AWS_CONFIG_FILE:-$HOME/.aws/config}

# Without an endpoint, or with a profile that ignores it, clients would call AWS.
case $AWS_ENDPOINT_URL in
'' | http://localhost:4566) export AWS_ENDPOINT_URL="http://localhost:$zonemq_port" ;;
esac
export AWS_IGNORE_CONFIGURED_ENDPOINT_URLS=false

# Docker passes on the proxy of a company network, which cannot reach this container.
no_proxy=${no_proxy:-$NO_PROXY}
[ "$no_proxy" = '*' ] || no_proxy=${no_proxy:+$no_proxy,}localhost,127.0.0.1
export no_proxy
