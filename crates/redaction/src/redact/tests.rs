use super::*;
use serde_json::Value;
use swarm_fuzz::Mutator;

#[track_caller]
fn redacts(text: &str, wanted: &str) {
    assert_eq!(redact(text), wanted);
    assert_eq!(redact(wanted), wanted, "a second redaction changes nothing");
}

#[track_caller]
fn leaves(text: &str) {
    assert!(matches!(redact(text), Cow::Borrowed(_)), "{}", redact(text));
}

#[test]
fn takes_out_swarm_tokens_and_unlock_keys() {
    redacts(
        "join --token SWMTKN-1-57oalk76-cl1y7jls5 10.0.0.1:2377",
        "join --token SWMTKN-1-*** 10.0.0.1:2377",
    );
    redacts(
        r#"{"Worker":"SWMTKN-2-57oalk76-cl1y7jls5"}"#,
        r#"{"Worker":"SWMTKN-2-***"}"#,
    );
    redacts(
        "SWMKEY-1-7c37Cc8654o6p38HnroywCi19pllOnGtb+dZ/oX2VA",
        "SWMKEY-1-***",
    );
    leaves("invalid join token: must start with SWMTKN-1-");
    leaves("SWMTKN");
}

#[test]
fn takes_out_gossip_keys() {
    redacts(
        "config:&{BindPort:0 Keys:[[37 252 1] [2 3]] PacketBufferSize:1400}",
        "config:&{BindPort:0 Keys:[***] PacketBufferSize:1400}",
    );
    redacts("Keys:[[37 252 1] [2", "Keys:[***");
    redacts("SecretKey:[1 2]", "SecretKey:[***]");
    leaves("Keys:[]");
    leaves("Keys:[a b]");
}

#[test]
fn takes_out_what_follows_a_flag() {
    redacts("tool --password hunter2 -v", "tool --password *** -v");
    redacts("tool --password 'hunter 2' -v", "tool --password '***' -v");
    redacts(
        r#"["tool","--api-token","hunter2","-v"]"#,
        r#"["tool","--api-token","***","-v"]"#,
    );
    redacts(
        "[\n  \"--password\",\n  \"hunter2\"\n]",
        "[\n  \"--password\",\n  \"***\"\n]",
    );
    redacts(
        r#"{"c":"[\"--password\", \"hunter2\"]"}"#,
        r#"{"c":"[\"--password\", \"***\"]"}"#,
    );
    redacts(
        "command: [--password, hunter2, -v]",
        "command: [--password, ***, -v]",
    );
    redacts(
        "command: ['--password', 'hunter2']",
        "command: ['--password', '***']",
    );
    redacts(
        "- --password\n  - hunter2\n  - -v",
        "- --password\n  - ***\n  - -v",
    );
    redacts(
        "redis-server --requirepass hunter2",
        "redis-server --requirepass ***",
    );
    redacts(
        "labels: {a: b, api.token: hunter2, c: d}",
        "labels: {a: b, api.token: ***, c: d}",
    );
    leaves("docker login --password-stdin registry.example.com");
    leaves("docker stack deploy --with-registry-auth -c stack.yml");
    leaves("tool --token-file /run/token");
    leaves("tool --password");
    leaves("tool --password\nnext line");
}

#[test]
fn takes_out_the_keys_of_encrypted_overlays() {
    redacts(
        "Failed Adding rSA{SPI: 0x58dadc77, Aead: {Name: rfc4106(gcm(aes)), Key: 0x49082be5d177, ICV length: 64}}",
        "Failed Adding rSA{SPI: 0x58dadc77, Aead: {Name: rfc4106(gcm(aes)), Key: 0x***, ICV length: 64}}",
    );
    leaves("Key: 0x");
}

#[test]
fn takes_out_private_keys() {
    redacts(
        "a\n-----BEGIN EC PRIVATE KEY-----\nkek-version: 1\n\nMHc+/=\n-----END EC PRIVATE KEY-----\nb",
        "a\n-----BEGIN EC PRIVATE KEY-----***\n\n\n\n-----END EC PRIVATE KEY-----\nb",
    );
    redacts(
        r#"{"k":"-----BEGIN PRIVATE KEY-----\nMHc\n-----END PRIVATE KEY-----\n"}"#,
        r#"{"k":"-----BEGIN PRIVATE KEY-----***-----END PRIVATE KEY-----\n"}"#,
    );
    redacts(
        r#"{"k":"-----BEGIN PRIVATE KEY-----\nMHc"}"#,
        r#"{"k":"-----BEGIN PRIVATE KEY-----***"}"#,
    );
    redacts(
        "-----BEGIN PRIVATE KEY-----\nMHc\nMHd\nAug  2 10:11:12 h x: y",
        "-----BEGIN PRIVATE KEY-----***\n\n\nAug  2 10:11:12 h x: y",
    );
    redacts(
        "KEY=-----BEGIN PRIVATE KEY-----\nMHc\n-----END PRIVATE KEY-----\nb",
        "KEY=-----BEGIN PRIVATE KEY-----***\n\n-----END PRIVATE KEY-----\nb",
    );
    leaves("-----BEGIN CERTIFICATE-----\nMIIB\n-----END CERTIFICATE-----");
}

#[test]
fn takes_out_passwords_of_urls() {
    redacts(
        "proxy http://user:pa@ss@host:3128/x",
        "proxy http://***@host:3128/x",
    );
    redacts("https://ghp_0123@github.com", "https://***@github.com");
    redacts(r#""amqp://u:p@h""#, r#""amqp://***@h""#);
    redacts("amqp://u:p/a@h", "amqp://***@h");
    redacts("amqp://u:two: words@h/x", "amqp://***@h/x");
    redacts(
        "DSN=user:hunter2@tcp(db:3306)/app",
        "DSN=user:***@tcp(db:3306)/app",
    );
    redacts(
        "http_proxy=u:hunter2@proxy:3128",
        "http_proxy=u:***@proxy:3128",
    );
    redacts(
        "mail=${MAIL:-admin@example.com}",
        "mail=${MAIL:-***@example.com}",
    );
    for text in [
        "ssh://root@host",
        "http://host/a@b:c",
        "tcp://10.0.0.1:2377",
        "http://host me@home",
        "tcp://host:2377: refused for me@home",
        "curl http://host:$PORT && mail me@home",
        "://",
        "http://h\\nx@y",
        "http://host:8080/a@b",
        "registry.example.com/app:v1@sha256:0123",
    ] {
        leaves(text);
    }
}

#[test]
fn takes_out_the_values_of_secret_names() {
    redacts("login password=hunter2 failed", "login password=*** failed");
    redacts("password=\"hunter 2\" x", "password=\"***\" x");
    redacts("password='hunter 2' x", "password='***' x");
    redacts("-e 'DB_PASSWORD=hunter 2' x", "-e 'DB_PASSWORD=***' x");
    redacts(
        "{Action=login, token=abc, x=1}",
        "{Action=login, token=***, x=1}",
    );
    redacts(
        "[DB_PASSWORD=hunter2 PATH=/bin]",
        "[DB_PASSWORD=*** PATH=/bin]",
    );
    redacts("GET /x?token=abc", "GET /x?token=***");
    redacts("api_key = abc", "api_key = ***");
    redacts("server=db;pwd=hunter2", "server=db;pwd=***");
    redacts(
        "ALTER USER x PASSWORD 'hunter 2'",
        "ALTER USER x PASSWORD '***'",
    );
    redacts("-H 'X-Api-Key: hunter2' x", "-H 'X-Api-Key: ***");
    redacts("DB_PASSWORD: hunter 2\nx: 1", "DB_PASSWORD: ***\nx: 1");
    redacts("  - password: \"a\"", "  - password: \"***\"");
    redacts("sent X-Registry-Auth: eyJ1 z", "sent X-Registry-Auth: ***");
    redacts("> Authorization: Basic dXNlcg==", "> Authorization: ***");
}

#[test]
fn takes_secrets_out_of_json_and_leaves_it_json() {
    for (text, wanted) in [
        (
            r#"{"auth": "dXNlcjpw", "x": 1}"#,
            r#"{"auth": "***", "x": 1}"#,
        ),
        (
            r#"{"Env":["DB_PASSWORD=hunter 2","PATH=/bin"]}"#,
            r#"{"Env":["DB_PASSWORD=***","PATH=/bin"]}"#,
        ),
        (r#"["TOKEN=a\"b\\","x"]"#, r#"["TOKEN=***","x"]"#),
        (r#"["x TOKEN=a\\\"b"]"#, r#"["x TOKEN=***\"b"]"#),
        (
            r#"["{\"password\":\"a\\\"b\",\"x\":1}"]"#,
            r#"["{\"password\":\"***\",\"x\":1}"]"#,
        ),
        (
            r#"["[\"A_TOKEN=x y\",\"B=z\"]"]"#,
            r#"["[\"A_TOKEN=***\",\"B=z\"]"]"#,
        ),
        (
            r#"{"Password":"","auth":null,"token":5}"#,
            r#"{"Password":"","auth":null,"token":5}"#,
        ),
        (
            r#"["x TOKEN=","y",",TOKEN=",{"z":1}]"#,
            r#"["x TOKEN=","y",",TOKEN=",{"z":1}]"#,
        ),
        (
            r#"["a=b\npassword=c\nd=e"]"#,
            r#"["a=b\npassword=***\nd=e"]"#,
        ),
    ] {
        redacts(text, wanted);
        assert!(serde_json::from_str::<Value>(wanted).is_ok(), "{wanted}");
    }
}

#[test]
fn nothing_is_missed_in_the_lines_that_are_skipped() {
    let samples = [
        include_str!("../../corpus/secrets.txt"),
        include_str!("../../corpus/harmless.txt"),
    ];
    let lines: Vec<_> = samples
        .iter()
        .flat_map(|text| text.lines())
        .map(|line| line.replace('⏎', "\n"))
        .collect();

    let mut mutator = Mutator::new(11);
    for round in 0..10_000 {
        let sample = lines[round % lines.len()].replace("§", "hunter2hunter2hunter2hunter2hunter2");
        let text = format!("nothing here\n{}\nnor: here\n", mutator.mutated(&sample));

        let without_skipping = redact_parts(&text, std::iter::once(0..text.len()));
        assert_eq!(redact_once(&text), without_skipping, "{text}");
    }
}

/// A rule that scans to the start or the end of the line for each match would take quadratic time on these inputs.
#[test]
fn the_time_is_linear_in_the_length_of_the_text() {
    let shapes = [
        "://a:b",
        "eyJ.",
        "--password x ",
        "password=\"\" ",
        "- -p x ",
        "\"a\":\"b\",",
        "pwd: {x ",
        "a:b@",
        "-----BEGIN ",
        "Keys:[1 ",
        "PASSWORD ''",
        "password \\\\\"",
        "<password>",
        "map[password:",
        "login x password y ",
        "x:1234:y:z:",
        "\"value\":",
        "hooks/a ",
        "AKIA-",
        "$6$a",
        "name=\"x\">",
        "echo a ",
        "password: |\n  ",
        "user a password b ",
        "-a.b_",
        "10:1:\n",
        " ",
    ];
    for shape in shapes {
        swarm_fuzz::assert_linear(shape, |text| drop(std::hint::black_box(redact(text))));
    }
}

#[test]
fn takes_out_shapes_of_other_tools() {
    redacts(
        "labels map[password:hunter2 user:x]",
        "labels map[password:*** user:x]",
    );
    redacts(
        "config {Password:hunter2 User:x}",
        "config {Password:*** User:x}",
    );
    redacts(
        r#"{"name":"DB_PASSWORD","value":"hunter2"}"#,
        r#"{"name":"DB_PASSWORD","value":"***"}"#,
    );
    redacts(
        "- name: DB_PASSWORD\n  value: hunter2\n",
        "- name: DB_PASSWORD\n  value: ***\n",
    );
    redacts(
        r#"{"c":"db:\n  password: hunter2\n  x: 1"}"#,
        r#"{"c":"db:\n  password: ***\n  x: 1"}"#,
    );
    redacts(
        r#"{"encrypt": "pUqJrVyVRj5jsiYEkM/tFQYfWyJIv4s3XkvDwy7Cu5s="}"#,
        r#"{"encrypt": "***"}"#,
    );
    redacts(
        "db.example.com:5432:app:bob:hunter2",
        "db.example.com:5432:app:bob:***",
    );
    redacts(
        "machine example.com login bob password hunter2",
        "machine example.com login bob password ***",
    );
    redacts("tool --user root:hunter2 -v", "tool --user root:*** -v");
    redacts(
        "https://hooks.slack.com/services/T0/B0/abc",
        "https://hooks.slack.com/services/***",
    );
    redacts("key sk-0123456789abcdefghijkl end", "key *** end");
    redacts("<password>hunter2</password>", "<password>***</password>");
    redacts("DB_PW=hunter2 DBPASS=hunter2", "DB_PW=*** DBPASS=***");
    for text in [
        "image: registry.example.com/auth:1.2",
        "02:42:c0:00:02:02 fe80::42:c0ff:fe00:202 2001:4860:4860:0:8888",
        "docker run --user app:staff x",
        "level=error msg=\"fatal task error\" error=\"invalid token: expired\"",
        "docker service create --name value x",
        "{Name:web Image:nginx:1.25}",
    ] {
        leaves(text);
    }
}

#[test]
fn leaves_harmless_text_unchanged() {
    for text in [
        "time=\"2026-08-02T10:11:12Z\" level=info msg=\"x\" module=node/agent node.id=abc session.id=def",
        "key=value KEYS public key: abc --token, in prose; PATH=/bin, password= token",
        "agent: session failed: invalid token: expired",
        r#"{"SecretID":"abc","SecretName":"db_password","PublicKey":"abc","Key":"abc","Secrets":["a"]}"#,
        "POSTGRES_PASSWORD_FILE=/run/secrets/db",
        "auth=none password=${DB_PASSWORD} token==x",
        "PWD=/root swarm-node.key: no decryption key for record",
        "kernel.keys.maxkeys = 200",
    ] {
        leaves(text);
    }
}

/// Returns fewer than `limit` random pieces, most of which mean something in JSON or in a shell.
fn random_text(mutator: &mut Mutator, limit: usize) -> String {
    const PIECES: &[&str] = &[
        "a", " ", "\"", "\\", "\\\\", "\n", "é", "=", ":", "x=1", ",", "'", "}", "]", "&", "/bin",
        "\\\"", "\\n",
    ];
    (0..mutator.below(limit))
        .map(|_| PIECES[mutator.below(PIECES.len())])
        .collect()
}

/// Generates JSON that is nested in JSON strings. Each secret in it contains `hunter2`.
fn generate_nested_json(mutator: &mut Mutator) -> String {
    let before = random_text(mutator, 4);
    let after = random_text(mutator, 4);
    let entry = format!("DB_PASSWORD={before}hunter2{after}");
    let mut value = serde_json::json!({
        "Env": [random_text(mutator, 4), entry, random_text(mutator, 4)],
        random_text(mutator, 3): random_text(mutator, 3),
        "auth": format!("{}hunter2", random_text(mutator, 3)),
        "n": [random_text(mutator, 4), {"identitytoken": format!("hunter2{}", random_text(mutator, 3))}],
        "url": "http://u:hunter2@h/",
        "log": "x password=hunter2 y",
    });

    for _ in 0..mutator.below(3) {
        value = serde_json::json!([value.to_string(), "x"]);
    }
    value.to_string()
}

#[test]
fn finds_secrets_in_strings_within_strings() {
    let mut mutator = Mutator::new(3);
    for _ in 0..5_000 {
        let text = generate_nested_json(&mut mutator);
        let once = redact(&text);
        assert!(!once.contains("hunter2"), "{text}\n{once}");
        assert!(
            serde_json::from_str::<Value>(&once).is_ok(),
            "{text}\n{once}"
        );
        assert_eq!(redact(&once), once, "{text}");
    }
}

#[test]
fn mutated_input_is_redacted_once_and_json_stays_valid() {
    let seeds = [
        r#"{"Env":["DB_PASSWORD=hun\"ter\\2","U=http://u:p@h/","P=é"],"auth":"a=b","n":{"token":"x\\\\"}}"#,
        r#"["{\"A_KEY\":\"b\\\"c\",\"e\":[\"TOKEN=a\\\\b\\n\"]}","SWMTKN-1-a-b -----BEGIN PRIVATE KEY-----\nAA\n"]"#,
        "x Keys:[[37 252 1] [2 3]] password=\"a b\\\" c\" -----BEGIN PRIVATE KEY-----\nAA\n-----END PRIVATE KEY-----",
        "> Authorization: Basic 'x' secret = 'y z'\n- password: \"\\\\\" https://a:b@c é=é",
    ];
    let mut mutator = Mutator::new(7);
    for round in 0..swarm_harness::sweep::rounds(20_000) {
        let text = mutator.mutated(seeds[round % seeds.len()]);
        let once = redact(&text);
        assert_eq!(redact(&once), once, "{text}");
        if serde_json::from_str::<Value>(&text).is_ok() {
            assert!(
                serde_json::from_str::<Value>(&once).is_ok(),
                "{text}\n{once}"
            );
        }
    }
}
