//! Why an engine cannot start the container of a task: one row per reason, found by the engine's error.

use super::host_error::HOST_ERRORS;
use crate::port_option;
use crate::remedy::shell_quote;
use facts::service::Service;
use regex::{Captures, Regex, RegexBuilder};
use std::path::Path;
use std::sync::LazyLock;

/// A known reason for which a container does not start.
///
/// `{name}` in a text is the part of the error that the group `name` of the pattern matches. Commands also know `{service}`, its
/// `{image}`, where the volume of the error is `{mounted_at}`, and `{each_network}` and `{each_port}`, for which they are repeated.
pub(super) struct StartError {
    /// A regular expression that finds the engine's error.
    pub(super) pattern: &'static str,
    /// The state, as it follows "node2 cannot start web: ".
    pub(super) state: &'static str,
    pub(super) place: Place,
    /// What to do there.
    pub(super) text: &'static str,
    pub(super) commands: &'static [&'static str],
}

/// Where the commands of a remedy run. Workers refuse those of services.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Place {
    Node,
    Manager,
}

/// A volume that the kernel or its server refuses to mount, for a reason that matches `$why`.
macro_rules! unmountable {
    ($why:literal, $advice:literal) => {
        StartError {
            pattern: concat!(
                r"error while mounting volume '(?:[^']*/volumes/)?(?<volume>[^/']+)(?:/_data)?': ",
                r"(?:failed to mount local volume: )?(?<why>.*(?:",
                $why,
                ").*)"
            ),
            state: "its volume {volume} cannot be mounted: {why}",
            place: Place::Node,
            text: concat!(
                $advice,
                "; if you change options of the volume, remove it on each node that created it, and correct them in the \
                 service"
            ),
            commands: &["docker volume inspect {volume}", "docker volume rm {volume}"],
        }
    };
}

/// Shows the mounts of the service.
const SHOW_MOUNTS: &str =
    "docker service inspect --format '{{json .Spec.TaskTemplate.ContainerSpec.Mounts}}' {service}";
/// Shows the subnets of the networks of the service.
const SHOW_SUBNETS: &str =
    "docker network inspect --format '{{.Name}} {{range .IPAM.Config}}{{.Subnet}}{{end}}' {each_network}";
/// Shows them, and creates one of the networks with another subnet.
const RE_CREATE_NETWORK: &[&str] =
    &[SHOW_SUBNETS, "docker network create --driver overlay --subnet SUBNET NETWORK"];

/// More specific errors come first, because an error contains those of the layers below.
const START_ERRORS: &[StartError] = &[
    StartError {
        pattern: r"(?:l?stat|mkdir|readlink) (?<path>/[^\s:]+): (?<why>transport endpoint is not connected|stale (?:NFS )?file handle)",
        state: "the file system that is mounted at or above {path} there has lost its server ({why})",
        place: Place::Node,
        text: "check that the server of the file system runs, then unmount it on the node and mount it again",
        commands: &["findmnt -T {path}", "umount --lazy MOUNTPOINT", "mount MOUNTPOINT"],
    },
    StartError {
        pattern: "(?:^|: )mkdir /var/lib/docker: read-only file system",
        state: "the engine there is a snap, which cannot create /var/lib/docker",
        place: Place::Node,
        text: "replace the snap by the package docker-ce. That stops all tasks there, and removing the snap deletes its volumes and \
               its swarm state: back up /var/snap/docker/common first, and join the swarm again afterwards",
        commands: &["snap list docker", "docker volume ls"],
    },
    StartError {
        pattern: "open (?<path>/proc/sys/net/bridge/[a-z0-9-]+): (?:permission denied|read-only file system)",
        state: "the engine there may not write {path}, as in a container of OpenVZ or LXC",
        place: Place::Node,
        text: "let the owner of the outer host set it to 1 for this container, or use a virtual machine",
        commands: &["systemd-detect-virt"],
    },
    StartError {
        pattern: "write init-p: broken pipe",
        state: "runc there ends while it starts the container, as on a kernel before 3.17 or with a memory limit of a few MiB",
        place: Place::Node,
        text: "update the kernel and runc; if the kernel log has an OOM kill of runc, raise the memory limit of the service",
        commands: &["uname -r; runc --version", "dmesg | grep -i runc"],
    },
    StartError {
        pattern: "unable to remount dir as readonly.*device or resource busy",
        state: "the engine there could not make the secrets and configs of the container read-only, because a program had them \
                open (device or resource busy)",
        place: Place::Node,
        text: "the next attempt usually succeeds; if the error returns, upgrade to 29.4.1 or later, which waits for the program, or \
               exclude /var/lib/docker/containers from the virus scanner, the backup and the monitoring of the node",
        commands: &["journalctl -u docker --since -1day | grep -c 'unable to remount dir as readonly'"],
    },
    StartError {
        pattern: "found references to volume '(?<volume>[^']+)' in driver '(?<driver>[^']+)' but the volume was not found",
        state: "its volume {volume} does not exist any more in the driver {driver}, and containers there still refer to it",
        place: Place::Node,
        text: "remove the stopped containers that refer to it, then the volume; the next task creates it again, empty. Where it must \
               have data, restore it in the driver first",
        commands: &["docker ps --all --filter volume={volume}", "docker volume rm --force {volume}"],
    },
    StartError {
        pattern: r"bind source path does not exist: (?<path>/\S+\.sock)\s*$",
        state: "the socket {path} does not exist there",
        place: Place::Node,
        text: "mount the path at which the program there listens: Docker in rootless mode and Podman have their sockets below /run/user. Do \
               not create the path, because a directory would stand in the way of the socket",
        commands: &["docker context ls", "ss -lxp"],
    },
    StartError {
        pattern: r"bind source path does not exist: (?<path>/var/lib/docker(?:/\S*)?)\s*$",
        state: "the mounted path {path} does not exist there, because the engine there has another data root",
        place: Place::Node,
        text: "mount the path below the data root of that engine, which differs on a Synology, with a snap and with \"data-root\" in \
               daemon.json; or constrain the service to the nodes that have the path",
        commands: &["docker info --format '{{.DockerRootDir}}'"],
    },
    StartError {
        // Portainer stores each stack in a numbered folder of its own volume.
        pattern: r"bind source path does not exist: (?<path>/data/compose/[0-9]+/\S*)\s*$",
        state: "the mounted path {path} does not exist there: Portainer resolved a relative path of the stack file in its own container",
        place: Place::Manager,
        text: "write an absolute path that each node has, or use a volume or a config; creating this path gives only an empty folder",
        commands: &[SHOW_MOUNTS],
    },
    StartError {
        pattern: "invalid volume mount source, must not be an absolute path: (?<path>.+)",
        state: "its mount of {path} has the type volume, which takes a name and no path",
        place: Place::Manager,
        text: "set type=bind for a path of the node; without a type, --mount takes volume",
        commands: &[
            SHOW_MOUNTS,
            "docker service update --mount-add type=bind,source={path},target=TARGET {service}",
        ],
    },
    StartError {
        pattern: "invalid (?:bind )?mount (?<end>source|target), must be an absolute path: (?<path>.*)",
        state: "the {end} of one of its mounts is no absolute path: {path}",
        place: Place::Manager,
        text: "write the whole path, which begins with /: the nodes resolve neither a relative path nor ~",
        commands: &[SHOW_MOUNTS],
    },
    StartError {
        pattern: r"bind source path does not exist: (?<path>/\S*/[^/\s]+\.[a-z]{2,5})\s*$",
        state: "the mounted file {path} does not exist there",
        place: Place::Node,
        text: "a relative path of a stack file is resolved on the host that deploys it, such as a CI job, and the nodes do not have its \
               files: make the file a config of the stack, which each node gets with the task, or copy it to each node",
        commands: &["docker config create NAME FILE"],
    },
    StartError {
        pattern: "bind source path does not exist: (?<path>.+)",
        state: "the mounted path {path} does not exist there",
        place: Place::Node,
        text: "create the path on each node that may run it, or constrain the service to the nodes that have it",
        commands: &["mkdir -p {path}"],
    },
    StartError {
        pattern: r":(?<port>\d+)(?:(?:: bind|/tcp|/udp): address already in use| failed: port is already allocated)",
        state: "another program holds host port {port} there",
        place: Place::Node,
        text: "find the program that holds the port; stop it, or publish another port",
        commands: &["ss -lnptu 'sport = :{port}'"],
    },
    StartError {
        // Only 20.10.6 needs IPv6 for each published port.
        pattern: r"listen tcp6 \[::\]:(?<port>\d+): socket: address family not supported by protocol",
        state: "the kernel there has no IPv6, without which engine 20.10.6 cannot publish port {port}",
        place: Place::Node,
        text: "upgrade the engine to 20.10.7 or later, which publishes the port for IPv4 alone; or boot the kernel without \
               ipv6.disable=1",
        commands: &[
            "docker version --format '{{.Server.Version}}'",
            "grep -o 'ipv6.disable=[^ ]*' /proc/cmdline",
        ],
    },
    StartError {
        pattern: "error while creating mount source path '(?<path>.*?)': (?<why>.+)",
        state: "the engine there cannot create the mounted path {path}: {why}",
        place: Place::Node,
        text: "create the path on the node, or mount its file system again; on a read-only root, or with Docker from a snap, use \
               another path",
        commands: &["mkdir -p {path}"],
    },
    StartError {
        pattern: r"path (?<path>\S+) is mounted on (?<mount>\S+) but it is not a shared(?: or slave)? mount",
        state: "the mount {mount} there is not shared, which the propagation of its mount {path} needs",
        place: Place::Node,
        text: "share the mount now and at each boot, before the engine starts: OpenRC and WSL leave it private; or remove rshared or rslave \
               from the service",
        commands: &["findmnt -o TARGET,PROPAGATION {mount}", "mount --make-rshared {mount}"],
    },
    StartError {
        pattern: "(?:failed to find interface|requested parent interface) (?<parent>\\S+) (?:was not found )?on the Docker host",
        state: "the interface {parent}, the parent of its macvlan or ipvlan network, does not exist there",
        place: Place::Node,
        text: "compare the names of the interfaces; create the config-only network of that node with the right parent",
        commands: &["ip -brief link"],
    },
    StartError {
        pattern: "error setting label on mount source '(?<path>[^']*)': (?<why>.+)",
        state: "SELinux cannot label the mounted path {path} there: {why}",
        place: Place::Manager,
        text: "mount the path without the option z or Z: network file systems and system folders cannot be labelled",
        commands: &["docker service inspect --pretty {service}"],
    },
    StartError {
        pattern: "error creating vxlan interface: file exists",
        state: "another VXLAN device there has the VNI of its network (error creating vxlan interface: file exists)",
        place: Place::Node,
        text: "run swarm-doctor on the node: it names the device and the namespace; delete the device",
        commands: &["sudo swarm-doctor run", "ip -d link show type vxlan", "ip link delete DEVICE"],
    },
    StartError {
        pattern: "(?:error creating vxlan interface|failed to set link up): address already in use",
        state: "another program there holds the UDP port of VXLAN packets (4789)",
        place: Place::Node,
        text: "find the program, often a VPN or another overlay such as flannel, and stop it or change its port",
        commands: &["ss -lnpu 'sport = :4789'", "ip -d link show type vxlan"],
    },
    StartError {
        pattern: r"cannot program address (?<address>\S+) in sandbox interface because it conflicts with existing route",
        state: "two of its networks have overlapping subnets: {address} fits both",
        place: Place::Manager,
        text: "compare the subnets, re-create one of the networks with another subnet, and move the service to it",
        commands: &[SHOW_SUBNETS],
    },
    StartError {
        // Kernels without namespaces for VXLAN: the engine compares the subnet with the network of the node.
        pattern: r"overlay subnet (?<subnet>\S+) failed check with nameserver: \[(?<servers>[^\]]+)\]",
        state: "the subnet {subnet} of its network contains a name server of the node ({servers})",
        place: Place::Manager,
        text: "re-create the network with a subnet that is used nowhere else, and deploy the service again",
        commands: RE_CREATE_NETWORK,
    },
    StartError {
        pattern: r"overlay subnet (?<subnet>\S+) (?:failed check with host route table|has conflicts in the host)",
        state: "the subnet {subnet} of its network overlaps a route of the node",
        place: Place::Manager,
        text: "compare the subnet with the output of `ip route` there; re-create the network with a subnet that is used nowhere else, \
               and deploy the service again",
        commands: RE_CREATE_NETWORK,
    },
    StartError {
        pattern: r#"could not find an appropriate master \\*"(?<bridge>[^"\\]+)"#,
        state: "the bridge {bridge} of its network does not exist there any more",
        place: Place::Node,
        text: "restart the engine, which creates the bridge again; the tasks of the node restart. Kernels before 3.16 keep the bridges \
               of overlays among the interfaces of the host, where other programs remove them: upgrade such a kernel",
        commands: &["systemctl restart docker"],
    },
    StartError {
        pattern: "encryption keys? (?:is|are)? ?not present",
        state: "the engine there has no keys for encrypted networks",
        place: Place::Node,
        text: "the engine gets the keys from a manager when it starts: restart it; the tasks of the node restart",
        commands: &["systemctl restart docker"],
    },
    StartError {
        pattern: "error creating vxlan interface: operation not supported",
        state: "the kernel there has no VXLAN (module vxlan)",
        place: Place::Node,
        text: "install the package with the remaining kernel modules of the distribution, and load the module",
        commands: &["modprobe vxlan", "sudo swarm-doctor run"],
    },
    StartError {
        pattern: "ensure that br_netfilter kernel module is loaded",
        state: "the kernel module br_netfilter is not loaded there, which docker_gwbridge needs",
        place: Place::Node,
        text: "load the module now and at every boot",
        commands: &["modprobe br_netfilter", "echo br_netfilter > /etc/modules-load.d/br_netfilter.conf"],
    },
    StartError {
        pattern: "could not install mangle rule: .*Couldn't load match `(?:u32|bpf)'",
        state: "the kernel there lacks the iptables match that its encrypted network needs (xt_bpf or xt_u32)",
        place: Place::Node,
        text: "install the package with the remaining kernel modules, or a kernel that has them, and load the modules",
        commands: &["modprobe -a xt_bpf xt_u32", "sudo swarm-doctor run"],
    },
    StartError {
        pattern: "required modules to install IPSEC rules are missing",
        state: "the kernel there has no IPsec, which its encrypted network needs",
        place: Place::Node,
        text: "load the modules, or use a kernel that has them",
        commands: &["modprobe -a esp4 xfrm_user xt_policy xt_mark", "sudo swarm-doctor run"],
    },
    StartError {
        pattern: r"bridge (?<bridge>\S+) failed: exchange full",
        state: "the bridge {bridge} there is full: the kernel connects 1023 interfaces to a bridge at most, and those of ended \
                containers are still on it",
        place: Place::Node,
        text: "drain the node and reboot it, which removes the interfaces; if their number grows again, upgrade the engine",
        commands: &[
            "ip -oneline link show master {bridge} | wc -l",
            "docker ps --quiet | wc -l",
            "systemctl reboot",
        ],
    },
    StartError {
        pattern: r"master to \S+: exchange full",
        state: "the bridge of its overlay is full there: the kernel connects 1023 interfaces to a bridge at most",
        place: Place::Node,
        text: "if fewer containers run there, interfaces of ended ones fill it: drain the node and reboot it; otherwise spread the \
               tasks over more nodes",
        commands: &["docker ps --quiet | wc -l"],
    },
    StartError {
        pattern: "error loading seccomp filter.*errno 524",
        state: "the kernel there has no memory left for compiled seccomp filters (net.core.bpf_jit_limit)",
        place: Place::Node,
        text: "raise the limit, which needs no restart; if it is reached again, update the kernel: some versions do not free the \
               filters of ended containers",
        commands: &[
            "sysctl net.core.bpf_jit_limit",
            "sysctl -w net.core.bpf_jit_limit=528482304",
            "echo 'net.core.bpf_jit_limit = 528482304' > /etc/sysctl.d/90-bpf-jit.conf",
        ],
    },
    StartError {
        pattern: r"initialize (?<tool>ip6?table)s table [`'](?<table>\w+)'",
        state: "the kernel there has no iptables table {table} (module {tool}_{table})",
        place: Place::Node,
        text: "load the module now and at each boot; reboot a node whose kernel was updated. On a kernel without the module select \
               iptables-nft, or set DOCKER_INSECURE_NO_IPTABLES_RAW=1 for an engine from 28 on, if the table is raw",
        commands: &[
            "modprobe {tool}_{table}",
            "echo {tool}_{table} > /etc/modules-load.d/iptables.conf",
            "update-alternatives --set iptables /usr/sbin/iptables-nft",
        ],
    },
    StartError {
        pattern: r"Extension (?<extension>\w+) revision \d+ not supported, missing kernel module",
        state: "the kernel there has no iptables extension {extension}",
        place: Place::Node,
        text: "install the extra modules of the running kernel; a kernel that was updated needs a reboot first",
        commands: &[
            "ls -d /lib/modules/$(uname -r)",
            "dnf install kernel-modules-extra-$(uname -r)",
            "apt-get install linux-modules-extra-$(uname -r)",
        ],
    },
    StartError {
        pattern: "No chain/target/match by that name",
        state: "the firewall rules of the engine are missing there",
        place: Place::Node,
        text: "restart the engine, which writes its rules again; the tasks of the node restart. Then find what flushed \
               them: a firewalld reload, an iptables restore",
        commands: &["systemctl restart docker"],
    },
    StartError {
        pattern: r"open sysctl net\.ipv4\.ip_unprivileged_port_start",
        state: "its runc may not write net.ipv4.ip_unprivileged_port_start, because the engine runs in an LXC container",
        place: Place::Node,
        text: "runc 1.3.3 needs a newer AppArmor profile of LXC: update LXC on the host of the container (Proxmox: the package \
               lxc-pve) and restart the container; until then install the containerd.io before 1.7.28-2",
        commands: &["runc --version", "apt-cache madison containerd.io"],
    },
    StartError {
        pattern: "pair interfaces: operation not supported",
        state: "the running kernel there has no virtual interfaces (module veth)",
        place: Place::Node,
        text: "load the module; if it is not found, reboot the node, whose kernel was updated, or install the package with the \
               remaining kernel modules",
        commands: &[
            "modprobe veth",
            "ls -d /lib/modules/$(uname -r)",
            "apt-get install linux-modules-extra-$(uname -r)",
        ],
    },
    StartError {
        // Older engines escape the quotes, once or more.
        pattern: r#"mounting \\*"proc\\*" to rootfs.*permission denied"#,
        state: "runc there may not mount /proc, because the engine runs in a container without nesting",
        place: Place::Node,
        text: "allow nesting for that container on its host (LXC, Proxmox), and restart it",
        commands: &[
            "systemd-detect-virt",
            "pct set CTID --features nesting=1,keyctl=1  # on the Proxmox host",
        ],
    },
    StartError {
        pattern: "unable to apply caps: operation not permitted",
        state: "runc there may not give a container its capabilities, because the engine runs in a container that lacks them",
        place: Place::Node,
        text: "on the host of that container (LXC, Proxmox) remove lxc.cap.drop, allow nesting, and restart it",
        commands: &["systemd-detect-virt", "grep CapBnd /proc/1/status"],
    },
    StartError {
        pattern: r"error setting rlimit type (?<number>\d+): operation not permitted",
        state: "the engine there may not set one of its ulimits (RLIMIT number {number}; 7 is nofile)",
        place: Place::Node,
        text: "lower the ulimit of the service or \"default-ulimits\" in daemon.json: nofile may not exceed fs.nr_open, and an engine \
               in an unprivileged container may not exceed its own limits",
        commands: &[
            "sysctl fs.nr_open",
            "prlimit --pid $(pidof containerd)",
            "grep -n -A6 default-ulimits /etc/docker/daemon.json",
        ],
    },
    StartError {
        pattern: "create session key: disk quota exceeded",
        state: "the quota of kernel keys is used up there (kernel.keys.maxkeys)",
        place: Place::Node,
        text: "raise the quota, since each container takes a key; for an engine in an unprivileged container do it on the host of that \
               container",
        commands: &[
            "cat /proc/key-users",
            "sysctl -w kernel.keys.maxkeys=20000 kernel.keys.maxbytes=2000000",
            "printf 'kernel.keys.maxkeys = 20000\\nkernel.keys.maxbytes = 2000000\\n' > /etc/sysctl.d/90-keys.conf",
        ],
    },
    StartError {
        pattern: r#"cannot enter cgroupv2 \\*"(?<group>[^"\\]*)\\*" with domain controllers"#,
        state: "the control group {group} there is of a type that cannot hold containers",
        place: Place::Node,
        text: "a program made it or its parent threaded: find the program, move it to another group, and restart the engine",
        commands: &["cat {group}/cgroup.type {group}/../cgroup.type", "systemctl restart docker"],
    },
    StartError {
        pattern: r#"(?:unable to start unit \\*"[^"]*" \(properties .*\)|error creating systemd unit `[^`]*`): (?<why>.+?)(?:: unknown)?$"#,
        state: "systemd there does not create the control group of the container: {why}",
        place: Place::Node,
        text: "find out what systemd waits for; execute it again, which does not affect running services",
        commands: &["systemctl list-jobs", "journalctl _PID=1 -n 50 --no-pager", "systemctl daemon-reexec"],
    },
    StartError {
        pattern: r#"binary not installed \\*"(?<shim>containerd-shim-[^"\\]+)"#,
        state: "the program {shim}, with which containerd starts containers, is not installed there",
        place: Place::Node,
        text: "install the package of containerd again (containerd.io from Docker, containerd from the distribution)",
        commands: &["command -v {shim}"],
    },
    StartError {
        pattern: "unsupported shim version",
        state: "its containerd still runs in the version before the last update, and does not know the new shim",
        place: Place::Node,
        text: "restart containerd; running containers are not affected",
        commands: &["containerd --version", "systemctl restart containerd"],
    },
    StartError {
        pattern: "(?:fork/exec|failed to create new OS thread|clone).*resource temporarily unavailable",
        state: "the limit of processes is reached there",
        place: Place::Node,
        text: "find the program with the most threads, and stop it; or raise the limit that is reached",
        commands: &[
            "ps -eo nlwp,pid,args --sort -nlwp | head -n 5",
            "sysctl kernel.threads-max kernel.pid_max",
            "systemctl show docker containerd --property TasksMax --property TasksCurrent",
        ],
    },
    StartError {
        pattern: "cannot allocate memory",
        state: "its memory is exhausted there (cannot allocate memory)",
        place: Place::Node,
        text: "find the program that takes the memory, and limit the memory of the services on the node",
        commands: &["free -h", "docker stats --no-stream"],
    },
    StartError {
        pattern: r"(?:overlay mount to|readlink|l?stat) \S*/overlay2/(?:l/)?\w+(?:-init)?(?:/merged|/diff)?: no such file or directory|layer does not exist|could not verify layer data",
        state: "files of its image are missing in the data root there",
        place: Place::Node,
        text: "remove the image with its stopped containers: the engine pulls it again, and an image that no registry has must \
               be built again; if the error stays, the records of the \
               engine name layers that are gone: drain the node, stop the engine, move its data root aside, and join again; \
               the volumes stay in the old data root",
        commands: &["docker ps --all --filter ancestor={image}", "docker image rm --force {image}"],
    },
    StartError {
        pattern: "atomic operation, key modified",
        state: "the records of the engine there about its networks contradict each other (key modified)",
        place: Place::Node,
        text: "restart the engine, which reads its records again; the tasks of the node restart. Version 17.10 does this often: upgrade \
               it",
        commands: &["systemctl restart docker", "docker version --format '{{.Server.Version}}'"],
    },
    StartError {
        pattern: r"failed to disable IPv6 on container's interface (?<interface>[^\s,]+)",
        state: "the engine there may not turn off IPv6 on {interface} of the container, because /proc/sys is read-only",
        place: Place::Node,
        text: "let new interfaces start without IPv6, or give the container of the engine a writable /proc/sys",
        commands: &[
            "sysctl -w net.ipv6.conf.default.disable_ipv6=1",
            "echo 'net.ipv6.conf.default.disable_ipv6 = 1' > /etc/sysctl.d/90-ipv6.conf",
        ],
    },
    StartError {
        pattern: "load program: permission denied",
        state: "SELinux there does not allow runc to create a container",
        place: Place::Node,
        text: "find the denial; after an update that turned SELinux on, install container-selinux and relabel the data root",
        commands: &[
            "getenforce; ausearch -m AVC -ts recent",
            "dnf install container-selinux",
            "restorecon -R /var/lib/docker",
        ],
    },
    StartError {
        pattern: "error mounting \"(?<path>[^\"]*)\".*permission denied",
        state: "SELinux or AppArmor there does not allow the mount of {path}",
        place: Place::Node,
        text: "find the denial; after an update that turned SELinux on, install container-selinux and relabel the data root",
        commands: &[
            "getenforce; ausearch -m AVC -ts recent",
            "dnf install container-selinux",
            "restorecon -R /var/lib/docker",
        ],
    },
    StartError {
        pattern: "undefined symbol: seccomp",
        state: "runc there needs a newer libseccomp than the installed one",
        place: Place::Node,
        text: "upgrade libseccomp, or install the containerd package that is built for the distribution of the node",
        commands: &["dnf upgrade libseccomp", "apt-get install --only-upgrade libseccomp2", "runc --version"],
    },
    StartError {
        pattern: r"could not find bridge (?<bridge>[^\s:]+)",
        state: "the bridge {bridge} is missing there",
        place: Place::Node,
        text: "restart the engine, which creates the bridge again; the tasks of the node restart",
        commands: &["systemctl restart docker"],
    },
    StartError {
        pattern: "on network docker_gwbridge: network .*does not exist",
        state: "the engine there has lost its network docker_gwbridge",
        place: Place::Node,
        text: "stop the engine, delete the bridge that its database does not know, and start it: the engine creates both again; \
               the tasks of the node restart",
        commands: &[
            "systemctl stop docker.socket docker",
            "ip link delete docker_gwbridge",
            "systemctl start docker",
        ],
    },
    StartError {
        pattern: r"invalid config for network (?<network>[^ :]+): invalid endpoint settings:(?:\s|\\n)*(?:user specified IP|no configured subnet)",
        state: "another network there has the name of its overlay {network}, and the engine takes that one",
        place: Place::Node,
        text: "stop the containers on the network of the node, which Compose often made, and remove it or give it another name",
        commands: &["docker network ls --filter name={network}", "docker network rm {network}"],
    },
    StartError {
        pattern: "endpoint with name (?<endpoint>.+?) already exists in network (?<network>[^ ]+)",
        state: "the endpoint {endpoint} of an ended container is still on the network {network} there",
        place: Place::Node,
        text: "remove the endpoint; if the error returns, restart the engine of the node, and its tasks restart",
        commands: &["docker network disconnect --force {network} {endpoint}"],
    },
    StartError {
        pattern: "configuration network \"(?<config>[^\"]+)\" does not exist",
        state: "its network takes its settings from the config-only network {config}, which does not exist there",
        place: Place::Node,
        text: "create it as on the other nodes, with a separate IP range, or constrain the service to the nodes that have it",
        commands: &[
            "docker network create --config-only --subnet SUBNET --gateway GATEWAY --ip-range RANGE-OF-THIS-NODE -o \
             parent=INTERFACE {config}",
        ],
    },
    StartError {
        pattern: "user[ -]specified configurations are not supported if the network depends on a configuration network",
        state: "the engine there refuses its network, which takes its settings from a config-only network",
        place: Place::Manager,
        text: "engine 28.0.0 refuses all such networks: upgrade it to 28.0.1. Other versions refuse those of the driver overlay, and \
               those with a subnet or gateway of their own: create the network again with --config-from alone",
        commands: &[
            "docker node ls --format '{{.Hostname}} {{.EngineVersion}}'",
            "docker network inspect --format '{{.Name}} {{.Driver}} {{.ConfigFrom}} {{.IPAM.Config}}' {each_network}",
        ],
    },
    StartError {
        pattern: r"invalid network config:\s*(?<why>[^\n]+)",
        state: "the engine there rejects the settings of its network: {why}",
        place: Place::Node,
        text: "upgrade the engine to 25.0.4 or later, which accepts the networks of older engines; or re-create the network with \
               the corrected settings",
        commands: &["docker version --format '{{.Server.Version}}'"],
    },
    StartError {
        pattern: "non-overlapping IPv4 address pool|predefined address pools have been fully subnetted",
        state: "no address pool is free there for docker_gwbridge: routes or networks cover all of them",
        place: Place::Node,
        text: "run swarm-doctor on the node: it names the routes; then create docker_gwbridge there with a free subnet",
        commands: &["sudo swarm-doctor run", "ip route"],
    },
    StartError {
        pattern: "Pool overlaps with other one",
        state: "a network of the engine there has the subnet of its network (Pool overlaps with other one)",
        place: Place::Node,
        text: "re-create the bridge network of the node that has the same subnet, often one of Compose, with another subnet",
        commands: &[
            "docker network ls --quiet --filter driver=bridge | xargs docker network inspect --format '{{.Name}} {{range \
             .IPAM.Config}}{{.Subnet}}{{end}}'",
            "docker network inspect NETWORK >> NETWORK.network.json && docker network rm NETWORK",
        ],
    },
    StartError {
        pattern: r"failed to allocate gateway \((?<gateway>[^)]+)\): Address already in use",
        state: "the engine there still holds {gateway}, the gateway of its network, for an earlier copy of the network (Address \
                already in use)",
        place: Place::Node,
        text: "restart the engine of the node, which frees the addresses of networks that it no longer has; its tasks restart",
        commands: &["systemctl restart docker"],
    },
    StartError {
        pattern: "Address already in use$",
        state: "the address of the task is in use on its network (Address already in use)",
        place: Place::Manager,
        text: "replace the tasks: they get other addresses; if the error returns, restart the engine of the node that rejects them, \
               which may hold the addresses of ended tasks, and then that of the leader, which counts the addresses again",
        commands: &["docker service update --force {service}"],
    },
    StartError {
        pattern: "ip addresses may be exhausted|no available IPv4 addresses",
        state: "the managers assigned it no address on one of its networks",
        place: Place::Manager,
        text: "run swarm-doctor there: it compares the subnets with their use. If addresses are free, replace the tasks; if not, create \
               another network with a larger subnet, and move the service to it",
        commands: &["docker network inspect --verbose {each_network}"],
    },
    StartError {
        // Older engines escape the quotes, once or twice.
        pattern: r#"container process.*?exec: \\*"(?<program>[^"\\]*).*permission denied"#,
        state: "its command {program} may not be executed",
        place: Place::Node,
        text: "make the file executable: in the image, on the node if it is mounted from there, or with mode: 0555 if it is a \
               config",
        commands: &["chmod +x {program}"],
    },
    StartError {
        pattern: r#"container process.*?exec: \\*"(?<line>[^"\\ ]+ [^"\\]+)"#,
        state: "its command and the arguments are one word: \"{line}\"",
        place: Place::Manager,
        text: "give each argument as a separate word: no quotes around the whole command, and one entry of a list for each word",
        commands: &["docker service inspect --pretty {service}"],
    },
    StartError {
        pattern: r#"container process.*?exec: \\*"nvidia-smi\\*": executable file not found"#,
        state: "its container has no nvidia-smi, which the runtime of NVIDIA adds: a service gets only the default runtime of the node",
        place: Place::Node,
        text: "install nvidia-container-toolkit, set \"default-runtime\": \"nvidia\" in daemon.json of each node with a GPU, and restart \
               its engine; the tasks of the node restart",
        commands: &[
            "docker info --format '{{.DefaultRuntime}}'",
            "nvidia-ctk runtime configure --runtime=docker --set-as-default",
            "systemctl restart docker",
        ],
    },
    StartError {
        pattern: r"sethostname: invalid argument|hostname .* is too long \(maximum 64 bytes\)",
        state: "its hostname is longer than the 64 bytes that Linux allows",
        place: Place::Manager,
        text: "choose a shorter hostname; a template counts with its values, and the ID of a task or a node has 25 characters",
        commands: &["docker service update --hostname 'NAME-{{.Task.Slot}}' {service}"],
    },
    StartError {
        pattern: r#"container process.*?exec: \\*"(?<absent>[^"\\]*)"#,
        state: "its image has no executable {absent}",
        place: Place::Node,
        text: "list the files of the image, and correct the command",
        commands: &["docker run --rm --entrypoint ls {image} -l /"],
    },
    StartError {
        pattern: r#"exec: \\*"(?<program>[^"\\]*)\\*": executable file not found"#,
        state: "the program {program}, which the engine there needs to start it, is not installed",
        place: Place::Node,
        text: "install the package that has the program (nvidia-container-toolkit for the runtime of NVIDIA, docker-ce for docker-proxy \
               and docker-init), or constrain the service to the nodes that have it",
        commands: &["command -v {program}", "docker info --format '{{json .Runtimes}}'"],
    },
    StartError {
        pattern: r"fork/exec (?<program>/[^\s:]+): no such file or directory",
        state: "the program {program}, which the engine there needs to start it, does not exist",
        place: Place::Node,
        text: "install the package that has the program (containerd.io or containerd for the shim, nvidia-container-toolkit for the \
               runtime of NVIDIA), or correct its path under \"runtimes\" in daemon.json and restart the engine",
        commands: &["ls -l {program}", "grep -n -A6 runtimes /etc/docker/daemon.json"],
    },
    StartError {
        pattern: "unknown or invalid runtime name: (?<runtime>[^ ]+)",
        state: "the engine there has no runtime {runtime}",
        place: Place::Node,
        text: "install the runtime and add it to \"runtimes\" in daemon.json; restart the engine",
        commands: &[
            "docker info --format '{{json .Runtimes}}'",
            "grep -n -A6 runtimes /etc/docker/daemon.json",
        ],
    },
    StartError {
        pattern: "nvidia-container-cli: (?<why>[^\n]+?)(?:: unknown)?$",
        state: "the NVIDIA driver there does not work: {why}",
        place: Place::Node,
        text: "reboot the node if the driver was updated, since the loaded one is the old one; else install the driver for the running \
               kernel",
        commands: &["nvidia-smi", "cat /proc/driver/nvidia/version"],
    },
    StartError {
        pattern: r"failed to initialize logging driver: .*lookup (?<server>[^\s:]+?)(?: on \S+)?: .*(?:no such host|server misbehaving|name resolution)",
        state: "its log driver sends to {server}, and the node does not resolve that name: the engine itself connects, and the names of \
                services exist only in containers",
        place: Place::Manager,
        text: "for a log server that is a service, publish its port, and let the log driver send to 127.0.0.1, where each node reaches \
               it; for another one, correct the name or the DNS servers of the node",
        commands: &["docker service inspect --format '{{json .Spec.TaskTemplate.LogDriver}}' {service}"],
    },
    StartError {
        pattern: "failed to initialize logging driver: (?<why>.+)",
        state: "its log driver does not start: {why}",
        place: Place::Manager,
        text: "restore the server that the log driver sends to, or set another log driver; if only some nodes fail, correct \
               \"log-driver\" in their daemon.json, which applies to services without a log driver, and restart the engine",
        commands: &["docker service update --log-driver json-file {service}"],
    },
    unmountable!(
        "no such device|bad option; for several filesystems",
        "install the client of the file system on the node (nfs-common or nfs-utils, cifs-utils), and load its module"
    ),
    unmountable!(
        "permission denied|access denied",
        "let the server export the folder to the address of this node, or correct user and password of the share"
    ),
    unmountable!(
        "no such file or directory",
        "create the folder that is mounted: on the server for NFS and CIFS, on each node for a local path"
    ),
    unmountable!(
        "no such host|error resolving passed in network volume address",
        "name the server by its IP address: the engine resolves it with the DNS servers of the node, and knows no service"
    ),
    unmountable!(
        "invalid argument",
        "correct the options of the volume: the kernel takes an IP address in addr=, and no option that only mount(8) knows"
    ),
    unmountable!(
        "host is down|operation not supported|protocol not supported",
        "set the protocol version that the server speaks, such as vers=3.0 for CIFS or nfsvers=4 for NFS"
    ),
    unmountable!("", "check that the server answers and exports it"),
    StartError {
        // Volume plugins mount outside the data root, and without `_data`.
        pattern: concat!(
            r"(?:chown |chmod |failed to copy file info).*?(?:volumes|plugins)/(?:\S*?/)??(?<volume>[^/\s]+)",
            "(?:/_data.*|: )(?:operation not permitted|read-only file system)"
        ),
        state: "the engine there cannot set the owner of its volume {volume}, which it fills from the image",
        place: Place::Manager,
        text: "mount it without a copy of the image's files (volume: nocopy: true in the stack file), or export it with \
               no_root_squash and read-write. --mount-add replaces the mount: add its volume-driver and volume-opt values",
        commands: &[
            "docker service inspect --format '{{json .Spec.TaskTemplate.ContainerSpec.Mounts}}' {service}",
            "docker service update --mount-add type=volume,source={volume},target={mounted_at},volume-nocopy=true {service}",
        ],
    },
    StartError {
        pattern: "create (?<volume>[^:]*):.*volume name must be unique",
        state: "a volume {volume} of another driver exists there",
        place: Place::Node,
        text: "compare its driver with that in the service; save its data, and remove it on that node, which deletes the data",
        commands: &["docker volume inspect {volume}", "docker volume rm {volume}"],
    },
    StartError {
        pattern: r"[Cc]annot mkdir: (?<path>\S+) is not a directory",
        state: "its working directory {path} is a file in its image",
        place: Place::Manager,
        text: "set a working directory that is a directory in the image, or does not exist there: the engine creates it",
        commands: &["docker service update --workdir DIRECTORY {service}"],
    },
    StartError {
        pattern: "unable to find user (?<user>[^:]*)",
        state: "its image has no user {user}",
        place: Place::Manager,
        text: "set a user that the image has, or a numeric id",
        commands: &["docker service update --user 0 {service}"],
    },
    StartError {
        pattern: "error mounting \"[^\"]*/mounts/secrets/[^\"]*\" to rootfs at \"(?<target>[^\"]*)\".*mount a directory onto a file",
        state: "a config or secret has the target {target}, which is a directory in the image",
        place: Place::Manager,
        text: "give the config or secret the path of a file as its target",
        commands: &["docker service inspect --pretty {service}"],
    },
    StartError {
        // Older engines escape the quotes, and name the target by its path on the host.
        pattern: r#"mounting \\*"(?<source>[^"\\]*)\\*" to rootfs.*? at \\*"(?:[^"\\]*/merged)?(?<target>[^"\\]*).*mount a directory onto a file"#,
        state: "one of {source} and its mount target {target} is a file and the other a directory",
        place: Place::Node,
        text: "check what it is on that node; if the engine created a directory in place of a missing file, put the file there",
        commands: &["ls -ld {source}"],
    },
    StartError {
        pattern: "unknown log opt ['\"](?<option>[^'\"]+)['\"] for (?:log driver )?(?<driver>[a-z-]+)",
        state: "its log driver {driver} has no option {option}",
        place: Place::Manager,
        text: "remove the option: max-size and max-file belong to the drivers json-file and local. Without a log driver in the service, \
               the option comes from \"log-opts\" in daemon.json of the node",
        commands: &["docker service inspect --format '{{json .Spec.TaskTemplate.LogDriver}}' {service}"],
    },
    StartError {
        pattern: "error creating overlay mount to (?<path>/[^:]+): (?<why>invalid argument|operation not permitted|no such device)",
        state: "the kernel refuses the overlay file system of the container ({why})",
        place: Place::Node,
        text: "read the kernel's reason; the data root has to be on ext4, or on XFS with ftype=1, and not on NFS, another overlay or an \
               encrypted folder",
        commands: &["dmesg | grep -i overlayfs | tail", "findmnt -T /var/lib/docker"],
    },
    StartError {
        pattern: r"for type .bind.: stat (?<path>/[^:]+): permission denied",
        state: "the engine there has no access to the mounted path {path}, although it runs as root",
        place: Place::Node,
        text: "an NFS share with root_squash, a FUSE mount without allow_other and an engine from snap keep root out: mount another \
               folder, or change the option of the share",
        commands: &["findmnt -T {path}", "namei -l {path}"],
    },
    StartError {
        pattern: "structure needs cleaning",
        state: "a file system there is damaged (structure needs cleaning)",
        place: Place::Node,
        text: "drain the node, unmount the file system, and let e2fsck or xfs_repair repair it; check the disk first",
        commands: &["dmesg | grep -iE 'I/O error|XFS|EXT4'", "findmnt -T /var/lib/docker"],
    },
    StartError {
        pattern: r" (?<path>/(?:run|var/run|tmp))/[^\s:]+: no space left on device",
        state: "the file system of {path} is full there",
        place: Place::Node,
        text: "free space in that file system, which is in memory on most systems, or make it larger",
        commands: &["df -h {path}", "du -xsh {path}/* | sort -h | tail"],
    },
    StartError {
        pattern: "no space left on device",
        state: "the disk is full",
        place: Place::Node,
        text: "free disk space",
        commands: &["df -h", "docker system df"],
    },
    StartError {
        pattern: "[Rr]ange of CPUs is from [0-9.]+ to [0-9.]+, as there are only (?<count>[0-9]+) CPUs? available",
        state: "its CPU limit is above the {count} CPUs of the node",
        place: Place::Manager,
        text: "limit it to at most the CPUs of the smallest node that may run it, or constrain it to larger nodes",
        commands: &["docker service update --limit-cpu {count} {service}"],
    },
    StartError {
        pattern: "mount destination (?<target>.+?) not absolute",
        state: "a config or secret has the relative target {target}, which runc there refuses",
        place: Place::Manager,
        text: "give it a target that begins with / (target in the stack file), or upgrade the engine of the node to 20.10.7 or \
               later, which completes the path",
        commands: &[
            "docker service inspect --format '{{json .Spec.TaskTemplate.ContainerSpec.Configs}}' {service}",
        ],
    },
    StartError {
        pattern: r"unable to set memory limit|memory\.max: device or resource busy",
        state: "its memory limit is lower than a container needs to start",
        place: Place::Manager,
        text: "raise the limit",
        commands: &["docker service update --limit-memory SIZE {service}"],
    },
    StartError {
        pattern: r"network (?<network>[^ ]+) exists\s*$",
        state: "the engine there did not remove its copy of the network {network}",
        place: Place::Node,
        text: "restart the engine of the node; its tasks restart. The bridge driver loads its copy again at each start: if the error \
               stays, create the network of the service again, or stop the engine and move network/files/local-kv.db in its data root \
               aside, which removes all local networks",
        commands: &["systemctl restart docker"],
    },
    StartError {
        pattern: r"network (?<network>[^ ]+) not found\s*$",
        state: "its network {network} does not exist any more",
        place: Place::Manager,
        text: "the network was removed and created again while the stack was deployed: wait until `docker network ls` does \
               not list the old one, and deploy again",
        commands: &["docker network ls --filter scope=swarm", "docker service update --force {service}"],
    },
    StartError {
        pattern: "The container name \".*is already in use",
        state: "a container with the name of the task exists there already",
        place: Place::Node,
        text: "remove the stopped container of the old task on the node",
        commands: &[
            "docker ps --all --filter status=exited --filter label=com.docker.swarm.task.id",
            "docker rm CONTAINER",
        ],
    },
    StartError {
        pattern: "could not select device driver \"(?<driver>[^\"]*)\"",
        state: "the engine there has no device driver {driver}",
        place: Place::Node,
        text: "install the runtime of the device (for NVIDIA: nvidia-container-toolkit) on the node and restart its engine, or \
               constrain the service to the nodes that have it",
        commands: &["docker info --format '{{json .Runtimes}}'"],
    },
    StartError {
        pattern: "error gathering device information while adding custom device \"(?<device>[^\"]*)",
        state: "the device {device} does not exist there",
        place: Place::Node,
        text: "load the driver of the device on the node, or constrain the service to the nodes that have it",
        commands: &["ls -l {device}"],
    },
    StartError {
        pattern: "assigned node no longer meets constraints",
        state: "the labels, the role or the resources of the node do not satisfy the service any more",
        place: Place::Manager,
        text: "set the label or the role that the service requires on that node again, or change the constraint",
        commands: &[
            "docker service inspect --format '{{json .Spec.TaskTemplate.Placement.Constraints}}' {service}",
            "docker node inspect --format '{{.Spec.Role}} {{json .Spec.Labels}}' NODE",
        ],
    },
    StartError {
        pattern: "sysctl \"(?<key>[^\"]*)\"",
        state: "the kernel setting {key} is not allowed in a container there",
        place: Place::Manager,
        text: "remove the setting from the service, and set it on the nodes instead",
        commands: &[
            "docker service inspect --format '{{json .Spec.TaskTemplate.ContainerSpec.Sysctls}}' {service}",
        ],
    },
    StartError {
        pattern: "open (?<path>/proc/sys/.*?): no such file or directory",
        state: "the kernel there has no setting {path}",
        place: Place::Manager,
        text: "correct the name of the setting, or load the kernel module that has it on the node",
        commands: &[
            "docker service inspect --format '{{json .Spec.TaskTemplate.ContainerSpec.Sysctls}}' {service}",
        ],
    },
    StartError {
        pattern: "exec format error",
        state: "its program is built for another processor architecture",
        place: Place::Manager,
        text: "build the image for the architecture of the node, or constrain the service to nodes that fit",
        commands: &[
            "docker service update --constraint-add node.platform.arch==x86_64 {service}",
            "docker node ls --format '{{.Hostname}}'",
        ],
    },
    StartError {
        pattern: "cannot be disconnected from host network|another container or host cannot be connected to any other network",
        state: "it is on the network host, which excludes other networks, and a port published through the routing mesh needs the \
                ingress network",
        place: Place::Manager,
        text: "publish no port: on the network host the program is reachable at each port on which it listens",
        commands: &["docker service update --publish-rm {each_port} {service}"],
    },
    StartError {
        pattern: "cgroup mountpoint does not exist",
        state: "the engine there does not find the control groups (cgroup mountpoint does not exist)",
        place: Place::Node,
        text: "upgrade the engine to 20.10 or later, which uses cgroup v2, or boot the node with \
               systemd.unified_cgroup_hierarchy=0",
        commands: &["stat -fc %T /sys/fs/cgroup", "docker info --format '{{.CgroupVersion}}'"],
    },
    StartError {
        // The error of a volume plugin follows its own name for the request.
        pattern: r#"VolumeDriver\.(?<request>\w+): (?:\{\\*"Error\\*":\\*")?(?<why>[^"\n]+[^"\\\n])"#,
        state: "its volume plugin there fails ({request}): {why}",
        place: Place::Node,
        text: "read the plugin's log on that node: its lines have the ID of the plugin. A disk of a cloud can be attached to one node at a \
               time, and only in its own zone",
        commands: &["docker plugin ls", "journalctl -u docker --since -1hour | grep plugin="],
    },
    StartError {
        pattern: "^(?:.*?starting container failed: )?(?<error>.*)$",
        state: "{error}",
        place: Place::Node,
        text: "read the engine's error about the task on that node",
        commands: &["journalctl -u docker -n 100"],
    },
];

/// All rows, in the order in which they are tried.
fn rows() -> impl Iterator<Item = &'static StartError> {
    HOST_ERRORS.iter().chain(START_ERRORS)
}

/// The patterns of the [`rows`], in their order. The last one matches each error.
static PATTERNS: LazyLock<Vec<Option<Regex>>> = LazyLock::new(|| {
    let compile = |row: &StartError| RegexBuilder::new(row.pattern).dot_matches_new_line(true).build().ok();
    rows().map(compile).collect()
});

/// An error of a task, and the row that explains it.
pub(super) struct StartFailure<'a> {
    pub(super) row: &'static StartError,
    found: Captures<'a>,
}

/// What the error of a task means.
pub(super) fn start_failure(error: &str) -> Option<StartFailure<'_>> {
    let known = |(row, pattern): (_, &Option<Regex>)| {
        Some(StartFailure { row, found: pattern.as_ref()?.captures(error)? })
    };
    rows().zip(PATTERNS.iter()).find_map(known)
}

/// Takes the place of a row with the group `absent`, a file that the image lacks, where other nodes have that file.
const OTHER_COPY: StartError = StartError {
    pattern: "",
    state: "the image there has no executable {absent}, and the same task runs on other nodes: that copy is damaged or another build",
    place: Place::Node,
    text: "compare the ID of the image with that on another node; remove the image here, and pull or load it again. \
           A build that exists only here is lost: save it first with docker image save",
    commands: &["docker image ls --digests", "docker image rm --force {image}", "docker pull {image}"],
};

/// Takes the place of a row about a missing path, where the engine is a snap that does not see the path.
const HIDDEN_FROM_SNAP: StartError = StartError {
    pattern: "",
    state: "dockerd there is a snap, which does not see the mounted path {path} even if it exists",
    place: Place::Node,
    text: "move the files below /home, /media or /mnt and mount them from there, or replace the snap by the packages of Docker",
    commands: &["snap list docker"],
};

/// The folders of the host that a snap shares (snapd `cmd/snap-confine/mount-support.c`).
const SHARED_WITH_SNAPS: [&str; 13] = [
    "/dev",
    "/etc",
    "/home",
    "/lib/modules",
    "/media",
    "/mnt",
    "/proc",
    "/root",
    "/run",
    "/sys",
    "/var/log",
    "/var/run",
    "/var/snap",
];

impl StartFailure<'_> {
    /// What the error means where the engine is a snap.
    pub(super) fn in_snap(self) -> Self {
        let is_missing = self.found[0].starts_with("bind source path does not exist");
        // Other data roots and Portainer have their own rows.
        let is_hidden = |path: &str| {
            let mut known = SHARED_WITH_SNAPS.iter().chain(&["/var/lib/docker", "/data/compose"]);
            !known.any(|folder| Path::new(path).starts_with(folder))
        };
        if is_missing && self.part("path").is_some_and(is_hidden) {
            Self { row: &HIDDEN_FROM_SNAP, ..self }
        } else {
            self
        }
    }

    /// What the error means where the same task starts on other nodes.
    pub(super) fn on_this_node_only(self) -> Self {
        if self.part("absent").is_some() { Self { row: &OTHER_COPY, ..self } } else { self }
    }

    /// The state in words, as it follows "node2 cannot start web: ".
    pub(super) fn state(&self) -> String {
        fill(self.row.state, |name| self.part(name).map(str::to_owned))
    }

    /// The port of the node that the error is about.
    pub(super) fn port(&self) -> Option<u16> {
        self.part("port")?.parse().ok()
    }

    /// The commands of the remedy for this service.
    pub(super) fn commands(&self, service: &Service) -> Vec<String> {
        self.row.commands.iter().flat_map(|command| self.command(command, service)).collect()
    }

    fn part(&self, name: &str) -> Option<&str> {
        self.found.name(name).map(|part| part.as_str())
    }

    /// The command, once for each network or published port of the service if it names one.
    fn command(&self, command: &str, service: &Service) -> Vec<String> {
        let with = |own: Option<&str>| {
            fill(command, |name| {
                let value = match name {
                    "each_network" | "each_port" => own,
                    "service" => Some(service.name.as_str()),
                    "image" => Some(service.image.as_str()),
                    "mounted_at" => Some(self.mounted_at(service).unwrap_or("TARGET")),
                    part => self.part(part),
                };
                value.map(shell_quote)
            })
        };
        if command.contains("{each_network}") {
            service.networks.iter().map(|id| with(Some(id))).collect()
        } else if command.contains("{each_port}") {
            service.ports.iter().map(|port| with(Some(&port_option::removed(port)))).collect()
        } else {
            vec![with(None)]
        }
    }

    /// Where the service mounts the volume of the error.
    fn mounted_at<'s>(&self, service: &'s Service) -> Option<&'s str> {
        let volume = self.part("volume")?;
        service.mounts.iter().find(|mount| mount.source == volume).map(|mount| mount.target.as_str())
    }
}

/// The template with each `{name}` replaced by its value, if it has one.
fn fill(template: &str, value: impl Fn(&str) -> Option<String>) -> String {
    static NAME: LazyLock<Option<Regex>> = LazyLock::new(|| Regex::new(r"\{(\w+)\}").ok());
    let Some(names) = NAME.as_ref() else { return template.to_owned() };
    let replaced = names.replace_all(template, |found: &Captures<'_>| {
        value(&found[1]).unwrap_or_else(|| found[0].to_owned())
    });
    replaced.into_owned()
}

#[cfg(test)]
mod tests {
    use super::{PATTERNS, rows, start_failure};
    use facts::service::Service;

    const RUNC: &str = "starting container failed: failed to create task for container: failed to create shim task: OCI runtime \
                        create failed: runc create failed: unable to start container process: ";

    /// Errors of engines old and new, and the states that they mean.
    const ERRORS: &[(&str, &str)] = &[
        (
            "invalid mount config for type \"bind\": bind source path does not exist: /data/compose/36/app.conf",
            "the mounted path /data/compose/36/app.conf does not exist there: Portainer resolved a relative path of the stack file in \
             its own container",
        ),
        (
            "invalid volume mount source, must not be an absolute path: /srv/data",
            "its mount of /srv/data has the type volume, which takes a name and no path",
        ),
        (
            "invalid bind mount source, must be an absolute path: ./data",
            "the source of one of its mounts is no absolute path: ./data",
        ),
        (
            "unable to start container process: exec: \"nvidia-smi\": executable file not found in $PATH: unknown",
            "its container has no nvidia-smi, which the runtime of NVIDIA adds: a service gets only the default runtime of the node",
        ),
        (
            "error during container init: sethostname: invalid argument: unknown",
            "its hostname is longer than the 64 bytes that Linux allows",
        ),
        (
            "starting container process caused: exec: \"sleep 60\": executable file not found in $PATH: unknown",
            "its command and the arguments are one word: \"sleep 60\"",
        ),
        (
            "chown /var/lib/docker-volumes/netshare/nfs/data: operation not permitted",
            "the engine there cannot set the owner of its volume data, which it fills from the image",
        ),
        (
            "create data: Error looking up volume plugin nfs: legacy plugin: dial unix /run/docker/plugins/nfs.sock: connect: \
             connection refused",
            "the volume plugin nfs does not run there",
        ),
        (
            "starting container failed: could not add veth pair inside the network sandbox: could not find an appropriate master \
             \"ov-000102-aahg2\" for \"veth89643e1\"",
            "the bridge ov-000102-aahg2 of its network does not exist there any more",
        ),
        (
            "starting container failed: cannot join secure network: encryption keys not present",
            "the engine there has no keys for encrypted networks",
        ),
        (
            "driver failed programming external connectivity on endpoint w.x (9c87): Error starting userland proxy: listen tcp4 \
             0.0.0.0:7946: bind: address already in use",
            "another program holds host port 7946 there",
        ),
        (
            "driver failed programming external connectivity on endpoint web.1.x (9c87): failed to bind host port 0.0.0.0:80/tcp: \
             address already in use",
            "another program holds host port 80 there",
        ),
        (
            "driver failed programming external connectivity on endpoint web.1.x (9c87): Bind for 0.0.0.0:8080 failed: port is \
             already allocated",
            "another program holds host port 8080 there",
        ),
        (
            "invalid mount config for type \"bind\": bind source path does not exist: /var/run/docker.sock",
            "the socket /var/run/docker.sock does not exist there",
        ),
        (
            "invalid mount config for type \"bind\": bind source path does not exist: /var/lib/docker/volumes",
            "the mounted path /var/lib/docker/volumes does not exist there, because the engine there has another data root",
        ),
        (
            "invalid mount config for type \"bind\": bind source path does not exist: /builds/team/app/nginx.conf",
            "the mounted file /builds/team/app/nginx.conf does not exist there",
        ),
        (
            "invalid mount config for type \"bind\": bind source path does not exist: /no/such",
            "the mounted path /no/such does not exist there",
        ),
        (
            "error while creating mount source path '/srv/data': mkdir /srv: read-only file system",
            "the engine there cannot create the mounted path /srv/data: mkdir /srv: read-only file system",
        ),
        (
            "starting container failed: oci runtime error: container_linux.go:247: starting container process caused \"exec: \
             \\\"ping a\\\": executable file not found in $PATH\"",
            "its command and the arguments are one word: \"ping a\"",
        ),
        (
            "OCI runtime create failed: container_linux.go:380: starting container process caused: exec: \"./start.sh\": \
             permission denied: unknown",
            "its command ./start.sh may not be executed",
        ),
        (
            "container init caused \\\"rootfs_linux.go:58: mounting \\\\\\\"/srv/a.conf\\\\\\\" to rootfs \
             \\\\\\\"/d/merged\\\\\\\" at \\\\\\\"/d/merged/etc/a.conf\\\\\\\" caused \\\\\\\"not a \
             directory\\\\\\\"\\\"\": unknown: Are you trying to mount a directory onto a file",
            "one of /srv/a.conf and its mount target /etc/a.conf is a file and the other a directory",
        ),
        (
            "error mounting \"/var/lib/docker/containers/ceb2/mounts/secrets/3ya8\" to rootfs at \"/bin\": not a directory: \
             unknown: Are you trying to mount a directory onto a file (or vice-versa)?",
            "a config or secret has the target /bin, which is a directory in the image",
        ),
        (
            "failed to chmod on /var/lib/docker/volumes/shop/_data: chmod /var/lib/docker/volumes/shop/_data: operation not \
             permitted",
            "the engine there cannot set the owner of its volume shop, which it fills from the image",
        ),
        (
            "error while mounting volume '/var/lib/docker/volumes/share/_data': failed to mount local volume: mount \
             :/export:/var/lib/docker/volumes/share/_data, data: addr=192.0.2.9: permission denied",
            "its volume share cannot be mounted: mount :/export:/var/lib/docker/volumes/share/_data, data: addr=192.0.2.9: \
             permission denied",
        ),
        (
            "endpoint create on GW Network failed: endpoint with name gateway_8efd61d20463 already exists in network \
             docker_gwbridge",
            "the endpoint gateway_8efd61d20463 of an ended container is still on the network docker_gwbridge there",
        ),
        (
            "configuration network \"lan-config\" does not exist",
            "its network takes its settings from the config-only network lan-config, which does not exist there",
        ),
        (
            "starting container failed: subnet sandbox join failed for \"10.0.1.0/24\": overlay subnet 10.0.1.0/24 failed check with \
             nameserver: [10.0.1.2/32]: requested network overlaps with nameserver",
            "the subnet 10.0.1.0/24 of its network contains a name server of the node (10.0.1.2/32)",
        ),
        (
            "subnet sandbox join failed for \"10.0.7.0/24\": overlay subnet 10.0.7.0/24 failed check with host route table: requested \
             network overlaps with existing network",
            "the subnet 10.0.7.0/24 of its network overlaps a route of the node",
        ),
        (
            "subnet sandbox join failed for \"10.0.7.0/24\": overlay subnet 10.0.7.0/24 has conflicts in the host while running in host \
             mode",
            "the subnet 10.0.7.0/24 of its network overlaps a route of the node",
        ),
        (
            "user-specified configurations are not supported if the network depends on a configuration network",
            "the engine there refuses its network, which takes its settings from a config-only network",
        ),
        (
            "invalid network config:\ninvalid subnet 10.0.0.1/16: it should be 10.0.0.0/16",
            "the engine there rejects the settings of its network: invalid subnet 10.0.0.1/16: it should be 10.0.0.0/16",
        ),
        (
            "failed to allocate gateway (10.0.24.1): Address already in use",
            "the engine there still holds 10.0.24.1, the gateway of its network, for an earlier copy of the network (Address \
             already in use)",
        ),
        (
            "network q2vdtc7m0q9yx3rkbs2h6nn1f exists",
            "the engine there did not remove its copy of the network q2vdtc7m0q9yx3rkbs2h6nn1f",
        ),
        (
            "Could not attach to network shop_default: rpc error: code = NotFound desc = network shop_default not found",
            "its network shop_default does not exist any more",
        ),
        (
            "Conflict. The container name \"/web.1.x\" is already in use by container \"9c87\". You have to remove",
            "a container with the name of the task exists there already",
        ),
        (
            "could not select device driver \"nvidia\" with capabilities: [[gpu]]",
            "the engine there has no device driver nvidia",
        ),
        (
            "error gathering device information while adding custom device \"/dev/ttyUSB0\": no such file or directory",
            "the device /dev/ttyUSB0 does not exist there",
        ),
        (
            "OCI runtime create failed: sysctl \"vm.max_map_count\" is not in a separate kernel namespace",
            "the kernel setting vm.max_map_count is not allowed in a container there",
        ),
        (
            "error during container init: open /proc/sys/net/ipv4/none: no such file or directory: unknown",
            "the kernel there has no setting /proc/sys/net/ipv4/none",
        ),
        ("exec /app: exec format error", "its program is built for another processor architecture"),
        (
            "could not install mangle rule:  (iptables failed: iptables v1.8.4 (legacy): \
             Couldn't load match `bpf':No such file or directory",
            "the kernel there lacks the iptables match that its encrypted network needs (xt_bpf or xt_u32)",
        ),
        (
            "subnet sandbox join failed for \"10.0.2.0/24\": error creating vxlan interface: operation not supported",
            "the kernel there has no VXLAN (module vxlan)",
        ),
        (
            "runc did not terminate successfully: exit status 127: runc: symbol lookup error: runc: undefined symbol: \
             seccomp_notify_respond: unknown",
            "runc there needs a newer libseccomp than the installed one",
        ),
        (
            "endpoint create on GW Network failed: failed to create endpoint gateway_f8ca on network docker_gwbridge: network \
             28d599d44202 does not exist",
            "the engine there has lost its network docker_gwbridge",
        ),
        (
            "endpoint create on GW Network failed: failed to create endpoint gateway_a44e on network docker_gwbridge: adding \
             interface vethea1e to bridge docker_gwbridge failed: could not find bridge docker_gwbridge: route ip+net: no such \
             network interface",
            "the bridge docker_gwbridge is missing there",
        ),
        (
            "could not find bridge docker0: route ip+net: no such network interface",
            "the bridge docker0 is missing there",
        ),
        (
            r#"error setting interface "vethe1e64f7" master to "br0": exchange full"#,
            "the bridge of its overlay is full there: the kernel connects 1023 interfaces to a bridge at most",
        ),
        (
            "driver failed programming external connectivity on endpoint web.1.x (9c87):  (iptables failed: iptables --wait -t \
             nat -A DOCKER -p tcp -d 0/0 --dport 8080 -j DNAT --to-destination 172.18.0.3:80 ! -i docker_gwbridge: iptables: No \
             chain/target/match by that name.",
            "the firewall rules of the engine are missing there",
        ),
        (
            "endpoint create on GW Network failed: failed to create endpoint gateway_27bd on network docker_gwbridge: adding \
             interface vethaa5c11e to bridge docker_gwbridge failed: exchange full",
            "the bridge docker_gwbridge there is full: the kernel connects 1023 interfaces to a bridge at most, and those of ended \
             containers are still on it",
        ),
        (
            "failed to set up container networking: failed to create endpoint web.1.x on network docker_gwbridge: Unable to enable \
             DIRECT ACCESS FILTERING - DROP rule: (iptables failed: iptables --wait -t raw -A PREROUTING -d 172.18.0.2 -j DROP: \
             iptables v1.8.7 (legacy): can't initialize iptables table `raw': Table does not exist (do you need to insmod?)",
            "the kernel there has no iptables table raw (module iptable_raw)",
        ),
        (
            "failed to add the host (veth2df6899) <=> sandbox (veth5480d98) pair interfaces: operation not supported",
            "the running kernel there has no virtual interfaces (module veth)",
        ),
        (
            "failed to create task for container: failed to start shim: start failed: unsupported shim version (3): not implemented",
            "its containerd still runs in the version before the last update, and does not know the new shim",
        ),
        (
            "failed to create task for container: failed to start shim: failed to resolve runtime path: runtime \
             \"io.containerd.runc.v2\" binary not installed \"containerd-shim-runc-v2\": file does not exist",
            "the program containerd-shim-runc-v2, with which containerd starts containers, is not installed there",
        ),
        (
            "failed to start shim: start failed: fork/exec /usr/bin/containerd-shim-runc-v2: resource temporarily unavailable",
            "the limit of processes is reached there",
        ),
        (
            "error creating overlay mount to /var/lib/docker/overlay2/c022c470eecf-init/merged: no such file or directory",
            "files of its image are missing in the data root there",
        ),
        (
            "subnet sandbox join failed for \"10.0.1.0/24\": vxlan interface creation failed for subnet \"10.0.1.0/24\": failed to set \
             link up: address already in use",
            "another program there holds the UDP port of VXLAN packets (4789)",
        ),
        (
            "cannot program address 10.0.9.4/24 in sandbox interface because it conflicts with existing route {Ifindex: 40 Dst: \
             10.0.9.0/24}",
            "two of its networks have overlapping subnets: 10.0.9.4/24 fits both",
        ),
        (
            "OCI runtime create failed: unable to retrieve OCI runtime error (open log.json: no such file or directory): exec: \
             \"nvidia-container-runtime\": executable file not found in $PATH: unknown",
            "the program nvidia-container-runtime, which the engine there needs to start it, is not installed",
        ),
        (
            "invalid config for network app: invalid endpoint settings:\nuser specified IP address is supported only when",
            "another network there has the name of its overlay app, and the engine takes that one",
        ),
        ("unknown or invalid runtime name: nvidia", "the engine there has no runtime nvidia"),
        (
            "nvidia-container-cli: initialization error: nvml error: driver/library version mismatch: unknown",
            "the NVIDIA driver there does not work: initialization error: nvml error: driver/library version mismatch",
        ),
        (
            "path /var/lib/kubelet is mounted on / but it is not a shared mount",
            "the mount / there is not shared, which the propagation of its mount /var/lib/kubelet needs",
        ),
        (
            "error setting label on mount source '/srv/nfs': failed to set file label on /srv/nfs: operation not supported",
            "SELinux cannot label the mounted path /srv/nfs there: failed to set file label on /srv/nfs: operation not supported",
        ),
        (
            "starting container failed: Address already in use",
            "the address of the task is in use on its network (Address already in use)",
        ),
        (
            "Range of CPUs is from 0.01 to 8.00, as there are only 8 CPUs available",
            "its CPU limit is above the 8 CPUs of the node",
        ),
        (
            "OCI runtime create failed: invalid mount {Destination:redis.conf Type:bind}: mount destination redis.conf not absolute: \
             unknown",
            "a config or secret has the relative target redis.conf, which runc there refuses",
        ),
        (
            "OCI runtime create failed: mkdir /sys/fs/cgroup/memory/docker/4f1c: cannot allocate memory: unknown",
            "the kernel there creates no further control group (cannot allocate memory)",
        ),
        (
            "NanoCPUs can not be set, as your kernel does not support CPU CFS scheduler or the cgroup is not mounted",
            "the kernel there cannot limit the CPU time of a container (CONFIG_CFS_BANDWIDTH)",
        ),
        (
            "error setting cgroup config for procHooks process: bpf_prog_query(BPF_CGROUP_DEVICE) failed: operation not permitted: \
             unknown",
            "runc there may not set the device rules of a container (BPF_CGROUP_DEVICE: operation not permitted)",
        ),
        (
            "error loading seccomp filter into kernel: unable to fetch seccomp filter flags: unable to fetch \
             SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV bit: invalid argument",
            "runc there cannot write its seccomp filter, because runc, libseccomp and the kernel do not fit together",
        ),
        (
            "container init caused: write /proc/self/attr/keycreate: permission denied: unknown",
            "SELinux there does not allow runc to create a container",
        ),
        (
            "apparmor failed to apply profile: write /proc/self/attr/apparmor/exec: no such file or directory: unknown",
            "the AppArmor profile of the engine (docker-default) is not loaded there any more",
        ),
        (
            "AppArmor enabled on system but the docker-default profile could not be loaded: running `apparmor_parser \
             apparmor_parser --version` failed with output: \nerror: exec: \"apparmor_parser\": executable file not found in $PATH",
            "AppArmor is enabled there, and apparmor_parser is not installed",
        ),
        (
            "(iptables failed: iptables --wait -t filter -A DOCKER ! -i docker_gwbridge -j ACCEPT: iptables v1.8.9 (nf_tables): \
             Chain 'DOCKER' does not exist",
            "the firewall rules of the engine are missing there",
        ),
        (
            "AppArmor enabled on system but the docker-default profile could not be loaded: running `/usr/sbin/apparmor_parser \
             apparmor_parser -Kr /var/lib/docker/tmp/docker-default391457620` failed with output: AppArmor parser error for \
             /var/lib/docker/tmp/docker-default391457620 in /etc/apparmor.d/tunables/global at line 17: Could not open \
             'tunables/proc'\n\nerror: exit status 1",
            "the AppArmor profile of the engine (docker-default) cannot be loaded there: AppArmor parser error for \
             /var/lib/docker/tmp/docker-default391457620 in /etc/apparmor.d/tunables/global at line 17: Could not open 'tunables/proc'",
        ),
        (
            "starting container failed: error while mounting volume '': VolumeDriver.Mount: {\"Error\":\"data: resource not found\"}",
            "its volume plugin there fails (Mount): data: resource not found",
        ),
        (
            "starting container failed: failed to initialize logging driver: dial tcp: lookup fluentd on 127.0.0.53:53: no such host",
            "its log driver sends to fluentd, and the node does not resolve that name: the engine itself connects, and the names of \
             services exist only in containers",
        ),
        (
            "create data: error looking up volume plugin rexray/ebs: plugin \"rexray/ebs\" not found",
            "the volume plugin rexray/ebs is not installed there, or not enabled",
        ),
        (
            "devmapper: Thin Pool has 2738 free data blocks which is less than minimum required 163840 free data blocks",
            "the thin pool of the storage driver devicemapper is full there (data)",
        ),
        (
            "mkdir /var/lib/docker/overlay2/4f1c-init: read-only file system",
            "the file system of /var/lib/docker/overlay2 there is mounted read-only",
        ),
        (
            "starting container failed: runtime \"io.containerd.runtime.v1.linux\" binary not installed \"containerd-shim\": file \
             does not exist",
            "the engine there is too old for its containerd, which no longer has the runtime io.containerd.runtime.v1.linux",
        ),
        (
            "failed to create task for container: failed to create shim task: ttrpc: closed: unknown",
            "its container runtime (containerd) does not answer in time",
        ),
        (
            "transport: dial unix /run/containerd/containerd.sock: connect: connection refused",
            "its container runtime (containerd) is not running",
        ),
        (
            "invalid mount config for type \"bind\": stat /mnt/gfs/wiki: transport endpoint is not connected",
            "the file system that is mounted at or above /mnt/gfs/wiki there has lost its server (transport endpoint is not \
             connected)",
        ),
        (
            "mkdir /var/lib/docker: read-only file system",
            "the engine there is a snap, which cannot create /var/lib/docker",
        ),
        (
            "starting container failed: unable to remount dir as readonly: mount tmpfs:/var/lib/docker/containers/fa70/mounts/secrets, \
             flags: 0x21, data: uid=0,gid=0: device or resource busy",
            "the engine there could not make the secrets and configs of the container read-only, because a program had them open \
             (device or resource busy)",
        ),
        (
            "create api_db: found references to volume 'api_db' in driver 'rexray:latest' but the volume was not found in the driver \
             -- you may need to remove containers referencing this volume or force remove the volume to re-create it: volume name \
             must be unique",
            "its volume api_db does not exist any more in the driver rexray:latest, and containers there still refer to it",
        ),
        ("starting container failed: something new", "something new"),
    ];

    #[test]
    fn every_pattern_is_a_regular_expression() {
        for (row, pattern) in rows().zip(PATTERNS.iter()) {
            assert!(pattern.is_some(), "{}", row.pattern);
        }
    }

    #[test]
    fn errors_of_engines_old_and_new_are_known() {
        let state = |error: &str| start_failure(error).map(|failure| failure.state());
        for (error, expected) in ERRORS {
            assert_eq!(state(error).as_deref(), Some(*expected));
        }
        let inside = |error: &str| state(&format!("{RUNC}{error}")).unwrap_or_default();
        assert!(
            inside("exec: \"/nosuchcmd\": stat /nosuchcmd: no such file or directory")
                .ends_with("/nosuchcmd")
        );
        assert!(
            inside("error mounting \"/var/run/docker.sock\" to rootfs at \"/var/run/docker.sock\": permission denied")
                .ends_with("does not allow the mount of /var/run/docker.sock")
        );
        for (error, state) in [
            (
                "error loading seccomp filter into kernel: error loading seccomp filter: errno 524: unknown",
                "(net.core.bpf_jit_limit)",
            ),
            (
                "unable to join session keyring: unable to create session key: disk quota exceeded",
                "(kernel.keys.maxkeys)",
            ),
            ("unable to apply caps: operation not permitted: unknown", "that lacks them"),
            (
                "error mounting \"proc\" to rootfs at \"/proc\": mount src=proc, dst=/proc, flags=0xe: permission denied",
                "without nesting",
            ),
            (
                "error setting rlimits for ready process: error setting rlimit type 7: operation not permitted: unknown",
                "(RLIMIT number 7; 7 is nofile)",
            ),
            (
                "unable to apply cgroup configuration: cannot enter cgroupv2 \"/sys/fs/cgroup/docker\" with domain controllers -- \
                 it is in an invalid state",
                "cannot hold containers",
            ),
            (
                "unable to apply cgroup configuration: unable to start unit \"docker-4f1c.scope\" (properties [{Name:Slice \
                 Value:\"system.slice\"}]): Connection timed out: unknown",
                "container: Connection timed out",
            ),
        ] {
            assert!(inside(error).ends_with(state), "{}", inside(error));
        }
        let setting =
            "open sysctl net.ipv4.ip_unprivileged_port_start file: reopen fd 8: permission denied: unknown";
        assert!(inside(setting).ends_with("an LXC container"));
    }

    #[test]
    fn commands_name_the_service_and_quote_what_the_error_says() {
        let service =
            Service { name: "web".into(), networks: vec!["a".into(), "b".into()], ..Service::default() };
        let commands =
            |error: &str| start_failure(error).map(|failure| failure.commands(&service)).unwrap_or_default();
        assert_eq!(commands("bind source path does not exist: /a b"), ["mkdir -p '/a b'"]);
        assert_eq!(
            commands("node is missing network attachments, ip addresses may be exhausted"),
            ["docker network inspect --verbose a", "docker network inspect --verbose b"]
        );
        let driver = commands("could not select device driver \"nvidia\"");
        assert_eq!(driver, ["docker info --format '{{json .Runtimes}}'"]);
    }

    #[test]
    fn a_snap_does_not_see_paths_outside_of_the_shared_folders() {
        let state = |path: &str| {
            start_failure(&format!("bind source path does not exist: {path}")).unwrap().in_snap().state()
        };
        assert!(state("/captain").contains("is a snap") && state("/homework/a.yml").contains("is a snap"));
        assert!(
            !state("/home/app").contains("is a snap")
                && !state("/var/lib/docker/volumes").contains("is a snap")
        );
    }
}
