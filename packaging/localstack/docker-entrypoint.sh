#!/bin/sh
# Starts `zonemq test` with the port, region and init scripts that a compose file gives to LocalStack. It has the name of
# LocalStack's entry point, which some compose files call. Arguments are further options of `zonemq test`.
# shellcheck source=packaging/localstack/settings.sh
. /usr/share/zonemq/settings.sh

case ${1:---} in
--*) ;;
*)
    echo "zonemq: warning: the command '$*' is ignored: this image takes only options of \`zonemq test\`" >&2
    set --
    ;;
esac

has_files() { [ -n "$(ls -A "$1" 2>/dev/null)" ]; }
stages=/etc/localstack/init
if has_files $stages/boot.d || has_files $stages/start.d; then
    scripts=$stages
elif has_files $stages/ready.d; then
    scripts=$stages/ready.d
elif has_files /docker-entrypoint-initaws.d; then
    scripts=/docker-entrypoint-initaws.d
else
    scripts=''
fi
case " $*" in
*' --init-scripts'*) ;;
*) [ -z "$scripts" ] || set -- --init-scripts "$scripts" "$@" ;;
esac

[ -z "$zonemq_region" ] || export ZONEMQ_REGION="${ZONEMQ_REGION:-$zonemq_region}"
if [ -z "$AWS_DEFAULT_REGION" ] && [ "${DEFAULT_REGION:-us-east-1}" != us-east-1 ] && [ "$ZONEMQ_REGION" = "$DEFAULT_REGION" ]; then
    echo "zonemq: the region is $DEFAULT_REGION, from DEFAULT_REGION. Current versions of LocalStack ignore this variable:" \
        "remove it if your application looks for its queues in us-east-1" >&2
fi
# The default region of boto3. It goes into the file if possible, where `aws configure` in a script can change it.
if [ ! -e "$zonemq_aws_config" ] && mkdir -p "${zonemq_aws_config%/*}" 2>/dev/null; then
    printf '[default]\nregion = %s\n' "${zonemq_region:-us-east-1}" 2>/dev/null >"$zonemq_aws_config"
fi
if [ ! -w "$zonemq_aws_config" ] && ! grep -qs '^ *region *=' "$zonemq_aws_config"; then
    export AWS_DEFAULT_REGION="${zonemq_region:-us-east-1}"
fi

export EDGE_PORT="$zonemq_port" LOCALSTACK_HOSTNAME="${LOCALSTACK_HOSTNAME:-localhost}"
# With this variable, init scripts get the environment as it is here.
export ZONEMQ_IMAGE=localstack
exec /usr/bin/zonemq test --port "$zonemq_port" "$@"
