use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Target};

check! {
    /// A service sets an environment variable whose name suggests a secret.
    ///
    /// ## Why it matters
    /// `docker service inspect` shows the value to everyone with access to a manager, `docker inspect` on the node shows it
    /// too, and it is in the raft log and in crash reports.
    ///
    /// ## How to fix it
    /// Create a secret, and point the program to the secret's file. Most images read the path from `NAME_FILE`.
    ///
    /// ## When it is wrong
    /// You can ignore this finding if the value is public, or a placeholder.
    ///
    /// Source: Docker docs "Manage sensitive data with Docker secrets".
    "posture/secrets-in-environment": Warning, "a service has a password in its environment";
    healthy "no service has a password in its environment";
    needs Services;
    for each Cluster: run
}

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let services = ctx.snapshot.services.get()?;
    for service in services.iter() {
        let Some((variable, _)) = service
            .env
            .iter()
            .find(|(name, value)| is_secret(name, value))
        else {
            continue;
        };

        let summary = format!(
            "{} has the variable {variable} in its environment",
            service.name
        );
        let shown = format!("Env: {variable}");
        out.report(service, summary, Evidence::value(services, shown))
            .remedy(remedy!(
                "posture/use-secret",
                Target::AnyManager,
                name = service.name
            ));
    }
    Ok(())
}

/// Whether a variable is named like a secret, and has a value that is not a path.
fn is_secret(name: &str, value: &str) -> bool {
    let name = name.to_ascii_uppercase();
    let words = [
        "PASSWORD",
        "PASSWD",
        "SECRET",
        "TOKEN",
        "API_KEY",
        "PRIVATE_KEY",
        "ACCESS_KEY",
    ];
    let has_secret_name = words.iter().any(|word| name.ends_with(word));
    has_secret_name && !value.is_empty() && !value.starts_with('/')
}
