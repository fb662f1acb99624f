//! What a command asks to be collected.

use std::time::Duration;
use swarm_collect::{Endpoint, EndpointError, Options, Session, StackFile, Target};
use swarm_diagnosis::policy::Policy;
use swarm_facts::FactGroup;
use swarm_facts::bundle::Bundle;
use swarm_model::Check as _;
use swarm_options::Source;
use swarm_terminal::error::ExpectedError;

// For programs that were written against earlier releases.
#[doc(hidden)]
pub use self::ExtraFacts as Asked;

/// Timeout of one probe of another node.
const PROBE_DEADLINE: Duration = Duration::from_secs(1);
/// How much longer than its requests one kind of artifact may take.
const COLLECTOR_MARGIN: Duration = Duration::from_secs(4);

/// What is examined beyond what every run examines.
#[derive(Clone, Debug, Default)]
pub struct ExtraFacts {
    /// The swarm to join.
    pub join: Option<Target>,
    /// The stack to deploy.
    pub stack: Option<StackFile>,
    /// The clocks of the other nodes: for the matrix, and where all nodes are examined.
    pub clocks: bool,
}

impl ExtraFacts {
    /// Whether only the files of a stack are examined.
    pub fn is_offline(&self) -> bool {
        self.stack.as_ref().is_some_and(|stack| stack.offline)
    }

    /// Whether a kind of artifact is collected.
    fn wants(&self, need: FactGroup) -> bool {
        match need {
            _ if self.is_offline() => need == FactGroup::Stack,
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
    let mut options = options(source, asked)?;
    options.api_only = policy.selection.coverage().api_only;
    let programs = policy
        .catalogue
        .programs()
        .filter(|check| policy.selection.judges(check.meta()));
    options.programs = programs.map(|check| check.program.clone()).collect();
    options.needs.retain(|need| match need {
        FactGroup::Programs => !options.programs.is_empty(),
        need => policy.selection.needs(*need),
    });
    Ok(Session::open(options).await.bundle().await)
}

fn environment(name: &str) -> Option<String> {
    std::env::var(name).ok()
}

/// The engine that the options, the environment or the docker context name.
pub fn endpoint(source: &Source) -> Result<Endpoint, EndpointError> {
    Endpoint::resolve(
        source.host.as_deref(),
        source.context.as_deref(),
        &environment,
    )
}

/// Whether nothing names another engine than the one at this host's default socket.
pub fn names_default_engine(source: &Source) -> bool {
    endpoint(source).is_ok_and(|endpoint| endpoint.is_default_socket())
}

/// The options of collecting, from those of the command line.
pub fn options(source: &Source, asked: ExtraFacts) -> Result<Options, ExpectedError> {
    // An offline run connects to no engine, so a broken docker context must not stop it.
    let endpoint = if asked.is_offline() {
        Endpoint::resolve(None, Some("default"), &|_| None)?
    } else {
        endpoint(source)?
    };
    if !source.root.is_dir() {
        return Err(ExpectedError::usage(format!(
            "--root {} is not a directory",
            source.root.display()
        )));
    }
    let variables = ["DOCKER_HOST", "DOCKER_CONTEXT"];
    let engine_named = source.host.is_some()
        || source
            .context
            .as_ref()
            .is_some_and(|name| name != "default")
        || variables
            .iter()
            .any(|name| environment(name).is_some_and(|value| !value.is_empty()));
    Ok(Options {
        endpoint,
        engine_named,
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
            .filter(|need| {
                asked.wants(*need) && (*need != FactGroup::GossipCapture || source.listen.is_some())
            })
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
