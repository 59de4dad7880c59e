# shellcheck shell=bash
# usage: enter-root.sh ROOT FOLDER COMMAND...
# Runs a command with ROOT as its root directory. FOLDER keeps its path there, and is the working directory.
# debian_swift.py starts this in new namespaces, so the mounts are private and end with the command.
set -euo pipefail

root=$1
folder=$2
shift 2
mount -t tmpfs tmpfs "$root/tmp"
for shared in "$folder" /dev /proc /sys; do
    mkdir -p "$root$shared"
    mount --rbind "$shared" "$root$shared"
done
exec unshare --root "$root" --wd "$folder" /usr/bin/env -i HOME=/root PATH=/usr/libexec/swift/bin:/usr/bin "$@"
