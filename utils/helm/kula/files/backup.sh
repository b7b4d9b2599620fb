#!/bin/sh
# backup.sh KEEP: back up into a new folder of the working directory. Then delete
# all but the newest KEEP backups.
set -eu

# With ringSecret.
if [ -e /run/kula/secret/backup.password ]; then
    REDISCLI_AUTH=$(cat /run/kula/secret/backup.password)
    export REDISCLI_AUTH
fi

rm -rf unfinished
kula-ctl backup unfinished --wait=300
mv -T unfinished "$(date -u +%Y%m%dT%H%M%SZ)"
printf '%s\n' [0-9]???????T??????Z | head -n "-$1" | xargs -r rm -r
