//! Data that a program refuses: of another version, damaged, or not its own.

use super::LastWords;
use super::command::{Command, SHOW_MOUNTS};

pub(super) const CAUSES: &[LastWords] = &[
    LastWords {
        patterns: &["Upgrade after a crash is not supported"],
        name: &[],
        state: "its data was written by an older version of MariaDB, which was killed before it had stopped",
        text: "return to the image of the old version, let that start and stop completely, then use the new one; give it time to \
               stop (stop_grace_period)",
        command: Command::EarlierImage,
    },
    LastWords {
        patterns: &[
            "Invalid MySQL server upgrade",
            "cannot upgrade a node from version",
            "It is required to upgrade to the latest",
        ],
        name: &[],
        state: "its data was written by a version that is too old for its image",
        text: "return to the image of the version that wrote the data, then upgrade by one major version at a time",
        command: Command::EarlierImage,
    },
    LastWords {
        patterns: &["required feature flag not enabled"],
        name: &[("Feature flags: `", "`")],
        state: "its data comes from an older RabbitMQ, which had not enabled the feature flag NAME that this version requires",
        text: "return to the image of the old version, run rabbitmqctl enable_feature_flag all there, then upgrade",
        command: Command::EarlierImage,
    },
    LastWords {
        patterns: &["schema version does not align with the server version"],
        name: &[],
        state: "the data of Portainer has another version than its image",
        text: "use the image of the version that wrote the data; a tag such as latest may be an older image on this node",
        command: Command::EarlierImage,
    },
    LastWords {
        patterns: &["reading the append only file"],
        name: &[],
        state: "the append-only file of Redis is damaged, as after a crash or on a full disk",
        text: "copy the data folder, then repair the file with redis-check-aof --fix; the last changes are lost",
        command: Command::None,
    },
    LastWords {
        patterns: &[
            "could not locate a valid checkpoint record",
            "could not locate required checkpoint record",
        ],
        name: &[],
        state: "PostgreSQL cannot recover its data, as after two servers used one folder, or after an incomplete copy",
        text: "stop the service and copy its data folder first, then restore a backup; pg_resetwal makes it start with \
               inconsistent data",
        command: Command::Line("docker service scale SERVICE=0"),
    },
    LastWords {
        patterns: &["No snapshot found, but there are log entries"],
        name: &[],
        state: "ZooKeeper has log entries without a snapshot, as after an upgrade from 3.4",
        text: "set snapshot.trust.empty=true in zoo.cfg (ZOO_CFG_EXTRA) until it has written a snapshot, then remove it",
        command: Command::Line(
            "docker service update --env-add ZOO_CFG_EXTRA=snapshot.trust.empty=true SERVICE",
        ),
    },
    LastWords {
        patterns: &["Was the raft log corrupted, truncated, or lost?"],
        name: &[],
        state: "its data is older than the other members of its etcd cluster know, as after a lost or restored volume",
        text: "remove it with etcdctl member remove, add it again, and start it with an empty data folder and \
               --initial-cluster-state existing",
        command: Command::None,
    },
    LastWords {
        patterns: &["Could not acquire change log lock", "Waiting for changelog lock"],
        name: &[],
        state: "a task was killed while it changed the schema of the database, and its lock remained",
        text: "check that no other task changes the schema, then remove the lock in the database (UPDATE DATABASECHANGELOGLOCK SET \
               LOCKED = FALSE, or liquibase release-locks)",
        command: Command::None,
    },
    LastWords {
        patterns: &["has invalid permissions", "has wrong ownership", "has group or world access"],
        name: &[("directory \"", "\""), ("key file \"", "\"")],
        state: "PostgreSQL refuses NAME, which belongs to another user or may be read by others",
        text: "give a data folder to the user of the image with mode 0700; mount a secret with the uid of that user and mode 0400",
        command: Command::None,
    },
    LastWords {
        patterns: &[
            "Unable to create mmap-ed active query log",
            "GF_PATHS_DATA=*is not writable",
            "Cannot write to /var/solr",
        ],
        name: &[],
        state: "its user may not write to its data folder",
        text: "give the folder to the user of the image: 65534 for Prometheus, 472 for Grafana, 8983 for Solr",
        command: Command::OwnMount,
    },
    LastWords {
        patterns: &["Error when reading *: eacces"],
        name: &[("when reading ", ": ")],
        state: "its user may not read NAME",
        text: "give the file to the user of rabbitmq (999, in alpine images 100) with mode 0400",
        command: Command::OwnMount,
    },
    LastWords {
        patterns: &["Error initializing listener of type tcp*address already in use"],
        name: &[],
        state: "Vault opens its port twice: its image reads all files in /vault/config, besides the one in the command",
        text: "start it with the argument server alone, or mount its configuration in another folder",
        command: Command::Line("docker service inspect --pretty SERVICE"),
    },
    LastWords {
        patterns: &["cannot load certificate \"", "unable to stat SSL certificate from file '"],
        name: &[("certificate \"", "\""), ("from file '", "'")],
        state: "it cannot read its certificate NAME",
        text: "mount the certificate under that name (target of the secret or config in the stack file)",
        command: Command::Line(
            "docker service inspect --format '{{json .Spec.TaskTemplate.ContainerSpec.Secrets}}' SERVICE",
        ),
    },
    LastWords {
        patterns: &["is not in the form of topic-partition"],
        name: &[("Found directory ", ",")],
        state: "the data folder of Kafka has a folder that is not its own, NAME",
        text: "a new file system has lost+found: mount a folder below it, or set log.dirs to one",
        command: SHOW_MOUNTS,
    },
    LastWords {
        patterns: &["No `meta.properties` found in"],
        name: &[("found in ", " ")],
        state: "the data folder of Kafka, NAME, was never formatted",
        text: "check that its volume is mounted there; for a new server let the start script of the image format it, with CLUSTER_ID set",
        command: Command::None,
    },
    LastWords {
        patterns: &["found backend type fs, expected xl"],
        name: &[],
        state: "its data has the old format of a single disk, which this version of MinIO does not read",
        text: "return to the image that wrote the data (the last one is of June 2022), copy the buckets to a new server with mc mirror, and \
               use that",
        command: Command::EarlierImage,
    },
    LastWords {
        patterns: &["WiredTiger.wt: handle-open: open: Operation not permitted"],
        name: &[],
        state: "MongoDB may not open its data, which belongs to another user or is on a file system without the rights of Linux",
        text: "give the folder to the user of the image (999), and keep it on a local disk with ext4 or XFS, not on CIFS or a folder of \
               the host of a virtual machine",
        command: Command::Line("findmnt -T FOLDER; ls -ln FOLDER"),
    },
    LastWords {
        patterns: &["system ID mismatch, node "],
        name: &[("mismatch, node ", " ")],
        state: "the data of NAME belongs to another PostgreSQL cluster than its scope in the store of Patroni",
        text: "if its data is the right one, remove the old entry with patronictl remove; else empty its data folder, so that it is copied \
               from the leader",
        command: Command::None,
    },
    LastWords {
        patterns: &["timeout_waiting_for_tables"],
        name: &[],
        state: "it waits for the nodes of its RabbitMQ cluster that stopped after it",
        text: "start all nodes of the cluster at the same time; if one of them is lost, run rabbitmqctl force_boot on this one",
        command: Command::None,
    },
    LastWords {
        patterns: &["failed opening store*invalid database"],
        name: &[],
        state: "the database of Portainer is damaged",
        text: "stop the service and copy its data folder first, then restore portainer.db from a backup",
        command: Command::Line("docker service scale SERVICE=0"),
    },
];
