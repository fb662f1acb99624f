use super::{is_offline, parsed_compose, quote_stack_line, stack_file_names, subject_of};
use swarm_catalogue::engine_version::EngineVersion;
use swarm_catalogue::programs::PROGRAMS;
use swarm_facts::stack::{Compose, Ignored, Stack, StackService, WithLine};
use swarm_facts::{Host, Sourced};
use swarm_model::{CheckContext, CheckResult, Finding, Findings, Remedy, Severity, Subject};

check! {
    /// The file has options that swarm ignores.
    ///
    /// ## Why it matters
    /// These options work with `docker compose`, but a stack ignores them, usually without a message. `depends_on` does not
    /// order the services, `privileged` and `devices` give no access to devices, `build` builds nothing, and `:Z` sets no
    /// label. `cap_add` and `ulimits` work from docker 20.10 on. `extra_hosts` entries with `=`, as `docker compose config`
    /// writes them, work from 26 on. Options that affect the program get a warning for each service. The rest are combined
    /// into one info finding for the file.
    ///
    /// ## How to fix it
    /// Remove the options, or use swarm's alternatives. Instead of `build`, build and push the image first. Instead of
    /// `network_mode`, use the network `host`. Instead of `depends_on`, make the program wait for its dependencies. Swarm
    /// has no alternative for privileged containers or devices.
    ///
    /// ## When it is wrong
    /// The file serves `docker compose` as well.
    ///
    /// Source: docker/cli `cli/compose/types/types.go`, `UnsupportedProperties` and `DeprecatedProperties`; docker/cli#4859.
    "stack/option-ignored": Warning, "the stack file has options that swarm ignores";
    healthy "swarm uses every option of the stack file";
    needs Stack, Version;
    for each Host: run
}

/// The advice for replacing an option, if swarm has a replacement.
fn replacement_for(option: &Ignored) -> Option<&'static str> {
    Some(match option {
        Ignored::Key(key) => PROGRAMS.instead_of_ignored.get(key)?,
        Ignored::SharedNetworkMode => {
            "let each program connect to the name of the other service in place of 127.0.0.1, or run both with docker compose: no \
             service of a swarm shares the interfaces of another"
        }
        Ignored::HostAddress { .. } => {
            "publish only what may be reached from outside, because the port is open at each address of each node; other \
             services reach the program without a published port"
        }
        Ignored::FixedAddress(_) => "use the name of the service, which resolves on its networks",
        Ignored::Before { option, .. } if option.ends_with("extra_hosts") => {
            "write NAME:ADDRESS, which each version of docker takes"
        }
        Ignored::Before { .. } => "upgrade docker to 20.10, which passes them on",
        Ignored::BareHost(_) => "write NAME:ADDRESS, or add the key that the entry belongs under",
        Ignored::Label => return None,
    })
}

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let stack = ctx.snapshot.stack.get()?;
    let compose = parsed_compose(stack)?;
    let version = host.version.get();
    let major = version
        .as_ref()
        .ok()
        .and_then(|version| EngineVersion::parse(&version.engine))
        .map(|version| u32::from(version.0));

    let mut harmless = Vec::new();
    for service in &compose.services {
        let (harmless_in_service, harmful): (Vec<_>, Vec<_>) = service
            .ignored
            .iter()
            .filter(|option| !is_refused(&option.value, service, compose))
            .filter(|option| is_ignored_by(&option.value, major))
            .partition(|option| is_harmless(&option.value));
        harmless.extend(harmless_in_service);

        let name = &service.name.value;
        let summary = format!("swarm ignores {} in {name}", list_options(&harmful));
        if let Some(finding) = report_if_any(stack, subject_of(service), summary, &harmful, out) {
            finding.remedy(remove_options(
                stack,
                format!("Remove the ignored options from {name}"),
                &harmful,
            ));
        }
    }

    let summary = format!(
        "swarm ignores {}, which rarely matters",
        list_options(&harmless)
    );
    if let Some(finding) = report_if_any(stack, Subject::Cluster, summary, &harmless, out) {
        finding.severity(Severity::Info).remedy(remove_options(
            stack,
            "Remove the ignored options".into(),
            &harmless,
        ));
    }

    // Only old versions of docker ignore some options, so the check is incomplete without the version.
    let depends_on_version = compose
        .services
        .iter()
        .flat_map(|service| &service.ignored)
        .any(|option| matches!(option.value, Ignored::Before { .. }));
    if depends_on_version && !is_offline(stack) {
        version?;
    }
    Ok(())
}

/// Whether docker refuses the option, which `stack/malformed` reports.
fn is_refused(option: &Ignored, service: &StackService, compose: &Compose) -> bool {
    let Ignored::Key(key) = option else {
        return false;
    };
    let path = ["services", &service.name.value, key];
    // A stack builds nothing, so docker refuses a service that has `build` in place of an image.
    let builds_without_image = key == "build" && service.image.is_none();
    builds_without_image || compose.faults.iter().any(|refused| refused.is_below(&path))
}

/// Whether this major version of docker ignores the option. `Ignored::Before` is an option that works from `version` on.
/// An unknown version of docker is assumed to be new.
fn is_ignored_by(option: &Ignored, major: Option<u32>) -> bool {
    match option {
        Ignored::Before { version, .. } => major.is_some_and(|major| major < *version),
        _ => true,
    }
}

/// Whether ignoring the option makes no difference to the program on most hosts.
fn is_harmless(option: &Ignored) -> bool {
    const KEYS: [&str; 7] = [
        "build",
        "container_name",
        "depends_on",
        "domainname",
        "expose",
        "external_links",
        "links",
    ];
    matches!(option, Ignored::Key(key) if KEYS.contains(&key.as_str())) || *option == Ignored::Label
}

fn without_duplicates<T: Ord + Clone>(items: impl Iterator<Item = T>) -> Vec<T> {
    let mut distinct = std::collections::BTreeSet::new();
    items.filter(|item| distinct.insert(item.clone())).collect()
}

fn list_options(options: &[&WithLine<Ignored>]) -> String {
    without_duplicates(options.iter().map(|option| option.value.to_string())).join(", ")
}

fn report_if_any<'f>(
    stack: &Sourced<Stack>,
    subject: Subject,
    summary: String,
    options: &[&WithLine<Ignored>],
    out: &'f mut Findings<'_>,
) -> Option<&'f mut Finding> {
    let numbers = without_duplicates(options.iter().map(|option| option.line));
    out.report_all(
        subject,
        summary,
        numbers
            .into_iter()
            .map(|number| quote_stack_line(stack, number)),
    )
}

fn remove_options(stack: &Sourced<Stack>, title: String, options: &[&WithLine<Ignored>]) -> Remedy {
    let instead = without_duplicates(
        options
            .iter()
            .filter_map(|option| replacement_for(&option.value)),
    );
    let text = if instead.is_empty() {
        "remove them; swarm has no replacement".to_owned()
    } else {
        format!("remove them; instead {}", instead.join("; "))
    };
    edit!(
        "stack/correct-flaw",
        &stack_file_names(stack),
        title,
        edit = text
    )
}
