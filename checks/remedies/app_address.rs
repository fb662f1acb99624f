//! The remedy for an application that advertises the wrong address.

use crate::model::apps::app_member::Member;
use crate::remedy::shell_quote;
use crate::{Remedy, Step, Target, View};

/// The remedy: `fix` is the setting with its value, and `verb` what the application does with the address.
pub(crate) fn configure(member: &Member<'_>, verb: &str, fix: &str, view: &View<'_>) -> Remedy {
    configure_in(member.service, verb, fix, view)
}

/// The same for a service by its name.
pub(crate) fn configure_in(service: &str, verb: &str, fix: &str, view: &View<'_>) -> Remedy {
    Remedy::restarting_tasks(
        format!("Configure the address that {service} {verb}"),
        vec![Step::Manual {
            node: view.manager().map_or(Target::AnyManager, Target::Node),
            text: format!("set {fix}"),
            commands: vec![format!("docker service inspect --pretty {}", shell_quote(service))],
        }],
    )
}
