//! The forms of a question.

use swarm_facts::connection::request::Url;
use swarm_facts::connection::{Connection, typed_address};
use swarm_model::Interest;

/// What the user asks about.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Question {
    /// A service, a container, a stack or a node.
    Name(String),
    /// The connection of a service or container to a host.
    Connection {
        /// The service or container.
        client: String,
        /// The name or address.
        host: String,
        /// The TCP port.
        port: Option<u16>,
    },
    /// A published port.
    Port(u16),
    /// A request through a proxy.
    Url(Url),
}

impl Question {
    /// Reads `NAME`, `CLIENT HOST:PORT`, `:PORT` or a URL.
    ///
    /// # Errors
    /// If the words have none of these forms.
    pub fn of(first: &str, second: Option<&str>) -> Result<Self, String> {
        if let Some(second) = second {
            let (host, port) = typed_address(second)
                .ok_or("the target is no address; write NAME:PORT, such as db:5432")?;
            return Ok(Self::Connection {
                client: first.to_owned(),
                host,
                port,
            });
        }

        if let Some(port) = first.strip_prefix(':') {
            let port = port.parse().ok().filter(|port| *port != 0);
            return port
                .map(Self::Port)
                .ok_or_else(|| format!("{first:?} is no port; write :1 to :65535"));
        }

        if !first.contains(':') {
            return Ok(Self::Name(first.to_owned()));
        }
        first
            .parse()
            .map(Self::Url)
            .map_err(|not_a_url| match typed_address(first) {
                Some((host, Some(port))) => {
                    format!("name the client too: why CLIENT {host}:{port}")
                }
                _ => not_a_url,
            })
    }

    /// What the checks must look at for this question, besides their usual subjects.
    pub fn interest(&self) -> Interest {
        match self.clone() {
            Self::Url(url) => Interest {
                url: Some(url),
                connection: None,
            },
            Self::Connection { client, host, port } => Interest {
                url: None,
                connection: Some(Connection { client, host, port }),
            },
            Self::Name(_) | Self::Port(_) => Interest::default(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Question;

    #[test]
    fn each_form_is_read_and_others_are_refused() {
        assert_eq!(Question::of(":443", None), Ok(Question::Port(443)));
        let url = Question::Url(super::Url {
            tls: true,
            host: "shop.example".into(),
            port: 443,
            path: "/api".into(),
        });
        assert_eq!(Question::of("https://Shop.example/api", None), Ok(url));
        let connection = Question::Connection {
            client: "web".into(),
            host: "db".into(),
            port: Some(5432),
        };
        assert_eq!(Question::of("web", Some("postgres://db")), Ok(connection));
        for (first, second) in [
            (":0", None),
            (":http", None),
            ("db:5432", None),
            ("web", Some("db:x")),
            ("ftp://a", None),
        ] {
            assert!(Question::of(first, second).is_err(), "{first} {second:?}");
        }
    }
}
