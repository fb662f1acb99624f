use swarm_facts::Host;
use swarm_facts::join::{RootCa, Token};
use swarm_model::remedies::join_token::print_token;
use swarm_model::{CheckContext, CheckResult, Evidence, Findings};

check! {
    /// The join token belongs to another swarm than the manager, or is older than the present root CA.
    ///
    /// ## Why it matters
    /// A token contains the SHA-256 digest of the root CA certificate, so that no host joins the wrong swarm. The engine fails
    /// with "remote CA does not match fingerprint".
    ///
    /// ## How to fix it
    /// Print the token again on the manager that you want to join. If your token came from that manager, the root CA has
    /// changed since, either through `docker swarm ca --rotate` or because the swarm was re-created.
    ///
    /// ## When it is wrong
    /// This finding is never wrong as long as the digests differ. Only the manager knows whether the secret at the end of
    /// the token is valid, and only the join shows it.
    ///
    /// Source: swarmkit `ca/certificates.go` (`GetRemoteCA`).
    "join/token-of-another-swarm": Error, "the join token belongs to another swarm";
    healthy "the join token belongs to the swarm of the manager";
    needs Join;
    shows JoinTrust;
    it predicts;
    for each Host: run
}

fn run(host: &Host, _: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let join = host.join.get()?;
    let Some(token) = &join.token else {
        return Err(super::not_applicable(join, "no token was given"));
    };
    let Token::Valid {
        root_ca: token_digest,
        ..
    } = token
    else {
        // `join/token-malformed` reports this token.
        return Ok(());
    };

    let answer = super::tls_answer(join)?;
    let RootCa::Returned { digest, .. } = &answer.root_ca else {
        return Err(super::not_applicable(join, "its root CA is not known"));
    };
    if digest == token_digest {
        return Ok(());
    }

    let swarm_note = answer
        .certificate
        .as_ref()
        .map(|certificate| format!(", which is in swarm {}", certificate.organisation))
        .unwrap_or_default();
    let summary = format!(
        "the join token is not for the swarm of the manager at {}{swarm_note}",
        join.target
    );
    let shown = format!(
        "root CA digest in the token: sha256:{token_digest}; of the manager: sha256:{digest}"
    );

    let mut remedy = print_token();
    remedy.title = format!("Print the join token on the manager {}", join.target).into();
    out.report(host, summary, Evidence::value(join, shown))
        .remedy(remedy);
    Ok(())
}
