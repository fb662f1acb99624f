//! TLS that accepts any server certificate, and keeps it so that it can be assessed afterwards.

use std::sync::{Arc, OnceLock};
use swarm_facts::connection::request::Served;
use tokio_rustls::rustls::client::danger::{
    HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier,
};
use tokio_rustls::rustls::client::{verify_server_cert_signed_by_trust_anchor, verify_server_name};
use tokio_rustls::rustls::crypto::{
    CryptoProvider, ring, verify_tls12_signature, verify_tls13_signature,
};
use tokio_rustls::rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use tokio_rustls::rustls::server::ParsedCertificate;
use tokio_rustls::rustls::{
    self, CertificateError, ClientConfig, DigitallySignedStruct, SignatureScheme,
};

/// A configuration that accepts any server certificate, and has no client certificate.
pub(crate) fn accepting_config() -> Result<ClientConfig, rustls::Error> {
    Ok(recording_config()?.0)
}

/// Also returns the verifier, which keeps the certificate chain of the first server.
pub(crate) fn recording_config() -> Result<(ClientConfig, Arc<Unverified>), rustls::Error> {
    #[expect(
        deprecated,
        reason = "ring lacks post-quantum key exchange, but keeps the static binary small"
    )]
    let provider = Arc::new(ring::default_provider());
    let builder = ClientConfig::builder_with_provider(provider.clone())
        .with_safe_default_protocol_versions()?;
    let verifier = Unverified::with(provider);
    let builder = builder
        .dangerous()
        .with_custom_certificate_verifier(verifier.clone());
    Ok((builder.with_no_client_auth(), verifier))
}

/// Starts an HTTP client that contacts only the given server: it uses no proxy and follows no redirect.
pub(crate) fn probe_client(config: ClientConfig) -> reqwest::ClientBuilder {
    reqwest::Client::builder()
        .tls_backend_preconfigured(config)
        .no_proxy()
        .redirect(reqwest::redirect::Policy::none())
        .user_agent(concat!("swarm-doctor/", env!("CARGO_PKG_VERSION")))
}

/// Accepts any certificate. This serves contexts with `SkipTLSVerify`, and probes that examine the certificate itself.
#[derive(Debug)]
pub(crate) struct Unverified {
    provider: Arc<CryptoProvider>,
    chain: OnceLock<Vec<CertificateDer<'static>>>,
}

impl Unverified {
    pub(crate) fn with(provider: Arc<CryptoProvider>) -> Arc<Self> {
        Arc::new(Self {
            provider,
            chain: OnceLock::new(),
        })
    }

    /// Returns `None` if no certificate was received, or if it or `host` cannot be parsed.
    fn verify_name(&self, host: &str) -> Option<Result<(), rustls::Error>> {
        let certificate = ParsedCertificate::try_from(self.chain.get()?.first()?).ok()?;
        let name = ServerName::try_from(host).ok()?;
        Some(verify_server_name(&certificate, &name))
    }

    /// Lists the DNS names in the server's certificate, if it is not valid for `host`.
    pub(crate) fn names_instead_of(&self, host: &str) -> Vec<String> {
        let Some(Err(rustls::Error::InvalidCertificate(
            CertificateError::NotValidForNameContext { presented, .. },
        ))) = self.verify_name(host)
        else {
            return Vec::new();
        };

        // rustls gives them only as `DnsName("shop.example")`.
        let names = presented
            .iter()
            .filter_map(|name| name.strip_prefix("DnsName(\"")?.strip_suffix("\")"));
        names.map(str::to_owned).collect()
    }

    /// Assesses the server's certificate as a verifying client of `host` would.
    pub(crate) fn assess_certificate(&self, host: &str) -> Option<Served> {
        let (certificate, issuers) = self.chain.get()?.split_first()?;
        let dates = swarm_facts::parse::certificate_of_der(certificate).ok()?;
        let not_before = dates.not_before;
        let not_after = dates.not_after;
        let is_alone = issuers.is_empty();

        // A certificate of version 1 cannot be parsed, and lists no names that a browser would accept.
        let Ok(parsed) = ParsedCertificate::try_from(certificate) else {
            return Some(Served {
                not_before,
                not_after,
                has_name: false,
                is_trusted: false,
                is_alone,
            });
        };

        let has_name =
            ServerName::try_from(host).is_ok_and(|name| verify_server_name(&parsed, &name).is_ok());
        let trusted = rustls_native_certs::load_native_certs().certs;
        let is_itself_trusted = trusted.contains(certificate);
        let mut roots = rustls::RootCertStore::empty();
        roots.add_parsable_certificates(trusted);
        let algorithms = self.provider.signature_verification_algorithms.all;
        let is_signed = verify_server_cert_signed_by_trust_anchor(
            &parsed,
            &roots,
            issuers,
            UnixTime::now(),
            algorithms,
        )
        .is_ok();

        Some(Served {
            not_before,
            not_after,
            has_name,
            is_trusted: is_itself_trusted || is_signed,
            is_alone,
        })
    }
}

impl ServerCertVerifier for Unverified {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        issuers: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        self.chain.get_or_init(|| {
            [certificate]
                .into_iter()
                .chain(issuers)
                .map(|der| der.clone().into_owned())
                .collect()
        });
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        verify_tls12_signature(
            message,
            certificate,
            signed,
            &self.provider.signature_verification_algorithms,
        )
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        verify_tls13_signature(
            message,
            certificate,
            signed,
            &self.provider.signature_verification_algorithms,
        )
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.provider
            .signature_verification_algorithms
            .supported_schemes()
    }
}
