version: "3.9"
services:
  consul:
    image: hashicorp/consul:1.19
    command: "agent -server -retry-join tasks.consul -bind '{{ GetInterfaceIP \"eth0\" }}'"
    networks:
      default:
        aliases: [consul.cluster]
    deploy:
      replicas: 3
      placement:
        preferences:
          - spread: node.labels.zone
