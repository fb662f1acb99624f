//! Programs that advertise addresses as NiFi does, each with its own settings.

mod advertising;
mod akka;
mod cassandra;
mod clickhouse;
mod consul;
mod etcd;
mod galera;
mod hazelcast;
mod kafka;
mod keycloak;
mod milvus;
mod minio;
mod mongodb;
mod nomad;
mod patroni;
mod rabbitmq;
mod redis;
mod search;
mod spark;
mod spring_cloud;
mod temporal;
mod vault;
mod vernemq;
mod zookeeper;

use super::program::{host_of, port_of};
pub(super) use advertising::{
    ALERTMANAGER, COCKROACHDB, EMQX, LOKI, MIMIR, NATS, NEO4J, SOLR, TEMPO,
};
pub(super) use akka::AKKA;
pub(super) use cassandra::{CASSANDRA, SCYLLADB};
pub(super) use clickhouse::CLICKHOUSE;
pub(super) use consul::CONSUL;
pub(super) use etcd::ETCD;
pub(super) use galera::GALERA;
pub(super) use hazelcast::HAZELCAST;
pub(super) use kafka::KAFKA;
pub(super) use keycloak::KEYCLOAK;
pub(super) use milvus::MILVUS;
pub(super) use minio::MINIO;
pub(super) use mongodb::MONGODB;
pub(super) use nomad::NOMAD;
pub(super) use patroni::PATRONI;
pub(super) use rabbitmq::RABBITMQ;
pub(super) use redis::REDIS;
pub(super) use search::{CRATEDB, ELASTICSEARCH, OPENSEARCH};
pub(super) use spark::SPARK;
pub(super) use spring_cloud::SPRING_CLOUD;
pub(super) use temporal::TEMPORAL;
pub(super) use vault::VAULT;
pub(super) use vernemq::VERNEMQ;
pub(super) use zookeeper::ZOOKEEPER;

/// The hosts in a list such as `a:1,b:2` or `["a", "b"]`, without wildcards and loopback.
fn parse_hosts(list: &str) -> Vec<String> {
    let parts = list
        .split([',', ' ', '[', ']', '"'])
        .map(|part| host_of(part).to_owned());
    parts.filter(|host| is_peer_host(host)).collect()
}

/// Host and port of `http://host:port`.
fn url_host_and_port(url: &str) -> (&str, Option<u16>) {
    let rest = url
        .trim()
        .split_once("://")
        .map_or(url.trim(), |(_, rest)| rest);
    let authority = rest.split('/').next().unwrap_or_default();
    (host_of(authority), port_of(authority))
}

/// Whether the host can identify a peer: it is not blank, a wildcard or loopback.
fn is_peer_host(host: &str) -> bool {
    !host.is_empty() && !is_wildcard(host) && !is_loopback(host)
}

fn is_wildcard(host: &str) -> bool {
    matches!(host, "0.0.0.0" | "::" | "*")
}

fn is_loopback(host: &str) -> bool {
    crate::host_name::is_loopback(host)
}

#[cfg(test)]
mod tests {
    use crate::app::program::{Config, Program};
    use crate::app::settings::Settings;

    fn config(program: &str, env: &[(&str, &str)], args: &[&str]) -> Config {
        let program = Program::named(program).unwrap();
        let args: Vec<String> = args.iter().map(|arg| (*arg).to_owned()).collect();
        let settings =
            Settings::from_env_and_args(env.iter().copied(), &args, &|name| program.wants(name));
        (program.read)(&settings, None)
    }

    fn binds(config: &Config) -> Vec<&str> {
        config
            .endpoints
            .iter()
            .filter_map(|endpoint| endpoint.bind.as_ref())
            .map(|host_setting| host_setting.host.as_str())
            .collect()
    }

    fn advertises(config: &Config) -> Vec<&str> {
        config
            .endpoints
            .iter()
            .filter_map(|endpoint| endpoint.advertise.as_ref())
            .map(|host_setting| host_setting.host.as_str())
            .collect()
    }

    #[test]
    fn an_ensemble_is_read_in_each_of_its_spellings() {
        for (name, list, id) in [
            (
                "ZOO_SERVERS",
                "server.1=0.0.0.0:2888:3888;2181 server.2=zoo2:2888:3888;2181",
                "ZOO_MY_ID",
            ),
            (
                "ZOO_SERVERS",
                "0.0.0.0:2888:3888::1,zoo2:2888:3888::2",
                "ZOO_SERVER_ID",
            ),
            (
                "ZOOKEEPER_SERVERS",
                "0.0.0.0:2888:3888;zoo2:2888:3888",
                "ZOOKEEPER_SERVER_ID",
            ),
        ] {
            let config = config("zookeeper", &[(name, list), (id, "1")], &[]);
            assert_eq!(
                (binds(&config), advertises(&config)),
                (vec!["0.0.0.0"], vec!["zoo2"]),
                "{list}"
            );
            assert!(config.clustered && config.peers == ["zoo2"], "{config:?}");
        }
    }

    #[test]
    fn a_sentinel_announces_its_address_in_a_variable_or_in_its_file() {
        assert_eq!(
            advertises(&config(
                "redis",
                &[("REDIS_SENTINEL_ANNOUNCE_IP", "s1")],
                &[]
            )),
            ["s1"]
        );
        let redis = Program::named("redis").unwrap();
        let mut settings = Settings::default();
        let text = "sentinel announce-ip \"127.0.0.1\"\nsentinel announce-port 5000\n";
        settings.add_file("/sentinel.conf", text, &|name| redis.wants(name));
        settings.add_file("/etc/redis/redis.conf", "bind 127.0.0.1\n", &|name| {
            redis.wants(name)
        });
        let config = (redis.read)(&settings, None);
        assert!(binds(&config).is_empty(), "{config:?}");
        assert_eq!(
            (advertises(&config), config.endpoints[0].port),
            (vec!["127.0.0.1"], Some(5000))
        );
    }

    #[test]
    fn an_entry_of_zookeeper_that_is_not_its_own_is_for_others() {
        let list = "server.1=0.0.0.0:2888:3888 server.2=zoo2:2888:3888";
        let config = config(
            "zookeeper",
            &[("ZOO_SERVERS", list), ("ZOO_MY_ID", "2")],
            &[],
        );
        assert_eq!(
            (binds(&config), advertises(&config)),
            (vec!["zoo2"], vec!["0.0.0.0"])
        );
    }

    #[test]
    fn a_listener_for_the_host_beside_one_for_the_cluster_is_no_fault() {
        let both = "PLAINTEXT://kafka:9092,HOST://localhost:29092";
        assert_eq!(
            advertises(&config(
                "kafka",
                &[("KAFKA_ADVERTISED_LISTENERS", both)],
                &[]
            )),
            ["kafka"]
        );
        let alone = "PLAINTEXT://localhost:9092";
        assert_eq!(
            advertises(&config(
                "kafka",
                &[("KAFKA_ADVERTISED_LISTENERS", alone)],
                &[]
            )),
            ["localhost"]
        );
        let voters = config(
            "kafka",
            &[("KAFKA_CONTROLLER_QUORUM_VOTERS", "1@k1:9093,2@k2:9093")],
            &[],
        );
        assert_eq!(voters.peers, ["k1", "k2"]);
    }

    #[test]
    fn a_database_is_clustered_where_it_is_told_so() {
        let args = |line: &str| line.split(' ').map(str::to_owned).collect::<Vec<_>>();
        let read = |program: &str, env: &[(&str, &str)], line: &str| {
            let program = Program::named(program).unwrap();
            let settings = Settings::from_env_and_args(env.iter().copied(), &args(line), &|name| {
                program.wants(name)
            });
            (program.read)(&settings, None)
        };
        let redis = read(
            "redis",
            &[],
            "redis-server --bind 127.0.0.1 --cluster-enabled yes --cluster-announce-ip 10.0.1.7",
        );
        assert_eq!(
            (binds(&redis), advertises(&redis)),
            (vec!["127.0.0.1"], vec!["10.0.1.7"])
        );
        assert!(redis.clustered && !read("redis", &[], "redis-server --bind 127.0.0.1").clustered);
        let mongodb = read(
            "mongodb",
            &[],
            "mongod --replSet rs0 --bind_ip localhost,db1",
        );
        assert!(
            mongodb.clustered && binds(&mongodb) == ["localhost", "db1"],
            "{mongodb:?}"
        );
        assert!(!read("mongodb", &[], "mongod --bind_ip_all").clustered);
        let list = "mariadbd --wsrep-cluster-address=gcomm://db1,db2:4567?pc.wait_prim=no";
        let galera = read(
            "galera",
            &[("MARIADB_GALERA_NODE_ADDRESS", "localhost:4567")],
            list,
        );
        assert!(
            galera.clustered && galera.peers == ["db1", "db2"],
            "{galera:?}"
        );
        assert_eq!(advertises(&galera), ["localhost"]);
        assert!(!read("galera", &[], "mariadbd").clustered);
    }

    #[test]
    fn the_servers_of_minio_are_counted_out() {
        let minio = config(
            "minio",
            &[],
            &[
                "server",
                "--console-address",
                ":9001",
                "http://minio{1...3}/data",
            ],
        );
        assert_eq!(minio.peers, ["minio1", "minio2", "minio3"]);
        assert!(minio.clustered && minio.requirements.len() == 1);
        assert!(
            !config(
                "minio",
                &[("MINIO_SERVER_URL", "https://s3.example.com")],
                &["server", "/data"]
            )
            .clustered
        );
    }

    #[test]
    fn programs_with_one_option_for_each_purpose_are_read_by_a_list() {
        let args = ["start", "--join=db:26257", "--advertise-addr=db"];
        let cockroach = config("cockroachdb", &[], &args);
        assert!(
            cockroach.clustered && advertises(&cockroach) == ["db"],
            "{cockroach:?}"
        );
        let seeds = [
            ("EMQX_NODE__NAME", "emqx@mq"),
            ("EMQX_CLUSTER__STATIC__SEEDS", "[emqx@mq-1,emqx@mq-2]"),
        ];
        let emqx = config("emqx", &seeds, &[]);
        assert_eq!(
            (advertises(&emqx), emqx.peers.as_slice()),
            (vec!["mq"], &["mq-1".to_owned(), "mq-2".to_owned()][..])
        );
        let alone = config("alertmanager", &[], &["--cluster.advertise-address=:9094"]);
        assert!(
            !alone.clustered && advertises(&alone).is_empty(),
            "{alone:?}"
        );
        let routes = [
            "--cluster",
            "nats://0.0.0.0:6222",
            "--cluster_advertise",
            "localhost:6222",
            "--routes",
            "nats://q:6222",
        ];
        let nats = config("nats", &[], &routes);
        assert_eq!(
            (binds(&nats), advertises(&nats)),
            (vec!["0.0.0.0"], vec!["localhost"])
        );
    }

    #[test]
    fn akka_is_read_from_properties_and_from_variables() {
        let properties = "-Dakka.remote.artery.canonical.hostname=shop -Dakka.cluster.seed-nodes.0=akka://s@seed:25520";
        let by_property = config("akka", &[("JAVA_OPTS", properties)], &[]);
        let by_variable = config(
            "akka",
            &[
                ("CONFIG_FORCE_akka_remote_artery_canonical_hostname", "shop"),
                (
                    "CONFIG_FORCE_akka_cluster_seed__nodes_0",
                    "akka://s@seed:25520",
                ),
            ],
            &[],
        );
        for akka in [by_property, by_variable] {
            assert!(akka.clustered && akka.peers == ["seed"], "{akka:?}");
            assert_eq!(
                (binds(&akka), advertises(&akka)),
                (vec!["shop"], vec!["shop"])
            );
        }
        let names = crate::app::setting_names([("JAVA_OPTS", properties)], &[]);
        let found = Program::recognised("shop:3", names.iter().map(String::as_str), [].into_iter());
        assert_eq!(found.map(|program| program.name), Some("akka"));
    }

    #[test]
    fn arguments_count_as_variables_do() {
        let args = [
            "etcd",
            "--initial-cluster=a=http://a:2380,b=http://b:2380",
            "--listen-peer-urls",
            "http://a:2380",
        ];
        let config = config(
            "etcd",
            &[("ETCD_INITIAL_ADVERTISE_PEER_URLS", "http://localhost:2380")],
            &args,
        );
        assert_eq!(
            (binds(&config), advertises(&config)),
            (vec!["a"], vec!["localhost"])
        );
        assert!(config.clustered);
    }

    #[test]
    fn all_items_of_a_block_list_in_the_last_file_count() {
        for (name, key) in [
            ("elasticsearch", "discovery.seed_hosts"),
            ("patroni", "etcd3.hosts"),
        ] {
            let program = Program::named(name).unwrap();
            let mut settings = Settings::default();
            settings.add_file("/a.yml", &format!("{key}: old"), &|_| true);
            settings.add_file("/b.yml", &format!("{key}:\n- a\n- b"), &|_| true);
            assert_eq!((program.read)(&settings, None).peers, ["a", "b"]);
        }
    }

    #[test]
    fn a_spark_worker_does_not_bind_the_host_of_its_master() {
        let env = [("SPARK_MASTER_HOST", "spark1")];
        let master = ["spark-class", "org.apache.spark.deploy.master.Master"];
        let worker = ["spark-class", "org.apache.spark.deploy.worker.Worker"];
        assert_eq!(binds(&config("spark", &env, &master)), ["spark1"]);
        assert!(binds(&config("spark", &env, &worker)).is_empty());
    }
}
