use swarm_model::workloads::caddy;
use swarm_model::{CheckContext, CheckResult, Findings};

check! {
    /// A service asks Caddy for a route, and shares no network with it.
    ///
    /// ## Why it matters
    /// `caddy-docker-proxy` adds a service to `reverse_proxy` only if it has an address on one of Caddy's networks. Otherwise
    /// the line stays empty, and every request ends with `no upstreams available` (502 or 503).
    ///
    /// ## How to fix it
    /// Attach the service to the network of Caddy.
    ///
    /// ## When it is wrong
    /// A Caddy of another stack serves the route.
    ///
    /// Source: lucaslorentz/caddy-docker-proxy `generator/containers.go`, `services.go`; its issues #211, #228, #234.
    "stack/caddy-route": Error, "a service asks for a route that Caddy cannot serve";
    healthy "every route that the stack asks for can be served by Caddy";
    needs Stack;
    it predicts;
    for each Cluster: run
}

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    super::report_flaws(caddy::flaws, ctx, out)
}
