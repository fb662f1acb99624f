# Two nodes of NiFi 2.x, ZooKeeper and a proxy. ../reference/nifi.md has the steps to deploy it.
version: "3.8"

x-environment: &environment
  NIFI_CLUSTER_IS_NODE: "true"
  NIFI_CLUSTER_NODE_PROTOCOL_PORT: "11443"
  NIFI_ZK_CONNECT_STRING: zookeeper1:2181
  NIFI_ELECTION_MAX_CANDIDATES: "2"
  NIFI_ELECTION_MAX_WAIT: 1 min
  NIFI_SENSITIVE_PROPS_KEY: ${NIFI_KEY:?}
  NIFI_JVM_HEAP_INIT: 512m
  NIFI_JVM_HEAP_MAX: 512m
  AUTH: tls
  KEYSTORE_PATH: /run/secrets/nifi.p12
  KEYSTORE_TYPE: PKCS12
  KEYSTORE_PASSWORD: ${NIFI_PASSWORD:?}
  TRUSTSTORE_PATH: /run/secrets/nifi.p12
  TRUSTSTORE_TYPE: PKCS12
  TRUSTSTORE_PASSWORD: ${NIFI_PASSWORD:?}
  INITIAL_ADMIN_IDENTITY: CN=nifi
  NODE_IDENTITY: CN=nifi

x-nifi: &nifi
  image: apache/nifi:2.3.0
  environment: *environment
  secrets: [nifi.p12]
  stop_grace_period: 1m
  # The image declares these volumes. One that has no name here starts empty with each task.
  volumes:
    - conf:/opt/nifi/nifi-current/conf
    - state:/opt/nifi/nifi-current/state
    - flowfiles:/opt/nifi/nifi-current/flowfile_repository
    - content:/opt/nifi/nifi-current/content_repository
    - provenance:/opt/nifi/nifi-current/provenance_repository
    - database:/opt/nifi/nifi-current/database_repository
    - logs:/opt/nifi/nifi-current/logs
    - nars:/opt/nifi/nifi-current/nar_extensions
    - python:/opt/nifi/nifi-current/python_extensions

services:
  nifi1:
    <<: *nifi
    hostname: nifi-1
    deploy:
      endpoint_mode: dnsrr
      placement: { constraints: [node.labels.nifi1 == true] }
  nifi2:
    <<: *nifi
    hostname: nifi-2
    deploy:
      endpoint_mode: dnsrr
      placement: { constraints: [node.labels.nifi2 == true] }
  zookeeper1:
    image: zookeeper:3.9
    volumes: [zookeeper:/data, zookeeper-log:/datalog]
    deploy:
      endpoint_mode: dnsrr
      placement: { constraints: [node.labels.nifi1 == true] }
  proxy:
    image: nginx:1.26
    configs: [{ source: nginx.conf, target: /etc/nginx/nginx.conf }]
    ports: [{ target: 8443, published: 8443, mode: host }]
    deploy:
      endpoint_mode: dnsrr
      placement: { constraints: [node.labels.nifi1 == true] }

volumes:
  conf: { name: "{{.Service.Name}}-conf" }
  state: { name: "{{.Service.Name}}-state" }
  flowfiles: { name: "{{.Service.Name}}-flowfiles" }
  content: { name: "{{.Service.Name}}-content" }
  provenance: { name: "{{.Service.Name}}-provenance" }
  database: { name: "{{.Service.Name}}-database" }
  logs: { name: "{{.Service.Name}}-logs" }
  nars: { name: "{{.Service.Name}}-nars" }
  python: { name: "{{.Service.Name}}-python" }
  zookeeper: { name: "{{.Service.Name}}-data" }
  zookeeper-log: { name: "{{.Service.Name}}-log" }

secrets:
  nifi.p12: { file: ./nifi.p12 }

configs:
  nginx.conf: { file: ./nginx.conf }
