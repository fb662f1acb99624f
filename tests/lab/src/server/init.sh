# The end of boot.sh on a server: process 1 becomes systemd. It is in a cgroup namespace of its own.
set -eu
mount -t cgroup2 cgroup2 /sys/fs/cgroup

# Each boot has an ID of its own.
head -c 64 /proc/sys/kernel/random/uuid >/run/lab/boot_id
# systemd must not apply its settings to the kernel of the host. Those below net belong to the node.
mount --bind /proc/sys /proc/sys
mount --bind /proc/sys/net /proc/sys/net
mount -o remount,bind,ro /proc/sys
mount -o remount,bind,ro /sys
mount --bind /run/lab/boot_id /proc/sys/kernel/random/boot_id
rm /dev/kmsg
mount --make-rshared /

echo ready
exec setpriv --bounding-set -sys_module,-sys_time,-sys_rawio,-syslog,-mac_admin,-audit_control,-audit_read \
    env -i container=lab /sbin/init </dev/null >/dev/null 2>&1
