//! The token with which a client may read what applications have logged.

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use hyper::header::{self, HeaderMap};
use swarm_os::sha256;
use swarm_terminal::error::ExpectedError;

const VARIABLE: &str = "SWARM_DOCTOR_TOKEN";
/// The server does not slow a guesser down, so the token has to be long.
const MIN_LENGTH: usize = 16;

/// Only digests are compared, so the time of a comparison says nothing about the token.
#[derive(Clone)]
pub(super) struct Token {
    digest: String,
}

impl Token {
    /// The token of this server, if it has one.
    pub(super) fn from_environment() -> Result<Option<Self>, ExpectedError> {
        let token = std::env::var_os(VARIABLE).unwrap_or_default();
        if token.is_empty() {
            return Ok(None);
        }
        Self::new(token.to_string_lossy().trim()).map(Some)
    }

    pub(super) fn new(token: &str) -> Result<Self, ExpectedError> {
        if token.len() < MIN_LENGTH || !token.bytes().all(|byte| byte.is_ascii_graphic()) {
            return Err(ExpectedError::usage(format!(
                "{VARIABLE} needs at least {MIN_LENGTH} ASCII characters without spaces; make one with `openssl rand -hex 16`"
            )));
        }
        Ok(Self {
            digest: sha256::of(token),
        })
    }

    /// Whether a request has the token: as a bearer token, or as the password of any user.
    pub(super) fn is_in(&self, headers: &HeaderMap) -> bool {
        offered_token(headers).is_some_and(|offered| sha256::of(offered) == self.digest)
    }
}

fn offered_token(headers: &HeaderMap) -> Option<String> {
    let authorization = headers.get(header::AUTHORIZATION)?.to_str().ok()?;
    let (scheme, credentials) = authorization.split_once(' ')?;
    match scheme.to_ascii_lowercase().as_str() {
        "bearer" => Some(credentials.trim().to_owned()),
        "basic" => {
            let login = String::from_utf8(BASE64_STANDARD.decode(credentials.trim()).ok()?).ok()?;
            Some(login.split_once(':')?.1.to_owned())
        }
        _ => None,
    }
}
