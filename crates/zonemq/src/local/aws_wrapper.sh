# shellcheck shell=sh
# `aws` and `awslocal` inside of `zonemq with`: calls that name no endpoint go to the temporary cluster, if it serves them.
service='' is_value=''
for word; do
    case $word in
    --endpoint-url | --endpoint-url=* | --endpoint) exec PROGRAM "$@" ;;
    -*=*) ;;
    --reg* | --pro* | --out* | --que* | --col* | --ca-* | --cli-*-timeout | --cli-*-format) is_value=yes ;;
    -*) ;;
    *) if [ -n "$is_value" ]; then is_value=''; else service=${service:-$word}; fi ;;
    esac
done
case ${0##*/}:$service in
*:sqs) url=$AWS_ENDPOINT_URL_SQS ;;
*:sns) url=$AWS_ENDPOINT_URL_SNS ;;
awslocal:*) url='' ;;
*:sts) url=$AWS_ENDPOINT_URL_STS ;;
*) url=$AWS_ENDPOINT_URL ;;
esac
# One word, because awslocal takes the first word without a dash for the service.
[ -z "$url" ] || [ "$url" != "$AWS_ENDPOINT_URL_SQS" ] || exec PROGRAM --endpoint-url="$url" "$@"
exec PROGRAM "$@"
