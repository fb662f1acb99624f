//! The first request of a join: a TLS handshake without a client certificate, then `GetRootCACertificate`.
//!
//! Every joining node sends it before its token (swarmkit `ca/certificates.go`, `GetRemoteCA`). A manager answers without
//! authentication and logs nothing.

use crate::network::tls::accepting_config;
use bytes::Bytes;
use http_body_util::{BodyExt, Full, Limited};
use hyper::client::conn::http2;
use hyper::client::conn::http2::SendRequest;
use hyper::{Request, header};
use hyper_util::rt::{TokioExecutor, TokioIo};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use swarm_facts::join::{RootCa, TlsAnswer, TlsHandshake};
use swarm_facts::parse::{certificate_of_der, certificate_of_pem};
use swarm_os::error_chain::innermost;
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use tokio_rustls::rustls::pki_types::ServerName;
use tracing::debug;

/// The gRPC method; it needs neither token nor client certificate.
const CALL: &str = "docker.swarmkit.v1.CA/GetRootCACertificate";
/// An empty gRPC message: not compressed, 0 bytes long.
const EMPTY: &[u8] = &[0, 0, 0, 0, 0];
/// Maximum size of the answer in bytes. A certificate takes less than 1 KiB; a CA rotation returns several.
const MAX_SIZE: usize = 1 << 16;

/// Performs the handshake and requests the root CA, each within `deadline`.
pub async fn greet(addr: SocketAddr, deadline: Duration) -> TlsHandshake {
    let no_tls = |what: String| TlsHandshake::NoTls { what };
    let timed_out = || format!("no answer within {} ms", deadline.as_millis());
    let stream = match timeout(deadline, handshake(addr)).await {
        Ok(Ok(stream)) => stream,
        Ok(Err(what)) => return no_tls(what),
        Err(_) => return no_tls(timed_out()),
    };

    let (_, session) = stream.get_ref();
    let protocol = session
        .alpn_protocol()
        .map(|name| String::from_utf8_lossy(name).into_owned());
    let server = session.peer_certificates().and_then(|chain| chain.first());
    let certificate = server.and_then(|der| certificate_of_der(der).ok());

    let root_ca = match timeout(deadline, request_root_ca(stream, addr)).await {
        Ok(Ok(root_ca)) => root_ca,
        Ok(Err(what)) => RootCa::Unavailable { what },
        Err(_) => RootCa::Unavailable { what: timed_out() },
    };
    TlsHandshake::Tls(Box::new(TlsAnswer {
        protocol,
        certificate,
        root_ca,
    }))
}

async fn handshake(addr: SocketAddr) -> Result<TlsStream<TcpStream>, String> {
    let mut config = accepting_config().map_err(|error| error.to_string())?;
    config.alpn_protocols = vec![b"h2".to_vec()];

    debug!("probe tls {addr}");
    let stream = TcpStream::connect(addr)
        .await
        .map_err(|error| error.to_string())?;
    let connector = TlsConnector::from(Arc::new(config));
    connector
        .connect(ServerName::from(addr.ip()), stream)
        .await
        .map_err(|error| innermost(&error).to_string())
}

async fn request_root_ca(stream: TlsStream<TcpStream>, addr: SocketAddr) -> Result<RootCa, String> {
    let handshake = http2::handshake(TokioExecutor::new(), TokioIo::new(stream)).await;
    let (sender, connection) = handshake.map_err(|error| innermost(&error).to_string())?;
    let request = Request::post(format!("https://{addr}/{CALL}"))
        .header(header::CONTENT_TYPE, "application/grpc")
        .header(header::TE, "trailers")
        .body(Full::new(Bytes::from_static(EMPTY)))
        .map_err(|error| error.to_string())?;

    let driver = tokio::spawn(connection);
    let answer = call(sender, request).await;
    // `call` has dropped the sender, so hyper now closes the connection cleanly (GOAWAY).
    let _ = driver.await;
    answer
}

async fn call(
    mut sender: SendRequest<Full<Bytes>>,
    request: Request<Full<Bytes>>,
) -> Result<RootCa, String> {
    let answer = sender
        .send_request(request)
        .await
        .map_err(|error| innermost(&error).to_string())?;
    let (head, body) = answer.into_parts();
    let body = Limited::new(body, MAX_SIZE)
        .collect()
        .await
        .map_err(|error| innermost(error.as_ref()).to_string())?;

    // A gRPC answer without a message (trailers-only) has its trailers in the headers.
    let trailers = body.trailers().cloned().unwrap_or_default();
    let trailer = |name| {
        trailers
            .get(name)
            .or_else(|| head.headers.get(name))?
            .to_str()
            .ok()
    };
    // The gRPC status 0 means success.
    match (trailer("grpc-status"), extract_pem(&body.to_bytes())) {
        (Some("0"), Some(pem)) => Ok(parse_root_ca(&pem)),
        (Some("0"), None) => Err("an answer without a certificate".to_owned()),
        (Some(status), _) => Err(format!(
            "gRPC status {status}: {}",
            trailer("grpc-message").unwrap_or("no reason is given")
        )),
        (None, _) => Err(format!("HTTP status {}, and no gRPC", head.status.as_u16())),
    }
}

fn parse_root_ca(pem: &[u8]) -> RootCa {
    let digest = swarm_os::sha256::of(pem);
    RootCa::Returned {
        certificate: certificate_of_pem(pem).ok(),
        digest,
    }
}

/// Extracts field 1 of the protobuf message. It follows the gRPC header of five bytes, its tag, and its length as a varint.
fn extract_pem(body: &[u8]) -> Option<Vec<u8>> {
    const NOT_COMPRESSED: u8 = 0;
    const FIELD_1_TAG: u8 = 0x0a;
    const MAX_LENGTH_BYTES: usize = 4;
    let [NOT_COMPRESSED, _, _, _, _, FIELD_1_TAG, message @ ..] = body else {
        return None;
    };

    let mut length = 0_usize;
    for (index, byte) in message.iter().enumerate().take(MAX_LENGTH_BYTES) {
        length |= usize::from(byte & 0x7f) << (7 * index);
        if byte & 0x80 == 0 {
            return message.get(index + 1..)?.get(..length).map(<[u8]>::to_vec);
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::extract_pem;

    #[test]
    fn the_certificate_is_field_one_of_the_message() {
        let mut body = vec![0, 0, 0, 0, 203, 0x0a, 0xc8, 0x01];
        body.extend([b'x'; 200]);
        assert_eq!(extract_pem(&body), Some(vec![b'x'; 200]));
        assert_eq!(extract_pem(&body[..100]), None, "cut off");
        assert_eq!(extract_pem(&[]), None);
        assert_eq!(extract_pem(&[0, 0, 0, 0, 0]), None);
        assert_eq!(
            extract_pem(&[0, 0, 0, 0, 5, 0x0a, 0xff, 0xff, 0xff, 0xff]),
            None
        );
    }
}
