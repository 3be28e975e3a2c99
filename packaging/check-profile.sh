#!/usr/bin/env bash
# Fails unless a profile for profile-guided optimization matches a build. The compiler silently ignores a profile whose
# functions have other names, and these names contain a hash of their crate.
#
#     packaging/check-profile.sh MESSAGES PROFILE    MESSAGES is the output of `cargo build --message-format=json`
set -euo pipefail
messages=${1:?say which file has the messages of cargo} profile=${2:?say which profile}
# The folder depends on the version of cargo.
library=$(grep -om 1 '"[^"]*/libzonemq_node-[0-9a-f]*\.rlib"' "$messages" | tr -d '"') || {
    echo "$0: $messages names no library of zonemq-node" >&2
    exit 1
}
unit=$(ar t "$library" | grep -o 'zonemq_node\.[0-9a-f]*-cgu')
grep -qaF "$unit" "$profile" || {
    echo "$0: the profile does not match $library: compare the settings of cargo in both builds" >&2
    exit 1
}
