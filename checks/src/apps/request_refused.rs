use swarm_catalogue::{ErrorClass, ErrorMatch, first_sign};
use swarm_facts::app::{HttpProbe, Reply};
use swarm_model::apps::app_member::{Member, app_members, first_per_service};
use swarm_model::{CheckContext, CheckResult, Findings, Headline, ServiceChange, Step, Target};

check! {
    /// NiFi refuses requests for the name or port with which it is called.
    ///
    /// ## Why it matters
    /// NiFi checks the `Host` header of a request. An unknown host gets an error page. Up to 2.2 that page has status 200,
    /// so a health check that only reads the status passes. From 2.3 on, a port that is published under another number is
    /// refused with 421. From 2.0 on, a name that the certificate does not list is refused with 400. If the node advertises
    /// that name, its peers are refused as well.
    ///
    /// ## How to fix it
    /// List the host and port that browsers use in `NIFI_WEB_PROXY_HOST`. The official image copies this variable to
    /// `nifi.web.proxy.host` at each start, and NiFi 2.x adds the names to the certificate that it generates. If you use
    /// your own certificate, it has to list these names and the name that the node advertises.
    ///
    /// ## When it is wrong
    /// The check assumes that callers use the node's address. If all of them use a listed name, nothing is missing.
    ///
    /// Source: `HostHeaderHandler` of NiFi, its `HostPortValidatorHandler`, and `SecureRequestCustomizer` of Jetty.
    "apps/request-refused": Error, "requests for the name or port of NiFi are refused";
    healthy "NiFi accepts requests for its address and published ports";
    needs Services, Apps;
    explains AppCluster;
    it infers;
    for each Cluster: run
}

/// Continues the sentence "let NiFi accept requests for HOST".
const GENERATED_CERTIFICATE_NOTE: &str = ", which then is in the certificate that it generates; where conf is a volume, first move \
                         the generated keystore.p12 and truststore.p12 out of it, and blank nifi.security.keystorePasswd \
                         and nifi.security.truststorePasswd in its nifi.properties";

/// The two names of the setting with the hosts that NiFi accepts: the property and its variable.
const PROXY_HOST_SETTING: [&str; 2] = ["nifi.web.proxy.host", "NIFI_WEB_PROXY_HOST"];
const HTTP_MISDIRECTED: u16 = 421;
/// How many characters of the answer are quoted.
const MAX_QUOTED_CHARS: usize = 200;

struct Refusal<'a> {
    probe: &'a HttpProbe,
    reply: &'a Reply,
    error: ErrorMatch,
    /// The host that the request was for, with its port.
    host: &'a str,
}

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let members = app_members(ctx, out);
    for (member, refusal, _) in first_per_service(&members, first_refusal) {
        let Refusal {
            probe,
            reply,
            error,
            host,
        } = &refusal;
        let summary = headline!(
            "NiFi in {} answers {} {} to requests for {host}",
            Headline::with_ids(member.name()),
            reply.status,
            error.cause()
        );
        let body = Vec::from_iter(reply.body.lines().map(str::trim)).join(" ");
        let quote = swarm_facts::redact::shorten(&body, MAX_QUOTED_CHARS);
        let finding = out.report(
            member.subject(),
            summary,
            member.shown(format!("GET {}: {quote}", probe.url)),
        );

        let setting = member
            .app
            .and_then(|app| app.settings.first(&PROXY_HOST_SETTING));
        let step =
            refusal.step_to_accept_host(member, setting.map_or("", |setting| &setting.value));
        finding.with_all(setting.map(|setting| member.evidence(setting)));
        finding.remedy(remedy!("apps/accept-host", Target::AnyManager, host).then([step]));
    }
    Ok(())
}

fn first_refusal<'a>(member: &'a Member<'_>) -> Option<Refusal<'a>> {
    member
        .app?
        .http_probes
        .iter()
        .filter_map(Refusal::find)
        .find(|refusal| refusal.affects_clients(member))
}

impl<'a> Refusal<'a> {
    fn find(probe: &'a HttpProbe) -> Option<Self> {
        let reply = probe.result.as_ref().ok()?;
        let (_, error) = first_sign(
            &[ErrorClass::HostRefused, ErrorClass::NameNotCertified],
            &reply.body,
        )?;
        // `https://nifi:8443/path` splits into `https:`, an empty part, and `nifi:8443`.
        let host_in_url = probe.url.split('/').nth(2);
        let host = probe.host.as_deref().or(host_in_url).unwrap_or_default();
        Some(Self {
            probe,
            reply,
            error,
            host,
        })
    }

    fn host_without_port(&self) -> &str {
        self.host
            .rsplit_once(':')
            .map_or(self.host, |(name, _)| name)
    }

    /// Whether the name is missing in a certificate that the user has supplied.
    fn needs_new_certificate(&self, member: &Member<'_>) -> bool {
        self.error.is(ErrorClass::NameNotCertified)
            && member
                .app
                .is_some_and(|app| app.settings.value(&["KEYSTORE_PATH"]).is_some())
    }

    /// Whether clients send such requests: peers to the advertised address, or browsers through a published port.
    fn affects_clients(&self, member: &Member<'_>) -> bool {
        // A probe without its own `Host` header imitates a peer. The others imitate a browser.
        if self.probe.host.is_none() {
            return member.config.clustered
                && member.advertised().any(|(_, setting)| {
                    setting.host.eq_ignore_ascii_case(self.host_without_port())
                });
        }

        // Our probe used the address of a node. Users with their own certificate browse to a name that it lists instead.
        if self.needs_new_certificate(member) {
            return false;
        }

        let Some(accepted) = member
            .app
            .and_then(|app| app.settings.value(&PROXY_HOST_SETTING))
        else {
            // No list of accepted hosts is configured, so browsers are refused as our probe was.
            return true;
        };

        // With a list of accepted hosts, assume that browsers use one of them, so only a missing port matters.
        let port = self.host.rsplit(':').next().unwrap_or_default();
        self.reply.status == HTTP_MISDIRECTED && !accepted.value.contains(port)
    }

    /// `accepted` is the current comma-separated list of hosts, which may be empty.
    fn step_to_accept_host(&self, member: &Member<'_>, accepted: &str) -> Step {
        if self.needs_new_certificate(member) {
            return step!(
                "apps/certify-name",
                Target::AnyManager,
                name = self.host_without_port()
            );
        }

        let host = self.host;
        let value = if accepted.is_empty() {
            host.to_owned()
        } else {
            format!("{accepted},{host}")
        };
        let note = if self.error.is(ErrorClass::NameNotCertified) {
            GENERATED_CERTIFICATE_NOTE
        } else {
            ""
        };
        let change = ServiceChange::Environment {
            name: "NIFI_WEB_PROXY_HOST".into(),
            value,
        };
        Step::update(
            member.service,
            format!("let NiFi accept requests for {host}{note}"),
            [change],
        )
    }
}
