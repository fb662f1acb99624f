use swarm_model::workloads::secrets;
use swarm_model::{CheckContext, CheckResult, Findings};

check! {
    /// A service reads a secret that it is not given.
    ///
    /// ## Why it matters
    /// A secret is a file `/run/secrets/NAME` in the containers of the services that list it, where `NAME` is its key in the
    /// stack file or its `target`. If the environment or the command names another file, the program exits at startup, or
    /// runs with an empty password.
    ///
    /// ## How to fix it
    /// List the secret under `secrets` of the service, or correct the path.
    ///
    /// ## When it is wrong
    /// The image has the file, or the program can do without it.
    ///
    /// Source: Docker docs, "Manage sensitive data with Docker secrets"; docker/cli `cli/compose/convert/service.go`.
    "stack/secret-path": Error, "a service reads a secret that it is not given";
    healthy "every service is given the secrets that it reads";
    needs Stack;
    it predicts;
    for each Cluster: run
}

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    super::report_flaws(secrets::flaws, ctx, out)
}
