use catalogue::{Kind, shows};
use facts::hidden::{ValueFlaw, is_password};
use facts::service::Service;
use model::apps::traefik_rule;
use model::paths::{Caller, callers};
use model::remedies::spec_value;
use model::remedy::shell_quote;
use model::workloads::variables::Mistake;
use model::{Confidence, Evidence, Findings, Judged, Severity, Step, Subject, Target, View};

check! {
    /// A value of a running service is not the one that was meant.
    ///
    /// ## Why it matters
    /// `docker stack deploy` differs from Compose and from a shell. It does not read `.env`, so a variable stays empty. It keeps
    /// the quotes and trailing spaces of an `env_file`, runs no `$(...)`, and cuts a password hash at each single `$`. An image
    /// reads a secret only through a variable that ends with `_FILE`; without that ending the path itself is the password. It is
    /// an error where the output of the program names the variable or its value, or where the value cannot work.
    ///
    /// ## How to fix it
    /// Update the service as the remedy says, and correct the stack file. `preflight --stack` finds these before a deployment.
    ///
    /// ## When it is wrong
    /// The program removes the quotes, expands the value or reads the file by itself.
    ///
    /// Source: docker/cli `cli/compose/template/template.go` and `pkg/kvfile`; `file_env` in the official images.
    "service/value-lost": Error, "a value of a running service is not the one that was meant";
    healthy "the values of the services are as they were meant";
    needs Services, Connections, Apps;
    explains Settings;
    for each Cluster: run
}

const EXPORT: &str =
    "export the variables and deploy again: `set -a; . ./.env; set +a` before `docker stack deploy`";

/// A value that is wrong.
struct Wrong<'a> {
    variable: &'a str,
    /// What the program gets, as it follows the name of the service.
    what: String,
    /// What to do, and the options of `docker service update` for it.
    fix: (String, Option<String>),
    /// Its severity where no output names it; `None` if it may well be meant.
    alone: Option<Severity>,
}

fn run(view: &View<'_>, out: &mut Findings<'_>) -> Judged {
    let services = view.snapshot.services.get()?;
    let mut all = None;
    for service in services.iter().filter(|service| service.replicas != Some(0)) {
        let variables =
            service.env.iter().filter_map(|(variable, value)| wrong_variable(service, variable, value));
        let flaws = service.hidden.flaws.iter().map(|(variable, flaw)| flawed(service, variable, *flaw));
        let wrong: Vec<Wrong<'_>> = flaws.chain(variables).chain(cut_host(service)).collect();
        if wrong.is_empty() {
            continue;
        }
        let all = all.get_or_insert_with(|| callers(view, |_, _| ()));
        let errors = all.iter().filter(|it| it.name == service.name).flat_map(|it| errors(it, view));
        let errors: Vec<&str> = errors.collect();
        let judged = wrong.iter().filter_map(|wrong| {
            let line = errors.iter().find(|line| names(line, wrong.variable, service));
            Some((line.map(|_| Severity::Error).or(wrong.alone)?, line, wrong))
        });
        // One finding for a service: the same file has the same mistake many times.
        let Some((severity, line, first)) =
            judged.rev().max_by_key(|(severity, line, _)| (line.is_some(), *severity))
        else {
            continue;
        };
        let (name, text) = (&service.name, &first.fix.0);
        let alike = || wrong.iter().filter(|it| it.fix.0 == *text);
        let variables: Vec<&str> = alike().map(|it| it.variable).collect();
        let shown = Evidence::value(services, format!("{name}: {}", variables.join(", ")));
        let finding = out.report(Subject::Service(name.clone()), format!("{name} {}", first.what), shown);
        match line {
            Some(line) => finding.with(Evidence::value(services, format!("its log: {line}"))),
            None if severity < Severity::Error => finding.confidence(Confidence::Medium),
            None => finding,
        };
        let options: Vec<&str> = alike().filter_map(|it| it.fix.1.as_deref()).collect();
        let step = Step::update_by_hand(name, text, (!options.is_empty()).then(|| options.join(" ")));
        finding.severity(severity).remedy(
            remedy!("service/correct-variable", Target::AnyManager, variable = first.variable, name)
                .then([step]),
        );
    }
    Ok(())
}

/// The errors of its running container, and the last lines of one that exited.
fn errors<'a>(caller: &Caller<'a>, view: &View<'a>) -> Vec<&'a str> {
    let running = caller.read.into_iter().flat_map(|(client, _)| {
        let failures = client.dependencies.iter().filter_map(|it| Some(&it.failure.as_ref()?.line));
        client.repeated.iter().chain(failures)
    });
    let apps = view.snapshot.hosts.iter().filter_map(|host| host.apps.get().ok()).filter(|_| caller.exits);
    let exited = apps
        .flat_map(|apps| &apps.exited)
        .filter(|it| caller.service.is_some_and(|own| own.id == it.service));
    running.chain(exited.flat_map(|it| it.lines.iter().rev().take(12))).map(String::as_str).collect()
}

/// Whether a line of output is about the variable: it has its name, its value, or the word for a password.
fn names(line: &str, variable: &str, service: &Service) -> bool {
    let value = service.env.get(variable).map_or("", String::as_str);
    let mut words = line.split(|char: char| !char.is_ascii_alphanumeric() && char != '_');
    (variable.len() > 2 && words.any(|word| word == variable))
        || (value.len() > 3 && value != "***" && value.trim() == value && line.contains(value))
        || (is_password(variable) && shows(Kind::AboutPassword, line))
}

fn wrong_variable<'a>(service: &Service, variable: &'a str, value: &str) -> Option<Wrong<'a>> {
    let set = |name: &str, value: &str| {
        Some(format!(
            "--env-rm {} --env-add {}",
            shell_quote(variable),
            shell_quote(&format!("{name}={value}"))
        ))
    };
    let mistake = Mistake::in_entry(variable, value, &service.image);
    let reads_files = mistake == Some(Mistake::PathAsValue);
    let (what, fix, alone) = match variable.split_once(':') {
        Some((name, rest)) if mistake == Some(Mistake::Colon) => (
            format!("does not get the variable {name}: its entry has a colon in place of ="),
            ("write NAME=value in the list under environment".to_owned(), set(name, rest.trim()).filter(|_| !rest.contains("***"))),
            Some(Severity::Warning),
        ),
        _ if mistake == Some(Mistake::SpaceInName) => (
            format!("does not get the variable {}: the space before the = is part of its name", variable.trim()),
            ("write NAME=value without spaces in the stack file".to_owned(), set(variable.trim(), value.trim()).filter(|_| !value.contains("***"))),
            Some(Severity::Warning),
        ),
        _ if value.starts_with("/run/secrets/") && (reads_files || is_password(variable) || is_text(variable)) => (
            format!("uses the path {value} as the value of {variable} instead of reading the file"),
            (
                match reads_files {
                    true => "add _FILE to the name, in the stack file too; a database that was created with the path as its password keeps it until you change it there",
                    false => "many images read the file if the name ends in _FILE; others want a prefix such as file://, or an entry point that exports the content: see its manual, and change the stack file too",
                }
                .to_owned(),
                set(&format!("{variable}_FILE"), value),
            ),
            // Few programs take a path there.
            Some(if reads_files { Severity::Error } else { Severity::Warning }),
        ),
        _ if value.is_empty() && !service.env.contains_key(&format!("{variable}_FILE")) => (
            format!("gets an empty {variable}: docker stack deploy does not read .env"),
            (EXPORT.to_owned(), None),
            None,
        ),
        _ => return None,
    };
    (service.stack().is_some() || !value.is_empty() || alone.is_some()).then_some(Wrong {
        variable,
        what,
        fix,
        alone,
    })
}

/// Whether the name of a variable stands for a value that is never a path.
fn is_text(variable: &str) -> bool {
    ["DATABASE", "DB", "HOST", "PORT", "SERVER", "TOKEN", "URI", "URL", "USER", "USERNAME"]
        .contains(&variable.rsplit('_').next().unwrap_or_default())
}

/// A route of Traefik whose host names all lack a part, which an empty variable leaves.
fn cut_host(service: &Service) -> Option<Wrong<'_>> {
    let is_cut = |host: &&str| {
        host.is_empty()
            || host.starts_with('.')
            || host.contains("..")
            || host.strip_suffix('.').is_some_and(|it| !it.contains('.'))
    };
    let mut rules = service
        .labels
        .iter()
        .filter(|(name, _)| name.starts_with("traefik.") && name.rsplit('.').next() == Some("rule"));
    rules.find_map(|(variable, rule)| {
        let hosts: Vec<&str> = traefik_rule::values(rule, "Host");
        let host = hosts.first().filter(|_| hosts.iter().all(is_cut))?;
        Some(Wrong {
            variable,
            what: format!("asks Traefik for a route for Host(`{host}`), which no request has: a variable was empty at the deployment"),
            fix: (EXPORT.to_owned(), None),
            alone: Some(Severity::Error),
        })
    })
}

fn flawed<'a>(service: &Service, variable: &'a str, flaw: ValueFlaw) -> Wrong<'a> {
    let value = service.env.get(variable);
    let option = if value.is_some() { "--env-add" } else { "--label-add" };
    // A secret is not printed: the command takes it from the service.
    let is_public = |value: &&String| {
        !value.contains("***") && service.hidden.withheld.places(&format!("{variable}={value}")).is_empty()
    };
    let edited = |script: &str, edit: fn(&str) -> &str| match value.filter(is_public) {
        Some(value) => format!("{option} {}", shell_quote(&format!("{variable}={}", edit(value)))),
        None => {
            let script = format!("/^{}=/{{{script};p}}", variable.replace(['/', '['], "."));
            format!("{option} \"{}\"", spec_value(service, value.is_none(), &script))
        }
    };
    let (what, text, option, alone) = match flaw {
        ValueFlaw::Quoted => (
            format!("gets {variable} with its quotes: docker stack deploy keeps them, unlike Compose"),
            "remove the quotes, in the env_file or the stack file too",
            Some(edited("s/=.\\(.*\\).$/=\\1/", |it| it.trim_matches(['"', '\'']))),
            // Some programs read the value as YAML.
            if is_password(variable) { Severity::Warning } else { Severity::Info },
        ),
        ValueFlaw::TrailingBlank => (
            format!("gets {variable} with a space or a carriage return at its end"),
            "remove it, in the env_file too; save that file with Unix line endings",
            Some(edited("s/[[:space:]]*$//", str::trim_end)),
            Severity::Warning,
        ),
        ValueFlaw::Unexpanded => (
            format!("gets the command in {variable} as text: no shell expands the environment"),
            "give the path in the variable that ends with _FILE, or export the value in the command of the service",
            None,
            Severity::Warning,
        ),
        ValueFlaw::CutHash => (
            format!(
                "gets a truncated password hash in {variable}: docker stack deploy reads what follows a single $ as a variable"
            ),
            "write $$ for each $ of the hash in the stack file, and deploy it again",
            None,
            Severity::Error,
        ),
        ValueFlaw::DoubledDollars => (
            format!("gets a password hash with $$ in {variable}: only a stack file turns $$ into $"),
            "write a single $ where the hash is set",
            Some(edited("s/[$][$]/$/g", |it| it)).filter(|_| value.is_none_or(|it| it.contains("***"))),
            Severity::Error,
        ),
    };
    Wrong { variable, what, fix: (text.to_owned(), option), alone: Some(alone) }
}
