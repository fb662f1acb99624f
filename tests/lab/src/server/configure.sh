# Turns a fresh Debian root into a server. It runs inside that root.
set -eu

useradd --create-home --uid 4000 --shell /bin/bash --groups sudo admin
echo 'admin ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/admin
# Only admin can log in on the other servers, with a key in the home folder.
runuser -u admin -- sh -euc '
    mkdir -m 700 /home/admin/.ssh
    cd /home/admin/.ssh
    ssh-keygen -q -t ed25519 -N "" -C lab -f id_ed25519
    cp id_ed25519.pub authorized_keys
    echo "* $(cat /etc/ssh/ssh_host_ed25519_key.pub)" >known_hosts
'
rm -f /var/lib/dbus/machine-id

systemctl enable systemd-networkd systemd-networkd-wait-online
# A fault starts these where it needs them.
systemctl disable firewalld nftables rsyslog
# These would change the kernel that all nodes share, or need devices or the internet.
systemctl mask systemd-binfmt systemd-modules-load systemd-pstore systemd-random-seed console-getty getty@tty1 \
    sys-kernel-debug.mount sys-kernel-tracing.mount sys-kernel-config.mount dev-hugepages.mount \
    proc-sys-fs-binfmt_misc.automount apt-daily.timer apt-daily-upgrade.timer fstrim.timer e2scrub_all.timer e2scrub_reap
sed -i '/imklog/d' /etc/rsyslog.conf
echo '*.info /var/log/messages' >/etc/rsyslog.d/messages.conf
