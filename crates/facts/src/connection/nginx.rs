//! Predicts which block of an nginx configuration handles a request, to explain a response that was observed.
//!
//! Blocks and other directives are identified by their index in [`Configuration::directives`].

mod backend;
mod configuration;

use super::request::{Routed, Routing, Url};
pub(super) use backend::{Target, route_line};
pub(super) use configuration::{Configuration, FORWARDING};

/// A matching `location` that is not a regular expression. The greatest one wins.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct PrefixMatch {
    /// `usize::MAX` for an exact match.
    length: usize,
    beats_regex: bool,
    location: usize,
}

impl Configuration<'_> {
    /// What happens to the request, and the directive that decides it. `None` if the files leave that open.
    ///
    /// Like nginx, this narrows the `server` blocks by port, then by host name, and then looks for a `location` in the one that is left.
    fn route(&self, url: &Url) -> Option<(Routed, usize)> {
        // A directive that was not read might take the request.
        if self.is_cut_off {
            return None;
        }

        let servers = self.listening_servers(url);
        let mut servers_for_host = servers.clone();
        servers_for_host.retain(|&server| {
            self.name_directives(server)
                .any(|(_, name)| url.is_for(name))
        });
        // A site often has two blocks, one for http and one for https.
        if servers_for_host.len() > 1 {
            servers_for_host.retain(|&server| self.listens_with(server, "ssl") == url.tls);
        }

        match (&servers_for_host[..], &servers[..]) {
            // A sole server on the port gets the request even if it has another name.
            ([server], _) | ([], [server]) => self.route_in_server(*server, url.path_alone()),
            ([], _) => self.route_unknown_host(&servers, &url.host),
            // Several servers name the host.
            _ => None,
        }
    }

    /// The servers for the URL's scheme, narrowed to those on its port if there are any.
    fn listening_servers(&self, url: &Url) -> Vec<usize> {
        let mut servers: Vec<usize> = (0..self.directives.len())
            .filter(|&index| self.directives[index].words == ["server"])
            .collect();
        if url.tls {
            servers.retain(|&server| self.listens_with(server, "ssl"));
        }

        let has_port = |server: &usize| self.listens_on(*server, url.port);
        if servers.iter().any(has_port) {
            servers.retain(has_port);
        }
        servers
    }

    fn listens_with(&self, server: usize, flag: &str) -> bool {
        self.inside(server, "listen")
            .any(|(_, words)| words.contains(&flag))
    }

    fn listens_on(&self, server: usize, port: u16) -> bool {
        let addresses: Vec<_> = self
            .inside(server, "listen")
            .filter_map(|(_, words)| words.first())
            .collect();
        // A server without `listen` uses port 80.
        if addresses.is_empty() {
            return port == 80;
        }

        let port = port.to_string();
        addresses
            .iter()
            .any(|address| address.rsplit(':').next() == Some(&port))
    }

    /// Each name of a server, with its `server_name` directive.
    fn name_directives(&self, server: usize) -> impl Iterator<Item = (usize, &str)> {
        self.inside(server, "server_name")
            .flat_map(|(index, names)| names.iter().map(move |name| (index, *name)))
    }

    /// No server names the host, so this points to the most similar name.
    fn route_unknown_host(&self, servers: &[usize], host: &str) -> Option<(Routed, usize)> {
        let last_server = *servers.last()?;
        let names: Vec<_> = servers
            .iter()
            .flat_map(|&server| self.name_directives(server))
            .collect();
        // A name that is a regular expression might match.
        if names.iter().any(|(_, name)| name.starts_with('~')) {
            return None;
        }

        // A default server with locations is meant to serve unknown hosts.
        let default = servers
            .iter()
            .find(|&&server| self.listens_with(server, "default_server"))
            .unwrap_or(&servers[0]);
        if self.has(*default, "location") {
            return None;
        }

        let nearest = names
            .into_iter()
            .min_by_key(|(_, name)| strsim::levenshtein(name, host));
        Some((
            Routed::NoServer,
            nearest.map_or(last_server, |(index, _)| index),
        ))
    }

    fn route_in_server(&self, server: usize, path: &str) -> Option<(Routed, usize)> {
        // An included file that was not read may have more locations.
        if self.may_reroute(server) || self.has(server, "include") {
            return None;
        }

        // A regular expression that cannot be compiled here leaves the outcome unknown.
        let matching = self.find_location(server, path).ok()?;
        let Some(location) = matching else {
            // No location matches, so this points to the most similar one.
            let (nearest, _) = self
                .inside(server, "location")
                .min_by_key(|(_, words)| strsim::levenshtein(&words.concat(), path))?;
            return Some((Routed::NoLocation, nearest));
        };
        // Rewrites and nested locations are not followed, so the outcome is unknown.
        if self.may_reroute(location) || self.has(location, "location") {
            return None;
        }

        let mut pass_directives = FORWARDING
            .into_iter()
            .chain(["scgi_pass", "memcached_pass"]);
        match pass_directives.find_map(|name| self.inside(location, name).next()) {
            Some((pass, _)) => Some((Routed::Forwarded, pass)),
            // An included file that was not read may forward the request.
            None if self.has(location, "include") => None,
            None => Some((Routed::Local, location)),
        }
    }

    /// As in nginx, the first matching regular expression wins, unless the best prefix has `=` or `^~`.
    fn find_location(&self, server: usize, path: &str) -> Result<Option<usize>, regex::Error> {
        let mut best_prefix = None;
        let mut first_regex = None;
        for (location, words) in self.inside(server, "location") {
            match *words {
                ["=", exact] if exact == path => {
                    best_prefix = Some(PrefixMatch {
                        length: usize::MAX,
                        beats_regex: true,
                        location,
                    });
                }
                [prefix] | ["^~", prefix] if path.starts_with(prefix) => {
                    best_prefix = best_prefix.max(Some(PrefixMatch {
                        length: prefix.len(),
                        beats_regex: matches!(words, ["^~", _]),
                        location,
                    }));
                }
                [kind @ ("~" | "~*"), pattern] if first_regex.is_none() => {
                    let regex = regex::RegexBuilder::new(pattern)
                        .case_insensitive(kind == "~*")
                        .build()?;
                    first_regex = regex.is_match(path).then_some(location);
                }
                _ => {}
            }
        }

        match best_prefix {
            Some(prefix) if prefix.beats_regex || first_regex.is_none() => {
                Ok(Some(prefix.location))
            }
            _ => Ok(first_regex),
        }
    }

    fn may_reroute(&self, block: usize) -> bool {
        ["rewrite", "if", "try_files"]
            .iter()
            .any(|name| self.has(block, name))
    }
}

/// Where nginx sends a request, or `None` if its files leave that open. The URL must have the port inside the container.
pub fn nginx_route(files: &[(String, String)], url: &Url) -> Option<Routing> {
    let configuration = Configuration::read(files);
    let (routed, index) = configuration.route(url)?;
    let place = route_line(index, &configuration);
    Some(Routing {
        routed,
        file: place.path,
        line: place.line,
    })
}

/// What nginx does with a request, and the directives that apply to it: all but those of other servers and locations.
pub(super) fn directives_on_route<'a>(
    files: &'a [(String, String)],
    url: &Url,
) -> Option<(Routed, Vec<Vec<&'a str>>)> {
    // nginx decodes the path and merges its slashes before it chooses a location, so such a path cannot be matched as it is.
    if url.path_alone().contains('%') || url.path_alone().contains("//") {
        return None;
    }

    let configuration = Configuration::read(files);
    let (routed, deciding) = configuration.route(url)?;
    let directives = &configuration.directives;
    let route_blocks: Vec<usize> = configuration.enclosing(deciding).collect();
    let is_other_route = |block: usize| {
        matches!(directives[block].words[..], ["server"] | ["location", ..])
            && !route_blocks.contains(&block)
    };

    let applying =
        (0..directives.len()).filter(|&index| !configuration.enclosing(index).any(is_other_route));
    Some((
        routed,
        applying
            .map(|index| directives[index].words.clone())
            .collect(),
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_gets_the_line_of_its_own_site_and_location() {
        let text = "upstream pool { server blog:81; }\nserver { listen 80 default_server; return 404; }\n\
            server { server_name *.blog.example;\n location / { proxy_pass http://pool; } }\n\
            server\n{ server_name shop.example;\n location /api { proxy_pass http://api; }\n location ~ \\.png$ { root /www; } }";
        let files = [(String::new(), text.to_owned())];
        for (url, routed, line) in [
            ("http://my.blog.example/api", Routed::Forwarded, 4),
            ("http://shop.example/api/a", Routed::Forwarded, 7),
            ("http://shop.example/api/a.png", Routed::Local, 8),
            ("http://shop.example/app", Routed::NoLocation, 7),
            ("http://shops.example/", Routed::NoServer, 6),
        ] {
            let routing = nginx_route(&files, &url.parse().unwrap()).unwrap();
            assert_eq!((routing.routed, routing.line), (routed, line), "{url}");
        }
    }
}
