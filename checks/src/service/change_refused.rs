use std::collections::BTreeSet;
use swarm_catalogue::ErrorSource;
use swarm_facts::Host;
use swarm_facts::log::{Program, split_at_part};
use swarm_model::KnownRemedy as _;
use swarm_model::freshness;
use swarm_model::members::refused_requests::{is_no_older, refused_requests};
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Subject, Target};

check! {
    /// The managers refused an invalid request to create or change a service, secret or config.
    ///
    /// ## Why it matters
    /// `docker stack deploy` stops at the first refusal, so the rest of the file is not created or updated. Trying again does
    /// not help.
    ///
    /// ## How to fix it
    /// Fix the problem shown in the finding, and deploy again. `swarm-doctor preflight --stack FILE` finds the line in the
    /// file.
    ///
    /// ## When it is wrong
    /// The deployment has been corrected since. Refusals older than an hour are not reported. Newer engines log only a few refusals.
    ///
    /// Source: swarmkit `manager/controlapi/common.go`, `service.go`, `secret.go`, `config.go`; moby `daemon/cluster/networks.go`.
    "service/change-refused": Error, "the managers refuse to create or change a service";
    healthy "no service, secret or config was refused";
    needs EngineLog;
    it measures;
    for each Host: run
}

/// The docker command prints this before the engine's error.
const CLI_ERROR_PREFIX: &str = "Error response from daemon: ";

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let log = host.log.get()?;
    let now = log.now(ctx.snapshot.taken);

    // Besides the refusals that the engine logs itself, a line may quote one as the docker command printed it.
    let cli_errors = log
        .lines
        .iter()
        .filter(|line| line.program == Program::Engine)
        .filter_map(|line| {
            let (_, reason) = split_at_part(&line.message, CLI_ERROR_PREFIX)?;
            Some((line, line.at?, reason))
        });
    let refused = refused_requests(log).map(|refused| (refused.line, refused.at, refused.reason));

    let mut reported_errors = BTreeSet::new();
    for (line, at, reason) in refused.chain(cli_errors) {
        let Some(error) = ctx.errors.find(ErrorSource::Deployment, reason) else {
            continue;
        };
        if !is_no_older(at, now, freshness::EVENT) {
            continue;
        }
        let is_first_of_its_kind = reported_errors.insert(&error.row.id);
        if !is_first_of_its_kind {
            continue;
        }

        let summary = format!("the managers refuse a deployment: {}", error.cause());
        out.report(Subject::Cluster, summary, Evidence::log(log, line))
            .known_error(&error)
            .remedy(
                remedy!("service/correct-stack", Target::AnyManager)
                    .then([error.step(Target::AnyManager)]),
            );
    }
    Ok(())
}
