use super::{compose, files, is_offline, line, subject};
use swarm_catalogue::engine_version::EngineVersion;
use swarm_catalogue::programs::PROGRAMS;
use swarm_facts::stack::{Ignored, Stack, WithLine};
use swarm_facts::{Host, Sourced};
use swarm_model::{CheckContext, CheckResult, Finding, Findings, Remedy, Severity, Subject};

check! {
    /// The file has options that swarm ignores.
    ///
    /// ## Why it matters
    /// They work with `docker compose` and have no effect in a stack, mostly without a message: `depends_on` orders
    /// nothing, `privileged` and `devices` give no access to a device, `build` builds nothing, `:Z` labels nothing. `cap_add` and
    /// `ulimits` have an effect from docker 20.10 on, and entries of `extra_hosts` with `=`, as `docker compose config` writes them, from
    /// 26 on. Options that change what the program gets are a warning for each service; the others are one info for the file.
    ///
    /// ## How to fix it
    /// Remove them, or use what swarm has instead: an image that was built and pushed for `build`, the network `host` for
    /// `network_mode`, a program that waits for its dependencies for `depends_on`. For a privileged container and for
    /// devices it has nothing.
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

/// What takes the place of an option, as far as swarm has it.
fn instead_of(option: &Ignored) -> Option<&'static str> {
    Some(match option {
        Ignored::Key(key) => PROGRAMS.instead_of_ignored.get(key)?,
        Ignored::SharedNetworkMode => {
            "run both programs on one node with docker compose: no service of a swarm shares the interfaces of another"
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
    let compose = compose(stack)?;
    let version = host.version.get();
    let major = version
        .as_ref()
        .ok()
        .and_then(|it| EngineVersion::parse(&it.engine))
        .map(|it| u32::from(it.0));
    let mut depends = false;
    let mut harmless = Vec::new();
    for service in &compose.services {
        // What docker refuses is reported as such.
        let is_refused = |option: &&WithLine<Ignored>| {
            let Ignored::Key(key) = &option.value else {
                return false;
            };
            let path = ["services", &service.name.value, key];
            (key == "build" && service.image.is_none())
                || compose.faults.iter().any(|refused| refused.is_below(&path))
        };
        let mut is_used = |option: &&WithLine<Ignored>| {
            let Ignored::Before { version, .. } = &option.value else {
                return false;
            };
            depends = true;
            major.is_none_or(|major| major >= *version)
        };
        let ignored = service.ignored.iter().filter(|option| !is_refused(option));
        let (own, ignored): (Vec<_>, Vec<_>) = ignored
            .filter(|option| !is_used(option))
            .partition(|option| is_harmless(&option.value));
        harmless.extend(own);
        let name = &service.name.value;
        let summary = format!("swarm ignores {} in {name}", names(&ignored));
        if let Some(finding) = report(stack, subject(service), summary, &ignored, out) {
            finding.remedy(removal(
                stack,
                format!("Remove the ignored options from {name}"),
                &ignored,
            ));
        }
    }
    let summary = format!("swarm ignores {}, which rarely matters", names(&harmless));
    if let Some(finding) = report(stack, Subject::Cluster, summary, &harmless, out) {
        finding.severity(Severity::Info).remedy(removal(
            stack,
            "Remove the ignored options".into(),
            &harmless,
        ));
    }
    if depends && !is_offline(stack) {
        version.map(drop)
    } else {
        Ok(())
    }
}

/// Whether the program gets the same without the option, on most hosts.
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

/// Each text once, in the order of the file.
fn once<T: Ord + Clone>(texts: impl Iterator<Item = T>) -> Vec<T> {
    let mut seen = std::collections::BTreeSet::new();
    texts.filter(|text| seen.insert(text.clone())).collect()
}

fn names(options: &[&WithLine<Ignored>]) -> String {
    once(options.iter().map(|option| option.value.to_string())).join(", ")
}

fn report<'f>(
    stack: &Sourced<Stack>,
    subject: Subject,
    summary: String,
    options: &[&WithLine<Ignored>],
    out: &'f mut Findings<'_>,
) -> Option<&'f mut Finding> {
    let numbers = once(options.iter().map(|option| option.line));
    out.report_all(
        subject,
        summary,
        numbers.into_iter().map(|number| line(stack, number)),
    )
}

fn removal(stack: &Sourced<Stack>, title: String, options: &[&WithLine<Ignored>]) -> Remedy {
    let instead = once(
        options
            .iter()
            .filter_map(|option| instead_of(&option.value)),
    );
    let text = if instead.is_empty() {
        "remove them; swarm has no replacement".to_owned()
    } else {
        format!("remove them; instead {}", instead.join("; "))
    };
    edit!("stack/correct-flaw", &files(stack), title, edit = text)
}
