#!/usr/bin/env bash
# Unpacks the RabbitMQ and NATS of Debian sid, with what they need, into the folder that is given. Nothing is
# installed: no root is needed, and the machine stays as it is.
#
#     tests/peers/install.sh .tools/peers
set -euo pipefail

# It has the latest releases of both.
suite=sid
mkdir -p "$1"
folder="$(cd "$1" && pwd)"
# Written last, with the place: Erlang has it in its scripts.
if [ "$(cat "$folder/unpacked-in" 2>/dev/null)" = "$suite $folder" ]; then exit; fi

command -v apt-get >/dev/null || {
    echo "install.sh: RabbitMQ and NATS are taken from Debian's packages, which need apt-get" >&2
    exit 1
}
DEBIAN_SUITE=$suite DPKG_STATUS=/dev/null "$(dirname "$0")/../debian-packages.sh" "$folder" rabbitmq-server nats-server
sed -i "s|ROOTDIR=/usr/lib/erlang\$|ROOTDIR=$folder/root/usr/lib/erlang|" "$folder"/root/usr/lib/erlang/{erts-*,.}/bin/erl
# The machine's own C library may be too old, so each program runs with the unpacked one.
loader="$(echo "$folder"/root/usr/lib/*-linux-gnu/ld-linux-*.so.*)"
for program in "$folder"/root/usr/lib/erlang/{erts-*,lib/*/priv,.}/bin/* "$folder/root/usr/sbin/nats-server"; do
    if [ -L "$program" ] || ! "$loader" --verify "$program"; then continue; fi
    mv "$program" "$program.elf"
    printf '#!/bin/sh\nexec %q --library-path %q --argv0 "$0" %q "$@"\n' \
        "$loader" "$(dirname "$loader")" "$program.elf" >"$program"
    chmod +x "$program"
done
echo "$suite $folder" >"$folder/unpacked-in"
