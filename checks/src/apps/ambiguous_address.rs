use swarm_facts::app::{Requirement, Setting};
use swarm_facts::service::Service;
use swarm_model::ServiceChange;
use swarm_model::apps::app_member::{Member, app_members};
use swarm_model::remedies::app_address::configure_app_address;
use swarm_model::remedy::shell_quote;
use swarm_model::service_edit::edit_command;
use swarm_model::{CheckContext, CheckResult, Confidence, Findings, Severity, Step};

check! {
    /// A clustered application picks the address that it advertises from several networks.
    ///
    /// ## Why it matters
    /// A task that publishes a port through the routing mesh has an address on the ingress network besides those on its own
    /// networks. If Elasticsearch listens on 0.0.0.0, it publishes its lowest address, which is the ingress address.
    /// Cassandra broadcasts its first address. VerneMQ takes the address of the interface with the default route, which
    /// leads to `docker_gwbridge` and is not reachable from other nodes. Peers cannot connect to such an address, and no
    /// cluster forms.
    ///
    /// ## How to fix it
    /// Configure the address to advertise, or publish no port through the routing mesh.
    ///
    /// ## When it is wrong
    /// The addresses may happen to be in an order that makes the application pick the right one.
    ///
    /// Source: elastic/elasticsearch#49916; docker-library/cassandra#168, #169; `vernemq.sh` of vernemq/docker-vernemq.
    "apps/ambiguous-address": Error, "a clustered application picks its address from several networks";
    healthy "no clustered application picks its address from several networks";
    needs Services, Apps;
    explains AppPeers;
    it infers;
    for each Cluster: run
}

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let mut reported_services = Vec::new();
    // A member is one instance of a clustered application. Each service gets at most one finding.
    for member in &app_members(ctx, out) {
        let Some(spec) = member.spec else { continue };
        for requirement in &member.config.requirements {
            if let Some(choice) = find_address_choice(requirement, spec)
                && !reported_services.contains(&member.service)
                && has_peers(member)
            {
                reported_services.push(member.service);
                let update_option = option_to_add_argument(requirement, member, spec);
                report(member, &choice, update_option, out);
            }
        }
    }
    Ok(())
}

fn report(
    member: &Member<'_>,
    choice: &AddressChoice<'_>,
    update_option: Option<ServiceChange>,
    out: &mut Findings<'_>,
) {
    let AddressChoice { problem, fix, .. } = choice;
    let summary = format!("{} in {} {problem}", member.program.title, member.name());
    let finding = out.report(member.subject(), summary, member.evidence(choice.setting));
    finding.confidence(Confidence::Medium);
    if !choice.certain {
        finding.severity(Severity::Warning);
    }
    if let Some(app) = member.app.filter(|app| !app.addresses.is_empty()) {
        finding.with(member.addresses(app));
    }

    let mut remedy = configure_app_address(member.service, "advertises", fix, choice.variables);
    if let Some(option) = update_option {
        remedy.steps = vec![Step::update_by_hand(
            member.service,
            format!("set {fix}"),
            [option],
        )];
    }
    finding.remedy(remedy);
}

/// Builds the `docker service update` option that passes the address as an argument.
///
/// A shell must compute the argument, so it goes into the service's script, or into a new script that wraps the program.
fn option_to_add_argument(
    requirement: &Requirement,
    member: &Member<'_>,
    spec: &Service,
) -> Option<ServiceChange> {
    let Requirement::OwnInterface {
        setting,
        argument: Some(argument),
        ..
    } = requirement
    else {
        return None;
    };

    // The script of `sh -c "..."` is one word of the command, and has spaces in it.
    let written = setting.to_string();
    let is_script = |word: &String| word.contains(' ') && word.contains(&written);
    if spec.command.iter().chain(&spec.args).any(is_script) {
        return edit_command(spec, &[(written.clone(), format!("{written} {argument}"))]);
    }

    // The new script starts the program with the service's arguments (`"$@"`), so these must be options and not a command.
    // The last `sh` of the entrypoint becomes `$0`.
    let script = shell_quote(&format!("exec {} \"$@\" {argument}", member.program.name));
    let passes_only_options =
        spec.command.is_empty() && spec.args.first().is_some_and(|word| word.starts_with('-'));
    passes_only_options.then(|| ServiceChange::Entrypoint(format!("sh -c {script} sh")))
}

/// How an application picks the address that it advertises.
struct AddressChoice<'a> {
    setting: &'a Setting,
    /// Completes the sentence "PROGRAM in NAME ...".
    problem: String,
    /// Completes the sentence "set ...".
    fix: &'static str,
    /// The environment variables that apply the fix, with their values.
    variables: &'static [(&'static str, &'static str)],
    /// Whether the application always picks a wrong address.
    certain: bool,
}

fn find_address_choice<'a>(
    requirement: &'a Requirement,
    spec: &Service,
) -> Option<AddressChoice<'a>> {
    match requirement {
        Requirement::OneNetwork {
            setting,
            how,
            fix,
            variables,
            certain,
        } => {
            let why = match spec.ports.iter().find(|port| port.ingress) {
                Some(port) => format!(
                    "the published port {} adds the ingress network",
                    port.published
                ),
                None if spec.networks.len() > 1 => {
                    format!("it is attached to {} networks", spec.networks.len())
                }
                // With at most one network and no ingress network, there is nothing to choose from.
                None => return None,
            };
            Some(AddressChoice {
                setting,
                problem: format!("{how} ({setting}), and {why}"),
                fix,
                variables,
                certain: *certain,
            })
        }
        // A task on an overlay network has its default route on docker_gwbridge.
        Requirement::OwnInterface { setting, fix, .. } if !spec.networks.is_empty() => {
            let problem = format!(
                "advertises its docker_gwbridge address, which has the default route ({setting}): other nodes cannot reach it"
            );
            Some(AddressChoice {
                setting,
                problem,
                fix,
                variables: &[],
                certain: true,
            })
        }
        _ => None,
    }
}

fn has_peers(member: &Member<'_>) -> bool {
    member.has_twins() || !member.config.peers.is_empty()
}
