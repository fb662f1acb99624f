//! The login of `docker login` for the registry of an image, as `docker service create --with-registry-auth` sends it.

use bollard::auth::DockerCredentials;
use docker_credential::{CredentialRetrievalError, DockerCredential};
use std::time::Duration;
use swarm_terminal::error::ExpectedError;

/// The key of Docker Hub in config.json.
const HUB: &str = "https://index.docker.io/v1/";
/// Timeout of a credential helper.
const TIMEOUT: Duration = Duration::from_secs(30);

/// Reads the login from config.json, or from the credential helper that the file names.
pub(super) async fn read_credentials(image: &str) -> Result<DockerCredentials, ExpectedError> {
    let server = registry_of_image(image);
    let no_login = |why: &str| {
        ExpectedError::usage(format!(
            "--with-registry-auth: no login for {server}: {why}; use docker login"
        ))
    };

    let key = server.to_owned();
    let read = tokio::task::spawn_blocking(move || docker_credential::get_credential(&key));
    let Ok(Ok(read)) = tokio::time::timeout(TIMEOUT, read).await else {
        return Err(no_login("the credential helper does not answer"));
    };

    let login = DockerCredentials {
        serveraddress: Some(server.to_owned()),
        ..DockerCredentials::default()
    };
    match read {
        Ok(DockerCredential::IdentityToken(token)) => Ok(DockerCredentials {
            identitytoken: Some(token),
            ..login
        }),
        Ok(DockerCredential::UsernamePassword(user, password)) => Ok(DockerCredentials {
            username: Some(user),
            password: Some(password),
            ..login
        }),
        // The text of this error has the output of the helper, which may be secret.
        Err(CredentialRetrievalError::HelperFailure { .. }) => {
            Err(no_login("the credential helper failed"))
        }
        Err(error) => Err(no_login(&error.to_string().to_lowercase())),
    }
}

/// The registry of an image. Source: `splitDockerDomain` in distribution/reference.
fn registry_of_image(image: &str) -> &str {
    match image.split_once('/') {
        Some(("docker.io" | "index.docker.io", _)) => HUB,
        Some((host, _)) if host == "localhost" || host.contains(['.', ':']) => host,
        _ => HUB,
    }
}

#[cfg(test)]
mod tests {
    use super::{HUB, registry_of_image};

    #[test]
    fn only_a_host_in_the_first_part_is_a_registry() {
        assert_eq!(
            ["doctor:0.1", "team/doctor", "docker.io/team/doctor"].map(registry_of_image),
            [HUB; 3]
        );
        assert_eq!(
            ["m1:5000/doctor", "r.example/a/b"].map(registry_of_image),
            ["m1:5000", "r.example"]
        );
    }
}
