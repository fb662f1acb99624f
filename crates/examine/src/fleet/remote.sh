# Runs swarm-doctor on the other side of ssh. Standard input and output carry the exchange:
#   there -> here  a line for the standard input of swarm-doctor, which other users cannot read
#   here -> there  "swarm-doctor: digest" unless this version is installed
#   there -> here  after "digest": a line with the SHA-256 digest of the program
#   here -> there  "swarm-doctor: ready" where the program is here, else "swarm-doctor: send"
#   there -> here  after "send": the program, which has the given size
#   here -> there  the output of swarm-doctor
# Exit codes of its own: 73 another processor, 74 no room for the program, 75 the program arrived damaged.
set -u
umask 077
PATH=$PATH:/usr/local/sbin:/usr/local/bin:/usr/sbin:/sbin
version=$1 machine=$2 size=$3 keep=$4
shift 4
IFS= read -r input || exit 75
saved=${HOME:-/nonexistent}/.cache/swarm-doctor
dir=
trap "if [ -n \"\$dir\" ]; then rm -rf -- \"\$dir\"; fi" EXIT
trap "exit 143" HUP INT TERM
trap "" PIPE
user=$(id -u)
# Whether only root and this user can change a path without links, and each folder above it.
protected() {
    ls -ldn -- "${1:-/}" | {
        read -r mode _ owner _ || exit 1
        case $mode in
        d????????[tT]*) ;;
        l* | ?????w* | ????????w*) exit 1 ;;
        esac
        [ "$owner" = 0 ] || [ "$owner" = "$user" ]
    } && { [ -z "$1" ] || protected "${1%/*}"; }
}
# Whether the folder of the saved copy exists and is protected. Its path has no links afterwards.
may_save() {
    real=$(cd -P -- "$saved" 2>/dev/null && pwd -P) && saved=$real && protected "$saved"
}
intact() {
    [ "$(sha256sum <"$1")" = "$digest  -" ]
}
program=$(command -v swarm-doctor)
if [ ! -x "$program" ] || [ "$("$program" version 2>/dev/null | head -n 2 | tr "\n" " ")" != "$version" ]; then
    echo "swarm-doctor: digest"
    read -r digest || exit 75
    program=
    if may_save && [ -x "$saved/swarm-doctor" ] && protected "$saved/swarm-doctor" && intact "$saved/swarm-doctor"; then
        program=$saved/swarm-doctor
    fi
fi
if [ -n "$program" ]; then
    echo "swarm-doctor: ready"
else
    if [ "$(uname -m)" != "$machine" ]; then
        uname -m >&2
        exit 73
    fi
    for place in "${TMPDIR:-/tmp}" /var/tmp /dev/shm "${HOME:-/}"; do
        free=$(df -Pk -- "$place" 2>/dev/null | { read -r _; read -r _ _ _ free _; echo "$free"; })
        [ "${free:-0}" -gt $((size / 1024 + 1024)) ] || continue
        dir=$(mktemp -d "$place/swarm-doctor.XXXXXXXX" 2>/dev/null) || { dir=; continue; }
        program=$dir/swarm-doctor
        # A file system may refuse to start programs.
        if echo "#!/bin/sh" >"$program" && chmod 700 "$program" && "$program" 2>/dev/null; then
            break
        fi
        rm -rf -- "$dir"
        dir=
    done
    [ -n "$dir" ] || exit 74
    echo "swarm-doctor: send"
    head -c "$size" >"$program" || exit 74
    intact "$program" || exit 75
    if [ "$keep" = keep ] && mkdir -p -- "$saved" && may_save && mv -f -- "$program" "$saved/swarm-doctor"; then
        program=$saved/swarm-doctor
    fi
fi
if [ "$user" -ne 0 ] && sudo -n -l -- "$program" "$@" >/dev/null 2>&1; then
    printf %s "$input" | sudo -n -- "$program" "$@"
    status=$?
    # sudo also lists a command that needs a password, and then ends with 1. Collecting never does, and works without root.
    [ "$status" -eq 1 ] && [ "$1" = collect ] || exit "$status"
fi
printf %s "$input" | "$program" "$@"
