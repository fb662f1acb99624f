//! The state of kernel modules, with its evidence.

use crate::engine::namespaces::Scope;
use crate::{Artifact, Session, io_gap};
use flate2::read::GzDecoder;
use std::collections::BTreeSet;
use std::fs;
use std::io::Read;
use std::path::{Path, PathBuf};
use swarm_facts::artifact;
use swarm_facts::host::{Module, ModuleState, Modules};

/// A module, its kernel configuration option, and a file that exists while it is active.
struct Known {
    name: &'static str,
    option: &'static str,
    marker_file: Option<&'static str>,
}

const KNOWN: [Known; 16] = [
    known("bridge", "CONFIG_BRIDGE", None),
    known(
        "br_netfilter",
        "CONFIG_BRIDGE_NETFILTER",
        Some("proc/sys/net/bridge"),
    ),
    known("esp4", "CONFIG_INET_ESP", None),
    known("ip_tables", "CONFIG_IP_NF_IPTABLES", None),
    known("ip_vs", "CONFIG_IP_VS", Some("proc/net/ip_vs")),
    known("ip_vs_rr", "CONFIG_IP_VS_RR", None),
    known("iptable_nat", "CONFIG_IP_NF_NAT", None),
    known(
        "nf_conntrack",
        "CONFIG_NF_CONNTRACK",
        Some("proc/sys/net/netfilter/nf_conntrack_max"),
    ),
    known("nf_conntrack_netlink", "CONFIG_NF_CT_NETLINK", None),
    known("nf_nat", "CONFIG_NF_NAT", None),
    known("nf_tables", "CONFIG_NF_TABLES", None),
    known("overlay", "CONFIG_OVERLAY_FS", None),
    known("veth", "CONFIG_VETH", None),
    known("vxlan", "CONFIG_VXLAN", None),
    known("xfrm_user", "CONFIG_XFRM_USER", None),
    known("xt_ipvs", "CONFIG_NETFILTER_XT_MATCH_IPVS", None),
];

const fn known(
    name: &'static str,
    option: &'static str,
    marker_file: Option<&'static str>,
) -> Known {
    Known {
        name,
        option,
        marker_file,
    }
}

pub(crate) async fn collect_modules(session: &Session) -> Vec<Artifact> {
    let origin = "/proc/modules, /sys/module, /lib/modules";
    session
        .collect_in::<artifact::Modules>(Scope::Kernel, origin, || {
            let release = fs::read_to_string("/proc/sys/kernel/osrelease")
                .map_err(|error| io_gap(&error, "read /proc/sys/kernel/osrelease"))?;
            Ok(Kernel::new(Path::new("/"), release.trim()).modules())
        })
        .await
}

/// Whether a module is known not to be loaded. A netlink request to it would load it, which collecting facts must not do.
pub(crate) async fn is_unloaded(session: &Session, name: &str) -> bool {
    let modules = session.fact::<artifact::Modules>().await;
    let state = modules
        .get()
        .ok()
        .and_then(|modules| Some(modules.0.get(name)?.state));
    matches!(state, Some(ModuleState::Loadable | ModuleState::Missing))
}

/// The running kernel, and the directory that is used as `/`.
struct Kernel<'a> {
    root: &'a Path,
    release: &'a str,
    /// `/proc/modules`, which exists only in a kernel with loadable modules.
    loaded: Option<String>,
}

impl<'a> Kernel<'a> {
    fn new(root: &'a Path, release: &'a str) -> Self {
        Self {
            root,
            release,
            loaded: swarm_os::proc_table::text(root.join("proc/modules")).ok(),
        }
    }

    /// Cheap sources come first; files of hundreds of KiB are read only for modules that those do not decide.
    fn modules(&self) -> Modules {
        let mut modules = Modules::default();
        fill_undecided(&mut modules, |known| self.find_active(known));
        self.add_listed(
            &mut modules,
            &self.module_path("modules.builtin"),
            ModuleState::BuiltIn,
        );

        // Without `/proc/modules` no module can be loaded, even if module files exist.
        let can_load_modules = self.loaded.is_some();
        let dependencies = self.module_path("modules.dep");
        if !is_complete(&modules) && can_load_modules {
            self.add_listed(&mut modules, &dependencies, ModuleState::Loadable);
        }

        if !is_complete(&modules)
            && let Some((path, configuration)) = self.read_configuration()
        {
            let options: Vec<_> = configuration
                .lines()
                .filter_map(|line| line.split_once('='))
                .collect();
            fill_undecided(&mut modules, |known| {
                self.find_in_configuration(known, &path, &options)
            });
        }

        fill_undecided(&mut modules, |_| Some(self.not_installed(&dependencies)));
        modules
    }

    /// Gives `state` to the undecided modules that the file `list` names.
    fn add_listed(&self, modules: &mut Modules, list: &Path, state: ModuleState) {
        let listed = read_module_list(list);
        fill_undecided(modules, |known| {
            listed
                .contains(known.name)
                .then(|| self.module(state, list, known.name))
        });
    }

    /// Finds a module in `/proc/modules`. If it is not listed there, but a file shows that it is active, it is built in.
    fn find_active(&self, known: &Known) -> Option<Module> {
        let loaded = self.loaded.as_deref().unwrap_or_default();
        if let Some(line) = loaded
            .lines()
            .find(|line| line.split(' ').next() == Some(known.name))
        {
            let source = format!("/proc/modules: {}", line.trim_end());
            return Some(Module {
                state: ModuleState::Loaded,
                source,
            });
        }

        let directory = format!("sys/module/{}", known.name);
        let marker_file = std::iter::once(directory.as_str())
            .chain(known.marker_file)
            .find(|marker_file| self.root.join(marker_file).exists())?;
        Some(Module {
            state: ModuleState::BuiltIn,
            source: format!("/{marker_file} exists, and the module is not in /proc/modules"),
        })
    }

    /// The state according to the kernel configuration, if that decides.
    fn find_in_configuration(
        &self,
        known: &Known,
        path: &Path,
        options: &[(&str, &str)],
    ) -> Option<Module> {
        let value = options
            .iter()
            .find(|(option, _)| *option == known.option)
            .map(|(_, value)| *value);
        let (state, line) = match value {
            Some("y") => (ModuleState::BuiltIn, format!("{}=y", known.option)),
            None => (ModuleState::Missing, format!("{} is not set", known.option)),
            // `=m` says that the module was built, but not whether its file is installed.
            Some(_) => return None,
        };
        Some(self.module(state, path, &line))
    }

    /// A module that is not loaded, in no list, and not excluded by the configuration.
    fn not_installed(&self, dependencies: &Path) -> Module {
        let modules_root = self.root.join("lib/modules");
        let has_any_kernel =
            fs::read_dir(&modules_root).is_ok_and(|mut entries| entries.next().is_some());
        if dependencies.exists() {
            return self.module(ModuleState::Missing, dependencies, "not in the list");
        }

        // Only the modules of another kernel show an update. A container has no modules at all, which says nothing about the host.
        let module_directory = self.module_path("");
        if has_any_kernel && !module_directory.exists() {
            let what = "no module directory for the running kernel; the kernel was updated and the host not rebooted";
            return self.module(ModuleState::Missing, &module_directory, what);
        }
        self.module(
            ModuleState::Unknown,
            &module_directory,
            "not found, and no other source decides",
        )
    }

    /// The kernel configuration, with its path.
    fn read_configuration(&self) -> Option<(PathBuf, String)> {
        let mut text = String::new();
        let packed = self.root.join("proc/config.gz");
        if let Ok(file) = fs::File::open(&packed)
            && GzDecoder::new(file).read_to_string(&mut text).is_ok()
        {
            return Some((packed, text));
        }

        let plain = [
            self.root.join(format!("boot/config-{}", self.release)),
            self.module_path("config"),
        ];
        plain
            .into_iter()
            .find_map(|path| Some((path.clone(), fs::read_to_string(path).ok()?)))
    }

    /// A file in the module directory of the running kernel.
    fn module_path(&self, file: &str) -> PathBuf {
        self.root.join("lib/modules").join(self.release).join(file)
    }

    fn module(&self, state: ModuleState, path: &Path, evidence: &str) -> Module {
        let path = path
            .strip_prefix(self.root)
            .unwrap_or(path)
            .display()
            .to_string();
        Module {
            state,
            source: format!("/{}: {evidence}", path.trim_end_matches('/')),
        }
    }
}

/// Asks `source` about each module that has no state yet.
fn fill_undecided(modules: &mut Modules, source: impl Fn(&Known) -> Option<Module>) {
    for known in &KNOWN {
        if !modules.0.contains_key(known.name)
            && let Some(module) = source(known)
        {
            modules.0.insert(known.name.into(), module);
        }
    }
}

fn is_complete(modules: &Modules) -> bool {
    modules.0.len() == KNOWN.len()
}

/// The known modules in a list of files, such as `kernel/net/ip_vs.ko.xz: needed.ko`.
fn read_module_list(list: &Path) -> BTreeSet<&'static str> {
    let text = fs::read(list).unwrap_or_default();
    text.split(|byte| *byte == b'\n')
        .filter_map(known_module_in)
        .collect()
}

fn known_module_in(line: &[u8]) -> Option<&'static str> {
    let path = line.split(|byte| *byte == b':').next()?;
    let file = path.rsplit(|byte| *byte == b'/').next()?;
    let stem = file.split(|byte| *byte == b'.').next()?;
    KNOWN
        .iter()
        .map(|known| known.name)
        .find(|name| is_file_of_module(stem, name))
}

/// A file name may have dashes where the module's name has underscores.
fn is_file_of_module(stem: &[u8], name: &str) -> bool {
    let normalized = stem
        .iter()
        .map(|&byte| if byte == b'-' { b'_' } else { byte });
    stem.len() == name.len() && normalized.eq(name.bytes())
}

#[cfg(test)]
mod tests {
    use super::*;
    use ModuleState::*;

    const RELEASE: &str = "6.1.0-9-amd64";

    /// A root directory with these files.
    struct Root(PathBuf);

    impl Root {
        fn new(name: &str, files: &[(&str, &str)]) -> Self {
            let path = std::env::temp_dir().join(format!(
                "swarm-doctor-modules-{name}-{}",
                std::process::id()
            ));
            for (file, content) in files {
                let file = path.join(file);
                fs::create_dir_all(file.parent().unwrap()).unwrap();
                fs::write(file, content).unwrap();
            }
            Self(path)
        }

        fn module(&self, name: &str) -> (ModuleState, String) {
            let modules = Kernel::new(&self.0, RELEASE).modules();
            assert_eq!(modules.0.len(), KNOWN.len());
            (modules.0[name].state, modules.0[name].source.clone())
        }
    }

    impl Drop for Root {
        fn drop(&mut self) {
            drop(fs::remove_dir_all(&self.0));
        }
    }

    #[test]
    fn a_distribution_kernel_has_all_states() {
        let root = Root::new(
            "distribution",
            &[
                (
                    "proc/modules",
                    "ip_vs_rr 12288 1 - Live 0x0\nip_vs 200704 3 ip_vs_rr, Live 0x0\n",
                ),
                (
                    "lib/modules/6.1.0-9-amd64/modules.builtin",
                    "kernel/net/bridge/bridge.ko\n",
                ),
                (
                    "lib/modules/6.1.0-9-amd64/modules.dep",
                    "kernel/drivers/net/vxlan/vxlan.ko.zst: kernel/net/ipv4/udp_tunnel.ko\nextra/br-netfilter.ko:\n",
                ),
            ],
        );
        assert_eq!(
            root.module("ip_vs"),
            (
                Loaded,
                "/proc/modules: ip_vs 200704 3 ip_vs_rr, Live 0x0".into()
            )
        );
        assert_eq!(
            root.module("bridge"),
            (
                BuiltIn,
                "/lib/modules/6.1.0-9-amd64/modules.builtin: bridge".into()
            )
        );
        assert_eq!(
            root.module("vxlan"),
            (
                Loadable,
                "/lib/modules/6.1.0-9-amd64/modules.dep: vxlan".into()
            )
        );
        assert_eq!(root.module("br_netfilter").0, Loadable);
        let missing = "/lib/modules/6.1.0-9-amd64/modules.dep: not in the list";
        assert_eq!(root.module("esp4"), (Missing, missing.into()));
    }

    #[test]
    fn the_configuration_decides_without_module_lists() {
        let root = Root::new(
            "configuration",
            &[
                ("proc/modules", ""),
                ("proc/sys/net/bridge/bridge-nf-call-iptables", "1\n"),
                (
                    "boot/config-6.1.0-9-amd64",
                    "CONFIG_VXLAN=y\n# CONFIG_IP_VS is not set\nCONFIG_VETH=m\nCONFIG_IP_VS_RRX=y\n",
                ),
            ],
        );
        let witness = |what: &str| format!("/boot/config-6.1.0-9-amd64: {what}");
        assert_eq!(root.module("vxlan"), (BuiltIn, witness("CONFIG_VXLAN=y")));
        assert_eq!(
            root.module("ip_vs"),
            (Missing, witness("CONFIG_IP_VS is not set"))
        );
        // An option whose parent is disabled is not in the file.
        assert_eq!(
            root.module("ip_vs_rr"),
            (Missing, witness("CONFIG_IP_VS_RR is not set"))
        );
        assert_eq!(root.module("br_netfilter").0, BuiltIn);
        assert_eq!(root.module("veth").0, Unknown);
    }

    #[test]
    fn modules_of_another_kernel_only_mean_that_the_kernel_was_updated() {
        let root = Root::new(
            "replaced",
            &[
                ("proc/modules", "vxlan 1 0 - Live 0x0\n"),
                ("lib/modules/6.1.0-10-amd64/modules.dep", "a/ip_vs.ko:\n"),
            ],
        );
        let (state, source) = root.module("ip_vs");
        assert_eq!(state, Missing);
        assert!(
            source.starts_with("/lib/modules/6.1.0-9-amd64: "),
            "{source}"
        );
        assert_eq!(root.module("vxlan").0, Loaded);
    }

    #[test]
    fn nothing_to_read_is_unknown() {
        let root = Root::new("nothing", &[("proc/modules", "")]);
        assert!(
            KNOWN
                .iter()
                .all(|known| root.module(known.name).0 == Unknown)
        );
    }

    #[test]
    fn the_kernel_of_this_host_has_consistent_states() {
        let release = fs::read_to_string("/proc/sys/kernel/osrelease").unwrap();
        let modules = Kernel::new(Path::new("/"), release.trim()).modules();
        // A host with a bridge has the bridge module, loaded or built in.
        if Path::new("/sys/class/net/docker0/bridge").exists() {
            assert!(
                matches!(modules.0["bridge"].state, Loaded | BuiltIn),
                "{modules:?}"
            );
        }
        if !Path::new("/proc/modules").exists() {
            assert!(
                modules
                    .0
                    .values()
                    .all(|module| !matches!(module.state, Loaded | Loadable)),
                "{modules:?}"
            );
        }
    }
}
