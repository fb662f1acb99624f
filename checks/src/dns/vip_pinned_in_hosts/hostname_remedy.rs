//! The remedy for a `hostname:` that is also a name of the service.

use super::is_from_hostname;
use swarm_facts::service::Service;
use swarm_model::UpdateOption;
use swarm_model::apps::app_member::visible_members;
use swarm_model::apps::configured_hosts::contains_host;
use swarm_model::remedies::app_naming::use_own_hostname;
use swarm_model::{CheckContext, Remedy, ServiceChange, Step, Target};

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Intent {
    /// With one replica, such a hostname is a known way to make an application bind its own address.
    MaybeDeliberate,
    Mistake,
}

impl Intent {
    /// `replicas` is `None` for a global service, or if the count is unknown.
    pub(super) fn from_replicas(replicas: Option<u64>) -> Self {
        match replicas {
            Some(0 | 1) => Self::MaybeDeliberate,
            _ => Self::Mistake,
        }
    }
}

/// Gives each task a hostname that is unique and is not a service name.
pub(super) fn unique_hostname(
    service: &str,
    spec: Option<&Service>,
    intent: Intent,
    ctx: &CheckContext<'_>,
) -> Remedy {
    if let Some(remedy) = remedy_for_bound_hostname(service, ctx) {
        return remedy;
    }

    let steps = steps_to_change_hostname(service, spec, intent);
    remedy!("dns/set-task-hostnames", Target::AnyManager, service).then(steps)
}

/// An application that binds its hostname breaks if only the hostname changes, so its settings must change too.
fn remedy_for_bound_hostname(service: &str, ctx: &CheckContext<'_>) -> Option<Remedy> {
    // Members are the instances of known clustered applications. The empty callback ignores facts that could not be read.
    let members = visible_members(ctx, &mut |_, _| {});
    let member = members.iter().find(|member| member.service == service)?;
    let hostname = member.hostname()?;

    let settings: Vec<_> = member
        .bound()
        .map(|(_, setting)| setting)
        .filter(|setting| is_from_hostname(&setting.host, hostname))
        .collect();
    (!settings.is_empty()).then(|| use_own_hostname(member, &settings, ctx))
}

/// Whether the only task of an application needs this entry to bind its name. That is how it works, and nothing is to be changed.
pub(super) fn is_relied_on(service: &str, intent: Intent, ctx: &CheckContext<'_>) -> bool {
    intent == Intent::MaybeDeliberate && remedy_for_bound_hostname(service, ctx).is_some()
}

fn steps_to_change_hostname(service: &str, spec: Option<&Service>, intent: Intent) -> Vec<Step> {
    let is_global = spec.is_some_and(|spec| spec.replicas.is_none());
    let suffix = if is_global {
        "{{.Node.Hostname}}"
    } else {
        "{{.Task.Slot}}"
    };
    let hostname = ServiceChange::Hostname(format!("{{{{.Service.Name}}}}-{suffix}"));
    let text = "give each task a unique hostname, and let peers use tasks.NAME";

    // The hostname may be deliberate, so both steps are manual and the user chooses.
    if intent == Intent::MaybeDeliberate {
        let dnsrr = Step::update_by_hand(
            service,
            "let the name resolve to the tasks",
            [UpdateOption::EndpointMode.with("dnsrr")],
        );
        return vec![
            Step::update_by_hand(service, text, [hostname]),
            dnsrr.instead(),
        ];
    }

    // After the change, the old hostname leads to the VIP, so the user must replace its other uses too.
    if spec.is_some_and(connects_to_own_hostname) {
        let text = format!(
            "{text}; replace the old hostname in its command and health check in the same update"
        );
        return vec![Step::update_by_hand(service, text, [hostname])];
    }

    vec![Step::update(service, text, [hostname])]
}

/// Whether the service's health check, or a URL in its command, contains its hostname.
fn connects_to_own_hostname(service: &Service) -> bool {
    let Some(hostname) = &service.hostname else {
        return false;
    };
    let urls = service
        .command
        .iter()
        .chain(&service.args)
        .filter(|word| word.contains("://"));
    urls.chain(&service.health_test)
        .any(|text| contains_host(text, hostname))
}
