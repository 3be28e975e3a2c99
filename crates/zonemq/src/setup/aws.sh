# shellcheck shell=sh
# `aws` and `awslocal` for init scripts. SQS and SNS are on the server that runs the script, whichever endpoint the
# script names. Other services are at AWS_ENDPOINT_URL, so that no call reaches AWS.
if [ -z "$ZONEMQ_AWS_CLI" ]; then
    echo "${0##*/}: the AWS CLI is not in PATH: install it, for example with 'pip install awscli'" >&2
    exit 127
fi
endpoint=$AWS_ENDPOINT_URL
for word; do
    case $word in
    sqs | sns) exec "$ZONEMQ_AWS_CLI" "$@" --endpoint-url "$AWS_ENDPOINT_URL_SQS" ;;
    sts) exec "$ZONEMQ_AWS_CLI" "$@" --endpoint-url "$AWS_ENDPOINT_URL_STS" ;;
    s3 | s3api) endpoint=${AWS_ENDPOINT_URL_S3:-$endpoint} && break ;;
    esac
done
# With --other-services, this server has taken the place of LocalStack at its usual port.
previous=''
for word; do
    # shellcheck disable=SC2195 # zonemq replaces the first word with true or false.
    case HAS_OTHER_SERVICES,$previous=${word%/} in
    true,--endpoint*=http*:4566 | true,*=--endpoint*=http*:4566) exec "$ZONEMQ_AWS_CLI" "$@" --endpoint-url "$endpoint" ;;
    esac
    previous=$word
done
exec "$ZONEMQ_AWS_CLI" --endpoint-url "$endpoint" "$@"
