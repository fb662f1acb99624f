//! Preflight: what would fail when a node joins or a stack is deployed, and otherwise the command to run.

use crate::cli::{self, Preflight};
use crate::judge::Extent;
use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;
use swarm_collect::{Secret, StackFile, Target};
use swarm_diagnosis::judge::{Cause, Diagnosis, Member};
use swarm_diagnosis::judged;
use swarm_diagnosis::policy::Policy;
use swarm_examine::request::{self, ExtraFacts};
use swarm_examine::{live, offline};
use swarm_facts::Vantage;
use swarm_facts::bundle::Manifest;
use swarm_facts::join::Resolution;
use swarm_facts::swarm::LocalState;
use swarm_facts::{FactGroup, GapReason, Host, Snapshot};
use swarm_model::step;
use swarm_model::{Finding, Severity, Step, Subject, shell_quote};
use swarm_os::input;
use swarm_terminal::error::ExpectedError;

/// What is printed in place of a token.
const MASKED: &str = "SWMTKN-1-***";

/// The most files of one stack.
const MAX_STACK_FILES: usize = 32;

/// Examines this host, or bundles, for a join or a deployment.
pub async fn preflight(preflight: &Preflight, policy: &Policy) -> Result<Diagnosis, ExpectedError> {
    if preflight.change.is_asked() {
        return crate::what_if::what_if(preflight, policy).await;
    }
    let join = target(&preflight.join)?;
    let stack = stack(&preflight.stack)?;
    let deploy = stack.as_ref().map(deploying);
    // Files alone do not show that a deployment would work.
    let is_whole = !preflight.stack.offline;
    let asked = ExtraFacts {
        join: join.clone(),
        stack,
        clocks: false,
    };
    let (snapshot, mut diagnosis) = examine(preflight, policy, asked).await?;
    if snapshot.stack.peek().is_some() {
        set_aside_running_services(&mut diagnosis);
    }
    if is_whole
        && diagnosis
            .all_findings()
            .all(|finding| finding.severity < Severity::Error)
    {
        let token = if preflight.join.show_token {
            join.and_then(|join| join.token)
        } else {
            None
        };
        let token = token.as_ref().map_or(MASKED, |token| token.0.trim());
        diagnosis.next = deploy.map_or_else(|| next(&snapshot, token), |step| vec![step]);
    }
    Ok(diagnosis)
}

/// Turns the faults of running services into notes. They do not stop a deployment, which may well be their repair.
fn set_aside_running_services(diagnosis: &mut Diagnosis) {
    const MAX_NOTES: usize = 3;
    let judges_swarm = |id: &str| {
        swarm_checks::built_in()
            .any(|check| check.meta.id == id && !check.meta.needs.contains(&FactGroup::Stack))
    };
    let is_of_running = |finding: &Finding| {
        matches!(finding.subject, Subject::Service(_)) && judges_swarm(&finding.check)
    };
    let (aside, kept): (Vec<_>, Vec<_>) = std::mem::take(&mut diagnosis.findings)
        .into_iter()
        .partition(|cause| cause.findings().all(is_of_running));
    diagnosis.verdicts.retain(|verdict| {
        let is_in = |causes: &[Cause]| {
            causes
                .iter()
                .flat_map(Cause::findings)
                .any(|finding| finding.check == verdict.check)
        };
        let is_open_for_services = verdict.is_open()
            && judges_swarm(&verdict.check)
            && verdict
                .open()
                .all(|(subject, _)| matches!(subject, Subject::Service(_)));
        is_in(&kept) || !(is_in(&aside) || is_open_for_services)
    });
    for cause in aside
        .iter()
        .filter(|cause| cause.severity() == Severity::Error)
        .take(MAX_NOTES)
    {
        diagnosis
            .notes
            .push(format!("before this deployment, {}", cause.finding.summary));
    }
    diagnosis.findings = kept;
}

/// Notes what a stack needs and this host cannot see, such as a folder on another node.
fn note_unread(diagnosis: &mut Diagnosis) {
    let gaps = diagnosis
        .verdicts
        .iter()
        .flat_map(|verdict| &verdict.unknown);
    let unread = gaps.filter_map(|(_, gap)| match &gap.why {
        GapReason::NotAsked { reason } if gap.source.need == FactGroup::Stack => {
            Some(reason.clone())
        }
        _ => None,
    });
    let unread: BTreeSet<String> = unread.collect();
    diagnosis.notes.extend(unread);
}

async fn examine(
    preflight: &Preflight,
    policy: &Policy,
    asked: ExtraFacts,
) -> Result<(Snapshot, Diagnosis), ExpectedError> {
    if !preflight.bundle.is_empty() {
        return offline(&preflight.bundle, policy);
    }
    let save = preflight.save.as_deref();
    if let Some(stack) = asked.stack.as_ref().filter(|stack| stack.offline) {
        return stack_alone(stack.clone(), save, policy).await;
    }

    let is_for_stack = asked.stack.is_some();
    let Member { snapshot, manifest } = live(&preflight.source, save, policy, asked).await?;
    if !is_for_stack || snapshot.hosts.iter().any(is_node) {
        let mut diagnosis = judged(&snapshot, &manifest, policy);
        if is_for_stack {
            note_unread(&mut diagnosis);
        }
        return Ok((snapshot, diagnosis));
    }
    // What is wrong with this host does not matter to a stack that is deployed elsewhere.
    let by = "preflight, because this host is in no swarm";
    let mut diagnosis = judge_stack(&snapshot, &manifest, policy, by)?;
    if diagnosis.open().next().is_some() {
        diagnosis
            .notes
            .push("to check the files alone, without a swarm, add --offline".into());
    }
    Ok((snapshot, diagnosis))
}

/// Runs only the checks of stacks; `by` says why.
fn judge_stack(
    snapshot: &Snapshot,
    manifest: &Manifest,
    policy: &Policy,
    by: &str,
) -> Result<Diagnosis, ExpectedError> {
    let mut diagnosis = judged(
        snapshot,
        manifest,
        &policy.clone().asking_only("stack", by)?,
    );

    let rules = Vec::from_iter(policy.catalogue.rules().map(|rule| rule.meta().id.as_ref()));
    if !rules.is_empty() {
        diagnosis.notes.push(format!(
            "rules judge a running swarm, so these did not run: {}",
            rules.join(", ")
        ));
    }
    Ok(diagnosis)
}

/// Examines the files of a stack without an engine.
pub(crate) async fn stack_alone(
    stack: StackFile,
    save: Option<&Path>,
    policy: &Policy,
) -> Result<(Snapshot, Diagnosis), ExpectedError> {
    let paths = stack
        .all()
        .map(|(path, _)| path.display().to_string())
        .collect();
    let asked = ExtraFacts {
        stack: Some(stack),
        ..ExtraFacts::default()
    };
    let bundle = request::collect(&cli::Source::default(), policy, asked).await?;
    if let Some(path) = save {
        swarm_bundle::write(&bundle, path)?;
    }

    let Member { snapshot, manifest } = Member::collected(bundle);
    let policy = policy.clone().covering(cli::Coverage::default());
    let mut diagnosis = judge_stack(&snapshot, &manifest, &policy, "--offline")?;
    diagnosis.extent = Extent::Files(paths);
    diagnosis.header.vantage = Vantage::File;

    diagnosis
        .notes
        .retain(|note| Some(note) != diagnosis.selection.as_ref());
    diagnosis
        .notes
        .push("nodes, ports in use and external resources are not checked offline".into());
    note_unread(&mut diagnosis);
    Ok((snapshot, diagnosis))
}

/// Whether the engine or its state files show that a host is a node. A container without an engine shows neither.
fn is_node(host: &Host) -> bool {
    match host.info.get() {
        Ok(info) => info.swarm.state != LocalState::Inactive,
        Err(_) => host
            .swarm_state
            .get()
            .is_ok_and(|state| state.value.is_some()),
    }
}

/// The swarm to join, with its token from the option, the file or the environment.
fn target(join: &cli::Join) -> Result<Option<Target>, ExpectedError> {
    let Some(manager) = join.manager.clone() else {
        return Ok(None);
    };
    let token = match (&join.token, &join.token_file) {
        (Some(token), _) => Some(token.clone()),
        (None, Some(file)) => {
            let read = input::TOKEN.text(file);
            Some(read.map_err(|error| ExpectedError::file("read", file, &error))?)
        }
        (None, None) => std::env::var("SWARM_JOIN_TOKEN").ok(),
    };
    Ok(Some(Target {
        manager,
        token: token.as_deref().map(bare_token).map(Secret),
    }))
}

/// The token in a text that may be the whole output of `docker swarm join-token`, and may be wrapped.
fn bare_token(text: &str) -> String {
    /// The length of a whole token of version 1.
    const WHOLE: usize = 85;
    let Some(start) = text.find("SWMTKN-") else {
        return text.to_owned();
    };
    let mut token = String::new();
    for line in text[start..].lines() {
        let line = line.trim();
        let end = line.find([' ', '\t', '\u{a0}', '"', '\'']);
        token += &line[..end.unwrap_or(line.len())];
        if end.is_some() || token.len() >= WHOLE {
            break;
        }
    }
    token
}

/// The stack to deploy, read from its files.
fn stack(stack: &cli::Stack) -> Result<Option<StackFile>, ExpectedError> {
    if stack.files.len() > MAX_STACK_FILES {
        return Err(ExpectedError::usage(format!(
            "--stack takes at most {MAX_STACK_FILES} files"
        )));
    }
    if stack
        .files
        .iter()
        .filter(|path| *path == Path::new("-"))
        .count()
        > 1
    {
        return Err(ExpectedError::usage("--stack - can be given only once"));
    }
    let read = |path: &PathBuf| {
        let content = if path == Path::new("-") {
            standard_input()
        } else {
            input::STACK.bytes(path)
        };
        Ok((
            path.clone(),
            content.map_err(|error| ExpectedError::file("read", path, &error))?,
        ))
    };
    let files: Vec<_> = stack
        .files
        .iter()
        .map(read)
        .collect::<Result<_, ExpectedError>>()?;
    if !input::STACK.allows(files.iter().map(|(_, content)| content.len()).sum()) {
        return Err(ExpectedError::usage(
            "the stack files together are larger than 1 MiB",
        ));
    }
    let mut files = files.into_iter();
    let Some((path, content)) = files.next() else {
        return Ok(None);
    };
    let (name, offline) = (stack.name.clone(), stack.offline);
    Ok(Some(StackFile {
        path,
        content,
        overrides: files.collect(),
        name,
        offline,
    }))
}

/// It is read once: `--wait` and `--watch` examine it again.
fn standard_input() -> io::Result<Vec<u8>> {
    static CONTENT: OnceLock<Vec<u8>> = OnceLock::new();
    if let Some(content) = CONTENT.get() {
        return Ok(content.clone());
    }
    let content = input::STACK.read(io::stdin())?;
    Ok(CONTENT.get_or_init(|| content).clone())
}

/// The command that deploys the stack.
fn deploying(stack: &StackFile) -> Step {
    let name = stack
        .name
        .as_deref()
        .map_or_else(|| "NAME".to_owned(), shell_quote);
    let files = stack
        .all()
        .map(|(path, _)| format!("-c {}", shell_quote(&path.to_string_lossy())));
    let files = files.collect::<Vec<_>>().join(" ");
    step!("stack/deploy", swarm_model::Target::AnyManager).running([format!(
        "docker stack deploy --with-registry-auth {files} {name}"
    )])
}

/// The commands to run when nothing was found.
fn next(snapshot: &Snapshot, token: &str) -> Vec<Step> {
    let Some(host) = snapshot.hosts.first() else {
        return Vec::new();
    };
    match host.join.get() {
        Ok(join) => match &join.found {
            Resolution::Resolved(manager) => {
                let from = manager
                    .from
                    .map(|from| format!("--advertise-addr {from} "))
                    .unwrap_or_default();
                let command = format!(
                    "docker swarm join --token {} {from}{}",
                    shell_quote(token),
                    shell_quote(&join.target)
                );
                joining(host, command, join.token.is_some())
            }
            Resolution::Unresolved { .. } => Vec::new(),
        },
        Err(_) => inviting(host),
    }
}

/// On the host that joins.
fn joining(host: &Host, command: String, token: bool) -> Vec<Step> {
    let mut steps = Vec::new();
    if !token {
        steps.push(step!(
            "join/print-token-for-role",
            swarm_model::Target::AnyManager
        ));
    }
    steps.push(step!("join/try-token", swarm_model::Target::from(&host.name)).running([command]));
    steps
}

/// On a manager that others join.
fn inviting(host: &Host) -> Vec<Step> {
    let Ok(info) = host.info.get() else {
        return Vec::new();
    };
    if !info.swarm.control_available {
        return Vec::new();
    }
    let Some(addr) = info.swarm.node_addr else {
        return Vec::new();
    };
    vec![
        step!("join/print-tokens", host),
        step!(
            "join/check-with-token",
            swarm_model::Target::Described("the joining host"),
            addr
        ),
    ]
}
