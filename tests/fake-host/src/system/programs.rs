//! The programs that fixes call.

use super::{State, program_failed};
use std::io::ErrorKind;
use std::net::IpAddr;
use swarm_fix::error::{CommandFailure, FixError, Result};

impl State {
    pub(super) fn run(&mut self, argv: &[String]) -> Result<String> {
        let words: Vec<&str> = argv.iter().map(String::as_str).collect();
        let no = || Err(program_failed(argv, 1));
        match words.as_slice() {
            // Without its socket unit, the next client starts the engine again.
            ["systemctl", "stop", units @ ..] => {
                self.engine_runs = !units.contains(&"docker.socket")
            }
            ["systemctl", "show" | "daemon-reload", ..] => {}
            ["systemctl", _, _] => self.engine_runs = true,
            ["systemctl", "enable", "--", unit] => drop(self.enabled_units.insert((*unit).into())),
            ["systemctl", "disable", "--", unit] => drop(self.enabled_units.remove(*unit)),
            ["systemctl", "is-enabled", "--", unit] if self.enabled_units.contains(*unit) => {}
            ["systemctl", "start" | "is-active", "--", _] => {}
            // This host has no such program; the live tests have the real one.
            ["dockerd", ..] => {
                let failure = CommandFailure::Start(ErrorKind::NotFound.into());
                return Err(FixError::Command {
                    command: argv.join(" "),
                    failure,
                });
            }
            ["mkdir", .., path] => drop(self.directories.insert(path.into())),
            ["rmdir", "--", path] => drop(self.directories.remove(std::path::Path::new(path))),
            ["modprobe", "-r", name] => drop(self.modules.remove(*name)),
            ["modprobe", name] => drop(self.modules.insert((*name).into(), 0)),
            ["ip", "addr", verb, addr, "dev", _] => {
                let addr = addr.split('/').next().unwrap_or_default().parse::<IpAddr>();
                let addr = addr.map_err(|_| program_failed(argv, 2))?;
                if *verb == "add" {
                    self.addresses.insert(addr)
                } else {
                    self.addresses.remove(&addr)
                };
            }
            // The kernel removes this route with its source address.
            ["ip", "route", "prepend", ..] => {}
            ["nft", rest @ ..] => return self.nft(argv, rest),
            ["firewall-cmd", ..] => return self.firewall_cmd(argv),
            ["ufw", "show", "added"] => {
                return Ok(self
                    .ufw
                    .iter()
                    .fold(String::new(), |all, rule| all + rule + "\n"));
            }
            ["ufw", ..] => {
                let rule = argv
                    .iter()
                    .filter(|word| !["delete", "insert", "1", "prepend"].contains(&word.as_str()));
                let rule = rule.cloned().collect::<Vec<_>>().join(" ");
                if words.contains(&"delete") {
                    self.ufw.remove(&rule)
                } else {
                    self.ufw.insert(rule)
                };
            }
            [program, ..] if program.contains("tables") => return self.iptables(argv),
            _ => return no(),
        }
        Ok(String::new())
    }

    fn iptables(&mut self, argv: &[String]) -> Result<String> {
        let table = argv
            .iter()
            .position(|word| word == "-t")
            .and_then(|at| argv.get(at + 1));
        let table = table.map_or("filter", String::as_str);
        let at = argv
            .iter()
            .position(|word| ["-C", "-I", "-D", "-S"].contains(&word.as_str()));
        let at = at.ok_or_else(|| program_failed(argv, 2))?;
        let (verb, chain, rest) = (argv[at].as_str(), &argv[at + 1], &argv[at + 2..]);
        let rules = self
            .chains
            .entry(format!("{} {table} {chain}", argv[0]))
            .or_default();
        let (number, rule) = match rest.first().and_then(|word| word.parse::<usize>().ok()) {
            Some(number) => (number, &rest[1..]),
            None => (1, rest),
        };
        let rule = rule.join(" ");
        let found = rules.iter().position(|(other, _)| *other == rule);
        match (verb, found) {
            ("-S", _) => {
                let listed = rules
                    .get(number - 1)
                    .map(|(rule, _)| format!("-A {chain} {rule}"));
                return listed.ok_or_else(|| program_failed(argv, 1));
            }
            ("-C", Some(_)) => {}
            ("-D", Some(at)) => drop(rules.remove(at)),
            ("-I", _) => rules.insert((number - 1).min(rules.len()), (rule, 0)),
            _ => return Err(program_failed(argv, 1)),
        }
        Ok(String::new())
    }

    fn nft(&mut self, argv: &[String], words: &[&str]) -> Result<String> {
        let chain =
            |family: &str, table: &str, chain: &str| format!("nft {family} {table} {chain}");
        match words {
            [
                "--handle",
                "--stateless",
                "list",
                "chain",
                family,
                table,
                name,
            ] => {
                let rules = self.chains.get(&chain(family, table, name));
                let rules = rules.ok_or_else(|| program_failed(argv, 1))?;
                Ok(rules.iter().fold(String::new(), |all, (rule, handle)| {
                    all + &format!("{rule} # handle {handle}\n")
                }))
            }
            ["delete", "rule", family, table, name, "handle", handle] => {
                let rules = self.chains.entry(chain(family, table, name)).or_default();
                rules.retain(|(_, other)| other.to_string() != *handle);
                Ok(String::new())
            }
            ["insert" | "add", "rule", family, table, name, rule @ ..] => {
                let rules = self.chains.entry(chain(family, table, name)).or_default();
                let (next, rule) = match rule {
                    ["handle", handle, rule @ ..] => (Some(*handle), rule),
                    rule => (None, rule),
                };
                let at = rules
                    .iter()
                    .position(|(_, handle)| Some(handle.to_string().as_str()) == next);
                let at = at.unwrap_or(if words[0] == "add" { rules.len() } else { 0 });
                let handle = 5000 + rules.len() as u64;
                rules.insert(at, (rule.join(" "), handle));
                Ok(String::new())
            }
            _ => Err(program_failed(argv, 1)),
        }
    }

    fn firewall_cmd(&mut self, argv: &[String]) -> Result<String> {
        let line = argv.join(" ");
        if line.contains("--get-default-zone") {
            return Ok("public\n".into());
        }
        if line.contains("--get-zone-of-interface=") {
            return Err(program_failed(argv, 2));
        }
        if line.contains("--list-all") {
            return Ok(self
                .firewalld
                .iter()
                .filter(|rule| rule.contains("--permanent"))
                .cloned()
                .collect());
        }
        let as_added = ["query", "remove", "change"]
            .iter()
            .fold(line.clone(), |line, verb| {
                ["port", "rich-rule", "interface"]
                    .iter()
                    .fold(line, |line, what| {
                        line.replace(&format!("--{verb}-{what}="), &format!("--add-{what}="))
                    })
            });
        if line.contains("--query-") {
            return if self.firewalld.contains(&as_added) {
                Ok("yes\n".into())
            } else {
                Err(program_failed(argv, 1))
            };
        }
        if line.contains("--remove-") {
            self.firewalld.remove(&as_added)
        } else {
            self.firewalld.insert(as_added)
        };
        Ok("success\n".into())
    }
}
