//! A client outside the swarm that uses every published port on every node, and through them every service.

use super::stack::{Program, Protocol, Service, Stack};
use super::{CLIENT, MANAGER};
use anyhow::{Context, Result, ensure};
use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream, UdpSocket};
use std::time::Duration;
use swarm_lab::Lab;

const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);

/// What the client sends, and a text that the answer has to contain.
struct Exchange {
    request: String,
    answer: String,
}

/// Fails unless all tasks run, all jobs are done, and every request gets its answer.
pub(super) fn confirm(lab: &Lab, stack: &Stack) -> Result<()> {
    confirm_tasks(lab, stack)?;
    lab.node(CLIENT).in_network(|| {
        for service in &stack.services {
            confirm_ports(lab, stack, service).with_context(|| service.to_string())?;
        }
        Ok(())
    })
}

fn confirm_tasks(lab: &Lab, stack: &Stack) -> Result<()> {
    let manager = lab.node(MANAGER);
    let tasks = manager.engine_api("/tasks", None)?;
    for service in &stack.services {
        let id = &manager.engine_api(
            &format!("/services/{}_{}", stack.name(), service.name),
            None,
        )?["ID"];
        let state = if matches!(service.program, Program::Job) {
            "complete"
        } else {
            "running"
        };
        let tasks = tasks.as_array().into_iter().flatten();
        let count = tasks
            .filter(|task| task["ServiceID"] == *id && task["Status"]["State"] == state)
            .count();
        ensure!(
            count == service.task_count(),
            "{service}: {count} tasks are {state}"
        );
    }
    Ok(())
}

fn confirm_ports(lab: &Lab, stack: &Stack, service: &Service) -> Result<()> {
    let Some(published) = service.published else {
        return Ok(());
    };
    let exchanges = exchanges(stack, service);
    for node in service.entry_nodes() {
        for port in published.first_port..published.first_port + service.port_count {
            let address = SocketAddr::new(lab.node(node).address().parse()?, port);
            for &protocol in service.protocols() {
                for exchange in &exchanges {
                    // No service has more than two tasks, and they take turns.
                    let twice = (0..2).try_for_each(|_| exchange.carry_out(address, protocol));
                    twice.with_context(|| format!("{address}/{}", protocol.name()))?;
                }
            }
        }
    }
    Ok(())
}

fn exchanges(stack: &Stack, service: &Service) -> Vec<Exchange> {
    let exchange = |request: &str, answer: &str| Exchange {
        request: request.to_owned(),
        answer: answer.to_owned(),
    };
    let page = |path: &str, answer: &str| {
        exchange(
            &format!(
                "GET {path} HTTP/1.0\r\nHost: {}.example\r\n\r\n",
                service.name
            ),
            answer,
        )
    };
    match &service.program {
        Program::Web { cache: None, .. } => vec![page("/", &service.name)],
        Program::Web { cache: Some(_), .. } => {
            vec![page("/", &service.name), page("/cgi-bin/cache", "PONG")]
        }
        Program::Proxy => stack
            .backends()
            .flat_map(|backend| exchanges(stack, backend))
            .collect(),
        Program::Echo(_) => vec![exchange("", &service.name)],
        Program::Cache => vec![exchange("PING\r\nQUIT\r\n", "PONG")],
        Program::Job => Vec::new(),
    }
}

impl Exchange {
    fn carry_out(&self, address: SocketAddr, protocol: Protocol) -> Result<()> {
        let mut answer = Vec::new();
        match protocol {
            Protocol::Tcp => {
                let mut stream = TcpStream::connect_timeout(&address, REQUEST_TIMEOUT)?;
                stream.set_read_timeout(Some(REQUEST_TIMEOUT))?;
                stream.write_all(self.request.as_bytes())?;
                stream.read_to_end(&mut answer)?;
            }
            Protocol::Udp => {
                let socket = UdpSocket::bind("0.0.0.0:0")?;
                socket.connect(address)?;
                socket.set_read_timeout(Some(REQUEST_TIMEOUT))?;
                socket.send(format!("{}\n", self.request).as_bytes())?;
                let mut datagram = [0; 512];
                let length = socket.recv(&mut datagram)?;
                answer.extend(&datagram[..length]);
            }
        }
        let answer = String::from_utf8_lossy(&answer);
        ensure!(answer.contains(&self.answer), "the answer is {answer:?}");
        Ok(())
    }
}
