//! Package commands that fit the distribution of a node.

use swarm_catalogue::package_manager::PackageManager;
use swarm_facts::Host;
use swarm_facts::host::OsRelease;
use swarm_model::Change;
use swarm_model::Step;
use swarm_model::remedy::shell_quote;

/// The command that installs these packages. Returns `None` if the package manager is unknown.
pub(super) fn install_command(manager: PackageManager, packages: &[&str]) -> Option<String> {
    let packages: Vec<_> = packages
        .iter()
        .map(|package| shell_quote(package))
        .collect();
    let is_upgrade = false;
    Some(format!(
        "{} {}",
        manager.command(is_upgrade)?,
        packages.join(" ")
    ))
}

/// How to get a kernel module that the running kernel does not have.
pub(super) struct KernelModules {
    /// `None` if no package can help.
    pub(super) command: Option<String>,
    /// The package brings another kernel, which runs after a reboot.
    pub(super) needs_reboot: bool,
}

/// No package adds the module, so the user has to boot another kernel.
const NO_PACKAGE: KernelModules = KernelModules {
    command: None,
    needs_reboot: true,
};

/// The package with the remaining modules for the running kernel. Debian has all of its modules in one package, and only
/// its cloud kernel leaves some out.
pub(super) fn kernel_modules(os: &OsRelease) -> KernelModules {
    let release = os.kernel.as_str();
    // The kernels of WSL, Proxmox and Docker Desktop do not come from the distribution, and a container uses its host's kernel.
    let is_third_party_kernel = ["microsoft", "-pve", "linuxkit"]
        .iter()
        .any(|mark| release.contains(mark));
    if os.in_container || is_third_party_kernel || release.is_empty() {
        return NO_PACKAGE;
    }

    let manager = PackageManager::new(os);
    let is_ubuntu = std::iter::once(&os.id)
        .chain(&os.id_like)
        .any(|family| family == "ubuntu");
    let for_running_kernel = |names: &[&str]| KernelModules {
        command: install_command(manager, names),
        needs_reboot: false,
    };
    let other_kernel = |name: &str| KernelModules {
        command: install_command(manager, &[name]),
        needs_reboot: true,
    };

    match manager {
        PackageManager::Apt if is_ubuntu && has_merged_module_packages(release) => {
            for_running_kernel(&[&format!("linux-modules-{release}")])
        }
        PackageManager::Apt if is_ubuntu && release.ends_with("-raspi") => {
            for_running_kernel(&["linux-modules-extra-raspi"])
        }
        PackageManager::Apt if is_ubuntu => {
            for_running_kernel(&[&format!("linux-modules-extra-{release}")])
        }
        // Debian: `6.1.0-18-cloud-amd64` is replaced by the full kernel, `linux-image-amd64`.
        PackageManager::Apt => match release.split_once("-cloud-") {
            Some((_, architecture)) => other_kernel(&format!("linux-image-{architecture}")),
            None => NO_PACKAGE,
        },
        // Amazon Linux.
        PackageManager::Dnf if os.id == "amzn" => {
            for_running_kernel(&[&format!("kernel-modules-extra-{release}")])
        }
        PackageManager::Dnf => for_running_kernel(&[
            &format!("kernel-modules-{release}"),
            &format!("kernel-modules-extra-{release}"),
        ]),
        PackageManager::Zypper if release.ends_with("-default") => other_kernel("kernel-default"),
        // The kernel of CentOS 7, which uses yum, has all its modules in one package.
        PackageManager::Yum | PackageManager::Zypper | PackageManager::Unknown => NO_PACKAGE,
    }
}

/// Ubuntu has merged linux-modules-extra into linux-modules: by kernel 6.8 for the Raspberry Pi, and by 7.0 for all.
fn has_merged_module_packages(release: &str) -> bool {
    let numbers: Vec<u32> = release
        .split('.')
        .map_while(|part| part.parse().ok())
        .collect();
    let merged_by = if release.ends_with("-raspi") {
        [6, 8]
    } else {
        [7, 0]
    };
    numbers[..] >= merged_by[..]
}

/// The steps that install and load a module which the running kernel does not have.
pub(super) fn missing_module_steps(host: &Host, module: &str) -> Vec<Step> {
    let os = host.os.get().ok();
    if os.is_some_and(|os| os.in_container || os.container.is_some()) {
        return vec![step!(
            "host/load-module-on-host",
            host,
            shell_module = module
        )];
    }

    let package = os.map_or(NO_PACKAGE, |os| kernel_modules(os));
    let install = if package.needs_reboot {
        step!("host/install-kernel-with-module", host, module)
    } else {
        step!("host/install-remaining-modules", host)
    };
    let mut steps = vec![install.with_commands(package.command)];
    if !package.needs_reboot {
        steps.push(Step::new(
            host.name.clone(),
            Change::LoadModule {
                module: module.into(),
            },
        ));
    }
    steps
}

#[cfg(test)]
mod tests {
    use super::*;

    fn command(id: &str, like: &[&str], kernel: &str) -> Option<String> {
        let id_like = like.iter().map(|family| (*family).to_owned()).collect();
        kernel_modules(&OsRelease {
            id: id.into(),
            id_like,
            kernel: kernel.into(),
            ..Default::default()
        })
        .command
    }

    #[test]
    fn each_distribution_gets_its_own_package() {
        let is = |got: Option<String>, want: &str| assert_eq!(got.as_deref(), Some(want));
        is(
            command("ubuntu", &["debian"], "6.8.0-31-generic"),
            "apt-get install linux-modules-extra-6.8.0-31-generic",
        );
        is(
            command("ubuntu", &["debian"], "5.15.0-1005-raspi"),
            "apt-get install linux-modules-extra-raspi",
        );
        is(
            command("ubuntu", &["debian"], "6.8.0-1004-raspi"),
            "apt-get install linux-modules-6.8.0-1004-raspi",
        );
        is(
            command("ubuntu", &["debian"], "7.0.0-14-generic"),
            "apt-get install linux-modules-7.0.0-14-generic",
        );
        is(
            command("debian", &[], "6.1.0-18-cloud-amd64"),
            "apt-get install linux-image-amd64",
        );
        is(
            command(
                "rocky",
                &["rhel", "centos", "fedora"],
                "5.14.0-1.el9.x86_64",
            ),
            "dnf install kernel-modules-5.14.0-1.el9.x86_64 kernel-modules-extra-5.14.0-1.el9.x86_64",
        );
        is(
            command("opensuse-leap", &["suse", "opensuse"], "6.4.0-1-default"),
            "zypper install kernel-default",
        );
        // No package of Debian, of WSL or of an unknown distribution adds a module to the running kernel.
        assert_eq!(command("debian", &[], "6.1.0-18-amd64"), None);
        assert_eq!(
            command("ubuntu", &["debian"], "5.15.153.1-microsoft-standard-WSL2"),
            None
        );
        assert_eq!(command("arch", &[], "6.9.1-arch1-1"), None);
        assert_eq!(command("", &[], ""), None);
    }
}
