//! The package manager of a distribution.

use swarm_facts::host::OsRelease;

/// The package manager of a family of distributions.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum PackageManager {
    /// Debian and Ubuntu.
    Apt,
    /// Red Hat's family from release 8 on.
    Dnf,
    /// CentOS 7 and Amazon Linux 2.
    Yum,
    /// SUSE.
    Zypper,
    /// Another one, or the node was not examined.
    #[default]
    Unknown,
}

impl PackageManager {
    pub fn new(os: &OsRelease) -> Self {
        let is_like = |names: &[&str]| belongs_to_family(os, names);
        // The kernel names the release of the distribution, as in `3.10.0-1160.el7.x86_64`.
        let predates_dnf = os.kernel.contains(".el7") || os.kernel.contains(".amzn2.");

        if is_like(&["debian", "ubuntu"]) {
            Self::Apt
        } else if is_like(&[
            "rhel",
            "centos",
            "fedora",
            "rocky",
            "almalinux",
            "amzn",
            "ol",
        ]) {
            if predates_dnf { Self::Yum } else { Self::Dnf }
        } else if is_like(&[
            "suse",
            "sles",
            "opensuse",
            "opensuse-leap",
            "opensuse-tumbleweed",
        ]) {
            Self::Zypper
        } else {
            Self::Unknown
        }
    }

    /// The start of the command that installs packages, or upgrades installed ones.
    pub fn command(self, is_upgrade: bool) -> Option<&'static str> {
        Some(match (self, is_upgrade) {
            (Self::Apt, false) => "apt-get install",
            (Self::Apt, true) => "apt-get install --only-upgrade",
            (Self::Dnf, false) => "dnf install",
            (Self::Dnf, true) => "dnf upgrade",
            (Self::Yum, false) => "yum install",
            (Self::Yum, true) => "yum update",
            (Self::Zypper, false) => "zypper install",
            (Self::Zypper, true) => "zypper update",
            (Self::Unknown, _) => return None,
        })
    }

    /// The whole command. `rpm` has the names of the packages outside Debian's family. If the package manager is unknown, this
    /// is the command for apt, with that for dnf in a comment.
    pub(crate) fn line(self, is_upgrade: bool, deb: &str, rpm: &str) -> String {
        match (self, self.command(is_upgrade)) {
            (Self::Apt, Some(command)) => format!("{command} {deb}"),
            (_, Some(command)) => format!("{command} {rpm}"),
            (_, None) => {
                let apt = Self::Apt.line(is_upgrade, deb, rpm);
                let dnf = Self::Dnf.line(is_upgrade, deb, rpm);
                format!("{apt}  # on Red Hat: {dnf}")
            }
        }
    }
}

fn belongs_to_family(os: &OsRelease, names: &[&str]) -> bool {
    let mut ids = std::iter::once(&os.id).chain(&os.id_like);
    ids.any(|id| names.contains(&id.as_str()))
}
