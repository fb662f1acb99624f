# Process 1 of the namespaces around a guest: it makes the host's end of the link, and becomes the guest's kernel.
# $1 the directory of the guest, $2 that of its kernel, $3 its disk, which stays unchanged.
# shellcheck shell=sh
read -r _ || exit 1
set -eu
dir=$1 kernel=$2 disk=$3

ip tuntap add guest mode tap
ip address add 198.51.100.1/30 dev guest
ip link set guest up
# The memory of the guest is a file, which has to be executable and should not go to a disk.
mkdir "$dir/memory"
mount -t tmpfs -o size=5G tmpfs "$dir/memory"

echo ready
TMPDIR=$dir/memory exec "$kernel/linux" mem=4G uml_dir="$dir/memory" quiet init_on_alloc=0 \
    root=/dev/root rootfstype=hostfs rootflags=/ rw init="$dir/init" ubd0="$dir/changes,$disk" \
    vec0:transport=tap,ifname=guest con=null ssl=null con0=null,fd:2 </dev/null >&2
