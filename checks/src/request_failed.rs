//! The finding of `why URL` for a request that fails.

use std::borrow::Cow;
use swarm_model::{Meta, Role, Severity};

/// The finding for a request that fails although no check has found why.
pub static META: Meta = Meta {
    id: Cow::Borrowed("service/request-failed"),
    title: Cow::Borrowed("a request to a published port fails"),
    healthy: Cow::Borrowed("the request succeeds"),
    severity: Severity::Error,
    explain: Cow::Borrowed(
        "`swarm-doctor why URL` sent the request, and it failed. The finding names the service at which it breaks, the error that \
         this service keeps logging, and what its last update changed.",
    ),
    needs: Cow::Borrowed(&[]),
    role: Role::NONE,
    caused_by: Cow::Borrowed(&[]),
    remaining: false,
};
