//! The options of `docker service update` that remedies print, and that `--fix` does not apply.

use crate::ServiceChange;
use serde::{Deserialize, Serialize};

macro_rules! update_options {
    ($($variant:ident $name:literal)+) => {
        /// An option of `docker service update`.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
        #[serde(rename_all = "kebab-case")]
        pub enum UpdateOption {
            $(#[doc = concat!("`", $name, "`")] $variant),+
        }

        impl UpdateOption {
            pub fn name(self) -> &'static str {
                match self {
                    $(Self::$variant => $name),+
                }
            }

            pub(crate) fn named(name: &str) -> Option<Self> {
                match name {
                    $($name => Some(Self::$variant),)+
                    "--detach" => Some(Self::Detach),
                    _ => None,
                }
            }
        }
    };
}

update_options! {
    Detach "-d"
    CapAdd "--cap-add"
    CapDrop "--cap-drop"
    ConfigAdd "--config-add"
    ConfigRm "--config-rm"
    DnsOptionAdd "--dns-option-add"
    DnsRm "--dns-rm"
    EndpointMode "--endpoint-mode"
    EnvAdd "--env-add"
    EnvRm "--env-rm"
    GenericResourceRm "--generic-resource-rm"
    GroupAdd "--group-add"
    HealthStartPeriod "--health-start-period"
    HealthTimeout "--health-timeout"
    Init "--init"
    Isolation "--isolation"
    LabelAdd "--label-add"
    LimitCpu "--limit-cpu"
    LimitMemory "--limit-memory"
    LimitPids "--limit-pids"
    LogDriver "--log-driver"
    LogOpt "--log-opt"
    MountAdd "--mount-add"
    MountRm "--mount-rm"
    NetworkAdd "--network-add"
    NetworkRm "--network-rm"
    NoHealthcheck "--no-healthcheck"
    NoResolveImage "--no-resolve-image"
    PublishAdd "--publish-add"
    PublishRm "--publish-rm"
    ReadOnly "--read-only"
    Replicas "--replicas"
    ReplicasMaxPerNode "--replicas-max-per-node"
    ReserveMemory "--reserve-memory"
    RestartDelay "--restart-delay"
    RollbackOrder "--rollback-order"
    SecretAdd "--secret-add"
    SecretRm "--secret-rm"
    StopGracePeriod "--stop-grace-period"
    StopSignal "--stop-signal"
    SysctlAdd "--sysctl-add"
    SysctlRm "--sysctl-rm"
    Tty "--tty"
    UlimitAdd "--ulimit-add"
    UlimitRm "--ulimit-rm"
    UpdateOrder "--update-order"
    User "--user"
    WithRegistryAuth "--with-registry-auth"
    Workdir "--workdir"
}

impl UpdateOption {
    /// The change that gives the option this value.
    pub fn with(self, value: impl ToString) -> ServiceChange {
        ServiceChange::Other(self, value.to_string())
    }

    /// The change that sets an option without a value.
    pub fn on(self) -> ServiceChange {
        self.with("")
    }

    pub(crate) fn is_switch(self) -> bool {
        matches!(
            self,
            Self::Detach | Self::NoHealthcheck | Self::NoResolveImage | Self::WithRegistryAuth
        )
    }

    /// Whether swarm leaves the tasks running.
    pub fn keeps_tasks(self) -> bool {
        matches!(
            self,
            Self::Detach
                | Self::LabelAdd
                | Self::NoResolveImage
                | Self::ReplicasMaxPerNode
                | Self::RollbackOrder
                | Self::UpdateOrder
                | Self::WithRegistryAuth
        )
    }
}
