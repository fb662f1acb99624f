//! Turns the options of a command into those of the collectors.

use std::time::Duration;
use swarm_collect::{Endpoint, EndpointError, Options, Program, Session, StackFile, Target};
use swarm_diagnosis::policy::Policy;
use swarm_facts::FactGroup;
use swarm_facts::bundle::Bundle;
use swarm_model::Check as _;
use swarm_options::Source;
use swarm_terminal::error::ExpectedError;

/// Timeout of one probe of another node.
const PROBE_DEADLINE: Duration = Duration::from_secs(1);
/// A collector may take this much longer than one of its requests.
const COLLECTOR_MARGIN: Duration = Duration::from_secs(4);

/// What is examined beyond what every run examines.
#[derive(Clone, Debug, Default)]
pub struct ExtraFacts {
    /// The swarm to join.
    pub join: Option<Target>,
    /// The stack to deploy.
    pub stack: Option<StackFile>,
    /// Whether to compare the clocks of the other nodes, as `matrix` and `--all-nodes` do.
    pub clocks: bool,
}

impl ExtraFacts {
    /// Nothing but the clocks of the other nodes.
    pub(crate) fn with_clocks() -> Self {
        Self {
            clocks: true,
            ..Self::default()
        }
    }

    /// Whether only the files of a stack are examined.
    pub fn is_offline(&self) -> bool {
        self.stack.as_ref().is_some_and(|stack| stack.offline)
    }

    fn wants(&self, need: FactGroup, source: &Source) -> bool {
        if self.is_offline() {
            return need == FactGroup::Stack;
        }

        match need {
            FactGroup::GossipCapture => source.listen.is_some(),
            FactGroup::Join => self.join.is_some(),
            FactGroup::Stack => self.stack.is_some(),
            FactGroup::Clocks => self.clocks,
            _ => true,
        }
    }
}

/// Collects the facts that a run needs.
pub async fn collect(
    source: &Source,
    policy: &Policy,
    asked: ExtraFacts,
) -> Result<Bundle, ExpectedError> {
    collect_with(options(source, asked)?, policy).await
}

/// Like [`collect`], from this engine in place of the one that the options name.
pub(crate) async fn collect_from(
    endpoint: Endpoint,
    source: &Source,
    policy: &Policy,
    asked: ExtraFacts,
) -> Result<Bundle, ExpectedError> {
    collect_with(options_for(endpoint, source, asked)?, policy).await
}

async fn collect_with(mut options: Options, policy: &Policy) -> Result<Bundle, ExpectedError> {
    options.api_only = policy.selection.coverage().api_only;

    options.programs = programs_of(policy);
    options.needs.retain(|need| match need {
        FactGroup::Programs => !options.programs.is_empty(),
        need => policy.selection.needs(*need),
    });

    Ok(Session::open(options).await.bundle().await)
}

/// The check programs that the policy selects.
pub(crate) fn programs_of(policy: &Policy) -> Vec<Program> {
    let programs = policy.catalogue.programs();
    let selected = programs.filter(|check| policy.selection.judges(check.meta()));
    selected.map(|check| check.program.clone()).collect()
}

fn read_variable(name: &str) -> Option<String> {
    std::env::var(name).ok()
}

/// The engine that the options, the environment or the docker context name.
pub fn endpoint(source: &Source) -> Result<Endpoint, EndpointError> {
    Endpoint::resolve(
        source.host.as_deref(),
        source.context.as_deref(),
        &read_variable,
    )
}

/// Whether nothing names another engine than the one at this host's default socket.
pub fn names_default_engine(source: &Source) -> bool {
    endpoint(source).is_ok_and(|endpoint| endpoint.is_default_socket())
}

/// Whether the user has chosen an engine, with an option or a variable.
fn is_engine_named(source: &Source) -> bool {
    let has_context = source
        .context
        .as_ref()
        .is_some_and(|name| name != "default");
    let has_variable = ["DOCKER_HOST", "DOCKER_CONTEXT"]
        .into_iter()
        .filter_map(read_variable)
        .any(|value| !value.is_empty());

    source.host.is_some() || has_context || has_variable
}

/// Builds the options of the collectors.
pub fn options(source: &Source, asked: ExtraFacts) -> Result<Options, ExpectedError> {
    // An offline run connects to no engine, so a broken docker context must not stop it.
    let endpoint = if asked.is_offline() {
        let (host, context) = (None, Some("default"));
        Endpoint::resolve(host, context, &|_variable| None)?
    } else {
        endpoint(source)?
    };
    options_for(endpoint, source, asked)
}

fn options_for(
    endpoint: Endpoint,
    source: &Source,
    asked: ExtraFacts,
) -> Result<Options, ExpectedError> {
    if !source.root.is_dir() {
        return Err(ExpectedError::usage(format!(
            "--root {} is not a directory",
            source.root.display()
        )));
    }

    Ok(Options {
        endpoint,
        engine_named: is_engine_named(source),
        root: source.root.clone(),
        daemon_json: None,
        api_only: false,
        stored_objects: None,
        since: source.since,
        request_deadline: source.timeout,
        probe_deadline: PROBE_DEADLINE,
        listen: source.listen.unwrap_or_default(),
        deadline: source
            .check_timeout
            .unwrap_or(source.timeout.saturating_add(COLLECTOR_MARGIN)),
        needs: FactGroup::ALL
            .into_iter()
            .filter(|need| asked.wants(*need, source))
            .collect(),
        join: asked.join,
        apps: source
            .apps
            .iter()
            .map(|app| (app.service.clone(), app.program.clone()))
            .collect(),
        connections: source.connections.clone(),
        request: source.request.clone(),
        listed_urls: source.listed_urls.clone(),
        sites: source.request_sites,
        request_at: source.request_at,
        masked_urls: source.masked_urls.clone(),
        swarm_only: source.swarm_only,
        focus: source.focus.clone(),
        stack: asked.stack,
        programs: Vec::new(),
    })
}
