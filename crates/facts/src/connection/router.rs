//! The Traefik routers in service labels, and which of them handles a request.

use super::request::Url;
use super::traefik_rule;
use crate::cluster::service::Service;

/// A router in the labels of a service.
#[derive(Clone, Copy)]
pub struct Router<'a> {
    pub service: &'a Service,
    /// The label with its rule.
    pub label: &'a str,
    pub rule: &'a str,
}

impl<'a> Router<'a> {
    /// The routers of these services.
    pub fn all(services: &'a [Service]) -> impl Iterator<Item = Self> {
        services.iter().flat_map(|service| {
            let labels = service.labels.iter().chain(&service.container_labels);
            let rules = labels.filter(|(label, _)| {
                label.starts_with("traefik.http.routers.") && label.ends_with(".rule")
            });
            rules.map(move |(label, rule)| Self {
                service,
                label,
                rule,
            })
        })
    }

    /// The matching router with the highest priority. Returns `None` if a rule that cannot be evaluated might win instead.
    pub fn taking(url: &Url, services: &'a [Service]) -> Option<Self> {
        let possible = Self::all(services).filter(|router| router.may_match(url));
        let priority =
            |router: &Self| traefik_rule::priority(router.rule, router.option("priority"));
        // A router that fits the URL's scheme beats one that does not, whatever their priorities.
        let best = possible.max_by_key(|router| (router.has_tls() == url.tls, priority(router)))?;
        let surely_matches = best.matches(url) == Some(true);
        surely_matches.then_some(best)
    }

    /// The name of the label for one of this router's options, such as `traefik.http.routers.shop.tls` for `tls`.
    pub fn label_of(&self, option: &str) -> String {
        format!("{}{option}", self.label.trim_end_matches("rule"))
    }

    pub(super) fn option(&self, option: &str) -> Option<&'a str> {
        self.service
            .labels
            .get(&self.label_of(option))
            .map(String::as_str)
    }

    /// Whether its own labels turn TLS on.
    pub fn has_tls(&self) -> bool {
        let is_enabled = self
            .option("tls")
            .is_some_and(|value| value.eq_ignore_ascii_case("true"));
        let tls_prefix = self.label_of("tls.");
        let mut labels = self.service.labels.keys();
        is_enabled || labels.any(|label| label.starts_with(&tls_prefix))
    }

    /// Whether the rule matches a GET. Returns `None` if the rule is invalid or depends on more than the URL.
    pub fn matches(&self, url: &Url) -> Option<bool> {
        traefik_rule::matches(self.rule, url)
    }

    /// Whether the rule matches a GET, or cannot be evaluated.
    pub(super) fn may_match(&self, url: &Url) -> bool {
        self.matches(url) != Some(false)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn priority_0_is_the_length_of_the_rule_and_a_negative_one_comes_last() {
        let service = |name: &str, rule: &str, priority: &str| {
            let labels = [("rule", rule), ("priority", priority)].map(|(option, value)| {
                (
                    format!("traefik.http.routers.{name}.{option}"),
                    value.to_owned(),
                )
            });
            Service {
                name: name.into(),
                labels: labels.into(),
                ..Service::default()
            }
        };
        let url = "http://a.example/api".parse().unwrap();
        for (priority, wanted) in [("0", "api"), ("-1", "web")] {
            let api = service("api", "Host(`a.example`) && PathPrefix(`/api`)", priority);
            let services = [api, service("web", "Host(`a.example`)", "5")];
            assert_eq!(
                Router::taking(&url, &services).unwrap().service.name,
                wanted,
                "{priority}"
            );
        }
    }

    #[test]
    fn a_rule_is_decided_only_where_the_url_decides_it() {
        let (service, url) = (
            Service::default(),
            "http://a.example/api/x?y".parse().unwrap(),
        );
        for (rule, wanted) in [
            ("Host(`a.example`) && !PathPrefix(`/api`)", Some(false)),
            (
                "Host(`b`) && Path(`/`) || (Host(`b`, `*.example`) && Path(\"/api/x\"))",
                Some(true),
            ),
            ("Host(`*.a.example`) || Host(`.example`)", Some(false)),
            ("HostRegexp(`.+`) && PathPrefix(`/api`)", None),
            ("Header(`a`, `b`) && Host(`b`)", Some(false)),
            ("Host('a.example')", None),
            ("Host(`a.example`", None),
        ] {
            assert_eq!(
                Router {
                    service: &service,
                    label: "",
                    rule
                }
                .matches(&url),
                wanted,
                "{rule}"
            );
        }
    }
}
