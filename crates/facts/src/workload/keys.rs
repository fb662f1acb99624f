//! The keys of a stack file, each with its place in the engine's specification. The table is read in both directions.
//!
//! Source: docker/cli `cli/compose/convert/service.go`; swarmkit `api/defaults/service.go`.

use super::Part;

/// How a value is written on both sides.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Form {
    Text,
    /// A text, for which the engine writes `default` if it is not set.
    Isolation,
    /// 0 is not set.
    Number,
    /// A number that may be 0.
    Count,
    Ratio,
    /// `false` is not set.
    Flag,
    /// A flag that may be `false`.
    Choice,
    /// 0 is not set.
    Duration,
    /// A duration that may be 0.
    Delay,
    Bytes,
    Cpus,
    /// A list, or one text.
    List,
    /// A list, or a text that is split as a shell does.
    Words,
    /// A list, or a text for a shell.
    Test,
    /// Names with values.
    Pairs,
    Hosts,
    Ulimits,
    Ports,
    Preferences,
    Generic,
}

pub(crate) struct Row {
    /// The keys in a stack file, joined by dots.
    pub(crate) key: &'static str,
    /// The keys in the specification, joined by slashes.
    pub(crate) place: &'static str,
    pub(crate) part: Part,
    pub(crate) form: Form,
    /// What applies if it is not set, where that makes no difference to the engine.
    pub(crate) default: Option<&'static str>,
}

const fn row(key: &'static str, place: &'static str, part: Part, form: Form) -> Row {
    Row {
        key,
        place,
        part,
        form,
        default: None,
    }
}

impl Row {
    const fn or(self, default: &'static str) -> Self {
        Self {
            default: Some(default),
            ..self
        }
    }

    fn container_key(&self) -> Option<&'static str> {
        let below = self.place.strip_prefix("TaskTemplate/ContainerSpec/")?;
        below.split('/').next()
    }
}

/// The settings of a service, other than its variables, mounts, secrets, configs, networks and mode.
#[rustfmt::skip]
pub(crate) const OF_SERVICE: &[Row] = &[
    row("image", "TaskTemplate/ContainerSpec/Image", Part::Image, Form::Text),
    row("entrypoint", "TaskTemplate/ContainerSpec/Command", Part::Command, Form::Words),
    row("command", "TaskTemplate/ContainerSpec/Args", Part::Command, Form::Words),
    row("user", "TaskTemplate/ContainerSpec/User", Part::User, Form::Text),
    row("hostname", "TaskTemplate/ContainerSpec/Hostname", Part::Container, Form::Text),
    row("working_dir", "TaskTemplate/ContainerSpec/Dir", Part::Container, Form::Text),
    row("stop_signal", "TaskTemplate/ContainerSpec/StopSignal", Part::Container, Form::Text),
    row("isolation", "TaskTemplate/ContainerSpec/Isolation", Part::Container, Form::Isolation),
    row("init", "TaskTemplate/ContainerSpec/Init", Part::Container, Form::Choice),
    row("tty", "TaskTemplate/ContainerSpec/TTY", Part::Container, Form::Flag),
    row("stdin_open", "TaskTemplate/ContainerSpec/OpenStdin", Part::Container, Form::Flag),
    row("read_only", "TaskTemplate/ContainerSpec/ReadOnly", Part::Container, Form::Flag),
    row("oom_score_adj", "TaskTemplate/ContainerSpec/OomScoreAdj", Part::Container, Form::Number),
    row("sysctls", "TaskTemplate/ContainerSpec/Sysctls", Part::Container, Form::Pairs),
    row("cap_add", "TaskTemplate/ContainerSpec/CapabilityAdd", Part::Container, Form::List),
    row("cap_drop", "TaskTemplate/ContainerSpec/CapabilityDrop", Part::Container, Form::List),
    row("dns", "TaskTemplate/ContainerSpec/DNSConfig/Nameservers", Part::Container, Form::List),
    row("dns_search", "TaskTemplate/ContainerSpec/DNSConfig/Search", Part::Container, Form::List),
    row("dns_opt", "TaskTemplate/ContainerSpec/DNSConfig/Options", Part::Container, Form::List),
    row("extra_hosts", "TaskTemplate/ContainerSpec/Hosts", Part::Container, Form::Hosts),
    row("ulimits", "TaskTemplate/ContainerSpec/Ulimits", Part::Container, Form::Ulimits),
    row("credential_spec.file", "TaskTemplate/ContainerSpec/Privileges/CredentialSpec/File", Part::Container, Form::Text),
    row("credential_spec.registry", "TaskTemplate/ContainerSpec/Privileges/CredentialSpec/Registry", Part::Container, Form::Text),
    row("credential_spec.config", "TaskTemplate/ContainerSpec/Privileges/CredentialSpec/Config", Part::Container, Form::Text),
    row("labels", "TaskTemplate/ContainerSpec/Labels", Part::ContainerLabel, Form::Pairs),
    row("stop_grace_period", "TaskTemplate/ContainerSpec/StopGracePeriod", Part::StopGracePeriod, Form::Delay),
    row("healthcheck.test", "TaskTemplate/ContainerSpec/Healthcheck/Test", Part::HealthCheck, Form::Test),
    row("healthcheck.interval", "TaskTemplate/ContainerSpec/Healthcheck/Interval", Part::HealthCheck, Form::Duration),
    row("healthcheck.timeout", "TaskTemplate/ContainerSpec/Healthcheck/Timeout", Part::HealthCheck, Form::Duration),
    row("healthcheck.start_period", "TaskTemplate/ContainerSpec/Healthcheck/StartPeriod", Part::HealthCheck, Form::Duration),
    row("healthcheck.start_interval", "TaskTemplate/ContainerSpec/Healthcheck/StartInterval", Part::HealthCheck, Form::Duration),
    row("healthcheck.retries", "TaskTemplate/ContainerSpec/Healthcheck/Retries", Part::HealthCheck, Form::Number),
    row("logging.driver", "TaskTemplate/LogDriver/Name", Part::Logging, Form::Text),
    row("logging.options", "TaskTemplate/LogDriver/Options", Part::Logging, Form::Pairs),
    row("deploy.resources.limits.cpus", "TaskTemplate/Resources/Limits/NanoCPUs", Part::Resources, Form::Cpus),
    row("deploy.resources.limits.memory", "TaskTemplate/Resources/Limits/MemoryBytes", Part::Resources, Form::Bytes),
    row("deploy.resources.reservations.cpus", "TaskTemplate/Resources/Reservations/NanoCPUs", Part::Resources, Form::Cpus),
    row("deploy.resources.reservations.memory", "TaskTemplate/Resources/Reservations/MemoryBytes", Part::Resources, Form::Bytes),
    row("deploy.resources.limits.pids", "TaskTemplate/Resources/Limits/Pids", Part::Resources, Form::Number),
    row("deploy.resources.reservations.generic_resources", "TaskTemplate/Resources/Reservations/GenericResources", Part::Resources, Form::Generic),
    row("deploy.restart_policy.condition", "TaskTemplate/RestartPolicy/Condition", Part::RestartPolicy, Form::Text),
    row("deploy.restart_policy.delay", "TaskTemplate/RestartPolicy/Delay", Part::RestartPolicy, Form::Delay),
    row("deploy.restart_policy.max_attempts", "TaskTemplate/RestartPolicy/MaxAttempts", Part::RestartPolicy, Form::Number),
    row("deploy.restart_policy.window", "TaskTemplate/RestartPolicy/Window", Part::RestartPolicy, Form::Delay),
    row("deploy.placement.constraints", "TaskTemplate/Placement/Constraints", Part::Placement, Form::List),
    row("deploy.placement.preferences", "TaskTemplate/Placement/Preferences", Part::Placement, Form::Preferences),
    row("deploy.placement.max_replicas_per_node", "TaskTemplate/Placement/MaxReplicas", Part::Placement, Form::Number),
    row("deploy.labels", "Labels", Part::Label, Form::Pairs),
    row("deploy.endpoint_mode", "EndpointSpec/Mode", Part::EndpointMode, Form::Text).or("vip"),
    row("ports", "EndpointSpec/Ports", Part::Ports, Form::Ports),
    row("deploy.update_config.parallelism", "UpdateConfig/Parallelism", Part::UpdateConfig, Form::Count).or("1"),
    row("deploy.update_config.delay", "UpdateConfig/Delay", Part::UpdateConfig, Form::Duration),
    row("deploy.update_config.failure_action", "UpdateConfig/FailureAction", Part::UpdateConfig, Form::Text).or("pause"),
    row("deploy.update_config.monitor", "UpdateConfig/Monitor", Part::UpdateConfig, Form::Duration).or("5s"),
    row("deploy.update_config.max_failure_ratio", "UpdateConfig/MaxFailureRatio", Part::UpdateConfig, Form::Ratio),
    row("deploy.update_config.order", "UpdateConfig/Order", Part::UpdateConfig, Form::Text).or("stop-first"),
    row("deploy.rollback_config.parallelism", "RollbackConfig/Parallelism", Part::RollbackConfig, Form::Count).or("1"),
    row("deploy.rollback_config.delay", "RollbackConfig/Delay", Part::RollbackConfig, Form::Duration),
    row("deploy.rollback_config.failure_action", "RollbackConfig/FailureAction", Part::RollbackConfig, Form::Text).or("pause"),
    row("deploy.rollback_config.monitor", "RollbackConfig/Monitor", Part::RollbackConfig, Form::Duration).or("5s"),
    row("deploy.rollback_config.max_failure_ratio", "RollbackConfig/MaxFailureRatio", Part::RollbackConfig, Form::Ratio),
    row("deploy.rollback_config.order", "RollbackConfig/Order", Part::RollbackConfig, Form::Text).or("stop-first"),
];

/// The settings of a network, a secret or a config.
#[rustfmt::skip]
pub(crate) const OF_OBJECT: &[Row] = &[
    row("labels", "Labels", Part::Label, Form::Pairs),
    row("internal", "Internal", Part::Other, Form::Flag),
    row("attachable", "Attachable", Part::Other, Form::Flag),
    row("driver_opts", "Options", Part::Other, Form::Pairs),
    row("ipam.driver", "IPAM/Driver", Part::Other, Form::Text).or("default"),
    row("template_driver", "Templating/Name", Part::Other, Form::Text),
];

/// What a stack file calls this key of `ContainerSpec`.
pub fn stack_key(key: &str) -> Option<&'static str> {
    let mut rows = OF_SERVICE.iter();
    let row = rows.find(|row| row.container_key() == Some(key))?;
    row.key.split('.').next()
}

/// The key of `ContainerSpec` under which the setting with this path stands.
pub fn container_key(path: &[String]) -> Option<&str> {
    match path {
        [_, container, key, ..] if container == "ContainerSpec" => Some(key),
        [first, ..] => OF_SERVICE
            .iter()
            .find(|row| row.key.split('.').next() == Some(first))?
            .container_key(),
        [] => None,
    }
}
