version: "3.9"
services:
  etcd:
    image: quay.io/coreos/etcd:v3.5.14
    command: >-
      etcd --name etcd
      --listen-client-urls http://0.0.0.0:2379
      --advertise-client-urls http://etcd:2379
    networks: [store]
networks:
  store:
    internal: true
    driver_opts:
      encrypted: ""
      com.docker.network.driver.mtu: 1400
