//! The specification of a service. Its values are redacted as they would be in a bundle.

use super::SheetBuilder;
use super::sheet::{Section, join_present, row};
use swarm_facts::service::{Edit, Mount, PublishedPort, Resources, Service};
use swarm_model::networks::network_names::network_name;
use swarm_model::phrase::format_bytes;
use swarm_model::tasks::last_update::{changed_files, describe_edits};
use swarm_redaction::Harmless;

const MAX_VARIABLES_OR_LABELS: usize = 60;
/// How many added or removed lines of a file [`describe_edits`] quotes. A longer change is listed in full below it.
const LINES_QUOTED_IN_EDIT: usize = 2;

impl SheetBuilder<'_> {
    pub(super) fn settings(&self, service: &Service) -> Vec<Section> {
        let mut harmless = swarm_bundle::harmless(self.ctx.snapshot);
        let order = if service.update_config.start_first {
            "start-first"
        } else {
            "stop-first"
        };
        // Docker uses 0 for "no limit".
        let attempts = (service.restart_attempts > 0)
            .then(|| format!(", at most {} times", service.restart_attempts));
        let vips = join_present(service.vips.iter().map(|(_, vip)| vip));
        let endpoint = if service.dnsrr {
            "dnsrr".to_owned()
        } else {
            format!("vip {vips}")
        };
        let command = [&service.command[..], &service.args].concat();
        let networks = service
            .networks
            .iter()
            .map(|id| network_name(id, &self.ctx));
        let secrets = service
            .secrets
            .iter()
            .map(|(name, path)| format!("{name} as {path}"));
        let configs = service
            .configs
            .iter()
            .map(|config| format!("{} as {}", config.name, config.path));

        let rows = [
            row("image", &service.image),
            row("replicas", self.replicas(service)),
            row("command", redact_command(&mut harmless, &command)),
            row(
                "health check",
                redact_command(&mut harmless, &service.health_test),
            ),
            row("user", &service.user),
            row("hostname", service.hostname.as_deref().unwrap_or_default()),
            row("networks", join_present(networks)),
            row("aliases", join_present(service.aliases())),
            row("endpoint", endpoint),
            row(
                "ports",
                join_present(service.ports.iter().map(describe_port)),
            ),
            row("extra hosts", join_present(&service.hosts)),
            row("constraints", join_present(&service.placement.constraints)),
            row("limits", describe_resources(service.limits)),
            row("reserved", describe_resources(service.reserved)),
            row("capabilities", join_present(&service.capabilities)),
            row("secrets", join_present(secrets)),
            row("configs", join_present(configs)),
            row(
                "log driver",
                service.log_driver.as_deref().unwrap_or_default(),
            ),
            row(
                "restart",
                format!("{}{}", service.restart, attempts.unwrap_or_default()),
            ),
            row("update order", order),
        ];

        let mut sections = vec![Section::new("Settings", rows).untrusted()];
        for (title, entries) in [
            ("Variables", &service.env),
            ("Labels", &service.labels),
            ("Container labels", &service.container_labels),
        ] {
            let user_entries = entries
                .iter()
                .filter(|(name, _)| !name.starts_with("com.docker.stack."));
            let rows = user_entries
                .map(|(name, value)| row("", harmless.entry(&format!("{name}={value}"))));
            sections.push(Section::up_to(MAX_VARIABLES_OR_LABELS, title, rows).untrusted());
        }
        sections.push(self.last_update(service, &mut harmless));
        sections
    }

    fn last_update(&self, service: &Service, harmless: &mut Harmless) -> Section {
        // Swarm keeps no previous specification after its own rollback.
        if service.previous_image.is_none() {
            let what = if service.update_state().is_rollback() {
                "swarm rolled it back"
            } else {
                "none; it was created"
            };
            let text = format!("{what} {}", self.ago(service.updated));
            return Section::new("Last update", [row("", text)]);
        }

        // The name of an image is shown as it is, like in the settings. Any other value may be a secret.
        let mut redacted = service.clone();
        for Edit { name, old, new } in redacted
            .edits
            .iter_mut()
            .filter(|edit| edit.name != "image")
        {
            for value in [old, new].into_iter().flatten() {
                *value = harmless.value(name, value);
            }
        }

        let state = service.update.as_ref().map(|update| update.message.clone());
        let mut rows = vec![row(
            "",
            join_present([self.ago(service.updated)].into_iter().chain(state)),
        )];
        rows.extend(
            describe_edits(&redacted, &self.ctx)
                .into_iter()
                .map(|edit| row("", edit)),
        );
        for file in changed_files(service, &self.ctx)
            .filter(|file| file.added.len().max(file.removed.len()) > LINES_QUOTED_IN_EDIT)
        {
            rows.extend(file.removed.iter().map(|line| row("", format!("- {line}"))));
            rows.extend(file.added.iter().map(|line| row("", format!("+ {line}"))));
        }
        Section::new("Last update", rows).untrusted()
    }
}

fn redact_command(harmless: &mut Harmless, words: &[String]) -> String {
    let kept = words.iter().enumerate().map(|(index, word)| {
        if index == 0 {
            harmless.command(word)
        } else {
            harmless.argument(&words[..index], word)
        }
    });
    kept.collect::<Vec<_>>().join(" ")
}

pub(super) fn describe_port(port: &PublishedPort) -> String {
    let protocol = port
        .protocol
        .map(|protocol| format!("/{protocol}"))
        .unwrap_or_default();
    format!(
        "{}:{}{protocol} ({})",
        port.published,
        port.target,
        if port.ingress {
            "routing mesh"
        } else {
            "host mode"
        }
    )
}

pub(super) fn describe_resources(
    Resources {
        nano_cpus,
        memory_bytes,
    }: Resources,
) -> String {
    let mut parts = Vec::new();
    if nano_cpus > 0 {
        parts.push(format!("{} CPUs", nano_cpus as f64 / 1e9));
    }
    if memory_bytes > 0 {
        parts.push(format_bytes(memory_bytes.unsigned_abs()));
    }
    join_present(parts)
}

pub(super) fn describe_mount(mount: &Mount) -> String {
    let size = if mount.size_bytes > 0 {
        format_bytes(mount.size_bytes)
    } else {
        String::new()
    };
    let filesystem_type = mount.options.get("type").map_or("", String::as_str);
    join_present([
        format!("{} {}", mount.kind, mount.source).trim(),
        &mount.driver,
        filesystem_type,
        &size,
        if mount.read_only { "read-only" } else { "" },
    ])
}
