# shellcheck shell=bash
# Removes the settings of whoever runs a test. They could name a real cluster, which the test would then change. For
# scripts that source this file in the repository's root.

# All that the program reads, except for the two with which tests can be run with queue groups.
for name in $(grep -o 'ZONEMQ_[A-Z_]*' tests/surface/commands.txt | sort -u) ${!AWS_@}; do
    case $name in
    ZONEMQ_QUEUE_GROUPS | ZONEMQ_SPREAD_QUEUES) ;;
    *) unset "$name" ;;
    esac
done
# A profile can name an endpoint, too.
export AWS_CONFIG_FILE=/dev/null AWS_SHARED_CREDENTIALS_FILE=/dev/null AWS_EC2_METADATA_DISABLED=true
