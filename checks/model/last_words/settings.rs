//! Settings, files and limits with which a program does not start.

use super::LastWords;
use super::command::{Command, SHOW_MOUNTS};

const MOUNT_POINT: &str = "it cannot replace a file or folder that is a mount point";
const MOUNT_PARENT: &str = "mount the parent folder instead, or mount the file at another path and let the command copy it before the program starts";

pub(super) const CAUSES: &[LastWords] = &[
    LastWords {
        patterns: &["unable to allocate file descriptor table"],
        name: &[],
        state: "its limit of open files is so high that the table for them does not fit into memory",
        text: "set a limit of open files for the service; engines whose unit has LimitNOFILE=infinity pass on a limit of a billion",
        command: Command::Line("docker service update --ulimit-add nofile=65536:65536 SERVICE"),
    },
    LastWords {
        patterns: &["CgroupInfo.getMountPoint()", "jdk.internal.platform.cgroupv2."],
        name: &[],
        state: "the Java in its image is too old for the control groups of the node's kernel",
        text: "use an image with a newer release of its Java; until then, let Java ignore the control groups and set the size of its \
               heap (-Xmx)",
        command: Command::Line(
            "docker service update --env-add JAVA_TOOL_OPTIONS=-XX:-UseContainerSupport SERVICE",
        ),
    },
    LastWords {
        patterns: &["insufficient memory for the Java Runtime Environment", "os::commit_memory("],
        name: &[],
        state: "Java gets no memory for its heap",
        text: "lower -Xmx and -Xms below the free memory of the node and the memory limit of the service",
        command: Command::Line("free -m"),
    },
    LastWords {
        patterns: &["JavaScript heap out of memory"],
        name: &[],
        state: "the heap of Node.js is too small",
        text: "raise it, and keep the memory limit of the service above it",
        command: Command::Line(
            "docker service update --env-add NODE_OPTIONS=--max-old-space-size=2048 SERVICE",
        ),
    },
    LastWords {
        patterns: &["digital envelope routines::unsupported"],
        name: &[],
        state: "it uses an old algorithm that OpenSSL 3 in its image does not provide",
        text: "update the program or its build tools, use an image with Node.js 16, or allow old algorithms",
        command: Command::Line(
            "docker service update --env-add NODE_OPTIONS=--openssl-legacy-provider SERVICE",
        ),
    },
    LastWords {
        patterns: &["cannot open shared object file: Permission denied"],
        name: &[],
        state: "SELinux does not let it read the files of its own image",
        text: "label the data root of the engine again, as after it was moved to another folder (semanage fcontext -a -e /var/lib/docker \
               FOLDER comes first there), and install container-selinux",
        command: Command::Line("restorecon -RF /var/lib/docker"),
    },
    LastWords {
        patterns: &["version `GLIBC_*' not found", "version `GLIBCXX_*' not found"],
        name: &[("version `", "'")],
        state: "its program was built for a newer C library than its image has (NAME)",
        text: "build the program on the base image with which it runs, or use a newer base image",
        command: Command::None,
    },
    LastWords {
        patterns: &["Error loading shared library ld-linux"],
        name: &[],
        state: "its program was built for glibc, and its image, such as Alpine, has musl",
        text: "build the program on the base image with which it runs, or use a base image with glibc, such as Debian",
        command: Command::None,
    },
    LastWords {
        patterns: &["can only run as pid 1"],
        name: &[],
        state: "its image has an init system of its own (s6), which must be the first process of the container",
        text: "remove init: true from the service, and \"init\" from daemon.json of the nodes",
        command: Command::Line("docker service update --init=false SERVICE"),
    },
    LastWords {
        patterns: &[" are set (but are exclusive)"],
        name: &[("oth ", " and ")],
        state: "both NAME and its _FILE variable are set, and its image takes only one of them",
        text: "remove the variable with the value, and keep the one with the path of the secret",
        command: Command::Line("docker service update --env-rm NAME SERVICE"),
    },
    LastWords {
        patterns: &["are for configuring a regular user and cannot be used for the root user"],
        name: &[],
        state: "its image creates the user root by itself, and refuses that name for a further user",
        text: "remove MYSQL_USER=root (MARIADB_USER=root), and set the password of root in MYSQL_ROOT_PASSWORD",
        command: Command::Line("docker service update --env-rm MYSQL_USER SERVICE"),
    },
    LastWords {
        patterns: &[
            "[Server] unknown variable '",
            "mysqld: unknown variable '",
            "mariadbd: unknown variable '",
        ],
        name: &[("unknown variable '", "'")],
        state: "its version of the database has no option NAME",
        text: "remove the option from the command or the configuration file; MySQL 8.4 has no default-authentication-plugin any more",
        command: Command::Line("docker service inspect --pretty SERVICE"),
    },
    LastWords {
        patterns: &["FATAL CONFIG FILE ERROR"],
        name: &[],
        state: "Redis refuses a line of its configuration",
        text: "correct the line that its log shows; an option without a value often comes from a variable that is not set",
        command: Command::None,
    },
    LastWords {
        patterns: &["You must accept the End-User License Agreement"],
        name: &[],
        state: "its image requires the variable ACCEPT_EULA",
        text: "read the license agreement; if you accept it, set the variable",
        command: Command::Line("docker service update --env-add ACCEPT_EULA=Y SERVICE"),
    },
    LastWords {
        patterns: &["This program requires a machine with at least"],
        name: &[("at least ", ".")],
        state: "it requires NAME, and its memory limit or the node has less",
        text: "raise the memory limit of the service, or constrain it to nodes with more memory",
        command: Command::Line("docker service update --limit-memory 4G SERVICE"),
    },
    LastWords {
        patterns: &["MINIO_ROOT_PASSWORD length at least", "Invalid credentials*MINIO_ROOT"],
        name: &[],
        state: "the user or password of MinIO is too short",
        text: "set MINIO_ROOT_USER to at least 3 characters and MINIO_ROOT_PASSWORD to at least 8",
        command: Command::None,
    },
    LastWords {
        patterns: &["value of \"elastic\" is forbidden"],
        name: &[],
        state: "Kibana may not connect as the user elastic",
        text: "set a password for the user kibana_system in Elasticsearch (elasticsearch-reset-password -u kibana_system), and let Kibana \
               connect with it",
        command: Command::Line(
            "docker service update --env-add ELASTICSEARCH_USERNAME=kibana_system SERVICE",
        ),
    },
    LastWords {
        patterns: &["inter.broker.listener.name must be a listener name defined in advertised.listeners"],
        name: &[],
        state: "the listener between the brokers of Kafka is not one of the advertised listeners",
        text: "add the listener that inter.broker.listener.name names to advertised.listeners, with an address that the other \
               brokers reach",
        command: Command::None,
    },
    LastWords {
        patterns: &["myid file is missing"],
        name: &[],
        state: "this server of ZooKeeper has no number",
        text: "set ZOO_MY_ID to its number in ZOO_SERVERS; an own configuration needs the file myid in its data folder",
        command: Command::Line("docker service update --env-add ZOO_MY_ID=1 SERVICE"),
    },
    LastWords {
        patterns: &[
            "nginx: [emerg] unknown directive",
            "nginx: [emerg] invalid",
            "nginx: [emerg] unexpected",
        ],
        name: &[(" in ", " ")],
        state: "nginx refuses its configuration at NAME",
        text: "correct the line that its log names; where a config is a template, check that each variable in it is set",
        command: Command::None,
    },
    LastWords {
        patterns: &["Sentinel config file * is not writable"],
        name: &[("config file ", " ")],
        state: "Redis Sentinel stores its state in NAME and cannot write to that file",
        text: "configs and secrets are always read-only: let the command copy the file to a volume at the first start, and \
               start Sentinel with the copy; the user of the image must own the copy and its folder",
        command: Command::None,
    },
    LastWords {
        patterns: &["Unable to parse * to a broker endpoint"],
        name: &[("Unable to parse ", " ")],
        state: "Kafka cannot parse its listener NAME",
        text: "write each listener as LISTENER://HOST:PORT without quotes, and check that each variable in it is set",
        command: Command::None,
    },
    LastWords {
        patterns: &["Each listener must have a different"],
        name: &[],
        state: "two listeners of Kafka have the same port or name",
        text: "give each listener a unique name and port",
        command: Command::None,
    },
    LastWords {
        patterns: &["Caused by: java.nio.file.FileSystemException: *Device or resource busy"],
        name: &[],
        state: MOUNT_POINT,
        text: MOUNT_PARENT,
        command: SHOW_MOUNTS,
    },
];

/// Errors that a program may also survive.
pub(super) const COMMON: &[LastWords] = &[
    LastWords {
        patterns: &["database is locked"],
        name: &[],
        state: "another task uses its SQLite database, or the database is on a network file system",
        text: "run one task, let updates stop the old one first, and keep the database on a local disk; for several tasks configure a \
               database server",
        command: Command::Line("docker service update --update-order stop-first SERVICE"),
    },
    LastWords {
        patterns: &[
            "read /*: is a directory",
            "EISDIR: illegal operation on a directory",
            "Is a directory: '/",
        ],
        name: &[("read ", ":"), ("open '", "'"), ("directory: '", "'")],
        state: "NAME is a folder in its container and should be a file",
        text: "the file did not exist when its path was mounted, and a folder was created in its place: remove the folder on the node, \
               and put the file there, or make the file a config of the stack",
        command: SHOW_MOUNTS,
    },
    LastWords {
        patterns: &[
            "can't open config file '*No such file",
            "open /*: no such file or directory",
            "no such file or directory, open '/",
            "No such file or directory: '/",
            "FileNotFoundException: /*(No such file or directory)",
        ],
        name: &[
            ("open config file '", "'"),
            ("directory, open '", "'"),
            ("directory: '", "'"),
            ("FileNotFoundException: ", " "),
            ("open ", ":"),
        ],
        state: "the file NAME does not exist in its container",
        text: "mount it under that path: as a config of the stack, or from a folder that each node has; a secret is in /run/secrets \
               unless its target is another path",
        command: SHOW_MOUNTS,
    },
    LastWords {
        patterns: &["Cannot find module '", "No module named '"],
        name: &[("find module '", "'"), ("module named '", "'")],
        state: "its container has no module NAME",
        text: "if a volume or folder is mounted over the folder of the program, it hides the files of the image: remove the mount; else \
               add the module to the image, and build it again",
        command: SHOW_MOUNTS,
    },
    LastWords {
        patterns: &["certificate signed by unknown authority", "unable to get local issuer certificate"],
        name: &[],
        state: "it does not trust the certificate of a server to which it connects",
        text: "add the CA of that server to the image, or mount it as a config and name it in the settings of the program (SSL_CERT_FILE, \
               NODE_EXTRA_CA_CERTS)",
        command: Command::None,
    },
    LastWords {
        patterns: &["certificate has expired"],
        name: &[],
        state: "the certificate of a server to which it connects is expired by the clock of the node",
        text: "compare the clock of the node with the dates of that certificate, and renew the certificate",
        command: Command::Line("timedatectl"),
    },
    LastWords {
        patterns: &["too many clients already", "Too many connections"],
        name: &[],
        state: "the database server accepts no further connection",
        text: "limit the connections of each task (its pool, times the number of tasks), or raise max_connections of the server",
        command: Command::None,
    },
    LastWords {
        patterns: &["AccessDeniedException: /"],
        name: &[("AccessDeniedException: ", "\" :,")],
        state: "its user has no access to NAME",
        text: "give the user of the image the folder that is mounted there (chown on the node; 1000 for Elasticsearch and NiFi), or set \
               the user that owns it",
        command: Command::OwnMount,
    },
    LastWords {
        patterns: &["cannot rename *esource busy", "can't move *esource busy", "cannot move *esource busy"],
        name: &[],
        state: MOUNT_POINT,
        text: MOUNT_PARENT,
        command: SHOW_MOUNTS,
    },
];
