//! Why dockerd exits at startup: one row per cause, found by its last log lines.

use super::panic::{is_of_database, package};
use facts::engine::EngineService;
use facts::log::{Line, Program};
use regex::Regex;
use std::sync::LazyLock;

/// A known reason for which dockerd exits at startup.
pub(super) struct ExitCause {
    /// Parts of the last log lines; any one of them is enough.
    patterns: &'static [&'static str],
    /// The state that keeps dockerd from running, as it follows "dockerd is not running: ".
    pub(super) state: &'static str,
    /// The imperative title of the remedy.
    pub(super) title: &'static str,
    /// What to do before the engine is started.
    pub(super) text: &'static str,
    /// Commands with placeholders: `PATH` is the first path in the log lines, `FOLDER` its directory, `NAME` the first
    /// name in single quotes, `EXTENSION` the iptables extension that the kernel lacks, `MODULE` its module, `UNIT` the systemd
    /// unit of the engine, `CONFIG` its daemon.json.
    commands: &'static [&'static str],
}

/// More specific causes come first, because error messages contain those of the layers below.
const CAUSES: &[ExitCause] = &[
    ExitCause {
        patterns: &["no space left on device"],
        state: "its file system is full",
        title: "Free disk space and start the engine",
        text: "free space or inodes on the file system of FOLDER",
        commands: &["df -h FOLDER", "df -i FOLDER"],
    },
    ExitCause {
        patterns: &["read-only file system"],
        state: "its file system is mounted read-only",
        title: "Remount the file system read-write and start the engine",
        text: "find out in the kernel log why FOLDER is read-only, repair the file system, and remount it",
        commands: &["findmnt -T FOLDER", "dmesg | grep -iE 'I/O error|remount'"],
    },
    ExitCause {
        patterns: &["too many open files"],
        state: "its open-file limit is too low",
        title: "Raise LimitNOFILE of the unit and start the engine",
        text: "raise the open-file limit of the unit",
        commands: &[
            "systemctl show UNIT --property LimitNOFILE",
            "systemctl edit UNIT  # [Service] LimitNOFILE=1048576",
        ],
    },
    ExitCause {
        patterns: &["pthread_create failed", "failed to create new OS thread"],
        state: "it may not create another thread, because a limit of its unit or of the kernel is reached",
        title: "Raise the limit of tasks and start the engine",
        text: "remove the limit of the unit; where that of the kernel is reached, stop the program with the most threads",
        commands: &[
            "systemctl show UNIT --property TasksMax --property LimitNPROC",
            "sysctl kernel.threads-max kernel.pid_max",
            "ps -eo nlwp,pid,args --sort -nlwp | head -n 5",
            "systemctl edit UNIT  # [Service] / TasksMax=infinity / LimitNPROC=infinity",
        ],
    },
    ExitCause {
        patterns: &["thread exhaustion"],
        state: "it reached the limit of its threads, because many of them wait for a disk, a network file system or a log driver",
        title: "Find out what the threads wait for and start the engine",
        text: "processes in state D and the kernel log name the file system; a node with thousands of containers needs a higher \
               kernel.threads-max",
        commands: &[
            "ps -eo state,pid,wchan:32,args | grep ^D",
            "dmesg | grep -e 'blocked for more than' -e 'not responding'",
            "sysctl kernel.threads-max",
        ],
    },
    ExitCause {
        patterns: &[
            "fatal error: runtime: out of memory",
            "fatal error: runtime: cannot allocate",
            "fatal error: out of memory",
        ],
        state: "it did not get the memory that it asked for",
        title: "Free memory and start the engine",
        text: "find the program that takes the memory, and limit the memory of the services on the node",
        commands: &[
            "free -h",
            "ps -eo rss,pid,args --sort -rss | head -n 5",
            "systemctl show UNIT --property MemoryMax --property LimitAS",
        ],
    },
    ExitCause {
        patterns: &["input/output error"],
        state: "its disk has read errors",
        title: "Replace or remount the disk and start the engine",
        text: "find the disk in the kernel log; one that was disconnected and came back has to be mounted again",
        commands: &["dmesg | grep -i 'I/O error'", "findmnt -T FOLDER"],
    },
    ExitCause {
        patterns: &["structure needs cleaning"],
        state: "the file system of its data root is damaged",
        title: "Repair the file system and start the engine",
        text: "unmount the file system of FOLDER, and let e2fsck or xfs_repair repair it; check the disk first",
        commands: &[
            "findmnt -T FOLDER",
            "dmesg | grep -iE 'I/O error|XFS|EXT4'",
            "umount MOUNTPOINT && fsck DEVICE  # xfs_repair DEVICE for xfs",
        ],
    },
    ExitCause {
        patterns: &["daemon: chmod ", "daemon: chown ", "operation not permitted: chmod"],
        state: "the file system of its data root has no Unix owners and modes",
        title: "Move the data root to a Linux file system and start the engine",
        text: "set \"data-root\" to a directory on ext4 or xfs; NTFS, exFAT and many network file systems do not work",
        commands: &["findmnt -T PATH", "grep -n data-root CONFIG"],
    },
    ExitCause {
        patterns: &["specified default runtime"],
        state: "the default runtime NAME of daemon.json is not configured",
        title: "Install the runtime or remove it from daemon.json, and start the engine",
        text: "remove \"default-runtime\", or install the package of the runtime, which adds it to \"runtimes\"",
        commands: &["grep -n -A4 runtime CONFIG", "command -v nvidia-container-runtime"],
    },
    ExitCause {
        patterns: &["systemd cgroup flag passed"],
        state: "daemon.json selects the cgroup driver systemd, and systemd does not run here",
        title: "Remove the cgroup driver from daemon.json and start the engine",
        text: "remove \"native.cgroupdriver=systemd\" from \"exec-opts\"",
        commands: &["grep -n cgroupdriver CONFIG", "ps -p 1 -o comm"],
    },
    ExitCause {
        patterns: &["ZONE_CONFLICT"],
        state: "firewalld already has the interface NAME in another zone",
        title: "Remove NAME from its firewalld zone and start the engine",
        text: "dockerd puts its bridges into the firewalld zone \"docker\"; remove NAME from the zone that the first \
               command prints (ZONE)",
        commands: &[
            "firewall-cmd --get-zone-of-interface=NAME",
            "firewall-cmd --permanent --zone=ZONE --remove-interface=NAME",
            "firewall-cmd --reload",
        ],
    },
    ExitCause {
        patterns: &["INVALID_ZONE"],
        state: "firewalld does not know the zone docker, into which dockerd puts its bridges",
        title: "Restart firewalld and start the engine",
        text: "dockerd adds the zone to the permanent configuration, which firewalld reads when it starts; if the zone is missing there, \
               create it first",
        commands: &[
            "firewall-cmd --permanent --get-zones",
            "firewall-cmd --permanent --new-zone=docker",
            "systemctl restart firewalld",
        ],
    },
    ExitCause {
        patterns: &["INVALID_IPV"],
        state: "firewalld writes no iptables rules for it, because iptables did not work when firewalld started",
        title: "Repair iptables, restart firewalld and start the engine",
        text: "find out why iptables fails, often the legacy variant on a kernel without its tables: install and select \
               iptables-nft; then restart firewalld",
        commands: &[
            "iptables -t nat -S",
            "dnf install iptables-nft",
            "update-alternatives --config iptables",
            "systemctl restart firewalld",
        ],
    },
    ExitCause {
        patterns: &["more than one ExecStart= setting"],
        state: "systemd refuses its unit, which has two ExecStart= lines",
        title: "Clear ExecStart= in the drop-in and start the engine",
        text: "a drop-in adds its ExecStart= to that of the unit; write an empty ExecStart= line before it",
        commands: &["systemctl cat UNIT", "systemctl edit UNIT", "systemctl daemon-reload"],
    },
    ExitCause {
        patterns: &["Exec format error"],
        state: "its program is built for another processor architecture",
        title: "Install the package of this architecture and start the engine",
        text: "install the package for the architecture of this host",
        commands: &["uname -m", "file PATH"],
    },
    ExitCause {
        patterns: &["dockerd: Permission denied"],
        state: "systemd may not execute its program",
        title: "Make the program executable and start the engine",
        text: "restore mode and SELinux label of PATH, and check that its file system is not mounted noexec",
        commands: &["ls -lZ PATH", "restorecon -v PATH", "findmnt -T PATH"],
    },
    ExitCause {
        patterns: &["version `GLIBC_", "error while loading shared libraries", "symbol lookup error"],
        state: "its program is built for another release of the distribution",
        title: "Install the package of this release and start the engine",
        text: "the package repository names another release than this host has: correct it, and install docker-ce and \
               containerd.io again",
        commands: &["cat /etc/os-release", "grep -r download.docker.com /etc/apt /etc/yum.repos.d"],
    },
    ExitCause {
        patterns: &["`docker daemon` is not supported"],
        state: "its unit starts `docker daemon`, which engines since 17.06 do not have",
        title: "Start dockerd in the unit",
        text: "replace `docker daemon` by `dockerd` in ExecStart= of the unit or its drop-in, after an empty ExecStart= line",
        commands: &["systemctl cat UNIT", "systemctl edit UNIT", "systemctl daemon-reload"],
    },
    ExitCause {
        patterns: &["Failed to load environment files"],
        state: "a file that its unit names in EnvironmentFile= does not exist",
        title: "Restore the environment file of the unit and start the engine",
        text: "create the file, or put a - before its path in EnvironmentFile=",
        commands: &["systemctl show UNIT --property EnvironmentFiles", "systemctl cat UNIT"],
    },
    ExitCause {
        patterns: &["containerd.service: start operation timed", "containerd.service: Start operation timed"],
        state: "systemd ended the start of its containerd after the timeout of containerd.service",
        title: "Give containerd more time and start the engine",
        text: "after a power cut containerd first cleans up what is left of each container, which can take minutes: remove the \
               timeout, and start it",
        commands: &[
            "systemctl edit containerd  # [Service] / TimeoutStartSec=0",
            "systemctl start containerd",
            "journalctl -u containerd -n 50 --no-pager",
        ],
    },
    ExitCause {
        patterns: &["containerd.service not found"],
        state: "systemd has no containerd.service, which its unit needs",
        title: "Install containerd and start the engine",
        text: "install the package that has the unit",
        commands: &[
            "systemctl status containerd",
            "apt-get install containerd.io",
            "dnf install containerd.io",
        ],
    },
    ExitCause {
        patterns: &["Failed at step NAMESPACE", "Failed to set up mount namespacing"],
        state: "systemd cannot create the mounts that its unit asks for",
        title: "Correct the paths in the unit and start the engine",
        text: "a drop-in names a path that does not exist, in ReadWritePaths=, BindPaths= or similar",
        commands: &["systemctl cat UNIT", "systemctl edit UNIT", "systemctl daemon-reload"],
    },
    ExitCause {
        patterns: &["tart operation timed out. Terminating"],
        state: "systemd ended its start after the timeout of the unit",
        title: "Raise TimeoutStartSec of the unit and start the engine",
        text: "the start takes longer with many containers or a slow disk, and does not end where containerd hangs: remove the \
               timeout, and read the log of the next start",
        commands: &[
            "systemctl edit UNIT  # [Service] / TimeoutStartSec=0",
            "journalctl -u UNIT -n 50 --no-pager",
        ],
    },
    ExitCause {
        patterns: &[
            "Failed at step EXEC spawning",
            "Failed to locate executable",
            "Unable to locate executable",
        ],
        state: "its unit starts a program that does not exist",
        title: "Install the program or correct ExecStart=, and start the engine",
        text: "install the package that has PATH, or correct the path in the unit or its drop-in",
        commands: &["systemctl cat UNIT", "command -v dockerd", "systemctl daemon-reload"],
    },
    ExitCause {
        patterns: &["Failed at step LIMITS"],
        state: "systemd may not set a limit of its unit, such as LimitNOFILE",
        title: "Lower the limits of the unit and start the engine",
        text: "write numbers in place of infinity: LimitNOFILE may not exceed fs.nr_open, nor a limit of the container in which the host \
               itself runs",
        commands: &[
            "systemctl show UNIT --property LimitNOFILE --property LimitNPROC --property LimitCORE",
            "sysctl fs.nr_open",
            "systemctl edit UNIT  # [Service] / LimitNOFILE=1048576 / LimitNPROC=65536 / LimitCORE=0",
        ],
    },
    ExitCause {
        patterns: &["docker.socket: Failed to resolve group", "socket at step GROUP", "status=216"],
        state: "systemd cannot create docker.socket, because it does not find the group of the socket",
        title: "Create the group of docker.socket and start the engine",
        text: "create the group; where it comes from a directory (LDAP, SSSD), which is not available early at boot, let the \
               socket start after it",
        commands: &[
            "getent group docker || groupadd --system docker",
            "systemctl edit docker.socket  # [Unit] / Wants=nss-user-lookup.target / After=nss-user-lookup.target",
            "systemctl reset-failed docker.socket",
        ],
    },
    ExitCause {
        patterns: &[
            "docker.socket: Failed to create listening socket",
            "docker.socket: Failed to listen on sockets",
        ],
        state: "systemd cannot create its socket",
        title: "Free the path of the socket and start the engine",
        text: "remove what is at the path: a directory that a container created, or the socket of a dockerd that was started by \
               hand",
        commands: &[
            "ls -ld /run/docker.sock; ss -xlp | grep docker.sock",
            "systemctl cat docker.socket",
            "systemctl reset-failed docker.socket",
        ],
    },
    ExitCause {
        patterns: &["Service has no ExecStart=", "has a bad unit file setting"],
        state: "systemd refuses its unit file, in which a setting is wrong or missing",
        title: "Correct the unit file and start the engine",
        text: "a drop-in that clears ExecStart= has to set it again in the next line",
        commands: &["systemd-analyze verify UNIT", "systemctl cat UNIT", "systemctl daemon-reload"],
    },
    ExitCause {
        patterns: &["Failed at step "],
        state: "systemd cannot prepare its process as the unit demands",
        title: "Correct the unit and start the engine",
        text: "the step in the message names the setting, such as USER, CHDIR or CGROUP: correct it in the unit or its drop-in",
        commands: &["systemctl cat UNIT", "systemctl daemon-reload"],
    },
    ExitCause {
        patterns: &["already active, refusing"],
        state: "systemd does not open its socket while the service runs",
        title: "Stop both units, then start the socket and the engine",
        text: "the socket can only start before the service",
        commands: &["systemctl stop docker.socket UNIT", "systemctl start docker.socket"],
    },
    ExitCause {
        patterns: &["Failed to mount ", ".mount - /", "Dependency failed for /"],
        state: "systemd could not mount PATH, which its unit needs",
        title: "Mount PATH and start the engine",
        text: "find out why the mount fails: the disk is missing, its UUID in /etc/fstab is wrong, or the file system is damaged",
        commands: &[
            "systemctl list-units --failed --type=mount",
            "lsblk --fs",
            "grep -n PATH /etc/fstab",
            "mount PATH",
        ],
    },
    ExitCause {
        patterns: &["Failed to start containerd"],
        state: "its containerd does not start",
        title: "Repair containerd and start the engine",
        text: "read why containerd exits, and correct that",
        commands: &["journalctl -u containerd -n 50 --no-pager", "systemctl restart containerd"],
    },
    ExitCause {
        patterns: &["Dependency failed for "],
        state: "systemd did not start it, because a unit that it needs failed",
        title: "Repair the unit that failed and start the engine",
        text: "find the unit among those that failed and that the engine needs: a mount, docker.socket or containerd",
        commands: &[
            "systemctl list-units --failed",
            "systemctl show UNIT --property Requires --property BindsTo",
        ],
    },
    ExitCause {
        patterns: &["docker-default profile could not be loaded"],
        state: "AppArmor does not load its profile docker-default",
        title: "Make AppArmor load the profile and start the engine",
        text: "install apparmor_parser; in an LXC container allow nesting on the host, or install no AppArmor in the \
               container",
        commands: &["command -v apparmor_parser", "apt-get install apparmor", "aa-status"],
    },
    ExitCause {
        patterns: &["docker-ext-bridges", "register \"bridge\" driver: invalid argument"],
        state: "version 28.0.0 needs the kernel modules ip_set, ip_set_hash_net and xt_set, which this kernel does not have",
        title: "Upgrade the engine to 28.0.1 or later and start it",
        text: "later versions do without these modules; or load them, if the distribution has them for the running kernel",
        commands: &[
            "dockerd --version",
            "apt-cache madison docker-ce",
            "modprobe -a ip_set ip_set_hash_net xt_set",
        ],
    },
    ExitCause {
        patterns: &[
            "missing kernel module?",
            "addrtype: unsupported",
            "Couldn't load match `",
            "Couldn't load target `MASQUERADE",
            "Couldn't load target `DNAT",
        ],
        state: "the kernel has no iptables extension EXTENSION (module MODULE)",
        title: "Install the kernel module MODULE and start the engine",
        text: "load MODULE; distributions ship it in the extra modules of the running kernel, and a kernel that was \
               updated needs a reboot first",
        commands: &[
            "modprobe MODULE",
            "dnf install kernel-modules-extra-$(uname -r)",
            "apt-get install linux-modules-extra-$(uname -r)",
            "echo MODULE > /etc/modules-load.d/MODULE.conf",
        ],
    },
    ExitCause {
        patterns: &["Permission denied (you must be root)"],
        state: "it may not change the firewall, because it runs in an unprivileged container",
        title: "Give the container of the engine the right to change its firewall",
        text: "allow nesting for the LXC container on its host, or run a container with --privileged",
        commands: &["systemd-detect-virt", "iptables -t nat -S"],
    },
    ExitCause {
        patterns: &["Failed to initialize nft", "Could not fetch rule set generation id"],
        state: "iptables uses nf_tables, which the running kernel does not provide",
        title: "Switch iptables to the backend of the kernel and start the engine",
        text: "load nf_tables, or select iptables-legacy where the kernel has only the legacy tables",
        commands: &[
            "iptables --version",
            "modprobe nf_tables",
            "update-alternatives --set iptables /usr/sbin/iptables-legacy",
        ],
    },
    ExitCause {
        patterns: &["initialize ip6tables table"],
        state: "the option \"ip6tables\" is on, and the running kernel has no IPv6 tables for the legacy ip6tables",
        title: "Load the ip6tables modules or turn off ip6tables, and start the engine",
        text: "load the modules; or set \"ip6tables\": false in daemon.json, if no network of the engine has IPv6",
        commands: &[
            "modprobe -a ip6_tables ip6table_nat ip6table_filter",
            "printf '%s\\n' ip6table_nat ip6table_filter > /etc/modules-load.d/ip6tables.conf",
            "grep -n ip6tables CONFIG",
        ],
    },
    ExitCause {
        patterns: &["holding the xtables lock"],
        state: "another program held the lock of iptables during its start",
        title: "Start the engine after the other firewall program",
        text: "find the program that changes the firewall at the same time, often a firewall service or a script at boot, and let \
               the engine start after it",
        commands: &[
            "fuser -v /run/xtables.lock",
            "systemctl edit UNIT  # [Unit] / After=SERVICE-OF-THE-FIREWALL",
        ],
    },
    ExitCause {
        patterns: &[
            "do you need to insmod",
            "Module ip_tables not found",
            "Module iptable_nat not found",
            "initialize iptables table",
        ],
        state: "iptables uses the legacy tables, which the running kernel does not provide",
        title: "Load the iptables modules or switch to nf_tables, and start the engine",
        text: "load the modules of the legacy tables; select iptables-nft where the kernel has only nf_tables; reboot \
               where the running kernel was replaced by an update",
        commands: &[
            "modprobe -a ip_tables iptable_nat iptable_filter",
            "ls -d /lib/modules/$(uname -r)",
            "update-alternatives --set iptables /usr/sbin/iptables-nft",
        ],
    },
    ExitCause {
        patterns: &["ptables not found", "\"iptables\": executable file not found"],
        state: "the program iptables is not installed or not in its $PATH",
        title: "Install iptables and start the engine",
        text: "install iptables; if its package is installed, restore the link to the program, which an upgrade may remove",
        commands: &[
            "command -v iptables",
            "apt-get install iptables",
            "dnf install iptables-nft",
            "update-alternatives --config iptables",
        ],
    },
    ExitCause {
        patterns: &["IPv4 forwarding is disabled: check your host's firewalling"],
        state: "net.ipv4.ip_forward is 0, and with the nftables backend dockerd does not turn it on",
        title: "Turn on IPv4 forwarding and start the engine",
        text: "set net.ipv4.ip_forward to 1 permanently",
        commands: &[
            "sysctl -w net.ipv4.ip_forward=1",
            "echo 'net.ipv4.ip_forward = 1' > /etc/sysctl.d/zz-swarm.conf",
        ],
    },
    ExitCause {
        patterns: &["No chain/target/match by that name"],
        state: "a chain or match that its firewall rules use does not exist",
        title: "Start the engine again after the firewall service",
        text: "firewalld or iptables-restore removed the chains while dockerd started: let it start after them; if it fails again, \
               the kernel lacks a module, such as xt_addrtype",
        commands: &[
            "systemctl restart UNIT",
            "modprobe -a xt_addrtype xt_conntrack xt_MASQUERADE",
            "iptables -t nat -S",
        ],
    },
    ExitCause {
        patterns: &["run without the userland proxy"],
        state: "the kernel module br_netfilter is not loaded, which \"icc\": false or \"userland-proxy\": false needs",
        title: "Load br_netfilter and start the engine",
        text: "load the module now and at each boot; a kernel that was updated needs a reboot first",
        commands: &["modprobe br_netfilter", "echo br_netfilter > /etc/modules-load.d/br_netfilter.conf"],
    },
    ExitCause {
        patterns: &["network: package not installed", "\"bridge\" network: operation not supported"],
        state: "the running kernel has no network bridges (module bridge)",
        title: "Load the kernel module bridge and start the engine",
        text: "load the module; a kernel that was updated needs a reboot first, and a reduced kernel the package with its extra \
               modules",
        commands: &[
            "modprobe -a bridge veth",
            "ls -d /lib/modules/$(uname -r)",
            "apt-get install linux-modules-extra-$(uname -r)",
        ],
    },
    ExitCause {
        patterns: &["must be created manually", "cannot find bridge"],
        state: "the bridge of its option \"bridge\" does not exist",
        title: "Create the bridge or remove the option, and start the engine",
        text: "without the option the engine uses docker0, which it creates itself; a bridge of another name has to exist before it starts",
        commands: &[
            "grep -n '\"bridge\"' CONFIG",
            "systemctl cat UNIT | grep -e '-b ' -e --bridge",
            "ip -brief link show type bridge",
        ],
    },
    ExitCause {
        patterns: &["does not match requested configuration"],
        state: "the bridge docker0 has another address than its option \"bip\"",
        title: "Delete the bridge docker0 and start the engine",
        text: "the engine creates the bridge again with the address of the option; no swarm network uses it",
        commands: &["ip -brief address show docker0", "grep -n bip CONFIG", "ip link delete docker0"],
    },
    ExitCause {
        patterns: &["iptables failed", "programming NAT chain", "program NAT chain"],
        state: "iptables rejects the rules of the engine",
        title: "Make iptables work and start the engine",
        text: "run the command that failed by hand; it prints which table, chain or match is missing",
        commands: &[
            "iptables -t nat -S",
            "iptables --version",
            "lsmod | grep -E 'ip_tables|nf_tables|addrtype'",
        ],
    },
    ExitCause {
        patterns: &[
            "docker.pid: process with PID",
            "process with PID",
            "pid file found",
            "delete /var/run/docker.pid",
        ],
        state: "its pid file names a running process",
        title: "Remove the stale pid file and start the engine",
        text: "check which process has this pid: if it is a dockerd, the engine runs already; if not, remove the file",
        commands: &["ps -fp $(cat /var/run/docker.pid)", "rm /var/run/docker.pid"],
    },
    ExitCause {
        patterns: &["sock: device or resource busy"],
        state: "something is mounted at the path of its socket",
        title: "Unmount the path of the socket and start the engine",
        text: "the host of this container mounted a socket there: remove that mount, or let the engine listen at another path",
        commands: &["findmnt PATH", "umount PATH"],
    },
    ExitCause {
        patterns: &["sock: is a directory", "docker.sock: directory not empty"],
        state: "a directory exists at the path of its socket",
        title: "Remove the directory at the socket's path and start the engine",
        text: "a container that bind-mounted the socket while the engine was down created it; remove it",
        commands: &["ls -ld PATH", "rmdir PATH"],
    },
    ExitCause {
        patterns: &["Error loading key file"],
        state: "its trust key file is damaged",
        title: "Move the damaged key file away and start the engine",
        text: "move the file; the engine creates a new one, and neither the swarm nor images need the old one",
        commands: &["mv PATH PATH.damaged"],
    },
    ExitCause {
        patterns: &["incompatible with swarm mode"],
        state: "an option of the engine is incompatible with swarm mode",
        title: "Remove the option that excludes swarm mode and start the engine",
        text: "remove the option that the log line names from daemon.json or from the flags of the unit",
        commands: &["grep -nE 'live-restore|firewall-backend|cluster-' CONFIG", "systemctl cat UNIT"],
    },
    ExitCause {
        patterns: &["specified both as a flag and in the configuration file"],
        state: "an option is set both in daemon.json and as a flag of its unit",
        title: "Set the option in one place only and start the engine",
        text: "remove the option from daemon.json, or override ExecStart in a drop-in without the flag; `hosts` in the \
               file needs an ExecStart without -H",
        commands: &[
            "systemctl cat UNIT",
            "systemctl edit UNIT  # [Service] / ExecStart= / ExecStart=/usr/bin/dockerd --containerd=/run/containerd/containerd.sock",
            "systemctl daemon-reload",
        ],
    },
    ExitCause {
        patterns: &["don't match any configuration option"],
        state: "daemon.json has an option that this engine does not know",
        title: "Remove the unknown option from daemon.json and start the engine",
        text: "correct its name, or remove it: options of removed features, such as cluster-store, are errors in newer engines",
        commands: &["grep -n . CONFIG", "dockerd --validate"],
    },
    ExitCause {
        patterns: &["cannot unmarshal"],
        state: "a value in daemon.json has the wrong type",
        title: "Correct the value in daemon.json and start the engine",
        text: "the message names the option and the type that it needs: values of log-opts are strings in quotes, and insecure-registries is a list",
        commands: &["grep -n . CONFIG", "dockerd --validate"],
    },
    ExitCause {
        patterns: &["unknown flag: --", "unknown shorthand flag: "],
        state: "its unit passes a flag that this version does not have",
        title: "Remove the unknown flag from the unit and start the engine",
        text: "a drop-in or an older unit file passes the flag; remove it, or set the option in daemon.json instead",
        commands: &["systemctl cat UNIT", "systemctl edit --full UNIT", "systemctl daemon-reload"],
    },
    ExitCause {
        patterns: &[
            "volume store metadata database: timeout",
            "metadata.db): timeout",
            "local-kv.db: timeout",
            "history.db: timeout",
            "datastore: timeout",
        ],
        state: "another dockerd holds the files of its data root",
        title: "Stop the second dockerd and start the engine",
        text: "two engines must not share a data root: stop the other one (a snap beside a package, or one started by \
               hand)",
        commands: &["ps -C dockerd -o pid,args", "snap list docker"],
    },
    ExitCause {
        patterns: &["invalid userland-proxy-path"],
        state: "its program docker-proxy is not installed or not in its $PATH",
        title: "Install docker-proxy or turn off the userland proxy, and start the engine",
        text: "install the package that has docker-proxy, or correct \"userland-proxy-path\"; without the program set \
               \"userland-proxy\": false",
        commands: &["command -v docker-proxy", "grep -n userland-proxy CONFIG"],
    },
    ExitCause {
        patterns: &["containerd\": executable file not found", "containerd: executable file not found"],
        state: "the program containerd is not installed or not in its $PATH",
        title: "Install containerd and start the engine",
        text: "install containerd",
        commands: &["command -v containerd", "apt-get install containerd.io"],
    },
    ExitCause {
        patterns: &["containerd-snapshotter is explicitly enabled, but is not compatible with userns"],
        state: "the containerd image store and userns-remap are both on, and exclude each other",
        title: "Turn off userns-remap or the containerd image store, and start the engine",
        text: "remove \"userns-remap\", or set \"features\": {\"containerd-snapshotter\": false}, in daemon.json",
        commands: &["grep -nE 'userns-remap|containerd-snapshotter' CONFIG"],
    },
    ExitCause {
        patterns: &[
            "containerd snapshotter is enabled but containerd is not configured",
            "snapshotter selection failed",
            "failed to get containerd plugins",
        ],
        state: "the containerd image store is on, and its containerd cannot serve it",
        title: "Repair containerd's snapshotter and start the engine",
        text: "the containerd of the engine must have the snapshotter that \"storage-driver\" names (overlayfs by default) \
               enabled; those of zfs and btrfs need a file system of that type below /var/lib/containerd. To keep images with the \
               driver of earlier engines, set \"features\": {\"containerd-snapshotter\": false}",
        commands: &[
            "ctr plugins ls | grep snapshotter",
            "grep -n storage-driver CONFIG",
            "grep -n disabled_plugins /etc/containerd/config.toml",
        ],
    },
    ExitCause {
        patterns: &[
            "failed to dial",
            "waiting for containerd",
            "failed to start containerd: dial",
            "error while dialing: dial unix",
        ],
        state: "its containerd does not answer",
        title: "Start containerd and the engine",
        text: "start containerd first",
        commands: &["systemctl status containerd", "systemctl restart containerd"],
    },
    ExitCause {
        patterns: &["formatted without d_type support"],
        state: "the file system of its data root has no d_type support",
        title: "Move the data root to a file system with d_type and start the engine",
        text: "format the file system again with ftype=1, or set \"data-root\" in daemon.json to another one",
        commands: &["xfs_info /var/lib/docker | grep ftype", "grep -n data-root CONFIG"],
    },
    ExitCause {
        patterns: &[
            "storage-driver has been deprecated and removed",
            "graphdriver plugins are only supported with experimental mode",
        ],
        state: "this engine version no longer has its storage driver",
        title: "Change to the storage driver overlay2 and start the engine",
        text: "set \"storage-driver\" to \"overlay2\" in daemon.json; images and containers of the old driver are not visible \
               then: to save what exists only there, start the earlier engine version once more",
        commands: &["grep -n storage-driver CONFIG", "ls /var/lib/docker"],
    },
    ExitCause {
        patterns: &["contains several valid graphdrivers", "contains other graphdrivers"],
        state: "its data root has data of several storage drivers, and none is configured",
        title: "Name the storage driver in daemon.json and start the engine",
        text: "set \"storage-driver\" to the driver in use, whose directory changed last; or move the directories of the others \
               out of the data root",
        commands: &["ls -lt /var/lib/docker", "grep -n storage-driver CONFIG"],
    },
    ExitCause {
        patterns: &["overlay2: unknown option"],
        state: "its \"storage-opts\" have an option that the storage driver does not know",
        title: "Remove the storage option and start the engine",
        text: "remove the option that the message names from \"storage-opts\" of daemon.json and from the flags: dm. options \
               belong to devicemapper, and newer engines no longer have overlay2.override_kernel_check",
        commands: &["grep -n -A5 storage-opt CONFIG", "systemctl cat UNIT | grep storage-opt"],
    },
    ExitCause {
        patterns: &["overlay2.size"],
        state: "its storage option overlay2.size needs a data root on xfs that is mounted with pquota",
        title: "Remove overlay2.size or mount the data root with pquota, and start the engine",
        text: "remove the option from \"storage-opts\"; to keep it, put the data root on xfs, and add pquota to its line in /etc/fstab",
        commands: &["grep -n overlay2.size CONFIG", "findmnt -T /var/lib/docker"],
    },
    ExitCause {
        patterns: &["ailed to mount overlay", "'overlay' not found as a supported filesystem"],
        state: "the kernel cannot mount overlay on the file system of its data root",
        title: "Load overlay or move the data root, and start the engine",
        text: "load the module overlay; if the file system does not support it (ZFS before 2.2, eCryptfs, NFS, another overlay), set \
               \"data-root\" to a directory on ext4 or xfs",
        commands: &["modprobe overlay", "findmnt -T /var/lib/docker", "grep -n data-root CONFIG"],
    },
    ExitCause {
        patterns: &["\" network: permission denied", "\" network: operation not permitted"],
        state: "it may not create a bridge, as in a container of OpenVZ or LXC",
        title: "Allow bridges on this host and start the engine",
        text: "let the owner of the outer host allow bridges for this container, or use a virtual machine",
        commands: &["systemd-detect-virt"],
    },
    ExitCause {
        patterns: &["Invalid Address SubPool", "invalid address subpool"],
        state: "its option fixed-cidr is not inside a subnet of docker0",
        title: "Set bip to match fixed-cidr and start the engine",
        text: "set \"bip\" to an address whose subnet contains \"fixed-cidr\", or remove \"fixed-cidr\"",
        commands: &["grep -nE 'bip|fixed-cidr' CONFIG"],
    },
    ExitCause {
        patterns: &[": permission denied"],
        state: "it may not access PATH",
        title: "Restore the access to the file and start the engine",
        text: "find out what denies the access to root: a wrong SELinux label, as after a copy or on another data root, an immutable file, \
               or NFS with root_squash",
        commands: &["ls -ldZ PATH", "lsattr -d PATH", "ausearch -m AVC -ts recent", "restorecon -Rv PATH"],
    },
    ExitCause {
        patterns: &["devmapper: ", "devicemapper: "],
        state: "the thin pool of its storage driver devicemapper is not active, or not the one that it used before",
        title: "Activate the thin pool and start the engine",
        text: "compare the pool with \"storage-opts\", and activate its volume group; engine 25 and later do not have this driver",
        commands: &["lvs --all", "dmsetup status --target thin-pool", "grep -n -A4 storage-opts CONFIG"],
    },
    ExitCause {
        patterns: &["SELinux is not supported with the"],
        state: "its option selinux-enabled is on, and the kernel has no SELinux support for its storage driver",
        title: "Update the kernel or turn off SELinux support, and start the engine",
        text: "boot a newer kernel; until then remove selinux-enabled from the options of dockerd",
        commands: &["uname -r", "grep -n selinux-enabled CONFIG /etc/sysconfig/docker"],
    },
    ExitCause {
        patterns: &["create reference store repository", "create Tag store"],
        state: "repositories.json, its list of image names, is damaged",
        title: "Move repositories.json aside and start the engine",
        text: "the engine creates the file again; images lose their names, and the tasks pull theirs again",
        commands: &[
            "find /var/lib/docker/image -name repositories.json -ls",
            "mv /var/lib/docker/image/overlay2/repositories.json /root/repositories.json.broken",
        ],
    },
    ExitCause {
        patterns: &["prior storage driver"],
        state: "the storage driver of its data root does not work here any more",
        title: "Restore the storage driver of the data root and start the engine",
        text: "after a change of the kernel, install its module for that driver, or boot the earlier kernel; to start without the old \
               images and containers, move the directory of the driver out of the data root",
        commands: &["ls /var/lib/docker", "uname -r", "grep -wE 'overlay|aufs|btrfs|zfs' /proc/filesystems"],
    },
    // From 29 on, a name that is no classic storage driver is taken for a snapshotter (moby `daemon/image_store_choice.go`).
    ExitCause {
        patterns: &["configured driver \""],
        state: "its storage driver is unknown, or is a snapshotter that containerd cannot load",
        title: "Set a storage driver or snapshotter that exists, and start the engine",
        text: "remove \"storage-driver\" from daemon.json and from the flags, or correct it: aufs, overlay and devicemapper no longer \
               exist. A snapshotter must be enabled in containerd; those of zfs and btrfs need a file system of that type below \
               /var/lib/containerd",
        commands: &[
            "grep -n storage-driver CONFIG",
            "ctr plugins ls | grep snapshotter",
            "ls /var/lib/docker",
        ],
    },
    ExitCause {
        patterns: &["driver not supported", "graphdriver"],
        state: "its storage driver is unknown, not supported here, or not the one of its data root",
        title: "Set a supported storage driver and start the engine",
        text: "remove \"storage-driver\" from daemon.json and from the flags, or set the one whose directory the data root \
               has; engines from 24 on know no aufs and no legacy overlay, and from 25 on no devicemapper",
        commands: &[
            "grep -n storage-driver CONFIG",
            "ls /var/lib/docker",
            "grep -w overlay /proc/filesystems",
        ],
    },
    ExitCause {
        patterns: &["daemon: layer does not exist"],
        state: "the record of an image names a layer that is missing in its data root",
        title: "Upgrade the engine and start it",
        text: "newer engines skip such an image; pull it again afterwards. Do not delete the data root: it has the volumes and the \
               swarm state",
        commands: &["dockerd --version", "dmesg | grep -i 'I/O error'"],
    },
    ExitCause {
        patterns: &[":2377: bind: cannot assign requested address"],
        state: "the saved listen address of this manager is not an address of this host",
        title: "Give the host its old address again and start the engine",
        text: "add the address that the message names, and make it permanent in the network configuration; keep the swarm folder, \
               which has the raft state",
        commands: &["ip -brief addr", "ip addr add ADDRESS/PREFIX dev INTERFACE"],
    },
    ExitCause {
        patterns: &["swarm-node.crt: x509: certificate has expired"],
        state: "its node certificate is expired or not yet valid",
        title: "Check the clock, then renew the node certificate",
        text: "if the clock is right, a worker has to join again; the only manager must keep its swarm folder",
        commands: &["date --utc", "swarm-doctor explain swarm/certificate-expired"],
    },
    ExitCause {
        patterns: &["swarm component could not be started"],
        state: "its swarm component does not start, and engines before 17.05 exit with it",
        title: "Fix the swarm component or take the engine out of the swarm, and start it",
        text: "fix what the end of the message names, or upgrade the engine, which then starts without its swarm component; a worker can \
               also start without its membership: move the folder aside, and join again",
        commands: &["dockerd --version", "mv /var/lib/docker/swarm /var/lib/docker/swarm.old"],
    },
    ExitCause {
        patterns: &["unrecognized snapshot version"],
        state: "its swarm state was written by a newer engine",
        title: "Upgrade the engine to the version that wrote the swarm state",
        text: "install the engine version that ran here before; an older one cannot read its raft snapshot",
        commands: &["dockerd --version", "apt-cache madison docker-ce"],
    },
    ExitCause {
        patterns: &["find local IP address: dial udp: lookup"],
        state: "it joined the swarm through a hostname that does not resolve any more",
        title: "Make the hostname of the manager resolve and start the engine",
        text: "dockerd resolves the RemoteAddr of its join at each start: add the name to /etc/hosts with the address of a \
               manager, or write that address into the file",
        commands: &["cat /var/lib/docker/swarm/docker-state.json", "cat /etc/hosts"],
    },
    ExitCause {
        patterns: &[":2377: connect: resource temporarily unavailable"],
        state: "this host had no free source port to reach the manager",
        title: "Free source ports and start the engine",
        text: "restore the default port range, reserve fewer ports, or restart the program that holds the ports",
        commands: &["sysctl net.ipv4.ip_local_port_range net.ipv4.ip_local_reserved_ports", "ss -s"],
    },
    ExitCause {
        patterns: &["find local IP address"],
        state: "this host has no route to the manager through which it joined the swarm",
        title: "Restore the network of the host and start the engine",
        text: "bring up the interface or the route; if that happens late at boot, let the engine start after it; if the addresses of the \
               nodes changed, restore them, or set RemoteAddr in docker-state.json to the new address of a manager",
        commands: &[
            "ip route",
            "cat /var/lib/docker/swarm/docker-state.json",
            "systemctl edit UNIT  # [Unit] / Wants=network-online.target / After=network-online.target",
        ],
    },
    ExitCause {
        patterns: &["no sockets found via socket activation", "Bound to unit docker.socket"],
        state: "it was started with -H fd:// and without a socket from systemd",
        title: "Start the engine through its systemd unit",
        text: "unmask and restart docker.socket, which stays active without a socket after a reinstallation; or replace -H fd:// by \
               -H unix:///var/run/docker.sock",
        commands: &[
            "systemctl unmask docker.socket",
            "systemctl daemon-reload",
            "systemctl reset-failed docker.socket UNIT",
            "systemctl restart docker.socket",
        ],
    },
    ExitCause {
        patterns: &["address in host specification", "listen tcp: lookup"],
        state: "the hostname in its hosts option does not resolve",
        title: "Set an IP address in the hosts option and start the engine",
        text: "name the address instead of the hostname, in \"hosts\" of daemon.json or in the -H flags of the unit",
        commands: &["grep -n hosts CONFIG", "systemctl cat UNIT", "ip -brief address"],
    },
    ExitCause {
        patterns: &["failed to start metrics server"],
        state: "it cannot listen at the address of its option \"metrics-addr\"",
        title: "Correct metrics-addr and start the engine",
        text: "stop the program that listens there, or set \"metrics-addr\" to a free port at an address of this host",
        commands: &["grep -n metrics-addr CONFIG", "ss -ltnp", "ip -brief address"],
    },
    ExitCause {
        patterns: &["alidate authorization plugin", "alidating authorization plugin"],
        state: "an authorization plugin that it has to ask is missing",
        title: "Install the authorization plugin or remove it from the options, and start the engine",
        text: "without \"authorization-plugins\" the engine starts, and allows each request; then install and enable the plugin, \
               and restore the option",
        commands: &["grep -n authorization-plugin CONFIG", "systemctl cat UNIT | grep authorization"],
    },
    ExitCause {
        patterns: &["cannot assign requested address"],
        state: "an address in its hosts option is not an address of this host",
        title: "Correct the listen address and start the engine",
        text: "set an address that this host has, in \"hosts\" of daemon.json or in the -H flags of the unit",
        commands: &["ip -brief address", "grep -n hosts CONFIG", "systemctl cat UNIT"],
    },
    ExitCause {
        patterns: &["address already in use"],
        state: "another process listens on the address of its hosts option",
        title: "Free the listen address and start the engine",
        text: "stop the other process, or change the address in \"hosts\" of daemon.json or in the -H flags",
        commands: &["ss -xltnp | grep -E 'docker|2375|2376'"],
    },
    ExitCause {
        patterns: &[
            "non-overlapping IPv4 address pool",
            "all predefined address pools",
            "PredefinedLocalScopeDefaultNetworks List",
            "no available network",
        ],
        state: "every default address pool overlaps with a route of this host",
        title: "Configure an address pool without overlap and start the engine",
        text: "set \"default-address-pools\" or \"bip\" in daemon.json to a subnet that no route has; VPNs often add a route \
               for all of 172.16.0.0/12 or 192.168.0.0/16. With routes for all addresses (0.0.0.0/1 and 128.0.0.0/1) no pool is free: \
               set \"bip\", which is not compared with routes",
        commands: &["ip route", "grep -n -A3 -E 'default-address-pools|bip' CONFIG"],
    },
    ExitCause {
        patterns: &["non-overlapping IPv6 address pool"],
        state: "IPv6 is on for its bridge docker0, and no IPv6 subnet is configured",
        title: "Set fixed-cidr-v6 and start the engine",
        text: "set \"fixed-cidr-v6\" in daemon.json to a subnet, such as fd00:0:0:1::/64, or remove \"ipv6\"; engines from 27 on choose \
               one themselves",
        commands: &["grep -n -E 'ipv6|fixed-cidr' CONFIG"],
    },
    ExitCause {
        patterns: &["Pool overlaps with other one", "networks have overlapping IPv4"],
        state: "the subnet of its bridge docker0 overlaps with one of its other networks",
        title: "Give docker0 another subnet and start the engine",
        text: "set \"bip\" in daemon.json to a subnet that no other network has",
        commands: &["ip route", "grep -n -E 'bip|default-address-pools' CONFIG"],
    },
    ExitCause {
        patterns: &["failed to set log opts"],
        state: "the option \"log-opts\" has a key that its log driver does not know",
        title: "Correct log-opts and start the engine",
        text: "correct or remove the option that the message names",
        commands: &["grep -n -A5 log- CONFIG"],
    },
    ExitCause {
        patterns: &[
            "X509 key pair",
            "could not read CA certificate",
            "certificate file",
            "failed to append certificates",
        ],
        state: "a file of its TLS configuration is missing or invalid",
        title: "Restore the TLS files and start the engine",
        text: "restore the CA, certificate and key that daemon.json or the flags name; the key must belong to the \
               certificate and have no passphrase",
        commands: &["ls -l PATH", "grep -n tls CONFIG", "openssl x509 -noout -subject -dates -in PATH"],
    },
    ExitCause {
        patterns: &["cgroup isn't mounted", "cgroup mountpoint"],
        state: "it finds no cgroup v1 hierarchy",
        title: "Upgrade the engine or mount cgroup v1, and start the engine",
        text: "a host that has only cgroup v2 (cgroup2fs) needs an engine from 20.10 on; systemd mounts v1 with the kernel \
               parameter systemd.unified_cgroup_hierarchy=0",
        commands: &["stat -fc %T /sys/fs/cgroup", "dockerd --version"],
    },
    ExitCause {
        patterns: &["create ID mappings", "creating ID mappings"],
        state: "the user of its \"userns-remap\" has no range of subordinate IDs",
        title: "Add subordinate IDs for userns-remap and start the engine",
        text: "add a line `USER:START:65536` to both files, with a range that no other user has; the USER of the value default is \
               dockremap",
        commands: &["grep -n userns-remap CONFIG", "grep . /etc/subuid /etc/subgid"],
    },
    ExitCause {
        patterns: &["root privileges"],
        state: "it was started by a user who is not root",
        title: "Start the engine as root",
        text: "start it through its service",
        commands: &[],
    },
    ExitCause {
        patterns: &["status=11/SEGV", "status=4/ILL"],
        state: "its program crashes, because it is built for another processor, or its file or the memory is damaged",
        title: "Install the program for this processor and start the engine",
        text: "install the version that ran before, or the package for the processor of this host; if that crashes too, test the \
               memory",
        commands: &["uname -m", "dockerd --version", "apt-cache madison docker-ce"],
    },
    ExitCause {
        patterns: &["status=9/KILL"],
        state: "it was killed, by a user or because memory was exhausted",
        title: "Find out what killed the engine and start it",
        text: "read the kernel log of that time; if memory was exhausted, limit the memory of the services",
        commands: &["journalctl -k --no-pager | grep -iE 'oom|killed process'", "free -h"],
    },
    ExitCause {
        patterns: &["full path to root"],
        state: "its data root PATH is a link to a folder that does not exist",
        title: "Mount the disk of the data root and start the engine",
        text: "namei shows each part of the path: mount the disk to which the link leads, or correct the link",
        commands: &["namei -l PATH", "findmnt --fstab --evaluate", "lsblk --fs"],
    },
    ExitCause {
        patterns: &["mkdir /"],
        state: "it cannot create the folder PATH",
        title: "Repair the path of the folder and start the engine",
        text: "namei shows each part of the path: mount the disk to which a link leads, or move a file aside that is in the way",
        commands: &["namei -l PATH", "findmnt --fstab --evaluate", "lsblk --fs"],
    },
    ExitCause {
        patterns: &["unable to configure the Docker daemon with file"],
        state: "daemon.json is not valid",
        title: "Correct daemon.json and start the engine",
        text: "correct what the message names; dockerd checks the file without starting from 23.0 on",
        commands: &["python3 -m json.tool CONFIG", "dockerd --validate"],
    },
];

/// The same for a containerd that systemd starts, by its own last log line.
const CONTAINERD_CAUSES: &[ExitCause] = &[
    ExitCause {
        patterns: &["undefined symbol: seccomp"],
        state: "its containerd needs a newer libseccomp than the installed one",
        title: "Upgrade libseccomp and start the engine",
        text: "upgrade libseccomp to 2.4 or later, or install the containerd package that is built for this distribution",
        commands: &[
            "dnf upgrade libseccomp",
            "apt-get install --only-upgrade libseccomp2",
            "containerd --version",
        ],
    },
    ExitCause {
        patterns: &["expected containerd config version", "unsupported config version"],
        state: "its containerd is older than the format of config.toml",
        title: "Write a config.toml for the installed containerd and start the engine",
        text: "containerd 2 writes version 3, which containerd 1 cannot read: upgrade containerd again, or write the default \
               configuration of the installed version",
        commands: &[
            "containerd --version",
            "cp /etc/containerd/config.toml /etc/containerd/config.toml.old",
            "containerd config default > /etc/containerd/config.toml",
        ],
    },
    ExitCause {
        patterns: &["failed to load TOML", "invalid plugin config", "invalid disabled plugin"],
        state: "its containerd rejects config.toml",
        title: "Correct config.toml of containerd and start the engine",
        text: "correct what the message names",
        commands: &["containerd config dump", "systemctl restart containerd"],
    },
    CONTAINERD_DATABASE,
    ExitCause {
        patterns: &["Failed to run CRI service"],
        state: "its containerd ends because of its Kubernetes part (CRI), which Docker does not need",
        title: "Turn off the CRI plugin of containerd and start the engine",
        text: "add \"cri\" to disabled_plugins in config.toml, as the package of Docker does; on a Kubernetes node correct what the message \
               names instead",
        commands: &["grep -n disabled_plugins /etc/containerd/config.toml", "systemctl restart containerd"],
    },
    ExitCause {
        patterns: &["address already in use"],
        state: "another containerd has the socket of its containerd",
        title: "Stop the other containerd and start the engine",
        text: "find the other containerd, one of a snap, of k3s or started by hand, and stop it or give it another socket",
        commands: &[
            "ps -C containerd -o pid,args",
            "ss -xlp | grep containerd.sock",
            "systemctl restart containerd",
        ],
    },
    ExitCause {
        patterns: &["read-only file system", "structure needs cleaning", "input/output error"],
        state: "the file system of its containerd is damaged or read-only",
        title: "Repair the file system of containerd and start the engine",
        text: "find the reason in the kernel log, repair the file system, and mount it again",
        commands: &["findmnt -T /var/lib/containerd", "dmesg | grep -iE 'I/O error|remount|XFS|EXT4'"],
    },
    ExitCause {
        patterns: &["no space left on device"],
        state: "the file system of its containerd is full",
        title: "Free disk space and start the engine",
        text: "free space on the file system of /var/lib/containerd",
        commands: &["df -h /var/lib/containerd", "df -i /var/lib/containerd"],
    },
];

/// Also the cause of any panic of containerd inside bbolt, whatever its message is.
const CONTAINERD_DATABASE: ExitCause = ExitCause {
    patterns: &[
        "invalid page type",
        "fatal error: fault",
        "invalid freelist page",
        "failed to get all reachable pages",
        "but self identifies as",
        "invalid database",
    ],
    state: "the metadata database of its containerd is damaged",
    title: "Move the database of containerd aside and start the engine",
    text: "check the disk, then move the file aside: containerd creates it again. Where dockerd starts containerd itself, it is \
           in /var/lib/docker/containerd/daemon. The engine starts its containers from its own records; with the containerd \
           image store, images are pulled again. If the stack trace names the package snapshots, the damaged file is \
           metadata.db of the snapshotter instead",
    commands: &[
        "dmesg | grep -i 'I/O error'",
        "systemctl stop docker.socket UNIT containerd",
        "mv /var/lib/containerd/io.containerd.metadata.v1.bolt/meta.db /var/lib/containerd/meta.db.broken",
        "systemctl start containerd",
    ],
};

impl ExitCause {
    /// The text with the names from the log lines.
    pub(super) fn fill(&self, text: &str, messages: &str, service: &EngineService, config: &str) -> String {
        static PATH: LazyLock<Option<Regex>> = LazyLock::new(|| Regex::new(r"/[\w./-]*\w").ok());
        static NAME: LazyLock<Option<Regex>> = LazyLock::new(|| Regex::new(r"'([\w.-]+)'").ok());
        let path =
            PATH.as_ref().and_then(|pattern| pattern.find(messages)).map_or("PATH", |found| found.as_str());
        let folder =
            path.rsplit_once('/').map_or(path, |(folder, _)| if folder.is_empty() { "/" } else { folder });
        let name = NAME.as_ref().and_then(|pattern| pattern.captures(messages));
        let name = name.and_then(|found| found.get(1)).map_or("NAME", |found| found.as_str());
        let extension = extension(messages).unwrap_or("EXTENSION");
        let unit = if service.name.is_empty() { "docker" } else { &service.name };
        text.replace("PATH.", &format!("{path}."))
            .replace(" PATH", &format!(" {path}"))
            .replace("FOLDER", folder)
            .replace("NAME", name)
            .replace("EXTENSION", extension)
            .replace("MODULE", &module(extension))
            .replace("UNIT", unit)
            .replace("CONFIG", config)
    }

    /// The commands with the names from the log lines.
    pub(super) fn commands(&self, messages: &str, service: &EngineService, config: &str) -> Vec<String> {
        self.commands.iter().map(|command| self.fill(command, messages, service, config)).collect()
    }
}

/// The iptables extension that the kernel lacks, as iptables names it.
fn extension(messages: &str) -> Option<&str> {
    static EXTENSION: LazyLock<Option<Regex>> = LazyLock::new(|| {
        Regex::new(r"Extension (?<a>\w+) revision|load (?:match|target) `(?<b>\w+)'|(?<c>\w+): unsupported")
            .ok()
    });
    let found = EXTENSION.as_ref()?.captures(messages)?;
    ["a", "b", "c"].into_iter().find_map(|name| found.name(name)).map(|name| name.as_str())
}

/// The kernel module of an iptables extension.
fn module(extension: &str) -> String {
    match extension {
        "DNAT" | "SNAT" => "xt_nat".to_owned(),
        other => format!("xt_{other}"),
    }
}

/// The cause that the last log lines of a program name, if it is known.
pub(super) fn exit_cause(program: Program, messages: &str) -> Option<&'static ExitCause> {
    let causes = if program == Program::Containerd { CONTAINERD_CAUSES } else { CAUSES };
    // A cause that is about a file does not fit an error that names none.
    let fits = |cause: &&ExitCause| !cause.state.contains(" PATH") || messages.contains('/');
    causes.iter().filter(fits).find(|cause| cause.patterns.iter().any(|part| messages.contains(part)))
}

/// The cause for which containerd exited with this line, by its message or by the stack trace after it.
pub(super) fn containerd_cause(lines: &[Line], exit: &Line) -> Option<&'static ExitCause> {
    let of_database = exit.message.starts_with("panic: ") && is_of_database(exit, package(lines, exit));
    exit_cause(Program::Containerd, &exit.message).or(of_database.then_some(&CONTAINERD_DATABASE))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_cause_is_found_by_each_of_its_patterns() {
        for causes in [CAUSES, CONTAINERD_CAUSES] {
            for (at, cause) in causes.iter().enumerate() {
                for pattern in cause.patterns {
                    let hides = |other: &ExitCause| other.patterns.iter().any(|part| pattern.contains(part));
                    let first = causes.iter().position(hides);
                    assert_eq!(first, Some(at), "{pattern:?} is hidden by an earlier row");
                }
                assert!(cause.title.starts_with(char::is_uppercase), "{}", cause.title);
                assert!(
                    cause.state.starts_with(char::is_lowercase) || cause.state.starts_with(['I', 'A']),
                    "{}",
                    cause.state
                );
            }
        }
    }

    #[test]
    fn the_engines_own_messages_lead_to_their_cause() {
        let of = |messages: &str| exit_cause(Program::Engine, messages).map(|cause| cause.title);
        let title = |messages: &str, words: &str| {
            assert!(
                of(messages).is_some_and(|title| title.contains(words)),
                "{messages}: {:?}",
                of(messages)
            );
        };
        title(
            "failed to start daemon: Error initializing network controller: Error creating default \"bridge\" network: \
               Failed to program NAT chain: ZONE_CONFLICT: 'docker0' already bound to a zone",
            "firewalld zone",
        );
        title(
            "failed to start daemon: Error initializing network controller: error obtaining controller instance: failed \
               to register \"bridge\" driver: unable to add jump rule to chain: iptables failed: iptables --wait -t nat -A \
               PREROUTING -m addrtype --dst-type LOCAL -j DOCKER: Warning: Extension addrtype revision 0 not supported, \
               missing kernel module?",
            "kernel module MODULE",
        );
        title(
            "failed to create NAT chain DOCKER: iptables failed: iptables -t nat -N DOCKER: iptables: Failed to \
               initialize nft: Protocol not supported",
            "backend",
        );
        title(
            "failed to create NAT chain DOCKER: iptables failed: iptables -t nat -N DOCKER: iptables v1.8.7 (legacy): \
               can't initialize iptables table `nat': Table does not exist (do you need to insmod?)",
            "nf_tables",
        );
        title("failed to start daemon: process with PID 812 is still running", "pid file");
        title("mkdir /var/lib/docker: file exists", "path of the folder");
        title("docker.service: Main process exited, code=dumped, status=11/SEGV", "this processor");
        title("Can't create ID mappings: no subuid ranges found for user \"dockremap\"", "subordinate IDs");
        title(
            "failed to start containerd: exec: \"containerd\": executable file not found in $PATH",
            "Install containerd",
        );
        title("failed to start containerd: timeout waiting for containerd to start", "Start containerd");
        title(
            "failed to load listeners: listen tcp 0.0.0.0:2375: bind: address already in use",
            "Free the listen address",
        );
        title(
            "failed to load listeners: Could not load X509 key pair (cert: \"/etc/docker/cert.pem\", key: \
               \"/etc/docker/key.pem\"): open /etc/docker/cert.pem: no such file or directory",
            "TLS files",
        );
        title(
            "failed to start daemon: error initializing graphdriver: driver not supported: nosuch",
            "storage driver",
        );
        let controller = "failed to start daemon: Error initializing network controller: error obtaining controller instance:";
        title(&format!("{controller} failed to register \"bridge\" driver: invalid argument"), "28.0.1");
        title(
            &format!(
                "{controller} failed to create NAT chain DOCKER: iptables failed: ip6tables --wait -t nat -N DOCKER: ip6tables \
                 v1.8.7 (legacy): can't initialize ip6tables table `nat': Table does not exist (do you need to insmod?)"
            ),
            "ip6tables",
        );
        title(
            &format!("{controller} iptables failed: Another app is currently holding the xtables lock."),
            "other firewall program",
        );
        let bridge = "failed to start daemon: Error initializing network controller: Error creating default \"bridge\" network:";
        title(&format!("{bridge} package not installed"), "kernel module bridge");
        title(
            &format!("{bridge} bridge IPv4 (172.17.0.1) does not match requested configuration 10.200.0.1"),
            "Delete the bridge",
        );
        title(
            &format!(
                "{bridge} cannot restrict inter-container communication or run without the userland proxy: stat"
            ),
            "br_netfilter",
        );
        title(
            "failed to start metrics server: listen tcp 0.0.0.0:9323: bind: address already in use",
            "metrics-addr",
        );
        title("failed to validate authorization plugin: plugin \"opa\" not found", "authorization plugin");
        title(
            "invalid userland-proxy-path: userland-proxy is enabled, but userland-proxy-path is not set",
            "docker-proxy",
        );
        title(
            "failed to load listeners: listen tcp: lookup node1.example on 192.0.2.53:53: no such host",
            "IP address",
        );
        title("Failed to start docker.service: Unit containerd.service not found.", "Install containerd");
        title(
            "Dependency failed for docker.service - Docker Application Container Engine.",
            "unit that failed",
        );
        let component = "Error creating cluster component: swarm component could not be started:";
        title(
            &format!("{component} listen tcp 192.0.2.7:2377: bind: cannot assign requested address"),
            "old address",
        );
        title(
            "listen tcp 192.0.2.7:2376: bind: cannot assign requested address",
            "Correct the listen address",
        );
        title(
            &format!("{component} swarm-node.crt: x509: certificate has expired or is not yet valid"),
            "clock",
        );
        title("Error starting daemon: layer does not exist", "Upgrade");
        title(
            "error initializing graphdriver: /srv contains other graphdrivers: overlay",
            "Name the storage driver",
        );
        title("unknown flag: --graph", "unknown flag");
        title("Error starting cluster component: unrecognized snapshot version 3", "wrote the swarm state");
        title(
            "unable to configure the Docker daemon with file /etc/docker/daemon.json: the following directives are \
               specified both as a flag and in the configuration file: hosts: (from flag: [fd://], from file: \
               [tcp://0.0.0.0:2376])",
            "one place only",
        );
        title(
            "failed to start daemon: Error initializing network controller: error creating default \"bridge\" network: \
               IPv4 forwarding is disabled: check your host's firewalling and set sysctl net.ipv4.ip_forward=1",
            "forwarding",
        );
        title(
            "failed to start daemon: error initializing graphdriver: overlay2: unknown option dm.thinpooldev",
            "storage option",
        );
        title(
            "failed to start daemon: Error initializing network controller: error obtaining controller instance: failed \
               to register \"bridge\" driver: failed to create NAT chain DOCKER: COMMAND_FAILED: INVALID_IPV: 'ipv4' is not \
               a valid backend or is unavailable",
            "restart firewalld",
        );
        title(
            "failed to start daemon: Error initializing network controller: list bridge addresses failed: no available \
               network",
            "without overlap",
        );
        let join = "Error starting cluster component: could not find local IP address: dial udp";
        title(&format!("{join}: lookup manager-1 on 127.0.0.53:53: no such host"), "hostname of the manager");
        title(&format!("{join} 192.0.2.1:2377: connect: network is unreachable"), "Restore the network");
        title(&format!("{join} 192.0.2.1:2377: connect: resource temporarily unavailable"), "source ports");
        title(
            "failed to start daemon: error initializing graphdriver: driver not supported: overlay2\nfailed to mount overlay: invalid \
             argument",
            "Load overlay",
        );
        title(
            "failed to start daemon: error while opening volume store metadata database: open /var/lib/docker/volumes/metadata.db: \
             permission denied",
            "Restore the access",
        );
        title(
            "Unable to enable NAT rule: COMMAND_FAILED: '/sbin/iptables -w -t nat -I POSTROUTING ! -o docker0 -j MASQUERADE' failed: \
             iptables v1.4.21: Couldn't load target `MASQUERADE':No such file or directory",
            "kernel module MODULE",
        );
        title("fatal error: thread exhaustion", "threads wait");
        title("fatal error: runtime: out of memory", "Free memory");
        title(
            "docker.service: Failed at step LIMITS spawning /usr/bin/dockerd: Operation not permitted",
            "limits",
        );
        title(
            "docker.service: Failed at step CHDIR spawning /usr/bin/dockerd: No such file or directory",
            "Correct the unit",
        );
        title("failed to start daemon: configured driver \"zfs\" not available: unavailable", "snapshotter");
        title(
            "failed to start daemon: Couldn't create reference store repository: unexpected end of JSON input",
            "repositories.json",
        );
        title(
            "failed to start daemon: Error initializing network controller: Error creating default \"bridge\" network: Failed to program \
             NAT chain: INVALID_ZONE: docker",
            "Restart firewalld",
        );
        title(
            "failed to start daemon: error initializing graphdriver: devmapper: Base Device UUID and Filesystem verification failed: \
             devicemapper: Error running deviceCreate (ActivateDevice) dm_task_run failed",
            "thin pool",
        );
        assert!(exit_cause(Program::Engine, "failed to start daemon: something new").is_none());
    }

    #[test]
    fn commands_contain_the_names_of_the_message() {
        let service = EngineService::default();
        let commands = |messages: &str| {
            let cause = exit_cause(Program::Engine, messages).unwrap();
            cause.commands(messages, &service, "/etc/docker/daemon.json").join("; ")
        };
        let socket =
            "failed to load listeners: can't create unix socket /var/run/docker.sock: is a directory";
        assert!(commands(socket).ends_with("rmdir /var/run/docker.sock"));
        let pid = "failed to start daemon: pid file found, ensure docker is not running or delete /var/run/docker.pid";
        assert!(commands(pid).ends_with("rm /var/run/docker.pid"));
        let key = "failed to start daemon: Error loading key file /etc/docker/key.json: unable to decode private key JWK";
        assert_eq!(commands(key), "mv /etc/docker/key.json /etc/docker/key.json.damaged");
        let full = "failed to start daemon, ensure docker is not running or delete /var/run/docker.pid: write \
                    /var/run/docker.pid: no space left on device";
        assert!(commands(full).starts_with("df -h /var/run; "));
        let masquerade = "iptables -t nat -I POSTROUTING -j MASQUERADE: Warning: Extension MASQUERADE revision 0 not supported, \
                          missing kernel module?";
        assert!(commands(masquerade).starts_with("modprobe xt_MASQUERADE; "));
        let link = "failed to start daemon: Unable to get the full path to root (/var/lib/docker): failed to canonicalise path";
        assert!(commands(link).starts_with("namei -l /var/lib/docker; "));
        assert!(commands("Failed to mount srv-docker.mount - /srv/docker.").ends_with("mount /srv/docker"));
        let zone = "Failed to program NAT chain: ZONE_CONFLICT: 'docker_gwbridge' already bound to a zone";
        assert!(commands(zone).contains("--remove-interface=docker_gwbridge"));
    }
}
