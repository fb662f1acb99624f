//! PEM files of the swarm's certificates.

use super::RawArtifact;
use crate::cluster::swarm::Certificate;
use crate::{Fact, GapReason};
use jiff::Timestamp;
use x509_parser::certificate::X509Certificate;
use x509_parser::pem::Pem;
use x509_parser::prelude::FromDer;
use x509_parser::x509::AttributeTypeAndValue;

/// Parses the first certificate of the file, because a node's own certificate comes before those of its issuers.
///
/// The fact is `None` if the file does not exist.
pub(crate) fn parse_certificate(file: RawArtifact<'_>) -> Fact<Option<Certificate>> {
    file.content().try_map(|pem| {
        let Some(pem) = pem else { return Ok(None) };
        let mut certificate = of_pem(pem).map_err(|what| GapReason::Malformed { line: 0, what })?;
        certificate.written = file.entry().and_then(|entry| entry.written);
        Ok(Some(certificate))
    })
}

/// Parses the first certificate in a PEM file.
pub fn of_pem(pem: &[u8]) -> Result<Certificate, String> {
    let pem = Pem::iter_from_buffer(pem)
        .next()
        .ok_or("no PEM block")?
        .map_err(|error| error.to_string())?;
    of_der(&pem.contents)
}

/// Parses a DER certificate, as sent in a TLS handshake.
pub fn of_der(der: &[u8]) -> Result<Certificate, String> {
    let (_, certificate) = X509Certificate::from_der(der).map_err(|error| error.to_string())?;
    from_x509(&certificate)
}

fn from_x509(certificate: &X509Certificate<'_>) -> Result<Certificate, String> {
    let subject = certificate.subject();
    let timestamp = |seconds| Timestamp::from_second(seconds).map_err(|error| error.to_string());
    Ok(Certificate {
        common_name: first_value(subject.iter_common_name()),
        unit: first_value(subject.iter_organizational_unit()),
        organisation: first_value(subject.iter_organization()),
        not_before: timestamp(certificate.validity().not_before.timestamp())?,
        not_after: timestamp(certificate.validity().not_after.timestamp())?,
        written: None,
    })
}

fn first_value<'a>(mut attributes: impl Iterator<Item = &'a AttributeTypeAndValue<'a>>) -> String {
    attributes
        .next()
        .and_then(|value| value.as_str().ok())
        .unwrap_or_default()
        .to_owned()
}

#[cfg(test)]
mod tests {
    use super::{Pem, of_der, of_pem};

    #[test]
    fn fuzz_certificates() {
        let pem =
            include_bytes!("../../../../fixtures/healthy/one-manager/node1/files/swarm-node.crt");
        let der = Pem::iter_from_buffer(pem).next().unwrap().unwrap().contents;
        assert!(of_pem(pem).is_ok() && of_der(&der).is_ok());
        swarm_fuzz::fuzz("certificates", 5_000, &[pem.to_vec(), der], |bytes| {
            drop((of_pem(bytes), of_der(bytes)))
        });
    }
}
