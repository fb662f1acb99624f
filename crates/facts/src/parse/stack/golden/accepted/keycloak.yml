version: "3.9"
services:
  keycloak:
    image: quay.io/keycloak/keycloak:25.0
    command: start --proxy-headers xforwarded
    environment:
      KC_DB_URL: jdbc:postgresql://db:5432/keycloak
      KC_DB_PASSWORD: hunter2
      JAVA_OPTS_APPEND: -Djgroups.dns.query=tasks.keycloak
    deploy:
      replicas: 2
      update_config: {parallelism: 1, delay: 1m, order: start-first}
