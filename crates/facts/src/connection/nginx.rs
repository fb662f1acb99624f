//! The block of an nginx configuration that takes a request. It only explains an answer that was seen.

mod backend;
mod configuration;

use super::request::{Routed, Routing, Url};
pub(super) use backend::{Target, route_line};
pub(super) use configuration::{Configuration, FORWARDING};

impl Configuration<'_> {
    /// What happens to the request, and the directive that shows it.
    fn route(&self, url: &Url) -> Option<(Routed, usize)> {
        if self.is_cut_off {
            return None;
        }
        let listens = |server: usize, flag: &str| {
            self.inside(server, "listen")
                .any(|(_, words)| words.contains(&flag))
        };
        let mut servers: Vec<usize> = (0..self.directives.len())
            .filter(|at| self.directives[*at].words == ["server"])
            .collect();
        servers.retain(|server| listens(*server, "ssl") || !url.tls);
        let port = url.port.to_string();
        let has_port = |server: &usize| {
            let mut addresses = self
                .inside(*server, "listen")
                .filter_map(|(_, words)| words.first())
                .peekable();
            addresses.peek().is_none() && url.port == 80
                || addresses.any(|address| address.rsplit(':').next() == Some(&port))
        };
        if servers.iter().any(has_port) {
            servers.retain(has_port);
        }
        let names = |server: &usize| {
            self.inside(*server, "server_name")
                .flat_map(|(at, names)| names.iter().map(move |name| (at, *name)))
        };
        let mut named: Vec<usize> = servers
            .iter()
            .copied()
            .filter(|server| names(server).any(|(_, name)| url.is_for(name)))
            .collect();
        if named.len() > 1 {
            named.retain(|server| listens(*server, "ssl") == url.tls);
        }
        let server = match (&named[..], &servers[..]) {
            ([only], _) | ([], [only]) => *only,
            ([], [.., last])
                if !servers
                    .iter()
                    .flat_map(names)
                    .any(|(_, name)| name.starts_with('~')) =>
            {
                let default = servers
                    .iter()
                    .find(|server| listens(**server, "default_server"))
                    .unwrap_or(&servers[0]);
                // A default server with locations is meant to serve.
                if self.inside(*default, "location").next().is_some() {
                    return None;
                }
                let nearest = servers
                    .iter()
                    .flat_map(names)
                    .min_by_key(|(_, name)| strsim::levenshtein(name, &url.host));
                return Some((Routed::NoServer, nearest.map_or(*last, |(at, _)| at)));
            }
            _ => return None,
        };
        self.location(server, url.path_alone())
    }

    fn location(&self, server: usize, path: &str) -> Option<(Routed, usize)> {
        let is_indirect = |block| {
            ["rewrite", "if", "try_files"]
                .iter()
                .any(|name| self.inside(block, name).next().is_some())
        };
        let (mut longest, mut by_regex) = (None, None);
        for (at, words) in self.inside(server, "location") {
            match *words {
                ["=", whole] if whole == path => longest = Some((usize::MAX, true, at)),
                [prefix] | ["^~", prefix] if path.starts_with(prefix) => {
                    longest = longest.max(Some((prefix.len(), words.len() == 2, at)))
                }
                [kind @ ("~" | "~*"), pattern] if by_regex.is_none() => {
                    let regex = regex::RegexBuilder::new(pattern)
                        .case_insensitive(kind == "~*")
                        .build()
                        .ok()?;
                    by_regex = regex.is_match(path).then_some(at);
                }
                _ => {}
            }
        }
        // An included file that was not read may have more locations.
        if is_indirect(server) || self.inside(server, "include").next().is_some() {
            return None;
        }
        let location = match (longest, by_regex) {
            (Some((_, true, at)), _) | (_, Some(at)) | (Some((.., at)), None) => at,
            (None, None) => {
                let nearest = self
                    .inside(server, "location")
                    .min_by_key(|(_, words)| strsim::levenshtein(&words.concat(), path));
                return Some((Routed::NoLocation, nearest?.0));
            }
        };
        if is_indirect(location) || self.inside(location, "location").next().is_some() {
            return None;
        }
        let mut passes = FORWARDING
            .into_iter()
            .chain(["scgi_pass", "memcached_pass"]);
        match passes.find_map(|name| self.inside(location, name).next()) {
            Some((pass, _)) => Some((Routed::Forwarded, pass)),
            None => self
                .inside(location, "include")
                .next()
                .is_none()
                .then_some((Routed::Local, location)),
        }
    }
}

/// Where nginx sends a request whose port is that inside the container; `None` where its files do not settle that.
pub fn nginx_route(files: &[(String, String)], url: &Url) -> Option<Routing> {
    let configuration = Configuration::read(files);
    let (routed, at) = configuration.route(url)?;
    let place = route_line(at, &configuration);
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
    // nginx decodes the path and merges its slashes before it chooses a location.
    if url.path_alone().contains('%') || url.path_alone().contains("//") {
        return None;
    }
    let configuration = Configuration::read(files);
    let (routed, deciding) = configuration.route(url)?;
    let all = &configuration.directives;
    let enclosing = |at: usize| configuration.enclosing(at);
    let is_of_other_route = |block: usize| {
        matches!(all[block].words[..], ["server"] | ["location", ..])
            && enclosing(deciding).all(|own| own != block)
    };
    let applying = (0..all.len()).filter(|at| !enclosing(*at).any(is_of_other_route));
    Some((routed, applying.map(|at| all[at].words.clone()).collect()))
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
