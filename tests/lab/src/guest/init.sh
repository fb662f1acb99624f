# Process 1 of the guest. Its root is that of the host. $kernel, $sshd, $keys and $cache are folders there.
# shellcheck shell=sh disable=SC2154
set -eu
export PATH=/usr/sbin:/usr/bin
mount -t proc proc /proc
mount -t sysfs sysfs /sys
mount -t cgroup2 cgroup2 /sys/fs/cgroup
mount -t tmpfs -o mode=755 tmpfs /run
mkdir /dev/pts /dev/shm /run/guest /run/sshd
mount -t devpts devpts /dev/pts
mount -t tmpfs tmpfs /dev/shm
ln -s /proc/self/fd /dev/fd
mount -t ext4 -o noatime,nobarrier,noinit_itable /dev/ubda /run/guest

# cover FOLDER LAYERS: changes of the folder stay in the guest. An overlay also keeps in memory what was read from the host.
cover() {
    own=/run/guest/covers/$1
    mkdir -p "$own/upper" "$own/work"
    mount -t overlay -o "lowerdir=$2,upperdir=$own/upper,workdir=$own/work" overlay "$1"
}
modules=$kernel/usr/lib/uml/modules/$(uname -r)
insmod "$modules/kernel/fs/overlayfs/overlay.ko"
cover /usr "/usr:$sshd/usr"
cover /etc /etc
cover "$cache" "$cache"
mkdir -p "/usr/lib/modules/$(uname -r)"
mount --bind -o ro "$modules" "/usr/lib/modules/$(uname -r)"

# On a server the engine loads these, but not every node has modprobe.
modprobe -a ip_vs bridge br_netfilter veth vxlan iptable_filter iptable_nat iptable_mangle iptable_raw \
    ip6table_filter ip6table_nat ip6table_raw
# On a server the engine does this in the first network namespace. Each new one, such as a load balancer's, inherits it.
echo 1 >/proc/sys/net/ipv4/ip_forward

hostname guest
ip link set lo up
ip address add 198.51.100.2/30 dev vec0
ip link set vec0 up
sed -i '/^root:/d; /^sshd:/d' /etc/passwd /etc/shadow
printf '%s\n' 'root:x:0:0:root:/root:/bin/sh' 'sshd:*:101:65534::/run/sshd:/usr/sbin/nologin' >>/etc/passwd
echo 'root:*:::::::' >>/etc/shadow
/usr/sbin/sshd -f /dev/null -h "$keys/host" -o "AuthorizedKeysFile $keys/user.pub" -o 'StrictModes no' \
    -o 'PasswordAuthentication no' -o 'PermitUserRC no' -o 'PrintLastLog no' -o 'LoginGraceTime 0' -o 'LogLevel error' -E /dev/console
until ss -Hltn | grep -q :22; do sleep 0.1; done

echo 'the guest is up'
exec tini -- sleep infinity
